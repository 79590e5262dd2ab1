package history

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kubesim"
	"github.com/quorate/quorate/sync/status"
)

// trackSurge returns the largest surge that the group nodes has had so far.
func (b *bigCluster) trackSurge() (largest *int) {
	largest = new(int)
	b.onTick = func() { *largest = max(*largest, b.group("nodes").Desired-b.shape.workers) }
	return largest
}

func TestASlowStartGrowsToAQuarterOfTheGroupOrHalfOfTheFreeQuota(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ freeInstances, want int }{
		"with room":            {freeInstances: 1000, want: 4},
		"with room for five":   {freeInstances: 5, want: 2},
		"with room for no two": {freeInstances: 1, want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withBigCluster(t, shape{workers: 16}, func(t *testing.T, b *bigCluster) {
				const vcpusPerInstance = 2
				b.region.SetQuotas(map[string]float64{standardVCPUs: float64(vcpusPerInstance * (len(b.instances) + c.freeInstances))})
				largest := b.trackSurge()

				b.rollWithQuorate()

				if *largest != c.want {
					t.Errorf("the surge has reached %d, want %d", *largest, c.want)
				}
				if outages := b.countOutages(); outages > 0 {
					t.Errorf("%d applications were without a ready pod", outages)
				}
			})
		})
	}
}

func TestASlowStartGoesOnWithWhatAWSGives(t *testing.T) {
	t.Parallel()
	withBigCluster(t, shape{workers: 16}, func(t *testing.T, b *bigCluster) {
		// The hook runs within the region, so it cannot ask that.
		running := b.shape.workers
		b.onTick = func() { running = b.count(b.group("nodes"), (*instance).stays) }
		b.region.SetLaunchHook(func(awssim.Launch) awssim.LaunchOutcome {
			if running >= b.shape.workers+2 {
				return awssim.NoCapacity
			}
			running++
			return awssim.LaunchSucceeds
		})

		b.startQuorate()
		b.commitType(goodTypes[1])
		b.runUntil(time.Hour, func() bool { return b.isRolled() || b.status.Sync == status.Blocked })

		if !b.isRolled() {
			t.Errorf("the rollout has stopped: %s", b.status.SyncReason())
		}
		if i := slices.IndexFunc(b.notices, func(n notice) bool { return isAlarm(n.Notice) }); i >= 0 {
			t.Errorf("the operator was notified: %s", b.notices[i].Sentence)
		}
	})
}

func TestAWorkloadThatFailsWithinFiveMinutesCostsAQuarterOfTheGroup(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		shape
		// movesAfter is how many nodes are drained before the workload is deployed on those that are left.
		movesAfter, most int
	}{
		"in a small group":       {shape: shape{workers: 6}, most: 2},
		"on the first node":      {shape: shape{workers: 24}, most: 6},
		"first in a later batch": {shape: shape{workers: 24}, movesAfter: 9, most: 6},
		"behind a load balancer": {shape: shape{workers: 12, balancer: "ingress"}, most: 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withBigCluster(t, c.shape, func(t *testing.T, b *bigCluster) {
				const leaky = "leaky"
				b.startQuorate()
				b.kube.SetFaults(kubesim.Faults{Crashes: func(pod corev1.Pod, instanceType string) bool {
					return pod.Labels["app"] == leaky && instanceType == typeBadApp && time.Since(pod.CreationTimestamp.Time) >= 290*time.Second
				}})

				b.commitType(typeBadApp)
				b.runUntil(time.Hour, func() bool { return b.countReplaced() >= c.movesAfter })
				b.act(func() { b.deployOnOldNodes(leaky) })

				// The cost is counted from the node with which the workload first moves.
				spared := 0
				b.runUntil(time.Hour, func() bool {
					hasMoved := slices.ContainsFunc(b.kube.Pods(appNamespace), func(pod corev1.Pod) bool {
						return pod.Labels["app"] == leaky && (pod.Spec.NodeName == "" || b.instance(pod.Spec.NodeName).Type == typeBadApp)
					})
					if !hasMoved {
						spared = b.countEmptied()
					}
					return b.status.Operation.Halted || b.status.Sync == status.Blocked || b.isRolled()
				})

				if lost := b.countEmptied() - spared; lost > c.most || lost == 0 {
					t.Errorf("%d nodes have lost their pods, want 1 to %d: %s", lost, c.most, b.status.SyncReason())
				}
			})
		})
	}
}

// countEmptied counts the old workers that have lost their pods.
func (b *bigCluster) countEmptied() (count int) {
	for _, i := range b.old {
		if !i.stays() || (b.drained[i.ID] && b.kube.IsDrained(i.ID)) {
			count++
		}
	}
	return count
}

// deployOnOldNodes starts an application with a pod for each old worker that can take one.
func (b *bigCluster) deployOnOldNodes(name string) {
	var others []string
	replicas := 0
	for _, node := range b.kube.Nodes() {
		switch i := b.instance(node.Name); {
		case node.Spec.Unschedulable, i.isControlPlane():
		case slices.Contains(b.old, i):
			replicas++
		default:
			others = append(others, node.Name)
		}
	}

	setUnschedulable := func(value bool) {
		for _, other := range others {
			b.kube.UpdateNode(other, func(node *corev1.Node) { node.Spec.Unschedulable = value })
		}
	}
	setUnschedulable(true)
	b.kube.ApplyDeployment(kubesim.NewDeployment(appNamespace, name, replicas))
	b.kube.RunControllers()
	setUnschedulable(false)
}
