package teardown

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

var (
	group    = topology.AutoScalingGroup{Name: "nodes"}
	inGroup  = topology.Instance{ID: "i-1", Group: group.Ref()}
	detached = topology.Instance{ID: "i-2", Template: "old"}
	foreign  = topology.Instance{ID: "i-3"}
)

func TestNext(t *testing.T) {
	for name, c := range map[string]struct {
		resource  topology.Resource
		instances []topology.Instance
		want      string
	}{
		"a group goes with its instances":      {group, []topology.Instance{inGroup}, "CheckPause DeleteGroup"},
		"the network waits for the instances":  {topology.VPC{}, []topology.Instance{inGroup}, "wait:InstancesEnding"},
		"so do the etcd volumes":               {topology.Volume{}, []topology.Instance{detached}, "wait:InstancesEnding"},
		"a foreign instance needs an operator": {topology.VPC{}, []topology.Instance{inGroup, foreign}, "wait:ForeignInstances"},
		"then the network goes":                {topology.VPC{}, nil, "CheckPause Delete"},
		"a volume needs its snapshot":          {topology.Volume{}, nil, "CheckPause DeleteVolume"},
	} {
		if got := Next(diff.Plan{Instances: c.instances}, diff.Change{Have: c.resource}).String(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyTheClustersOwnOrphansAreTerminated(t *testing.T) {
	plan := diff.Plan{Instances: []topology.Instance{detached, foreign, {ID: "i-4", NodePool: "default"}, {ID: "i-5", Template: "old", State: "shutting-down"}}}
	if got, want := TerminateOrphans(plan), []action.Terminate{{Instance: "i-2"}, {Instance: "i-4"}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	plan.Changes = []diff.Change{{Ref: group.Ref()}}
	if got := TerminateOrphans(plan); got != nil {
		t.Errorf("got %v while a group is left, want none", got)
	}
}
