package reconcile_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/quorate/quorate/sync/hosts/commitstatus"
)

// newWatch is a scenario whose cluster was applied to its end, with somebody who notices drift.
func newWatch(t *testing.T, manifest string) *scenario {
	t.Helper()
	n := newScenario(t, manifest)
	n.until("it is noted that the cluster is built", time.Hour, func() bool { return n.well() && n.known() })
	n.ids = n.last.Planned.State.Bindings
	return n
}

func (n *scenario) known() bool { return n.last.Planned.Drift != nil && n.last.Planned.Drift.Known }

// found are the fields that drifted, as the last reconcile saw them.
func (n *scenario) found() []string {
	var names []string
	for _, f := range n.last.Planned.Drift.Findings {
		names = append(names, strings.TrimSpace(f.Ref.String()+" "+f.Path))
	}
	return names
}

func (n *scenario) word() commitstatus.State {
	word, _ := n.last.Planned.Drift.Status(its)
	return word
}

// changes counts the mutating calls so far, apart from writes of Quorate's own state.
func (n *scenario) changes() int {
	return n.sim.region.MutatingCalls() - int(n.life.stateWrites.Load())
}

func TestALostEtcdVolumeIsOnlyReplacedWhenTheManifestNamesIt(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newWatch(t, small)
		lost := n.id("volume/a.etcd-main.ha.example.com")
		n.suspend(aMaster, "Launch")
		n.terminate(n.instanceOf(aMaster))
		for range 10 {
			n.minute()
		}
		n.did(n.EC2.DeleteVolume(n.Context(), &ec2.DeleteVolumeInput{VolumeId: &lost}))
		n.did(n.AutoScaling.ResumeProcesses(n.Context(), &autoscaling.ResumeProcessesInput{AutoScalingGroupName: new(aMaster)}))
		n.reconciles(3)
		if n.last.Mode.Proceeds() || n.word() != commitstatus.Failure || !strings.Contains(n.last.Hold.String(), lost) {
			t.Fatalf("mode %s, drift status %s: %s", n.last.Mode, n.word(), n.last.Hold)
		}
		n.commits(strings.Replace(small, "metadata:\n", "metadata:\n  annotations:\n    quorate.dev/lost: "+lost+"\n", 1), "give it up")
		n.until("the member has a new volume", 3*time.Hour, n.well)
		n.wantQuorum()
	})
}

// guarded is the HA example with a policy.
func guarded(policy string) string {
	return strings.Replace(small, "metadata:\n", "metadata:\n  annotations:\n    quorate.dev/drift: \""+policy+"\"\n", 1)
}

func TestEveryKindOfDriftIsFoundAndCorrected(t *testing.T) {
	if len(meddlings) < 30 {
		t.Fatalf("only %d kinds of drift", len(meddlings))
	}
	for _, m := range meddlings {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newWatch(t, small)
				before := m.read(n)
				m.do(n)
				if m.read(n) == before {
					t.Fatal("it changed nothing")
				}
				n.reconcile()
				if !n.known() || !slices.Contains(n.found(), m.field) {
					t.Errorf("found %q, want %q", n.found(), m.field)
				}
				for _, f := range n.last.Planned.Drift.Findings {
					if f.Risk.String() != m.class {
						t.Errorf("%s %s is %s, want %s", f.Ref, f.Path, f.Risk, m.class)
					}
				}
				n.until("it is corrected", 3*time.Hour, n.well)
				if got := m.read(n); got != before {
					t.Errorf("afterwards:\n%s\nwant:\n%s", got, before)
				}
				n.reconcile()
				if got := n.found(); n.word() != commitstatus.Success || len(got) > 0 {
					t.Errorf("%s: %q is left", n.word(), got)
				}
			})
		})
	}
}

