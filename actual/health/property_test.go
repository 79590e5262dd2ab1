package health

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/test/framework/testsize"
)

// circumstances are the operations and faults that the property test combines.
var circumstances = []change{
	rolling,
	func(o *evidence) { o.Intent.Changing = true },
	func(o *evidence) { o.ControlPlane[1].Leaving = noon },
	func(o *evidence) { o.Nodes["w2"] = kube.Node{Name: "w2", Ready: true, Draining: noon} },
	justLaunched(0, 1, 2),
	justLaunched(3),
	justLaunched(4),
	terminate(0),
	unresponsive(2),
	notReady("w1"),
	notReady("b"),
	deleting,
	sized(0, 2),
	sized(1, 3),
	singleReplica,
	failPods("Pending", noon, 1),
	failPods("CrashLoopBackOff", noon, 1),
	deletePods(1),
	crashPlugin("w1"),
	crashPlugin("c"),
}

// randomCluster returns the same observation for the same seed.
func randomCluster(seed uint64) evidence {
	random := rand.New(rand.NewPCG(seed, 0))
	o := healthyCluster()
	for _, change := range circumstances {
		if random.IntN(5) == 0 {
			change(&o)
		}
	}
	if random.IntN(20) == 0 {
		o.Intent.Downtime = condition.Of(condition.ClusterStops)
	}
	o.At = noon.Add(time.Duration(random.IntN(20)) * time.Minute)
	return o
}

// listLosses returns each way to take one ready node, member or system pod out of the observation. A node counts as ready if
// its system pods are, since a failing pod ends with its node.
func listLosses(o evidence) map[string]change {
	losses := map[string]change{}
	for i, pod := range o.Pods {
		if pod.Ready {
			losses[fmt.Sprint("pod ", i)] = func(o *evidence) { o.Pods = slices.Delete(o.Pods, i, i+1) }
		}
	}
	for i, m := range o.Instances {
		isFailing := slices.ContainsFunc(Validate(o.Cluster), func(f Failure) bool { return f.Instance.ID == m.ID })
		if isFailing || m.IsGone() {
			continue
		}
		loseNode := func(o *evidence) {
			delete(o.Nodes, m.ID)
			o.Pods = slices.DeleteFunc(o.Pods, func(pod kube.Pod) bool { return pod.Node == m.ID })
		}
		losses["node "+m.ID] = loseNode
		if m.Role.RunsWorkloads() {
			losses["instance "+m.ID] = func(o *evidence) {
				loseNode(o)
				o.Instances = slices.Delete(o.Instances, i, i+1)
			}
		} else if !hasUnresponsiveMember(o.ControlPlane[i]) {
			losses["the answer of member "+m.ID] = unresponsive(i)
			losses["member "+m.ID] = func(o *evidence) {
				o.ControlPlane[i].Faults = []condition.Condition{condition.Of(condition.InstancesMiscounted)}
				etcd := &o.Etcd[0]
				etcd.Healthy--
				etcd.Down++
				etcd.HasLeader = etcd.Margin() >= 0
			}
		}
	}
	return losses
}

func TestLosingSomethingReadyNeverImprovesHealth(t *testing.T) {
	for seed := range testsize.Choose[uint64](100, 1000) {
		whole := randomCluster(seed)
		for history, previous := range map[string]Report{
			"after a restart":    {},
			"after health":       assess(healthyCluster(), Report{}),
			"after other faults": assess(randomCluster(^seed), Report{}),
		} {
			before := assess(whole, previous)
			for name, lose := range listLosses(whole) {
				o := randomCluster(seed)
				lose(&o)
				got := assess(o, previous)
				isBetter := slices.Index(States(), got.State) > slices.Index(States(), before.State)
				if isBetter || before.NeedsAttention() && !got.NeedsAttention() {
					t.Fatalf("seed %d, %s: without %s, %q becomes %q", seed, history, name, describe(before), describe(got))
				}
			}
		}
	}
}
