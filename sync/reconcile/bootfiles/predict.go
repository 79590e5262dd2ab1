package bootfiles

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/topology"
)

// observeFacts reads AWS and the state store to predict the input of kops's full run. That input is normally known only after a
// first run on the manifests alone, whose input is sketch. Predicting it costs about fifty AWS requests, and saves one run of
// kops.
func (f TopologyBuilder) observeFacts(ctx context.Context, c desired.Cluster, sketch rendering.Request) (rendering.Request, error) {
	if f.Observe == nil || c.ConfigBase == "" || c.Policy.Deletion {
		return rendering.Request{}, errors.New("this rendering is not followed by a full one")
	}

	state, err := f.Observe(ctx, scopeOfFacts(c, sketch))
	if err != nil {
		return rendering.Request{}, fmt.Errorf("observe %s: %w", c.Name, err)
	}

	c.Topology = state.Topology
	full, err := f.withMounts(c).buildRequest(ctx, c, state)
	if err != nil {
		return rendering.Request{}, err
	}

	if id, found := state.Bindings.ID(topology.HostedZoneRef(c.Name)); found {
		full.HostedZone = sketch.HostedZone
		full.HostedZone.ID = id
	}
	full.Digests = f.guessPins(full)
	return full.Request, nil
}

// scopeOfFacts returns what observeFacts reads from AWS: the cluster's own resources, and the shared ones that the manifests give
// by name or ID.
func scopeOfFacts(c desired.Cluster, sketch rendering.Request) discovery.Scope {
	scope := discovery.Scope{
		Cluster:       c.Name,
		Region:        c.Region,
		Zone:          c.HostedZone(),
		InstanceTypes: c.UnlistedTypes(),
	}
	scope.APIAddresses = scope.Zone.Name == ""

	if sketch.Network.ID != "" {
		scope.Shared = append(scope.Shared, topology.Ref{Kind: topology.KindVPC, Name: sketch.Network.ID})
	}
	for _, subnet := range sketch.Network.Subnets {
		scope.Shared = append(scope.Shared, topology.Ref{Kind: topology.KindSubnet, Name: subnet.ID})
	}
	for profile := range sketch.Profiles {
		scope.Shared = append(scope.Shared, topology.Ref{Kind: topology.KindInstanceProfile, Name: profile})
	}
	return scope
}