// TestWhatIsAskedOrReportedIsLeftAsItIsUntilACommit tries the first two kinds of each class.
func TestWhatIsAskedOrReportedIsLeftAsItIsUntilACommit(t *testing.T) {
	tried := map[string]int{}
	for _, m := range meddlings {
		mode, word := "ask", commitstatus.Pending
		if tried[m.class]++; tried[m.class] == 2 {
			mode, word = "report", commitstatus.Failure
		}
		if tried[m.class] > 2 {
			continue
		}
		t.Run(mode+" when "+m.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				policy := "fix, " + m.class + "=" + mode
				n := newWatch(t, guarded(policy))
				before := m.read(n)
				m.do(n)
				drifted := m.read(n)
				calls := n.changes()
				for range 3 {
					n.reconcile()
					n.minute()
				}
				if made := n.changes() - calls; made > 0 || m.read(n) != drifted {
					t.Errorf("%d calls were made, and it is\n%s", made, m.read(n))
				}
				if n.word() != word || !slices.Contains(n.found(), m.field) || n.well() {
					t.Errorf("%s: found %q, want %s of %q", n.word(), n.found(), word, m.field)
				}

				n.commits(strings.Replace(guarded(policy), "  annotations:\n", "  annotations:\n    quorate.dev/correct-drift: \"yes, please\"\n", 1), "answer")
				n.until("the answer is carried out", 3*time.Hour, n.well)
				if got := m.read(n); got != before {
					t.Errorf("afterwards:\n%s\nwant:\n%s", got, before)
				}
			})
		})
	}
}

// The answer to drift is a commit, of which a person may be asked to approve like of any other: it names what
// is put back, by the number of the status.
func TestAnAnswerPutsBackWhatItNamesAndNothingElse(t *testing.T) {
	for _, name := range []string{"the maximum of a group is raised", "workers are made from something else", "a managed policy is attached to a role"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				m := meddlings[slices.IndexFunc(meddlings, func(m meddling) bool { return m.name == name })]
				n := newWatch(t, guarded("ask"))
				before := m.read(n)
				m.do(n)
				n.reconcile()
				answer := n.last.Planned.Drift.Answer()
				answered := strings.Replace(guarded("ask"), "  annotations:\n", "  annotations:\n    quorate.dev/correct-drift: \""+answer+"\"\n", 1)

				n.commits(answered, "answer")
				n.until("the answer is carried out", 3*time.Hour, n.well)
				if got := m.read(n); got != before {
					t.Errorf("afterwards:\n%s\nwant:\n%s", got, before)
				}
				n.wantQuorum()

				m.do(n)
				calls := n.changes()
				for range 3 {
					n.reconcile()
					n.minute()
				}
				if made := n.changes() - calls; made > 0 {
					t.Errorf("%d calls were made for what drifted later", made)
				}
				if again := n.last.Planned.Drift.Answer(); n.word() != commitstatus.Pending || again == "" || again == answer {
					t.Errorf("%s, answer %q after %q", n.word(), again, answer)
				}
			})
		})
	}
}

func TestAnAnswerCreatesAMissingResourceWithAllItsSettings(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newWatch(t, guarded("ask"))
		before := queueField(n)
		n.did(n.SQS.DeleteQueue(n.Context(), &sqs.DeleteQueueInput{QueueUrl: n.queueURL()}))
		table, err := n.EC2.DescribeRouteTables(n.Context(), &ec2.DescribeRouteTablesInput{RouteTableIds: []string{n.id("route-table/ha.example.com")}})
		n.must(err)
		for _, a := range table.RouteTables[0].Associations {
			n.did(n.EC2.DisassociateRouteTable(n.Context(), &ec2.DisassociateRouteTableInput{AssociationId: a.RouteTableAssociationId}))
		}
		n.did(n.EC2.DeleteRouteTable(n.Context(), &ec2.DeleteRouteTableInput{RouteTableId: table.RouteTables[0].RouteTableId}))
		n.reconciles(2)
		n.commits(strings.Replace(guarded("ask"), "  annotations:\n", "  annotations:\n    quorate.dev/correct-drift: \""+n.last.Planned.Drift.Answer()+"\"\n", 1), "answer")
		n.sim.region.SetStaleReads(20 * time.Second) // so that creating takes several reconciles
		n.until("the answer is carried out", time.Hour, n.well)
		if after := queueField(n); after != before {
			t.Errorf("the queue is %s, want %s", after, before)
		}
	})
}

func TestARevertedDeletionIsNoDrift(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newWatch(t, guarded("report"))
		n.did(n.EC2.CreateSecurityGroup(n.Context(), &ec2.CreateSecurityGroupInput{GroupName: new("rds"), Description: new("rds"), VpcId: new(n.id("vpc/ha.example.com"))}))
		n.commits(strings.Replace(guarded("report"), "  annotations:\n", "  annotations:\n    quorate.dev/deletion: ha.example.com\n", 1), "delete")
		n.reconcile()
		if text := n.explained(); !strings.Contains(text, "code: LeftoversInTheWay") {
			t.Errorf("it is explained:\n%s", text)
		}
		n.commits(guarded("report"), "revert")
		n.until("the cluster is built again", 2*time.Hour, n.well)
	})
}
