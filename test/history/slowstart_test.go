package history

import (
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kubesim"
	"github.com/quorate/quorate/sync/status"
)

func TestTheSurgeTakesHalfOfTheFreeQuotaOrOneForEachNodeThatIsLeft(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ freeInstances, least, most int }{
		"with room":            {freeInstances: 1000, least: 6, most: 9},
		"with room for nine":   {freeInstances: 9, least: 3, most: 4},
		"with room for no two": {freeInstances: 1, least: 1, most: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withBigCluster(t, shape{workers: 9, groups: zonalGroups}, func(t *testing.T, b *bigCluster) {
				const vcpusPerInstance = 2
				b.region.SetQuotas(map[string]float64{standardVCPUs: float64(vcpusPerInstance * (len(b.instances) + c.freeInstances))})

				b.rollWithQuorate()

				if surge := b.mostWorkers - b.shape.workers; surge < c.least || surge > c.most {
					t.Errorf("the surge has reached %d, want %d to %d", surge, c.least, c.most)
				}
				if b.mostDrains > 3 {
					t.Errorf("%d of 9 nodes were drained at once", b.mostDrains)
				}
				if outages := b.countOutages(); outages > 0 {
					t.Errorf("%d applications were without a ready pod", outages)
				}
			})
		})
	}
}

// countIdle counts the new workers without a pod of an application.
func (b *bigCluster) countIdle() (count int) {
	for _, i := range b.instances {
		if !i.isControlPlane() && i.stays() && !slices.Contains(b.old, i) && b.kube.podsOn(i) == 0 {
			count++
		}
	}
	return count
}

func TestAPauseGivesBackIdleSuccessorsAndTheNodesThatRanAhead(t *testing.T) {
	t.Parallel()
	withBigCluster(t, shape{workers: 9, groups: zonalGroups, balancer: "ingress"}, func(t *testing.T, b *bigCluster) {
		b.startQuorate()
		b.commitType(goodTypes[1])
		b.runUntil(time.Hour, func() bool { return b.mostWorkers >= 17 && b.mostDrains >= 5 })

		emptied := b.countEmptied()
		b.commitEdit(func(s *spec) { s.Annotations["paused"] = "true" })
		end := time.Now().Add(12 * time.Minute)
		b.runUntil(time.Hour, func() bool { return time.Now().After(end) })

		b.act(func() {
			saveTrace(t, "pause", nil, outcome{trace: strings.Join(b.trace, "\n")})
			if idle := b.countIdle(); idle > len(zonalGroups) {
				t.Errorf("%d successors are idle, want at most the one with which each group proves its template", idle)
			}
			if more := b.countEmptied() - emptied; more > 1 {
				t.Errorf("%d more nodes have lost their pods", more)
			}
			if i := find(b.instances, func(i *instance) bool { return i.stays() && i.isOutOfService() }); i != nil {
				t.Errorf("%s is out of service", i.name)
			}
		})

		b.commitEdit(func(s *spec) { delete(s.Annotations, "paused") })
		b.runUntil(time.Hour, b.isRolled)
	})
}

func TestAHaltRestoresTheGroupsThatShareItsEdit(t *testing.T) {
	t.Parallel()
	withBigCluster(t, shape{workers: 9, groups: zonalGroups}, func(t *testing.T, b *bigCluster) {
		b.startQuorate()
		b.kube.SetFaults(kubesim.Faults{Crashes: func(pod corev1.Pod, instanceType string) bool {
			return pod.Labels["app"] == "app-1" && instanceType == typeBadApp
		}})

		b.commitType(typeBadApp)
		b.runUntil(time.Hour, b.isAnyGroupHalted)
		end := time.Now().Add(5 * time.Minute)
		b.runUntil(time.Hour, func() bool { return time.Now().After(end) })

		b.act(func() {
			saveTrace(t, "shared-halt", nil, outcome{trace: strings.Join(b.trace, "\n")})
			for _, name := range zonalGroups {
				if launches := b.group(name).Launches.Type; launches != goodTypes[0] {
					t.Errorf("%s launches %s", name, launches)
				}
			}
			if idle := b.countIdle(); idle > 0 {
				t.Errorf("%d successors are idle", idle)
			}
		})

		b.commitType(goodTypes[1])
		b.runUntil(time.Hour, b.isRolled)
	})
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

func TestAWorkloadThatFailsWithinFiveMinutesCostsAQuarterOfTheWorkers(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		shape
		// movesAfter is how many nodes are drained before the workload is deployed on those that are left.
		movesAfter, most int
	}{
		"in a small group":       {shape: shape{workers: 6}, most: 2},
		"on the first node":      {shape: shape{workers: 24}, most: 6},
		"first in a later batch": {shape: shape{workers: 24}, movesAfter: 9, most: 6},
		"behind a load balancer": {shape: shape{workers: 12, groups: zonalGroups, balancer: "ingress"}, most: 3},
		"across zonal groups":    {shape: shape{workers: 12, groups: zonalGroups}, most: 3},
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
