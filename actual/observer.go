package actual

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
)

// An Observation is a cluster as AWS, etcd and Kubernetes reported it. It is a value: no later stage changes it.
type Observation struct {
	// At is when the last answer arrived, by AWS's clock.
	At time.Time
	State
	// ControlPlane is nil if it was not observed. ControlPlaneErr is set if that is because AWS could not be read.
	ControlPlane    *ControlPlane
	ControlPlaneErr error
	Kubernetes      Kubernetes
	// Groups has the control-plane groups, and each other group that has marks or lacks a ready instance.
	Groups map[topology.Ref]GroupDetails
	// Balancers are those that may have workers as targets.
	Balancers []Balancer
	// WatchedBalancers are those of [Watched.Balancers] that are not among them.
	WatchedBalancers []Balancer
}

// An Observer reads the running cluster. The reconcile, the probe, quorate check and the quorum gate all use it.
type Observer struct {
	Cluster string
	AWS     Reader
	// Etcd is nil if the members cannot be reached. Their health is then unknown.
	Etcd EtcdProber
	// Kubernetes is nil without credentials for the cluster's API.
	Kubernetes KubernetesAPI
	// Nodes are those that the reconcile has listed already, or zero.
	Nodes Nodes
	Now   func() time.Time
}

// An EtcdProber probes the health of etcd members. [etcdclient.Prober] implements it.
type EtcdProber interface {
	// Observe returns one report per cluster, in the given order. A member that could not be reached is never healthy.
	Observe(ctx context.Context, clusters []etcdstatus.Cluster) []etcdstatus.Report
}

// A Request says what [Observer.Observe] reads.
type Request struct {
	// State has the cluster's AWS resources, from [discovery.Observe]. Want has the groups and the etcd members to expect.
	State State
	Want  topology.Topology

	// Groups reads [Observation.Groups], which repairs need. Rolling says how long a worker may boot before AWS is asked about it.
	Groups  bool
	Rolling map[topology.Ref]topology.RollingUpdate

	// Namespaces are those with system-critical pods. If it is empty, all are read.
	Namespaces []string
	Watched    Watched
	// AllPods also reads the pods of other namespaces, and Addons the addons that kops has installed. Rollouts need both.
	AllPods, Addons bool
	// Rollout reads [Observation.Balancers], and with AllPods also [Kubernetes.Replicas] and [Kubernetes.LocalServices].
	Rollout bool

	// Recent may be a control plane that was read for the same Want. It is reused unless it is stale.
	Recent *ControlPlane
}

// Watched is what an observation reads after a write, to see its outcome.
type Watched struct {
	// Balancers have only their IDs, groups and types.
	Balancers []Balancer
	// Workloads has the number of ready pods that each should have. Its namespace's pods are listed unless its controller reports as many.
	Workloads map[string]int
	// LocalServices reads [Kubernetes.LocalServices].
	LocalServices bool
}

// AlwaysListPods stands for a number in [Watched.Workloads] if the controller's word is not enough.
const AlwaysListPods = -1

// Observe reads the control plane, Kubernetes and the groups. What cannot be read is recorded in the observation.
func (o Observer) Observe(ctx context.Context, req Request) Observation {
	seen := Observation{State: req.State, ControlPlane: req.Recent}
	nodes := o.Nodes.ReuseOrList(ctx, o.Kubernetes)

	// Listing the pods of a large cluster is slow, so AWS and etcd are read meanwhile.
	var reading sync.WaitGroup
	reading.Go(func() { seen.Kubernetes = o.readWorkloads(ctx, nodes, req) })

	canReuse := req.Recent != nil && !req.Recent.IsStale() && req.Recent.KubeNodes.HasAccess == nodes.HasAccess
	if !canReuse {
		listed := func(context.Context, []string) Nodes { return nodes }
		seen.ControlPlane, seen.ControlPlaneErr = o.readControlPlane(ctx, req.Want, req.State.Bindings, listed)
	}
	if seen.ControlPlane != nil && req.Groups {
		seen.Groups = o.readGroups(ctx, req, *seen.ControlPlane, nodes)
	}
	if req.Rollout {
		seen.Balancers = o.AWS.WorkerBalancers(ctx, req.State)
	}
	seen.WatchedBalancers = o.readWatched(ctx, req, seen.Balancers)

	reading.Wait()
	seen.Balancers = seen.LocateTargets(seen.Balancers)
	seen.WatchedBalancers = seen.LocateTargets(seen.WatchedBalancers)
	if len(seen.Balancers) > 0 && req.AllPods && nodes.AreKnown() && !req.Watched.LocalServices {
		seen.Kubernetes.LocalServices, seen.Kubernetes.LocalServicesErr = o.Kubernetes.LocalServices(ctx)
	}

	seen.At = o.Now()
	return seen
}

