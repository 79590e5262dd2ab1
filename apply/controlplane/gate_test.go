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

func TestCheckRemoval(t *testing.T) {
	cases := []struct {
		name       string
		status     Status
		group      string
		answer     quorum.Answer
		wantReason string
	}{
		{"three healthy zones let one go", healthyStatus("1a", "1b", "1c"), "a", quorum.Proceed, ""},
		{"a zone whose volume is still elsewhere stops the next", healthyStatus("1a", "1b", "1c").withAWSProblem("a", "volume/a.etcd-main is not attached"), "b", quorum.Wait, "volume/a.etcd-main is not attached"},
		{"its own missing things do not stop a repair", healthyStatus("1a", "1b", "1c").withAWSProblem("a", "volume/a.etcd-main is not attached"), "a", quorum.Proceed, ""},
		{"events alone may say no", healthyStatus("1a", "1b", "1c").withHealth(0, "c", quorum.Unhealthy), "b", quorum.Wait, "events"},
		{"main alone may say no", healthyStatus("1a", "1b", "1c").withHealth(1, "c", quorum.Unhealthy), "b", quorum.Wait, "main"},
		{"the member that is down may be repaired", healthyStatus("1a", "1b", "1c").withHealth(1, "c", quorum.Unhealthy), "c", quorum.Proceed, ""},
		{"unknown is never healthy", healthyStatus("1a", "1b", "1c").withHealth(1, "b", quorum.Unknown), "b", quorum.Wait, "unknown"},
		{"a single control-plane node is never taken out", healthyStatus("1a"), "a", quorum.Refuse, "majority"},
		{"an instance that is being taken out stops the next zone", healthyStatus("1a", "1b", "1c").withProblem("b", leavingService), "a", quorum.Wait, "i-b is being taken out of service"},
		{"even the repair of another one", healthyStatus("1a", "1b", "1c").withProblem("b", leavingService).withHealth(1, "a", quorum.Unhealthy), "a", quorum.Wait, "i-b is being taken out of service"},
		{"a node that is not ready keeps a healthy control-plane node where it is", healthyStatus("1a", "1b", "1c").withProblem("b", nodeNotReady), "a", quorum.Wait, "node b is not ready"},
		{"but not the repair of an unhealthy one, which may be why", healthyStatus("1a", "1b", "1c").withProblem("b", nodeNotReady).withHealth(1, "a", quorum.Unhealthy), "a", quorum.Proceed, ""},
		{"etcd-manager may restart any member while versions differ", healthyStatus("1a", "1b", "1c").withEtcdUpgrade(14 * time.Minute), "b", quorum.Wait, "etcd 3.5.31 and 3.6.12"},
		{"it does not while one is down, which may be repaired", healthyStatus("1a", "1b", "1c").withEtcdUpgrade(time.Minute).withHealth(1, "b", quorum.Unhealthy), "b", quorum.Proceed, ""},
		{"an upgrade that is stuck needs the next node", healthyStatus("1a", "1b", "1c").withEtcdUpgrade(16 * time.Minute), "b", quorum.Proceed, ""},
		{"the other control-plane node of the same zone counts as in progress too", healthyStatus("1a", "1a", "1b", "1c", "1c").withAWSProblem("b", "instance i-1 is not running"), "a", quorum.Wait, "i-1 is not running"},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "master-" + tc.group}
			tc.status.deriveReadiness()
			for _, order := range []string{"from the first zone", "from the last"} {
				got := tc.status.CheckRemoval(group)
				if got.Answer != tc.answer || !strings.Contains(got.Reason.String(), tc.wantReason) {
					t.Errorf("%s: %s: %s; want %s with %q", order, got.Answer, got.Reason, tc.answer, tc.wantReason)
				}
				slices.Reverse(tc.status.Nodes)
			}
		})
	}
}

func TestRemovalOfANodeWithoutEtcdMembersIsRefused(t *testing.T) {
	s := healthyStatus("1a", "1b", "1c")
	s.Nodes[0].Members = nil
	s.deriveReadiness()
	if got := s.CheckRemoval(s.Nodes[0].Group); got.Answer != quorum.Refuse {
		t.Errorf("CheckRemoval() = %s: %s, want refuse", got.Answer, got.Reason)
	}
}

// This test enumerates every status of a three-zone control plane: each node with each problem, and each member healthy,
// unhealthy or unknown. If the gate allows a removal, the other zones must have no problem. The test decides that from its own
// inputs, and not from the readiness that the gate derives. There is one exception: another Kubernetes node may be not ready if
// the node to remove is broken.
func TestGateAllowsOneZoneAtATimeForEveryStatus(t *testing.T) {
	healths := []quorum.Health{quorum.Unknown, quorum.Healthy, quorum.Unhealthy}
	names := []string{"a", "b", "c"}
	tried, allowed := 0, 0
	for states := range int(numProblems*numProblems*numProblems) * 729 {
		s, rest := healthyStatus("1a", "1b", "1c"), states
		problems, members := [3]problem{}, [3][2]quorum.Health{}
		for i, name := range names {
			problems[i] = problem(rest) % numProblems
			rest /= int(numProblems)
			s.withProblem(name, problems[i])
			for etcd := range 2 {
				members[i][etcd] = healths[rest%3]
				rest /= 3
				s.withHealth(etcd, name, members[i][etcd])
			}
		}
		s.deriveReadiness()
		for i, name := range names {
			tried++
			if s.CheckRemoval(s.Nodes[i].Group).Answer != quorum.Proceed {
				continue
			}
			allowed++
			broken := problems[i] == volumeDetached || members[i][0] == quorum.Unhealthy || members[i][1] == quorum.Unhealthy
			for j := range names {
				healthy := members[j] == [2]quorum.Health{quorum.Healthy, quorum.Healthy} && (problems[j] == noProblem || problems[j] == nodeNotReady && broken)
				if j != i && !healthy {
					t.Fatalf("the gate allows removing %s (problem %v, members %v), although %s has problem %v and members %v", name, problems[i], members[i], names[j], problems[j], members[j])
				}
			}
		}
	}
	if allowed == 0 {
		t.Fatal("the gate allowed no removal, want at least one")
	}
	t.Logf("%d questions, %d of them answered with proceed", tried, allowed)
}

func TestBuildProbeTargetsGroupsMembersByEtcdCluster(t *testing.T) {
	s := healthyStatus("1a", "1b", "1c")
	clusters := s.buildProbeTargets()
	var lines []string
	for _, c := range clusters {
		for _, m := range c.Members {
			lines = append(lines, fmt.Sprintf("%s %s %s", c.Name, m.Name, m.Zone))
		}
	}
	want := []string{"events a 1a", "events b 1b", "events c 1c", "main a 1a", "main b 1b", "main c 1c"}
	if !slices.Equal(lines, want) {
		t.Errorf("probe targets = %v, want a, b and c of events and then of main", lines)
	}
}
