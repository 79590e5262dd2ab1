package planning

import (
	"fmt"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// A draft is a plan that is being computed. Each step adds its refusals, warnings and notes to it.
type draft struct {
	Planned
	// podsUnknown is set if a check that needs the pods could not list them.
	podsUnknown bool
	opts        Options

	// manifests is the cluster as its manifests describe it. Unlike Cluster, it is never an intermediate upgrade step.
	manifests desired.Cluster
	// observed and nodes are what the manifests were compared with. Unlike State, observed lacks the files of the state store.
	observed actual.State
	nodes    nodeList

	// minorUpgrade is set if an API server runs an older minor version than the desired one.
	minorUpgrade bool
	// probed is the control plane as it was observed for the order. Unlike ControlPlane, it is set even if no etcd member answered.
	probed *health.ControlPlane
	// replan plans again, and leaves the given fields as they are in AWS.
	replan func(asFound map[topology.Ref][]string) diff.Plan
}

// newDraft starts the plan for an observed cluster.
func newDraft(cluster desired.Cluster, observed actual.State, accepted desired.Settings, opts Options) *draft {
	return &draft{
		Planned: Planned{
			State:         observed,
			Accepted:      accepted,
			SpecDigest:    cluster.SpecDigest,
			Confirmations: newLedger(cluster, observed, accepted),
			ImageWait:     opts.ImageWait,
		},
		opts:      opts,
		manifests: cluster,
	}
}

// warnf adds a warning to the plan.
func (d *draft) warnf(format string, args ...any) {
	d.Warnings = append(d.Warnings, fmt.Sprintf(format, args...))
}
