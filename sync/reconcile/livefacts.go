package reconcile

import (
	"context"
	"errors"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// LiveFacts are what the plan of a pull request learns of the running cluster. They must come from the merged cluster of that
// name, so that a pull request decides no address and no credential.
type LiveFacts struct {
	// OpenAPI is like [Planner.OpenUpgradeAPI].
	OpenAPI func(context.Context) (UpgradeAPI, error)
	// ControlPlane is what the last reconcile saw; nil if it saw nothing.
	ControlPlane *controlplane.Status
}

// UseLiveFacts replaces all of the planner's own connections to Kubernetes and etcd.
func (p *Planner) UseLiveFacts(ctx context.Context, live LiveFacts) {
	p.OpenUpgradeAPI = live.OpenAPI
	p.Kubernetes = nil
	p.Status = nil
	if _, err := live.OpenAPI(ctx); !errors.Is(err, ErrNoKubernetes) {
		p.Kubernetes = lazyKubernetes(live.OpenAPI)
	}
	if seen := live.ControlPlane; seen != nil && seen.Reached() {
		p.Status = func(context.Context, desired.Cluster, topology.Bindings) (controlplane.Status, error) {
			return *seen, nil
		}
	}
}

// lazyKubernetes reports a failure to connect as the error of each call, so that the plan has a warning and does not fail.
type lazyKubernetes func(context.Context) (UpgradeAPI, error)

func (open lazyKubernetes) Nodes(ctx context.Context) (map[string]kube.Node, error) {
	api, err := open(ctx)
	if err != nil {
		return nil, err
	}
	return api.Nodes(ctx)
}

func (open lazyKubernetes) Rehearse(ctx context.Context, groups []kube.NodeGroup) ([][]kube.Obstacle, error) {
	api, err := open(ctx)
	if err != nil {
		return nil, err
	}
	return api.Rehearse(ctx, groups)
}
