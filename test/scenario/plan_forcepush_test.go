//go:build integration

package scenario

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/quorate/quorate/internal/confirm"
)

func TestAForcePushDeletesAGroupOnlyWithAConfirmation(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		// A saved cluster remembers the root commit of another repository.
		sim := newSim(t)
		n := &scenario{operator: newOperator(t, sim), sim: sim, process: &serviceProcess{region: sim.region}}
		n.commitManifest(small, firstCommit)
		n.until("the cluster is built", time.Hour, n.isConverged)

		hasBatch := func() bool {
			out, err := n.AutoScaling.DescribeAutoScalingGroups(t.Context(), &autoscaling.DescribeAutoScalingGroupsInput{
				AutoScalingGroupNames: []string{"batch." + clusterName},
			})
			n.must(err)
			return len(out.AutoScalingGroups) > 0
		}
		base := n.process.repository.Head

		workerGroup := small[strings.LastIndex(small, "---\n"):]
		n.commitManifest(small+strings.Replace(workerGroup, "name: nodes\n", "name: batch\n", 1), "Add batch")
		n.until("the group is added", time.Hour, n.isConverged)

		n.process.repository.Head = base
		n.commitManifest(small, "Drop the last commit")
		id := n.awaitRequest(confirm.ApplyRewritten)
		n.reconcileForMinutes(5)
		if !hasBatch() {
			t.Fatal("the group was deleted without a confirmation")
		}

		n.commitManifest(withConfirmation(small, id), "Delete batch")
		n.until("the group is deleted", 2*time.Hour, func() bool { return !hasBatch() })
	})
}
