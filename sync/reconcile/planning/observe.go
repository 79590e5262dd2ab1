package planning

import (
	"context"
	"fmt"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/topology"
)

// Observe reads the AWS resources of a cluster. It is read-only.
type Observe func(ctx context.Context, scope discovery.Scope) (actual.State, error)

// ForHealth reads only what health checks, repairs and restores need. It uses neither kops nor the manifests.
func (observe Observe) ForHealth(ctx context.Context, cluster desired.Cluster) (actual.State, error) {
	state, err := observe(ctx, discovery.Scope{Cluster: cluster.Name, Region: cluster.Region, HealthOnly: true})
	if err != nil {
		return actual.State{}, fmt.Errorf("observe %s: %w", cluster.Name, err)
	}

	state.Bindings[topology.Ref{Kind: topology.KindStateStore}] = cluster.ConfigBase
	return state, nil
}

// WithoutDamagedTags returns an observer for which a tag that cannot be parsed does not exist.
func (observe Observe) WithoutDamagedTags() Observe {
	return func(ctx context.Context, scope discovery.Scope) (actual.State, error) {
		scope.IgnoresDamagedTags = true
		return observe(ctx, scope)
	}
}

// withRetry observes AWS. If an existing cluster seems to lack resources, it observes again, returns the more complete state, and
// sets incomplete. A single list that is wrongly empty could otherwise remove the API servers from their load balancer, or roll
// every instance.
func (observe Observe) withRetry(ctx context.Context, cluster desired.Cluster) (state actual.State, incomplete bool, err error) {
	first, err := observe(ctx, ScopeOf(cluster))
	if err != nil {
		return actual.State{}, false, err
	}

	isNewCluster := len(topology.EtcdVolumes(first.Topology)) == 0
	if cluster.Policy.Deletion || isNewCluster || countMissing(cluster, first) == 0 {
		return first, false, nil
	}

	second, err := observe(ctx, ScopeOf(cluster))
	if err != nil {
		return actual.State{}, false, err
	}
	if countMissing(cluster, second) > countMissing(cluster, first) {
		return first, true, nil
	}
	return second, true, nil
}

// countMissing counts what an observation lacks: desired resources, and launch template versions that are in use. Having no
// instances at all counts as one.
func countMissing(cluster desired.Cluster, state actual.State) int {
	missing := 0
	for ref := range cluster.Topology.ResolveIDs(state.Topology, state.Bindings).All() {
		have, isShown := state.Topology.Get(ref)
		isObservedLater := ref.Kind == topology.KindStoreFile || ref.Kind == topology.KindStoreSecret
		lacksResource := !isShown && !isObservedLater && cluster.Policy.Lifecycles.Manages(ref)

		group, isGroup := have.(topology.AutoScalingGroup)
		lacksTemplate := isGroup && group.Template == ""

		if lacksResource || lacksTemplate {
			missing++
		}
	}

	for _, instance := range state.Instances {
		if !instance.Group.IsZero() && instance.Template == "" {
			missing++
		}
	}
	if len(state.Instances) == 0 {
		missing++
	}
	return missing
}

// kindsFoundByName are the kinds that an observation must request by name. AWS cannot search IAM resources, Classic load
// balancers or additional VPC CIDR blocks by tag. Egress-only internet gateways are observed only if the manifests ask for one.
var kindsFoundByName = map[topology.Kind]bool{
	topology.KindClassicELB:        true,
	topology.KindIAMRole:           true,
	topology.KindInstanceProfile:   true,
	topology.KindOIDCProvider:      true,
	topology.KindEgressOnlyGateway: true,
}

// ScopeOf returns what to observe for a cluster: its own resources, the shared ones that its manifests give by ID, those that can
// only be found by name, its DNS records and its images.
func ScopeOf(cluster desired.Cluster) discovery.Scope {
	scope := discovery.Scope{
		Cluster:         cluster.Name,
		Region:          cluster.Region,
		DeletesCluster:  cluster.Policy.Deletion,
		Lifecycles:      cluster.Policy.Lifecycles,
		Images:          cluster.Images(),
		InstanceTypes:   cluster.UnlistedTypes(),
		ImageByTemplate: map[topology.Ref]string{},
	}

	for ref, resource := range cluster.Topology.All() {
		ownership := topology.OwnershipOf(resource)
		if ownership == topology.Shared {
			scope.Shared = append(scope.Shared, ref)
		} else {
			scope.Owned = append(scope.Owned, ref)
		}
		if ownership == topology.Owned && kindsFoundByName[ref.Kind] {
			scope.NamedInManifest = append(scope.NamedInManifest, ref)
		}

		switch resource := resource.(type) {
		case topology.DNSRecord:
			scope.Zone = resource.Zone
			scope.Records = append(scope.Records, ref)
		case topology.Subnet:
			if resource.IPv6CIDR != "" && !strings.HasPrefix(resource.IPv6CIDR, "/") {
				scope.LiteralIPv6Subnets = append(scope.LiteralIPv6Subnets, ref)
			}
		case topology.NATGateway:
			scope.NATGateways = append(scope.NATGateways, resource)
		case topology.LaunchTemplate:
			scope.ImageByTemplate[ref] = resource.Image
		}
	}

	// Without DNS records, instances reach the API load balancer by its IP addresses.
	scope.APIAddresses = len(scope.Records) == 0 && !scope.DeletesCluster
	return scope
}
