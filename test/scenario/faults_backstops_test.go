//go:build integration

package scenario

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sync/status"
)

func (n *scenario) wantBlockedBy(code condition.MessageID) {
	n.Helper()
	if s := n.last.Status; s.Sync != status.Blocked || s.SyncReason().MessageID != code {
		n.Fatalf("the cluster is %s, want Blocked by %s: %s", s.Sync, code, s.SyncReason())
	}
}

func TestOtherChangesGoOnBesideATemplateThatDoesNotReadBack(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.process.rewriteResponse = func(body string) string {
			if !strings.Contains(body, "<DescribeLaunchTemplateVersionsResponse") {
				return body
			}
			return strings.ReplaceAll(body, "m5.large", "m5.xlarge")
		}
		countVersions := func() int { return n.process.calls.ByOperation()["CreateLaunchTemplateVersion"] }

		n.commitManifest(strings.ReplaceAll(large, "t3.medium", "t3.large"), "larger nodes")
		n.until("all else is done", 2*time.Hour, n.isIdle)

		n.wantBlockedBy(condition.WriteNotEffective)
		n.wantReported("instanceType was written as …m5.large…, but reads back as …m5.xlarge")
		n.wantVersions("2 [1]", "1 [1]", "1 [1]", "2 [2 2 2]")

		before := countVersions()
		n.commitManifest(withConfirmation(n.manifest, n.awaitRequest(confirm.Retry)), "retry")
		n.reconcileForMinutes(10)
		if written := countVersions() - before; written != 1 {
			t.Errorf("one retry wrote %d versions, want 1", written)
		}

		n.commitManifest(strings.ReplaceAll(n.manifest, "m5.large", "t3.medium"), "revert the control plane")
		n.until("the revert is applied", time.Hour, n.isConverged)
		n.sim.checkLostZones(t)
	})
}

func TestANodeThatAlwaysAsksToBeReplacedIsReplacedOnce(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		markFor := func(minutes int) {
			for range minutes {
				n.advanceMinute()
				for _, instance := range n.group(controlPlaneGroup("a")).Instances {
					n.sim.kubernetes.UpdateNode(*instance.InstanceId, func(node *corev1.Node) {
						metav1.SetMetaDataAnnotation(&node.ObjectMeta, "kops.k8s.io/needs-update", "")
					})
				}
				n.reconcile()
			}
		}

		markFor(30)
		n.process = n.process.successor()
		markFor(15)
		n.wantBlockedBy(condition.ReplacementLimitReached)
		n.sim.checkLostZones(t, "us-east-1a")

		n.commitManifest(withConfirmation(small, n.awaitRequest(confirm.Retry)), "retry")
		n.until("the node is replaced once more", time.Hour, n.isConverged)
		n.sim.checkLostZones(t, "us-east-1a", "us-east-1a")
	})
}
