package planning

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// LiveFacts give the plan of a pull request access to the running cluster. They must come from the merged manifests of that
// cluster, so that a pull request cannot choose an address or a credential.
type LiveFacts struct {
	// OpenAPI connects to the cluster's Kubernetes API. Without credentials, it returns [ErrNoKubernetes].
	OpenAPI func(context.Context) (UpgradeAPI, error)
	// ControlPlane is the status that the last reconcile observed, or nil.
	ControlPlane *health.ControlPlane
}

// UseLiveFacts makes the planner use live instead of its own connections to Kubernetes and etcd.
func (p *Planner) UseLiveFacts(ctx context.Context, live LiveFacts) {
	p.OpenUpgradeAPI = live.OpenAPI
	p.Kubernetes = nil
	p.ControlPlane = nil

	if _, err := live.OpenAPI(ctx); !errors.Is(err, ErrNoKubernetes) {
		p.Kubernetes = lazyKubernetes(live.OpenAPI)
	}
	if seen := live.ControlPlane; seen != nil && seen.HasHealthyMember() {
		p.ControlPlane = func(context.Context, desired.Cluster, topology.Bindings, actual.Nodes) (health.ControlPlane, error) {
			return *seen, nil
		}
	}
}

// lazyKubernetes connects on each call, and returns a connection failure as that call's error. The plan then gets a warning
// instead of failing.
type lazyKubernetes func(context.Context) (UpgradeAPI, error)

func (open lazyKubernetes) Nodes(ctx context.Context) (map[string]kube.Node, error) {
	api, err := open(ctx)
	if err != nil {
		return nil, err
	}
	return api.Nodes(ctx)
}

func (open lazyKubernetes) DryRunDrain(ctx context.Context, groups []kube.NodeGroup) ([][]kube.DrainBlocker, error) {
	api, err := open(ctx)
	if err != nil {
		return nil, err
	}
	return api.DryRunDrain(ctx, groups)
}

func (open lazyKubernetes) DriftedInstances(ctx context.Context) (map[string]bool, error) {
	api, err := open(ctx)
	if err != nil {
		return nil, err
	}
	return api.DriftedInstances(ctx)
}

func (open lazyKubernetes) InstalledAddons(ctx context.Context) (map[string]string, time.Time, error) {
	api, err := open(ctx)
	if err != nil {
		return nil, time.Time{}, err
	}
	return api.InstalledAddons(ctx)
}

func (open lazyKubernetes) Pods(ctx context.Context, namespace string) ([]kube.Pod, error) {
	api, err := open(ctx)
	if err != nil {
		return nil, err
	}
	return api.Pods(ctx, namespace)
}

func (open lazyKubernetes) ZonalClaims(ctx context.Context) (map[string]bool, error) {
	api, err := open(ctx)
	if err != nil {
		return nil, err
	}
	return api.ZonalClaims(ctx)
}
