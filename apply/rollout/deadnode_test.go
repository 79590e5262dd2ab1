package rollout_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
)

// newHungControlPlane returns three nodes that the plan replaces. Neither the API nor etcd has answered for a minute.
func newHungControlPlane() input.Cluster {
	s := &health.ControlPlane{Etcd: []etcdstatus.Report{{EtcdCluster: topology.EtcdCluster{Name: "main"}}}}
	s.At = time.Date(2026, 12, 31, 0, 0, 0, 0, time.UTC)
	s.KubeNodes.Err = context.DeadlineExceeded
	in := input.Cluster{Health: s, OutageSince: s.At.Add(-time.Minute)}

	for _, name := range []string{"a", "b", "c"} {
		group := topology.AutoScalingGroup{Name: name, Role: topology.ControlPlane}
		s.Etcd[0].Members = append(s.Etcd[0].Members, topology.EtcdMember{Name: name, Zone: name})
		s.Nodes = append(s.Nodes, health.Node{
			Group:    group.Ref(),
			Zone:     name,
			Instance: "i-" + name,
			Members:  []health.Member{{Etcd: "main", Name: name, Attached: true}},
		})
		in.Plan.Changes = append(in.Plan.Changes, diff.Change{
			Ref:    group.Ref(),
			Effect: diff.Roll,
			Have:   group,
			Want:   group,
			Old:    []diff.OldInstance{{Instance: topology.Instance{ID: "i-" + name}}},
		})
	}
	return in
}

func TestWhichNodesAreOfferedInAnOutage(t *testing.T) {
	for name, c := range map[string]struct {
		change              func(*input.Cluster)
		wantZones, wantText string
	}{
		"nothing answers": {
			change:    func(*input.Cluster) {},
			wantZones: "abc",
			wantText:  "the Kubernetes API does not answer, and Quorate cannot tell whether etcd has quorum",
		},
		"a member has no leader": {
			change:    func(in *input.Cluster) { in.Health.Etcd[0].Leaderless = true },
			wantZones: "abc",
			wantText:  "etcd main has no quorum",
		},
		"one node fails a check": {
			change: func(in *input.Cluster) {
				in.Health.Nodes[2].Checks = []health.Check{{Result: health.CheckFailed, Reason: "impaired"}}
			},
			wantZones: "cab",
			wantText:  "(impaired)",
		},
		"the plan keeps a node": {
			change:    func(in *input.Cluster) { in.Plan.Changes[0].Old = nil },
			wantZones: "bc",
		},
		"the outage has just begun": {change: func(in *input.Cluster) { in.OutageSince = in.OutageSince.Add(time.Second) }},
		"it is not on record":       {change: func(in *input.Cluster) { in.OutageSince = time.Time{} }},
		"it is over":                {change: func(in *input.Cluster) { in.Health.Etcd[0].ClusterID = 1 }},
	} {
		t.Run(name, func(t *testing.T) {
			in := newHungControlPlane()
			c.change(&in)

			var zones, text string
			for _, dead := range rollout.ListDeadNodes(in) {
				zones += dead.Zone
				text += dead.CheckConfirmed().String()
			}

			if zones != c.wantZones {
				t.Errorf("offered zones %q, want %q", zones, c.wantZones)
			}
			if !strings.Contains(text, c.wantText) {
				t.Errorf("the offers say %q, want %q", text, c.wantText)
			}
		})
	}
}

func TestAConfirmationCoversOneNodeInOneOutage(t *testing.T) {
	in := newHungControlPlane()
	in.Confirmations.ConfirmationIDs = []string{rollout.ListDeadNodes(in)[0].Confirmation.ID}
	in.Health.At = in.Health.At.Add(time.Hour)

	dead := rollout.ListDeadNodes(in)
	if dead[0].CheckConfirmed().IsSet() {
		t.Errorf("the confirmed node waits: %s", dead[0].CheckConfirmed())
	}
	if !dead[1].CheckConfirmed().IsSet() {
		t.Error("the ID confirms another node")
	}

	in.OutageSince = in.OutageSince.Add(time.Hour)
	if !rollout.ListDeadNodes(in)[0].CheckConfirmed().IsSet() {
		t.Error("the ID is valid in a later outage")
	}
}
