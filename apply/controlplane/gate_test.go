package controlplane

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/topology"
)

func TestMayThisControlPlaneNodeGo(t *testing.T) {
	cases := []struct {
		name     string
		status   Status
		group    string
		answer   quorum.Answer
		sentence string
	}{
		{"three healthy zones let one go", plane("1a", "1b", "1c"), "a", quorum.Proceed, ""},
		{"a zone whose volume is still elsewhere stops the next", plane("1a", "1b", "1c").missing("a", "volume/a.etcd-main is not attached"), "b", quorum.Wait, "volume/a.etcd-main is not attached"},
		{"its own missing things do not stop a repair", plane("1a", "1b", "1c").missing("a", "volume/a.etcd-main is not attached"), "a", quorum.Proceed, ""},
		{"events alone may say no", plane("1a", "1b", "1c").being(0, "c", quorum.Unhealthy), "b", quorum.Wait, "events"},
		{"main alone may say no", plane("1a", "1b", "1c").being(1, "c", quorum.Unhealthy), "b", quorum.Wait, "main"},
		{"the member that is down may be repaired", plane("1a", "1b", "1c").being(1, "c", quorum.Unhealthy), "c", quorum.Proceed, ""},
		{"unknown is never healthy", plane("1a", "1b", "1c").being(1, "b", quorum.Unknown), "b", quorum.Wait, "unknown"},
		{"a single control-plane node is never taken out", plane("1a"), "a", quorum.Refuse, "majority"},
		{"an instance that is being taken out stops the next zone", plane("1a", "1b", "1c").without("b", service), "a", quorum.Wait, "i-b is being taken out of service"},
		{"even the repair of another one", plane("1a", "1b", "1c").without("b", service).being(1, "a", quorum.Unhealthy), "a", quorum.Wait, "i-b is being taken out of service"},
		{"a node that is not ready keeps a healthy control-plane node where it is", plane("1a", "1b", "1c").without("b", node), "a", quorum.Wait, "node b is not ready"},
		{"but not the repair of an unhealthy one, which may be why", plane("1a", "1b", "1c").without("b", node).being(1, "a", quorum.Unhealthy), "a", quorum.Proceed, ""},
		{"etcd-manager may restart any member while versions differ", plane("1a", "1b", "1c").upgradedFor(14 * time.Minute), "b", quorum.Wait, "etcd 3.5.31 and 3.6.12"},
		{"it does not while one is down, which may be repaired", plane("1a", "1b", "1c").upgradedFor(time.Minute).being(1, "b", quorum.Unhealthy), "b", quorum.Proceed, ""},
		{"an upgrade that is stuck needs the next node", plane("1a", "1b", "1c").upgradedFor(16 * time.Minute), "b", quorum.Proceed, ""},
		{"the other control-plane node of the same zone counts as in progress too", plane("1a", "1a", "1b", "1c", "1c").missing("b", "instance i-1 is not running"), "a", quorum.Wait, "i-1 is not running"},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "master-" + tc.group}
			tc.status.deriveReadiness()
			for _, order := range []string{"from the first zone", "from the last"} {
				got := tc.status.CheckRemoval(group)
				if got.Answer != tc.answer || !strings.Contains(got.Reason.String(), tc.sentence) {
					t.Errorf("%s: %s: %s; want %s with %q", order, got.Answer, got.Reason, tc.answer, tc.sentence)
				}
				slices.Reverse(tc.status.Nodes)
			}
		})
	}
}

func TestAControlPlaneNodeWithoutAMemberNeverGoes(t *testing.T) {
	s := plane("1a", "1b", "1c")
	s.Nodes[0].Members = nil
	s.deriveReadiness()
	if got := s.CheckRemoval(s.Nodes[0].Group); got.Answer != quorum.Refuse {
		t.Errorf("%s: %s", got.Answer, got.Reason)
	}
}

// TestOneZoneAtATimeWhateverIsObserved tries every observation of a three-zone plane: each control-plane node with whatever it can
// lack, each member healthy, unhealthy or unknown. Whatever the gate lets go, no other zone may be short of anything,
// by what was drawn and not by what the gate makes of it. The one exception is a node that is not ready where the
// control-plane node that goes is broken.
func TestOneZoneAtATimeWhateverIsObserved(t *testing.T) {
	healths := []quorum.Health{quorum.Unknown, quorum.Healthy, quorum.Unhealthy}
	names := []string{"a", "b", "c"}
	tried, let := 0, 0
	for states := range int(lacks*lacks*lacks) * 729 {
		s, rest := plane("1a", "1b", "1c"), states
		drawn, members := [3]lack{}, [3][2]quorum.Health{}
		for i, name := range names {
			drawn[i] = lack(rest) % lacks
			rest /= int(lacks)
			s.without(name, drawn[i])
			for etcd := range 2 {
				members[i][etcd] = healths[rest%3]
				rest /= 3
				s.being(etcd, name, members[i][etcd])
			}
		}
		s.deriveReadiness()
		for i, name := range names {
			tried++
			if s.CheckRemoval(s.Nodes[i].Group).Answer != quorum.Proceed {
				continue
			}
			let++
			broken := drawn[i] == attachment || members[i][0] == quorum.Unhealthy || members[i][1] == quorum.Unhealthy
			for j := range names {
				whole := members[j] == [2]quorum.Health{quorum.Healthy, quorum.Healthy} && (drawn[j] == nothing || drawn[j] == node && broken)
				if j != i && !whole {
					t.Fatalf("%s may go with %v and %v, although %s has %v and %v", name, drawn[i], members[i], names[j], drawn[j], members[j])
				}
			}
		}
	}
	if let == 0 {
		t.Fatal("nothing may ever go")
	}
	t.Logf("%d questions, %d of them answered with proceed", tried, let)
}

func TestEtcdClustersAreGatheredFromTheInstances(t *testing.T) {
	s := plane("1a", "1b", "1c")
	clusters := s.buildProbeTargets()
	var lines []string
	for _, c := range clusters {
		for _, m := range c.Members {
			lines = append(lines, fmt.Sprintf("%s %s %s", c.Name, m.Name, m.Zone))
		}
	}
	want := []string{"events a 1a", "events b 1b", "events c 1c", "main a 1a", "main b 1b", "main c 1c"}
	if !slices.Equal(lines, want) {
		t.Errorf("got %v", lines)
	}
}
