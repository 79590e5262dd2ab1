//go:build integration

package scenario

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/git/commitstatus"
)

func TestEveryKindOfDriftIsFoundAndCorrected(t *testing.T) {
	t.Parallel()
	if len(driftCases) < 30 {
		t.Fatalf("got %d drift cases, want at least 30", len(driftCases))
	}
	for _, dc := range driftCases {
		t.Run(dc.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newDriftScenario(t, small)
				before := dc.read(n)
				dc.inject(n)
				if dc.read(n) == before {
					t.Fatal("injecting the drift changed nothing")
				}
				n.reconcile()
				if !n.wasApplied() || !slices.Contains(n.driftedFields(), dc.field) {
					t.Errorf("drifted fields = %q, want them to include %q", n.driftedFields(), dc.field)
				}
				for _, f := range n.last.Planned.Drift.Findings {
					if f.Risk.String() != dc.risk {
						t.Errorf("risk of %s %s = %s, want %s", f.Ref, f.Path, f.Risk, dc.risk)
					}
				}
				n.until("it is corrected", 3*time.Hour, n.isConverged)
				if got := dc.read(n); got != before {
					t.Errorf("after the correction:\n%s\nwant:\n%s", got, before)
				}
				n.reconcile()
				if got := n.driftedFields(); n.driftState() != commitstatus.Success || len(got) > 0 {
					t.Errorf("after the correction, drift state = %s with fields %q, want success and none", n.driftState(), got)
				}
			})
		})
	}
}

func TestACommitLeavesReportedDriftInOtherFields(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newDriftScenario(t, withDriftPolicy("report"))
		n.updateWorkerGroup(func(in *autoscaling.UpdateAutoScalingGroupInput) {
			in.MaxSize = new(int32(12))
			in.DesiredCapacity = new(int32(8))
		})
		n.reconcileForMinutes(5)
		wantSizes := func(when, want string) {
			t.Helper()
			group := n.group(workers)
			if got := fmt.Sprintf("%d-%d, %d instances", *group.MinSize, *group.MaxSize, len(group.Instances)); got != want {
				t.Errorf("after %s the group has %s, want %s: %s", when, got, want, n.last.Status.SyncReason().String())
			}
		}
		manifest := strings.NewReplacer("minSize: 3", "minSize: 4", "sshAccess:\n", "sshAccess:\n  - 10.9.0.0/16\n").Replace(withDriftPolicy("report"))
		n.commitManifest(manifest, "other fields")
		n.until("the commit is applied", time.Hour, n.isApplied)
		wantSizes("a change of other fields", "4-12, 8 instances")
		if rules := readRules(controlPlaneSGRef)(n); !strings.Contains(rules, "10.9.0.0/16") || n.driftState() != commitstatus.Failure {
			t.Errorf("want drift state failure and a rule for 10.9.0.0/16, got %s and the rules:\n%s", n.driftState(), rules)
		}

		n.deleteOwnState()
		n.reconcileForMinutes(5)
		wantSizes("the loss of the record", "4-12, 8 instances")

		n.commitManifest(strings.Replace(manifest, "maxSize: 6", "maxSize: 10", 1), "that field")
		n.until("the commit is applied", time.Hour, n.isConverged)
		wantSizes("a change of that field", "4-10, 8 instances")
	})
}

func TestACommitOverwritesTheDriftOfATemplateOnlyWithAConfirmation(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newDriftScenario(t, withDriftPolicy("report"))
		dc := driftCases[slices.IndexFunc(driftCases, func(dc driftCase) bool { return dc.name == "workers are made from something else" })]
		dc.inject(n)
		n.reconcileForMinutes(2)
		drifted := dc.read(n)
		manifest := strings.Replace(withDriftPolicy("report"), "machineType: t3.medium\n  minSize: 3", "machineType: t3.xlarge\n  minSize: 3", 1)
		n.commitManifest(manifest, "larger workers")
		n.reconcileForMinutes(5)
		if !n.last.Blocker.Is(condition.DriftConflict) || dc.read(n) != drifted {
			t.Fatalf("want a DriftConflict hold and unchanged workers, got instance types %s: %s", dc.read(n), n.last.Status.SyncReason().String())
		}
		n.commitManifest(withConfirmation(manifest, n.last.Planned.Drift.Overwrite.ID), "confirm")
		n.until("the commit is applied", 2*time.Hour, n.isConverged)
		if got := dc.read(n); !strings.Contains(got, "t3.xlarge") {
			t.Errorf("worker instance types = %s, want t3.xlarge", got)
		}
	})
}