// readWatched reads the targets of the watched load balancers, except for those that have been read already.
func (o Observer) readWatched(ctx context.Context, req Request, read []Balancer) []Balancer {
	unread := slices.DeleteFunc(slices.Clone(req.Watched.Balancers), func(watched Balancer) bool {
		return slices.ContainsFunc(read, func(other Balancer) bool { return other.ID == watched.ID })
	})
	if len(unread) == 0 {
		return nil
	}
	return o.AWS.ReadBalancers(ctx, unread)
}

// Refresh reads etcd and Kubernetes again, and keeps what AWS said in the last observation. Of req, it uses only the namespaces and
// what is watched. It asks AWS for nothing but the targets of watched load balancers.
func (o Observer) Refresh(ctx context.Context, last Observation, req Request) Observation {
	seen := last
	if last.ControlPlane != nil {
		controlPlane := *last.ControlPlane
		controlPlane.KubeNodes = ListNodes(ctx, o.Kubernetes)
		o.probeEtcd(ctx, &controlPlane)
		seen.ControlPlane = &controlPlane
		seen.Kubernetes = o.readWorkloads(ctx, controlPlane.KubeNodes, req)
		seen.WatchedBalancers = seen.LocateTargets(o.readWatched(ctx, req, nil))
	}

	seen.At = o.Now()
	return seen
}

// Compact returns what [Observer.Refresh] needs of the observation. That is small enough to keep for each cluster of a fleet.
func (o Observation) Compact() Observation {
	var kept []topology.Resource
	for _, group := range topology.Of[topology.AutoScalingGroup](o.Topology) {
		kept = append(kept, topology.AutoScalingGroup{
			Name:  group.Name,
			Role:  group.Role,
			Min:   group.Min,
			Max:   group.Max,
			Mixed: group.Mixed,
			Zones: group.Zones,
			Tags:  topology.Tags{topology.TagCluster: group.Tags[topology.TagCluster]},
		})
	}

	// Health takes a missing volume for a deleted one.
	for _, volume := range topology.EtcdVolumes(o.Topology) {
		kept = append(kept, topology.Volume{Name: volume.Name, EtcdCluster: volume.EtcdCluster})
	}

	compact := Observation{At: o.At}
	compact.Topology, _ = topology.New(kept...) // cannot fail: the names are unique, and nothing is referenced
	compact.Instances = o.Instances
	compact.Facts = Facts{
		Desired:          o.Facts.Desired,
		LaunchedVersions: o.Facts.LaunchedVersions,
		Marks:            o.Facts.Marks,
		DefaultRoutes:    o.Facts.DefaultRoutes,
	}
	compact.Kubernetes.Nodes.HasAccess = o.Kubernetes.Nodes.HasAccess
	if o.ControlPlane != nil {
		compact.ControlPlane = new(o.ControlPlane.Compact())
	}
	return compact
}

// A Reader reads the parts of AWS that change from second to second. [discovery.AWSReader] implements it, and documents the methods.
type Reader interface {
	ControlPlane(ctx context.Context, want topology.Topology, ids topology.Bindings) (Resources, error)
	Group(ctx context.Context, name string) (Group, error)
	LastLaunch(ctx context.Context, group string) (Launch, error)
	Targets(ctx context.Context, balancers []topology.Ref, ids topology.Bindings) (Targets, error)
	WorkerBalancers(ctx context.Context, state State) []Balancer
	ReadBalancers(ctx context.Context, balancers []Balancer) []Balancer
	StatusChecks(ctx context.Context, instances ...string) map[string]StatusCheck
	DescribeState(ctx context.Context, instance string) (state string, ended time.Time, err error)
	ListAPIServers(ctx context.Context) ([]topology.Instance, error)
	ZoneDown(ctx context.Context, zone string) (bool, error)
	Snapshots(ctx context.Context) (Snapshots, error)
	ImageOf(ctx context.Context, templateID, version string) (string, error)
	IsImageGone(ctx context.Context, ami string) bool
}
