package quorum_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func (s observed) withNewInstance(id string, age time.Duration) observed {
	s.AWS.Instances[id] = actual.Instance{ID: id, Launched: s.At.Add(-age)}
	return s
}

// withLeaderless lets the members of a node answer that they have no leader.
func (s observed) withLeaderless(member string) observed {
	return s.withHealth(etcdMain, member, topology.MemberUnhealthy).withHealth(etcdEvents, member, topology.MemberUnhealthy)
}

// withUnresponsive marks members as the prober does. Without a majority, nothing else tells them from one that answers.
func (s observed) withUnresponsive(members ...string) observed {
	for i := range s.Reports {
		s.Reports[i].Unresponsive = map[string]bool{}
		for _, member := range members {
			s.Reports[i].Unresponsive[member] = true
		}
	}
	return s
}

func TestARemedyThatTerminatesIsCheckedLikeATermination(t *testing.T) {
	outage := func() observed { return three().withSilence(context.DeadlineExceeded, etcdEvents, etcdMain) }

	lastOfEvents := three().withSilence(nil, etcdEvents).withUnresponsive("b", "c").withHealth(etcdMain, "a", topology.MemberUnknown)
	lastOfEvents.Reports[etcdMain].Unresponsive = map[string]bool{"a": true}

	outOfReach := three().withSilence(nil, etcdMain).withUnresponsive("a", "b")
	outOfReach.Reports[etcdMain].LeaderNamed = true

	// Each case is about node a.
	for name, tc := range map[string]struct {
		status         observed
		wantAdvice     bool
		wantLastResort bool
	}{
		"a node that etcd can spare may go": {
			status:     three().withHealth(etcdMain, "a", topology.MemberUnknown),
			wantAdvice: true,
		},
		"a node with a dead member stays if the other etcd cluster needs it": {
			status: three().withHealth(etcdMain, "a", topology.MemberUnknown).withHealth(etcdEvents, "b", topology.MemberUnknown),
		},
		"no node goes without access to etcd": {
			status: three().withSilence(nil, etcdEvents, etcdMain),
		},
		"the only node is a last resort": {
			status:         healthyStatus("1a"),
			wantAdvice:     true,
			wantLastResort: true,
		},
		"the only node that answers stays": {
			status: outage().withLeaderless("a"),
		},
		"it also stays while its health is unknown for lack of a majority": {
			status: outage().withUnresponsive("b", "c"),
		},
		"the last member of one etcd cluster stays although its node's other member is dead": {
			status: lastOfEvents,
		},
		"a silent node beside it may go": {
			status:         outage().withUnresponsive("a", "c"),
			wantAdvice:     true,
			wantLastResort: true,
		},
		"a silent node stays if the member that answers still has a leader": {
			status: outOfReach,
		},
		"a hung node may go although the survivor fails more checks": {
			status:         outage().withLeaderless("b").withProblem("c", volumeDetached),
			wantAdvice:     true,
			wantLastResort: true,
		},
		"a node that may work stays while another boots": {
			status: outage().withNewInstance("i-b", time.Minute),
		},
		"a dead node need not wait for that": {
			status:         outage().withNewInstance("i-b", time.Minute).withProblem("a", volumeDetached),
			wantAdvice:     true,
			wantLastResort: true,
		},
		"the next node may go if the new one has not helped": {
			status:         outage().withNewInstance("i-b", 6*time.Minute),
			wantAdvice:     true,
			wantLastResort: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			status := tc.status.assess()

			remedy := quorum.WithSafeRemedy(status, status.Nodes[0].Group, condition.Of(condition.NodeInDoubt)).Remedy()

			if strings.Contains(remedy, "terminate") != tc.wantAdvice {
				t.Errorf("remedy = %q, want a termination: %t", remedy, tc.wantAdvice)
			}
			if strings.Contains(remedy, "last resort") != tc.wantLastResort {
				t.Errorf("remedy = %q, want a last resort: %t", remedy, tc.wantLastResort)
			}
		})
	}
}