func TestAConfirmedCorrectionCreatesAMissingResourceWithAllItsSettings(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newDriftScenario(t, withDriftPolicy("report"))
		before := readQueue(n)
		n.mustCall(n.SQS.DeleteQueue(n.Context(), &sqs.DeleteQueueInput{QueueUrl: n.queueURL()}))
		table, err := n.EC2.DescribeRouteTables(n.Context(), &ec2.DescribeRouteTablesInput{RouteTableIds: []string{n.id("route-table/ha.example.com")}})
		n.must(err)
		for _, a := range table.RouteTables[0].Associations {
			n.mustCall(n.EC2.DisassociateRouteTable(n.Context(), &ec2.DisassociateRouteTableInput{AssociationId: a.RouteTableAssociationId}))
		}
		n.mustCall(n.EC2.DeleteRouteTable(n.Context(), &ec2.DeleteRouteTableInput{RouteTableId: table.RouteTables[0].RouteTableId}))
		n.reconcileForMinutes(2)
		n.commitManifest(withConfirmation(withDriftPolicy("report"), n.awaitRequest(confirm.CorrectDrift)), "confirm")
		n.sim.region.SetStaleReads(20 * time.Second) // so that creating takes several reconciles
		n.until("it is corrected", time.Hour, n.isConverged)
		if after := readQueue(n); after != before {
			t.Errorf("the queue is %s, want %s", after, before)
		}
	})
}

func TestARevertedDeletionIsNoDrift(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newDriftScenario(t, withDriftPolicy("report"))
		n.mustCall(n.EC2.CreateSecurityGroup(n.Context(), &ec2.CreateSecurityGroupInput{GroupName: new("rds"), Description: new("rds"), VpcId: new(n.id("vpc/ha.example.com"))}))
		n.commitManifest(strings.Replace(withDriftPolicy("report"), "  annotations:\n", "  annotations:\n    quorate.dev/deletion: ha.example.com\n", 1), "delete")
		n.reconcile()
		if text := n.observedStatusText(); !strings.Contains(text, "code: ResourceConflict") {
			t.Errorf("want code ResourceConflict in the status:\n%s", text)
		}
		n.commitManifest(withDriftPolicy("report"), "revert")
		n.until("the cluster is built again", 2*time.Hour, n.isConverged)
	})
}

// The name of the image stays the same in the manifests, and no reconcile runs between the release and the commit.
func TestAnImageReleaseIsNoDrift(t *testing.T) {
	t.Parallel()
	floating := strings.ReplaceAll(withDriftPolicy("report"), "server-20251001", "server-*")
	following := annotateCluster(floating, "follow-image", "true")
	for name, c := range map[string]struct{ before, after string }{
		"followed":                 {following, following},
		"refreshed by a commit":    {floating, annotateCluster(floating, "refresh-image", "September")},
		"a commit keeps its image": {floating, strings.Replace(floating, "machineType: t3.medium\n  minSize: 3", "machineType: t3.xlarge\n  minSize: 3", 1)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newDriftScenario(t, c.before)
				n.sim.region.SetCatalog(awssim.Catalog{Release: "20260901"})
				n.commitManifest(c.after, "after the release")
				n.reconcile()
				if found := n.driftedFields(); len(found) > 0 || !n.last.Report.Acted() {
					t.Errorf("want the rollout to begin without drift, got drift in %q: %s", found, n.last.Status.SyncReason().String())
				}
			})
		})
	}
}

func TestAProcessThatKeepsWorkersAliveIsResumedOnlyWithAConfirmation(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newDriftScenario(t, small)
		n.updateWorkerGroup(func(in *autoscaling.UpdateAutoScalingGroupInput) { in.DesiredCapacity = new(int32(5)) })
		n.reconcileForMinutes(5)

		n.suspend(workers, "Terminate")
		n.updateWorkerGroup(func(in *autoscaling.UpdateAutoScalingGroupInput) { in.DesiredCapacity = new(int32(3)) })
		id := n.awaitRequest(confirm.CorrectDrift)
		n.reconcileForMinutes(5)
		if got := len(n.group(workers).Instances); got != 5 {
			t.Fatalf("the group has %d instances before the confirmation, want 5", got)
		}

		n.commitManifest(withConfirmation(small, id), "confirm")
		n.until("AWS has scaled in", time.Hour, func() bool { return len(n.group(workers).Instances) == 3 })
	})
}
