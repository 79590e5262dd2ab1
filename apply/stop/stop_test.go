package stop

import (
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
)

var (
	controlPlane = topology.AutoScalingGroup{Name: "a", Role: topology.ControlPlane}
	workers      = topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker}
)

func topologyOf(t *testing.T, resources ...topology.Resource) topology.Topology {
	t.Helper()
	all, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestAdmitAndNext(t *testing.T) {
	running := controlPlane
	running.Max = 1
	for name, c := range map[string]struct {
		group  topology.AutoScalingGroup
		change func(*input.Cluster)
		want   string
	}{
		"workers are drained first":   {workers, func(*input.Cluster) {}, "CheckPause ConfirmCommit DrainForStop ScaleToZero wait:InstancesEnding"},
		"the control plane is not":    {controlPlane, func(*input.Cluster) {}, "CheckPause ConfirmCommit ScaleToZero wait:InstancesEnding"},
		"the API is gone already":     {workers, func(in *input.Cluster) { in.Instances = nil }, "CheckPause ScaleToZero wait:InstancesEnding"},
		"downtime is not allowed":     {controlPlane, func(in *input.Cluster) { in.Rolling = nil }, "fail:RequestFailed"},
		"a member is to keep running": {controlPlane, func(in *input.Cluster) { in.Want = topologyOf(t, running) }, "fail:RequestFailed"},
		"the plan may not proceed":    {controlPlane, func(in *input.Cluster) { in.Mode = input.ModeFinishInFlight }, "fail:RequestFailed"},
		"Karpenter has nodes": {workers, func(in *input.Cluster) {
			in.Instances = append(in.Instances, topology.Instance{NodePool: "default"})
		}, "CheckPause wait:StopKarpenterNodes"},
	} {
		in := input.Cluster{Mode: input.ModeApply}
		in.Want = topologyOf(t, controlPlane, workers)
		in.Rolling = map[topology.Ref]topology.RollingUpdate{controlPlane.Ref(): {AllowDowntime: true}}
		in.Instances = []topology.Instance{{Role: topology.ControlPlane, State: "running"}}
		c.change(&in)
		if got := Admit(in).Then(Next(in, diff.Change{Have: c.group, Want: c.group})).String(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestTheControlPlaneStopsOnlyWithAFreshSnapshot(t *testing.T) {
	now := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		members topology.MemberHealth
		state   actual.SnapshotState
		age     time.Duration
		want    string
	}{
		"it is fresh":               {topology.MemberHealthy, actual.SnapshotCompleted, time.Minute, "CheckPause"},
		"it is pending":             {topology.MemberHealthy, actual.SnapshotPending, time.Minute, "wait:WaitingForSnapshot"},
		"it has just failed":        {topology.MemberHealthy, actual.SnapshotFailed, time.Minute, "wait:SnapshotImpossible"},
		"it is old":                 {topology.MemberHealthy, actual.SnapshotCompleted, 48 * time.Hour, "Snapshot PruneSnapshots wait:WaitingForSnapshot"},
		"and no member is the best": {topology.MemberUnknown, actual.SnapshotCompleted, 48 * time.Hour, "Snapshot Snapshot Snapshot wait:WaitingForSnapshot"}, //nolint:dupword // one action each
	} {
		seen := actual.ControlPlane{At: now, AWS: actual.Resources{Volumes: map[topology.Ref]actual.Volume{}}}
		main := topology.EtcdCluster{Name: "main"}
		for _, member := range []string{"a", "b", "c"} {
			v := topology.Volume{Name: member, EtcdCluster: "main", Member: member}
			seen.AWS.Volumes[v.Ref()] = actual.Volume{ID: "vol-" + member}
			seen.Hosts = append(seen.Hosts, actual.Host{Group: topology.AutoScalingGroup{Zones: []string{member}}, Volumes: []topology.Volume{v}})
			main.Members = append(main.Members, topology.EtcdMember{Name: member, Health: c.members})
		}
		seen.Reports = []etcdstatus.Report{{EtcdCluster: main}}
		snapshots := actual.Snapshots{{Volume: "vol-a", IsRoutine: true, State: c.state, Time: now.Add(-c.age)}}
		if got := BeforeControlPlane(health.AssessControlPlane(seen, nil), snapshots).String(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
