package reconcile_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sim/awssim"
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

func (n *scenario) known() bool {
	return n.last.Planned.Drift != nil && n.last.Planned.Drift.PreviouslyApplied
}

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

// TestReportedDriftStaysUntilItsCorrectionIsConfirmed tries the first two kinds of each class.
func TestReportedDriftStaysUntilItsCorrectionIsConfirmed(t *testing.T) {
	tried := map[string]int{}
	for _, m := range meddlings {
		if tried[m.class]++; tried[m.class] > 2 {
			continue
		}
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				policy := "fix, " + m.class + "=report"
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
				if n.word() != commitstatus.Failure || !slices.Contains(n.found(), m.field) || n.well() {
					t.Errorf("%s: found %q, want %q", n.word(), n.found(), m.field)
				}

				n.commits(confirming(guarded(policy), n.awaitRequest(confirm.CorrectDrift)), "confirm")
				n.until("it is corrected", 3*time.Hour, n.well)
				if got := m.read(n); got != before {
					t.Errorf("afterwards:\n%s\nwant:\n%s", got, before)
				}
			})
		})
	}
}

func TestACommitLeavesReportedDriftInOtherFields(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newWatch(t, guarded("report"))
		n.updateGroup(func(in *autoscaling.UpdateAutoScalingGroupInput) {
			in.MaxSize = new(int32(12))
			in.DesiredCapacity = new(int32(8))
		})
		n.reconciles(5)
		wantSizes := func(when, want string) {
			t.Helper()
			group := n.group(workers)
			if got := fmt.Sprintf("%d-%d, %d instances", *group.MinSize, *group.MaxSize, len(group.Instances)); got != want {
				t.Errorf("after %s the group has %s, want %s: %s", when, got, want, n.last.Status.SyncReason().String())
			}
		}
		manifest := strings.NewReplacer("minSize: 3", "minSize: 4", "sshAccess:\n", "sshAccess:\n  - 10.9.0.0/16\n").Replace(guarded("report"))
		n.commits(manifest, "other fields")
		n.until("the commit is applied", time.Hour, n.settled)
		wantSizes("a change of other fields", "4-12, 8 instances")
		if rules := rulesOf(mastersG)(n); !strings.Contains(rules, "10.9.0.0/16") || n.word() != commitstatus.Failure {
			t.Errorf("the drift status is %s, and the rules are:\n%s", n.word(), rules)
		}

		n.deleteOwnState()
		n.reconciles(5)
		wantSizes("the loss of the record", "4-12, 8 instances")

		n.commits(strings.Replace(manifest, "maxSize: 6", "maxSize: 10", 1), "that field")
		n.until("the commit is applied", time.Hour, n.well)
		wantSizes("a change of that field", "4-10, 8 instances")
	})
}

func TestACommitOverwritesTheDriftOfATemplateOnlyWithAConfirmation(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newWatch(t, guarded("report"))
		m := meddlings[slices.IndexFunc(meddlings, func(m meddling) bool { return m.name == "workers are made from something else" })]
		m.do(n)
		n.reconciles(2)
		drifted := m.read(n)
		manifest := strings.Replace(guarded("report"), "machineType: t3.medium\n  minSize: 3", "machineType: t3.xlarge\n  minSize: 3", 1)
		n.commits(manifest, "larger workers")
		n.reconciles(5)
		if n.last.Hold.Code != condition.DriftConflict || m.read(n) != drifted {
			t.Fatalf("the workers have %s: %s", m.read(n), n.last.Status.SyncReason().String())
		}
		n.commits(confirming(manifest, n.last.Planned.Drift.Overwrite.ID), "confirm")
		n.until("the commit is applied", 2*time.Hour, n.well)
		if got := m.read(n); !strings.Contains(got, "t3.xlarge") {
			t.Errorf("the workers have %s", got)
		}
	})
}

func TestAConfirmedCorrectionCreatesAMissingResourceWithAllItsSettings(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newWatch(t, guarded("report"))
		before := queueField(n)
		n.did(n.SQS.DeleteQueue(n.Context(), &sqs.DeleteQueueInput{QueueUrl: n.queueURL()}))
		table, err := n.EC2.DescribeRouteTables(n.Context(), &ec2.DescribeRouteTablesInput{RouteTableIds: []string{n.id("route-table/ha.example.com")}})
		n.must(err)
		for _, a := range table.RouteTables[0].Associations {
			n.did(n.EC2.DisassociateRouteTable(n.Context(), &ec2.DisassociateRouteTableInput{AssociationId: a.RouteTableAssociationId}))
		}
		n.did(n.EC2.DeleteRouteTable(n.Context(), &ec2.DeleteRouteTableInput{RouteTableId: table.RouteTables[0].RouteTableId}))
		n.reconciles(2)
		n.commits(confirming(guarded("report"), n.awaitRequest(confirm.CorrectDrift)), "confirm")
		n.sim.region.SetStaleReads(20 * time.Second) // so that creating takes several reconciles
		n.until("it is corrected", time.Hour, n.well)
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
		if text := n.explained(); !strings.Contains(text, "code: DeletionBlocked") {
			t.Errorf("it is explained:\n%s", text)
		}
		n.commits(guarded("report"), "revert")
		n.until("the cluster is built again", 2*time.Hour, n.well)
	})
}

// The name of the image stays the same in the manifests, and no reconcile runs between the release and the commit.
func TestAnImageReleaseIsNoDrift(t *testing.T) {
	t.Parallel()
	floating := strings.ReplaceAll(guarded("report"), "server-20251001", "server-*")
	following := annotateCluster(floating, "follow-image", "true")
	for name, c := range map[string]struct{ before, after string }{
		"followed":                 {following, following},
		"refreshed by a commit":    {floating, annotateCluster(floating, "refresh-image", "September")},
		"a commit keeps its image": {floating, strings.Replace(floating, "machineType: t3.medium\n  minSize: 3", "machineType: t3.xlarge\n  minSize: 3", 1)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newWatch(t, c.before)
				n.sim.region.SetCatalog(awssim.Catalog{Release: "20260901"})
				n.commits(c.after, "after the release")
				n.reconcile()
				if found := n.found(); len(found) > 0 || len(n.last.Report.CompletedRefs()) == 0 {
					t.Errorf("found drift in %q: %s", found, n.last.Status.SyncReason().String())
				}
			})
		})
	}
}
