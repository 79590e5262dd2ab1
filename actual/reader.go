package actual

import (
	"context"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

// A Reader reads the parts of AWS that change from second to second. [discovery.AWSReader] implements it, and documents the methods.
type Reader interface {
	ControlPlane(ctx context.Context, want topology.Topology, ids topology.Bindings) (Resources, error)
	Group(ctx context.Context, name string) (Group, error)
	LastLaunch(ctx context.Context, group string) (Launch, error)
	Targets(ctx context.Context, balancers []topology.Ref, ids topology.Bindings) (Targets, error)
	WorkerBalancers(ctx context.Context, state State) []Balancer
	StatusChecks(ctx context.Context, instances ...string) map[string]StatusCheck
	DescribeState(ctx context.Context, instance string) (state string, ended time.Time, err error)
	ListAPIServers(ctx context.Context) ([]topology.Instance, error)
	ZoneDown(ctx context.Context, zone string) (bool, error)
	Snapshots(ctx context.Context) (Snapshots, error)
	ImageOf(ctx context.Context, templateID, version string) (string, error)
	IsImageGone(ctx context.Context, ami string) bool
}
