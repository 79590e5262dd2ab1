package watch

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

const (
	shop     = "shop/Deployment/front"
	operated = "shop/Cluster/db"
	shopARN  = "arn:aws:elasticloadbalancing:us-east-1:123456789012:targetgroup/shop/1"
	nodePort = 30080
)

var (
	noon  = time.Date(2027, 1, 9, 12, 0, 0, 0, time.UTC)
	web   = topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "web"}
	batch = topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "batch"}
)

// A world is a cluster that is watched. It begins with two old workers in the group web.
type world struct {
	*testing.T
	Input
	record Record
	result Result
	pods   int
}

func newWorld(t *testing.T) *world {
	t.Helper()

	w := &world{T: t}
	w.At, w.Limit = noon.Add(-72*time.Hour), 15*time.Minute
	w.Facts.Desired = map[topology.Ref]int{}
	w.Kubernetes.Nodes = actual.Nodes{HasAccess: true, ByInstance: map[string]kube.Node{}}
	w.Kubernetes.Replicas = map[string]int{}
	w.HasAllBalancers = true

	w.resize(web, 2)
	w.launch(web, "old", "a", "b")
	w.At = noon
	return w
}

func (w *world) resize(group topology.Ref, size int) {
	w.Facts.Desired[group] = size

	var groups []topology.Resource
	for ref := range w.Facts.Desired {
		groups = append(groups, topology.AutoScalingGroup{Name: ref.Name, Role: topology.Worker})
	}
	w.Topology, _ = topology.New(groups...)
}

func (w *world) launch(group topology.Ref, template string, ids ...string) {
	for _, id := range ids {
		w.Instances = append(w.Instances, topology.Instance{
			ID: id, Group: group, Role: topology.Worker, Template: template, Launched: w.At, State: "running", Lifecycle: "InService",
		})
		w.Kubernetes.Nodes.ByInstance[id] = kube.Node{Name: id, Instance: id, Ready: true, Schedulable: true}
	}
}

func (w *world) terminate(ids ...string) {
	w.Instances = slices.DeleteFunc(w.Instances, func(instance topology.Instance) bool { return slices.Contains(ids, instance.ID) })
	w.Kubernetes.Pods = slices.DeleteFunc(w.Kubernetes.Pods, func(pod kube.Pod) bool { return slices.Contains(ids, pod.Node) })
	for _, id := range ids {
		delete(w.Kubernetes.Nodes.ByInstance, id)
		for _, balancer := range w.Balancers {
			delete(balancer.Targets, id)
		}
	}
}

// balance gives the workers a load balancer that needs 100 seconds to notice a failure.
func (w *world) balance(groups ...topology.Ref) {
	balancer := actual.Balancer{Ref: topology.Given(shopARN), ID: shopARN, Groups: groups, Ports: []int{nodePort}}
	balancer.NoticeTime = 100 * time.Second
	balancer.Targets = map[string]actual.TargetState{"a": actual.TargetHealthy, "b": actual.TargetHealthy}
	w.Balancers = []actual.Balancer{balancer}
}

func (w *world) target(state actual.TargetState, ids ...string) {
	for _, id := range ids {
		w.Balancers[0].Targets[id] = state
	}
}

// deploy gives the workload a ready pod on each node, which has run for a day.
func (w *world) deploy(nodes ...string) {
	w.Kubernetes.Replicas[shop] = len(nodes)
	for _, node := range nodes {
		w.addPod(node).Created = w.At.Add(-24 * time.Hour)
	}
}

// addPod creates a pod, which is ready unless node is "".
func (w *world) addPod(node string) *kube.Pod {
	w.pods++
	pod := kube.Pod{
		Name: fmt.Sprint("shop/front-", w.pods), Node: node, Workload: shop, Revision: "1", Movable: true, Created: w.At, Ready: node != "",
		Address: netip.AddrFrom4([4]byte{10, 0, 0, byte(w.pods)}), Labels: map[string]string{"app": "front"},
	}
	if node == "" {
		pod.Problem = "is pending"
	}
	w.Kubernetes.Pods = append(w.Kubernetes.Pods, pod)
	return &w.Kubernetes.Pods[len(w.Kubernetes.Pods)-1]
}

func (w *world) setPods(node string, isReady bool) {
	for i, pod := range w.Kubernetes.Pods {
		if pod.Node == node {
			w.Kubernetes.Pods[i].Ready = isReady
			w.Kubernetes.Pods[i].Problem = map[bool]string{false: "is not ready: front (CrashLoopBackOff)"}[isReady]
		}
	}
}

// observe lets time pass, with an observation every 30 seconds. The record is stored between them.
func (w *world) observe(d time.Duration) {
	w.Helper()
	for end := w.At.Add(d); ; w.At = w.At.Add(min(30*time.Second, end.Sub(w.At))) {
		before := w.encode(w.record)
		previous := w.record
		w.record, w.result = Advance(previous, w.Input)
		if w.encode(previous) != before {
			w.Fatal("Advance has modified the previous record")
		}

		stored := w.encode(w.record)
		w.record = Record{}
		if err := json.Unmarshal([]byte(stored), &w.record); err != nil {
			w.Fatal(err)
		}
		if !w.At.Before(end) {
			return
		}
	}
}

func (w *world) encode(record Record) string {
	data, err := json.Marshal(record)
	if err != nil {
		w.Fatal(err)
	}
	return string(data)
}

// write is a reconcile that changes something, and means to drain the outdated instances.
func (w *world) write(outdated ...string) {
	w.IsAboutToWrite, w.Outdated = true, map[string]bool{}
	for _, id := range outdated {
		w.Outdated[id] = true
	}
	w.observe(0)
	w.record = w.record.WithDisturbance(w.At, "commit")
	w.IsAboutToWrite, w.Outdated = false, nil
	w.At = w.At.Add(time.Second)
}

// replace drains an instance, and moves its pods to a new one.
func (w *world) replace(old, successor string) {
	w.launch(web, "new", successor)
	w.write(old)
	w.record = w.record.WithDrains(w.Observation, []string{old})

	for _, pod := range slices.Clone(w.Kubernetes.Pods) {
		if pod.Node == old {
			w.addPod(successor).Workload = pod.Workload
		}
	}
	w.terminate(old)
}

func (w *world) succeed(after time.Duration) {
	w.Helper()
	w.want(after, "")
	w.record = w.record.WithSuccess()
}

// want lets time pass, and checks the messages of the damage, or else that of the wait.
func (w *world) want(after time.Duration, want condition.MessageID) {
	w.Helper()
	w.observe(after)

	var got []string
	for _, damage := range w.result.Damage {
		got = append(got, string(damage.MessageID))
	}
	if text := cmp.Or(strings.Join(got, " "), string(w.result.Wait.MessageID)); text != string(want) {
		w.Fatalf("at %s the watch says %q, want %q\n%v\n%s", w.At.Sub(noon), text, want, w.result, w.encode(w.record))
	}
}

const targetsAndPods = condition.MessageID("WorkloadNotRecovered TargetsMissing")

func TestLoadBalancersOfNodes(t *testing.T) {
	for name, play := range map[string]func(*world){
		"success waits for the health check": func(w *world) {
			w.write()
			w.want(98*time.Second, condition.Watching)
			if due := noon.Add(100 * time.Second); !w.result.Due.Equal(due) {
				w.Errorf("the result is due at %s, want %s", w.result.Due, due)
			}
			w.want(time.Second, "")
		},
		"an addon counts from when it is applied": func(w *world) {
			w.write()
			w.Kubernetes.AddonsUpdatedAt = noon.Add(time.Minute)
			w.want(150*time.Second, condition.Watching)
			w.want(10*time.Second, "")
		},
		"a tag waits for nothing, and is watched": func(w *world) {
			w.record = w.record.WithWrite(w.At)
			w.want(0, "")
			w.target(actual.TargetUnhealthy, "a", "b")
			w.want(time.Minute, condition.TargetsMissing)
		},
		"an outage after the success lasts until it is over": func(w *world) {
			w.write()
			w.succeed(59 * time.Minute)
			w.target(actual.TargetUnhealthy, "a", "b")
			w.want(0, condition.RecoveryAwaited)
			w.want(30*time.Second, condition.TargetsMissing)
			w.write()
			w.target(actual.TargetHealthy, "a")
			w.want(5*time.Hour, condition.TargetsMissing)
			w.target(actual.TargetHealthy, "b")
			w.want(0, "")
		},
		"one target has time to restart": func(w *world) {
			w.write()
			w.succeed(2 * time.Minute)
			w.target(actual.TargetUnhealthy, "a")
			w.want(299*time.Second, condition.RecoveryAwaited)
			w.want(time.Second, condition.TargetsMissing)
		},
		"nothing is read after the hour": func(w *world) {
			w.write()
			w.succeed(time.Hour)
			if reads := w.record.ListReads(); len(reads.Balancers)+len(reads.Workloads) > 0 {
				w.Errorf("an observation must still read %v", reads)
			}
			w.target(actual.TargetUnhealthy, "a", "b")
			w.want(time.Hour, "")
		},
		"a service that was down when the hour ended still finds the damage": func(w *world) {
			w.write()
			w.succeed(2 * time.Minute)
			w.target(actual.TargetUnhealthy, "a", "b")
			w.At = noon.Add(90 * time.Minute)
			w.want(time.Minute, condition.TargetsMissing)
		},
		"a command of the next week does not": func(w *world) {
			w.write()
			w.succeed(2 * time.Minute)
			w.target(actual.TargetUnhealthy, "a", "b")
			w.At = noon.Add(7 * 24 * time.Hour)
			w.write()
			w.want(20*time.Minute, "")
		},
		"a target that has failed throughout is excused, and so is its successor": func(w *world) {
			w.target(actual.TargetUnhealthy, "b")
			w.replace("b", "c")
			w.target(actual.TargetUnhealthy, "c")
			w.want(20*time.Minute, "")
		},
		"the excuse ends when it is seen healthy": func(w *world) {
			w.target(actual.TargetUnhealthy, "b")
			w.write()
			w.target(actual.TargetHealthy, "b")
			w.replace("b", "c")
			w.target(actual.TargetUnhealthy, "c")
			w.want(14*time.Minute, condition.RecoveryAwaited)
			w.want(time.Minute, condition.TargetsMissing)
		},
		"or when its successor is": func(w *world) {
			w.target(actual.TargetUnhealthy, "b")
			w.replace("b", "c")
			w.target(actual.TargetHealthy, "c")
			w.observe(0)
			w.target(actual.TargetUnhealthy, "c")
			w.want(5*time.Minute, condition.TargetsMissing)
		},
		"a cordon does not excuse a Ready node that fails": func(w *world) {
			w.write()
			w.Kubernetes.Nodes.ByInstance["a"] = kube.Node{Name: "a", Instance: "a", Ready: true, PriorCordon: kube.Unschedulable}
			w.target(actual.TargetUnhealthy, "a")
			w.want(5*time.Minute, condition.TargetsMissing)
		},
		"what a surge adds is not its best": func(w *world) {
			w.target(actual.TargetUnused, "b")
			w.replace("b", "c")
			w.target(actual.TargetHealthy, "c")
			w.replace("a", "d")
			w.target(actual.TargetUnused, "d")
			w.want(20*time.Minute, "")
		},
		"a node in a zone that it lacks is a loss, until that is confirmed": func(w *world) {
			w.replace("b", "c")
			w.target(actual.TargetUnused, "c")
			w.want(20*time.Minute, condition.TargetsMissing)
			w.AcceptedBalancers = []string{"shop"}
			w.want(0, "")
			w.AcceptedBalancers = nil
			w.want(20*time.Minute, "")
		},
		"fewer wanted nodes lower it": func(w *world) {
			w.write()
			w.resize(web, 1)
			w.terminate("b")
			w.want(20*time.Minute, "")
		},
		"a group that never serves makes up for none": func(w *world) {
			w.Balancers[0].Groups = nil
			w.write()
			w.resize(web, 1)
			w.terminate("b")
			w.resize(batch, 1)
			w.launch(batch, "other", "x")
			w.target(actual.TargetUnhealthy, "x")
			w.want(20*time.Minute, "")
		},
		"the successor of a deleted group must take over": func(w *world) {
			w.write()
			w.resize(batch, 2)
			w.launch(batch, "other", "x", "y")
			w.terminate("a", "b")
			delete(w.Facts.Desired, web)
			w.Balancers[0].Groups = nil
			w.want(15*time.Minute, condition.TargetsMissing)
		},
		"an attached successor must do so from the first node on": func(w *world) {
			w.write()
			w.Balancers[0].Groups = []topology.Ref{batch, web}
			w.resize(batch, 2)
			w.launch(batch, "other", "x", "y")
			w.resize(web, 1)
			w.terminate("a")
			w.want(15*time.Minute, condition.TargetsMissing)
		},
		"Spot losses raise no alarm, although it is never complete": func(w *world) {
			w.write()
			w.succeed(2 * time.Minute)
			for i, lost := 0, "b"; i < 12; i++ {
				w.terminate(lost)
				lost = fmt.Sprint("spot-", i)
				w.launch(web, "old", lost)
				w.want(4*time.Minute, "")
			}
		},
		"new nodes that are all replaced before their time is up are found": func(w *world) {
			w.write()
			w.succeed(2 * time.Minute)
			for i, lost := 0, []string{"a", "b"}; i < 4; i++ {
				w.terminate(lost...)
				lost = []string{fmt.Sprint("x", i), fmt.Sprint("y", i)}
				w.launch(web, "old", lost...)
				w.observe(4 * time.Minute)
			}
			w.want(0, condition.TargetsMissing)
		},
		"what cannot be read is no success": func(w *world) {
			w.write()
			w.Balancers[0].Err = errors.New("throttled")
			w.want(20*time.Minute, condition.CheckUnknown)
		},
		"what cannot be read has not recovered": func(w *world) {
			w.write()
			w.target(actual.TargetUnhealthy, "a", "b")
			w.observe(time.Minute)
			w.Balancers[0].Err = errors.New("throttled")
			w.want(2*time.Hour, condition.TargetsMissing)
		},
		"what could not be read before the write has no excuse": func(w *world) {
			w.Balancers[0].Err, w.Balancers[0].Targets = errors.New("throttled"), map[string]actual.TargetState{}
			w.write()
			w.Balancers[0].Err = nil
			w.target(actual.TargetUnhealthy, "a", "b")
			w.want(15*time.Minute, condition.TargetsMissing)
		},
		"its owner deletes it": func(w *world) {
			w.write()
			w.Balancers[0].IsDeleted, w.Balancers[0].Targets = true, nil
			w.want(20*time.Minute, "")
		},
		"its owner deletes the listener": func(w *world) {
			w.write()
			w.target(actual.TargetUnused, "a", "b")
			w.want(20*time.Minute, "")
		},
		"all targets restart at the commit": func(w *world) {
			w.target(actual.TargetUnhealthy, "a", "b")
			w.write()
			w.target(actual.TargetHealthy, "a", "b")
			w.want(0, condition.Watching)
			w.target(actual.TargetUnhealthy, "a", "b")
			w.want(time.Minute, condition.TargetsMissing)
		},
		"neither a cordon nor a termination ends the damage": func(w *world) {
			w.write()
			w.target(actual.TargetUnhealthy, "a", "b")
			w.observe(0)
			w.Kubernetes.Nodes.ByInstance["a"] = kube.Node{Name: "a", Instance: "a", Ready: true, PriorCordon: kube.Unschedulable}
			w.Kubernetes.Nodes.ByInstance["b"] = kube.Node{Name: "b", Instance: "b", Ready: true, PriorCordon: kube.Unschedulable}
			w.want(time.Minute, condition.TargetsMissing)
			w.terminate("a", "b")
			w.want(3*time.Hour, condition.TargetsMissing)
		},
		"a cordon of all nodes excuses no outage": func(w *world) {
			w.write()
			w.Kubernetes.Nodes.ByInstance["a"] = kube.Node{Name: "a", Instance: "a", Ready: true, PriorCordon: kube.Unschedulable}
			w.Kubernetes.Nodes.ByInstance["b"] = kube.Node{Name: "b", Instance: "b", Ready: true, PriorCordon: kube.Unschedulable}
			w.target(actual.TargetUnhealthy, "a", "b")
			w.want(time.Minute, condition.TargetsMissing)
		},
		"a node that is cordoned first is not missed": func(w *world) {
			w.write()
			w.Kubernetes.Nodes.ByInstance["a"] = kube.Node{Name: "a", Instance: "a", Ready: true, PriorCordon: kube.Unschedulable}
			w.target("", "a")
			w.want(20*time.Minute, "")
		},
		"damage follows the commit that was applied when it began": func(w *world) {
			w.write()
			w.target(actual.TargetUnhealthy, "a", "b")
			w.observe(time.Minute)
			w.record = w.record.WithDisturbance(w.At, "a later one")
			if w.observe(0); w.result.DamagedBy != "commit" {
				w.Errorf("it follows %q", w.result.DamagedBy)
			}
		},
		"after a tag it follows no earlier commit": func(w *world) {
			w.write()
			w.succeed(3 * time.Hour)
			w.record = w.record.WithWrite(w.At)
			w.observe(0)
			w.target(actual.TargetUnhealthy, "a", "b")
			if w.want(time.Minute, condition.TargetsMissing); w.result.DamagedBy != "" {
				w.Errorf("it follows %q", w.result.DamagedBy)
			}
		},
		"a target that is replaced again and again is found, although another works": func(w *world) {
			w.write()
			w.succeed(2 * time.Minute)
			w.target(actual.TargetUnhealthy, "b")
			for i, lost := 0, "b"; i < 4; i++ {
				w.want(3*time.Minute, condition.RecoveryAwaited)
				w.terminate(lost)
				w.want(0, condition.RecoveryAwaited)
				lost = fmt.Sprint("x", i)
				w.launch(web, "old", lost)
			}
			w.want(4*time.Minute, condition.TargetsMissing)
		},
		"a surge that is still starting hides no new target that keeps failing": func(w *world) {
			w.replace("b", "c")
			w.target(actual.TargetUnhealthy, "c")
			w.want(10*time.Minute, condition.RecoveryAwaited)
			w.launch(web, "new", "surge")
			w.want(5*time.Minute, condition.TargetsMissing)
		},
		"a later commit has time to mend it": func(w *world) {
			w.write()
			w.target(actual.TargetUnhealthy, "a", "b")
			if w.observe(time.Minute); w.result.Mending.IsSet() {
				w.Error("the commit that did the damage gets more time")
			}
			w.record = w.record.WithDisturbance(w.At, "the revert")
			if w.want(299*time.Second, condition.TargetsMissing); !w.result.Mending.Is(condition.RecoveryAwaited) {
				w.Error("the revert has failed before its targets could be healthy")
			}
			if w.observe(time.Second); w.result.Mending.IsSet() {
				w.Error("the revert still has time")
			}
		},
		"damage outlasts a restore": func(w *world) {
			w.write()
			w.target(actual.TargetUnhealthy, "a", "b")
			w.observe(time.Minute)
			w.record = w.record.OnlyDamage()
			w.want(time.Hour, condition.TargetsMissing)
		},
		"and a write while the record could not be read": func(w *world) {
			w.write()
			w.target(actual.TargetUnhealthy, "a", "b")
			w.observe(time.Minute)
			stored := w.record
			w.record = Record{}
			w.write()
			w.record = w.record.WithDamageOf(stored)
			w.want(time.Hour, condition.TargetsMissing)
		},
		"a search that has failed is no success": func(w *world) {
			w.Balancers = []actual.Balancer{{Ref: topology.Given("classic"), Err: errors.New("throttled")}}
			w.write()
			w.want(20*time.Minute, condition.CheckUnknown)
		},
		"one that could not be read at first may be another cluster's": func(w *world) {
			w.Balancers[0].Groups, w.Balancers[0].Err, w.Balancers[0].Targets = nil, errors.New("throttled"), map[string]actual.TargetState{}
			w.write()
			w.Balancers[0].Err = nil
			w.target(actual.TargetHealthy, "foreign")
			w.want(20*time.Minute, "")
		},
		"a surge does not stand in for a new node in a zone that it lacks": func(w *world) {
			w.write()
			w.resize(web, 3)
			w.launch(web, "new", "c", "surge")
			w.target(actual.TargetUnused, "c")
			w.target(actual.TargetHealthy, "surge")
			w.observe(time.Minute)
			w.terminate("a")
			w.want(20*time.Minute, "")
		},
		"it is ignored": func(w *world) {
			w.write()
			w.target(actual.TargetUnhealthy, "a", "b")
			w.want(time.Minute, condition.TargetsMissing)
			w.Ignored = []string{"load-balancer/shop"}
			w.want(0, "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.balance(web)
			play(w)
		})
	}
}

func TestLoadBalancersOfPods(t *testing.T) {
	for name, play := range map[string]func(*world){
		"two pods on one node are as good as on two": func(w *world) {
			w.replace("a", "c")
			w.target(actual.TargetHealthy, "c")
			w.replace("b", "d")
			w.Kubernetes.Pods[1].Node = "c"
			w.target(actual.TargetUnhealthy, "d")
			w.want(20*time.Minute, "")
		},
		"a ready pod that it cannot reach is a loss": func(w *world) {
			w.replace("a", "c")
			w.target(actual.TargetUnhealthy, "c")
			w.want(14*time.Minute, condition.RecoveryAwaited)
			w.want(time.Minute, condition.TargetsMissing)
		},
		"pods that fail in place count, although none was evicted": func(w *world) {
			w.write()
			w.setPods("a", false)
			w.setPods("b", false)
			w.want(time.Minute, condition.TargetsMissing)
		},
		"an evicted pod that crashes is a loss of both": func(w *world) {
			w.replace("a", "c")
			w.setPods("c", false)
			w.want(15*time.Minute, targetsAndPods)
		},
		"the owner's new revision is not": func(w *world) {
			w.write()
			w.setPods("a", false)
			w.Kubernetes.Pods[0].Revision = "2"
			w.want(20*time.Minute, "")
		},
		"a restart does not mend what it cannot reach": func(w *world) {
			w.write()
			w.target(actual.TargetUnhealthy, "a", "b")
			w.observe(time.Minute)
			w.Kubernetes.Pods[0].Revision, w.Kubernetes.Pods[1].Revision = "2", "2"
			w.setPods("a", false)
			w.setPods("b", false)
			w.want(time.Minute, condition.TargetsMissing)
			w.setPods("a", true)
			w.setPods("b", true)
			w.want(time.Minute, condition.TargetsMissing)
			w.target(actual.TargetHealthy, "a", "b")
			w.want(0, "")
		},
		"a revision that it has reached must stay reachable": func(w *world) {
			w.write()
			w.Kubernetes.Pods[0].Revision, w.Kubernetes.Pods[1].Revision = "2", "2"
			w.observe(time.Minute)
			w.target(actual.TargetUnhealthy, "a", "b")
			w.want(time.Minute, condition.TargetsMissing)
		},
		"so must one that is deployed before the success": func(w *world) {
			w.write()
			w.Kubernetes.Pods[0].Revision, w.Kubernetes.Pods[1].Revision = "2", "2"
			w.target(actual.TargetUnhealthy, "a", "b")
			w.want(time.Minute, condition.TargetsMissing)
		},
		"a later one that it has never reached is its owner's": func(w *world) {
			w.write()
			w.succeed(2 * time.Minute)
			w.Kubernetes.Pods[0].Revision, w.Kubernetes.Pods[1].Revision = "2", "2"
			w.target(actual.TargetUnhealthy, "a", "b")
			w.want(20*time.Minute, "")
		},
		"unless it did not reach the moved pods before": func(w *world) {
			w.replace("a", "c")
			w.target(actual.TargetUnhealthy, "c")
			w.observe(time.Minute)
			w.Kubernetes.Pods[1].Revision = "2"
			w.want(14*time.Minute, condition.TargetsMissing)
		},
		"or that is only a restart": func(w *world) {
			w.write()
			w.succeed(2 * time.Minute)
			for i := range w.Kubernetes.Pods {
				w.Kubernetes.Pods[i].Revision, w.Kubernetes.Pods[i].RestartedAt = "2", w.At
			}
			w.target(actual.TargetUnhealthy, "a", "b")
			w.want(time.Minute, condition.TargetsMissing)
		},
		"a canary that never starts is its owner's": func(w *world) {
			w.write()
			w.succeed(2 * time.Minute)
			w.Kubernetes.Replicas[shop], w.Kubernetes.Pods = 1, w.Kubernetes.Pods[:1]
			canary := w.addPod("b")
			canary.Workload, canary.Ready, canary.Problem = "shop/Deployment/canary", false, "is not ready"
			w.Kubernetes.Replicas[canary.Workload] = 1
			w.want(20*time.Minute, "")
		},
		"so is a broken revision after a scale-down": func(w *world) {
			w.write()
			w.succeed(2 * time.Minute)
			w.Kubernetes.Replicas[shop], w.Kubernetes.Pods = 0, nil
			w.observe(time.Minute)
			w.deploy("a", "b")
			w.Kubernetes.Pods[0].Revision, w.Kubernetes.Pods[1].Revision = "2", "2"
			w.setPods("a", false)
			w.setPods("b", false)
			w.want(20*time.Minute, "")
		},
		"its owner deletes the listener": func(w *world) {
			w.write()
			w.target(actual.TargetUnused, "a", "b")
			w.want(20*time.Minute, "")
		},
		"pods that move to a zone which it lacks are a loss": func(w *world) {
			w.replace("a", "c")
			w.replace("b", "d")
			w.target(actual.TargetUnused, "c", "d")
			w.want(15*time.Minute, condition.TargetsMissing)
		},
		"scaling to zero and back mends nothing": func(w *world) {
			w.write()
			w.target(actual.TargetUnhealthy, "a", "b")
			w.Kubernetes.Replicas[shop], w.Kubernetes.Pods = 0, nil
			w.observe(time.Minute)
			w.deploy("a", "b")
			w.want(15*time.Minute, condition.TargetsMissing)
		},
		"the next change answers for a revision that it finds": func(w *world) {
			w.write()
			w.succeed(2 * time.Minute)
			for i := range w.Kubernetes.Pods {
				w.Kubernetes.Pods[i].Revision, w.Kubernetes.Pods[i].Created = "2", w.At
			}
			w.write()
			w.target(actual.TargetUnhealthy, "a", "b")
			w.want(time.Minute, condition.TargetsMissing)
		},
		"its Service selects another workload": func(w *world) {
			w.launch(web, "old", "c")
			w.write()
			w.succeed(2 * time.Minute)
			green := w.addPod("c")
			green.Workload, green.Labels = "shop/Deployment/green", map[string]string{"app": "green"}
			w.Kubernetes.Replicas[green.Workload] = 1
			w.Kubernetes.LocalServices[0].Selector = green.Labels
			w.target(actual.TargetUnhealthy, "a", "b")
			w.target(actual.TargetHealthy, "c")
			w.Balancers, w.WatchedBalancers, w.HasAllBalancers = nil, w.Balancers, false
			w.want(20*time.Minute, "")
		},
		"its Service becomes local": func(w *world) {
			local := w.Kubernetes.LocalServices
			w.Kubernetes.LocalServices, w.Kubernetes.Pods[1].Node = nil, "a"
			w.write()
			w.succeed(2 * time.Minute)
			w.target(actual.TargetUnhealthy, "b")
			if w.observe(0); w.record.ListReads().LocalServices {
				w.Kubernetes.LocalServices = local
			}
			w.want(20*time.Minute, "")
		},
		"fewer replicas are no loss": func(w *world) {
			w.write()
			w.Kubernetes.Replicas[shop], w.Kubernetes.Pods = 0, nil
			w.target(actual.TargetUnhealthy, "a", "b")
			w.want(20*time.Minute, "")
		},
		"an ip target fails": func(w *world) {
			balancer := &w.Balancers[0]
			balancer.TargetsPods, balancer.Workloads, balancer.HealthyPods = true, []string{shop}, map[string]int{"a": 1, "b": 1}
			for _, pod := range w.Kubernetes.Pods {
				balancer.Addresses = append(balancer.Addresses, actual.AddressTarget{Address: pod.Address, State: actual.TargetHealthy})
			}
			w.write()
			w.succeed(2 * time.Minute)
			balancer.Addresses[0].State = actual.TargetUnhealthy
			w.want(5*time.Minute, condition.TargetsMissing)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.balance()
			w.deploy("a", "b")
			w.Kubernetes.LocalServices = []kube.Service{{Namespace: "shop", Selector: map[string]string{"app": "front"}, NodePorts: []int{nodePort}}}
			play(w)
		})
	}
}

func TestWorkloads(t *testing.T) {
	for name, play := range map[string]func(*world){
		"success waits for the trial": func(w *world) {
			w.replace("a", "c")
			w.want(299*time.Second, condition.Watching)
			w.want(time.Second, "")
		},
		"a template has one trial": func(w *world) {
			w.replace("a", "c")
			w.observe(5 * time.Minute)
			w.replace("b", "d")
			w.want(0, "")
		},
		"a system pod has none": func(w *world) {
			w.replace("a", "c")
			w.Kubernetes.Pods[1].Critical = true
			w.want(0, "")
		},
		"a change in place waits for nothing": func(w *world) {
			w.write()
			w.want(0, "")
		},
		"a pod crashes after the success": func(w *world) {
			w.replace("a", "c")
			w.succeed(10 * time.Minute)
			w.setPods("c", false)
			w.want(time.Minute, "")
			w.want(3*time.Minute, condition.RecoveryAwaited)
			w.want(time.Minute, condition.WorkloadNotRecovered)
			w.setPods("b", false)
			w.want(0, condition.WorkloadDown)
		},
		"of twenty pods, one may crash for good": func(w *world) {
			w.deploy(slices.Repeat([]string{"b"}, 18)...)
			w.Kubernetes.Replicas[shop] = 20
			w.replace("a", "c")
			w.succeed(10 * time.Minute)
			w.setPods("c", false)
			w.want(20*time.Minute, "")
			w.Kubernetes.Pods[0].Ready, w.Kubernetes.Pods[0].Problem = false, "is not ready"
			w.want(5*time.Minute, condition.WorkloadNotRecovered)
		},
		"a successor has ready-within": func(w *world) {
			w.replace("a", "c")
			w.setPods("c", false)
			w.want(14*time.Minute, condition.RecoveryAwaited)
			w.want(time.Minute, condition.WorkloadNotRecovered)
		},
		"a workload without any pod has two minutes": func(w *world) {
			w.replace("a", "c")
			w.replace("b", "d")
			w.setPods("c", false)
			w.setPods("d", false)
			w.want(2*time.Minute, condition.WorkloadDown)
		},
		"a pod that is not created again counts": func(w *world) {
			w.replace("a", "c")
			w.terminate("c")
			w.want(15*time.Minute, condition.WorkloadNotRecovered)
		},
		"so does one of another controller": func(w *world) {
			w.Kubernetes.Pods[0].Workload, w.Kubernetes.Pods[1].Workload = operated, operated
			w.replace("a", "c")
			w.terminate("c")
			w.want(15*time.Minute, condition.WorkloadNotRecovered)
		},
		"which may scale down once its pods have moved": func(w *world) {
			w.Kubernetes.Pods[0].Workload, w.Kubernetes.Pods[1].Workload = operated, operated
			w.replace("a", "c")
			w.observe(0)
			w.terminate("c")
			w.want(20*time.Minute, "")
		},
		"a ReplicaSet says itself that it is scaled down while its pods move": func(w *world) {
			const canary = "shop/ReplicaSet/front-7c9d"
			w.Kubernetes.Pods[0].Workload, w.Kubernetes.Pods[1].Workload = canary, canary
			w.replace("a", "c")
			w.Kubernetes.Replicas[canary], w.Kubernetes.Pods = 0, nil
			w.want(20*time.Minute, "")
		},
		"a restart is no new revision, but a later deployment is": func(w *world) {
			w.replace("a", "c")
			w.setPods("c", false)
			w.want(15*time.Minute, condition.WorkloadNotRecovered)
			w.Kubernetes.Pods[1].Revision, w.Kubernetes.Pods[1].RestartedAt = "2", w.At
			w.want(time.Minute, condition.WorkloadNotRecovered)
			w.Kubernetes.Pods[1].Revision = "3"
			w.want(0, "")
		},
		"a confirmation for one workload does not cover another": func(w *world) {
			w.Stranded = []string{operated}
			w.replace("a", "c")
			w.terminate("c")
			w.addPod("")
			w.want(15*time.Minute, condition.WorkloadNotRecovered)
			w.Stranded = []string{shop}
			w.want(0, "")
		},
		"a restart of its owner's broken revision stays its owner's": func(w *world) {
			w.replace("a", "c")
			w.succeed(6 * time.Minute)
			w.Kubernetes.Pods[1].Revision = "2"
			w.setPods("c", false)
			w.observe(time.Minute)
			w.Kubernetes.Pods[0].Revision, w.Kubernetes.Pods[0].RestartedAt = "3", w.At
			w.setPods("b", false)
			w.want(20*time.Minute, "")
		},
		"deleting a pod that has begun to crash does not give the success back": func(w *world) {
			w.replace("a", "c")
			w.succeed(6 * time.Minute)
			w.setPods("c", false)
			w.want(3*time.Minute, condition.RecoveryAwaited)
			w.Kubernetes.Pods = w.Kubernetes.Pods[:1]
			w.addPod("c")
			w.setPods("c", false)
			w.want(11*time.Minute, condition.RecoveryAwaited)
			w.want(time.Minute, condition.WorkloadNotRecovered)
		},
		"a successor that crashes has what is left of the time of its move": func(w *world) {
			w.replace("a", "c")
			w.setPods("c", false)
			w.observe(6 * time.Minute)
			w.Kubernetes.Pods = w.Kubernetes.Pods[:1]
			w.addPod("c").Restarting = true
			w.setPods("c", false)
			w.want(9*time.Minute, condition.WorkloadNotRecovered)
		},
		"a second drain gives a crashing pod no more time": func(w *world) {
			w.replace("a", "c")
			w.setPods("c", false)
			w.Kubernetes.Pods[1].Restarting = true
			w.observe(10 * time.Minute)
			w.replace("c", "d")
			w.setPods("d", false)
			w.want(6*time.Minute, condition.WorkloadNotRecovered)
		},
		"a pod that is ready only now and then is found": func(w *world) {
			w.replace("a", "c")
			w.succeed(6 * time.Minute)
			for range 8 {
				w.setPods("c", false)
				w.observe(90 * time.Second)
				w.setPods("c", true)
				w.observe(30 * time.Second)
			}
			w.setPods("c", false)
			w.want(0, condition.WorkloadNotRecovered)
			w.setPods("c", true)
			w.want(90*time.Second, condition.WorkloadNotRecovered)
			w.want(30*time.Second, "")
		},
		"scaling a crashing pod away and back mends nothing": func(w *world) {
			w.replace("a", "c")
			w.succeed(6 * time.Minute)
			w.setPods("c", false)
			w.observe(5 * time.Minute)
			w.Kubernetes.Replicas[shop], w.Kubernetes.Pods = 1, w.Kubernetes.Pods[:1]
			w.want(5*time.Minute, "")
			w.Kubernetes.Replicas[shop] = 2
			w.addPod("c")
			w.setPods("c", false)
			w.want(15*time.Minute, condition.WorkloadNotRecovered)
		},
		"scaling to zero and back mends nothing": func(w *world) {
			w.replace("a", "c")
			w.Kubernetes.Replicas[shop], w.Kubernetes.Pods = 0, nil
			w.want(6*time.Minute, "")
			w.Kubernetes.Replicas[shop] = 2
			w.addPod("b")
			w.addPod("c")
			w.setPods("c", false)
			w.want(15*time.Minute, condition.WorkloadNotRecovered)
		},
		"a pod that is added during the surge counts if an old node had room": func(w *world) {
			w.write("a", "b")
			w.Outdated = map[string]bool{"a": true, "b": true}
			w.Kubernetes.Replicas[shop] = 3
			w.addPod("b")
			w.observe(time.Minute)
			w.replace("a", "c")
			w.terminate("c")
			w.addPod("")
			w.want(15*time.Minute, condition.WorkloadNotRecovered)
		},
		"the controller's count raises its best": func(w *world) {
			w.replace("a", "c")
			w.succeed(6 * time.Minute)
			w.Kubernetes.Namespaces, w.Kubernetes.Replicas[shop], w.Kubernetes.ReadyReplicas = []string{"kube-system"}, 4, map[string]int{shop: 4}
			if w.observe(0); w.result.Best[shop] != 4 {
				w.Errorf("its best is %d, want 4", w.result.Best[shop])
			}
		},
		"a moved pod that keeps restarting is found, although it is ready": func(w *world) {
			w.replace("a", "c")
			w.Kubernetes.Pods[1].Restarting = true
			w.want(14*time.Minute, "")
			w.want(time.Minute, condition.WorkloadNotRecovered)
		},
		"a Spot loss of all its pods has the time of a move": func(w *world) {
			w.replace("a", "c")
			w.observe(time.Minute)
			w.terminate("b", "c")
			w.addPod("")
			w.addPod("")
			w.want(14*time.Minute, condition.RecoveryAwaited)
		},
		"the change of next week does not answer for this eviction": func(w *world) {
			w.replace("a", "c")
			w.succeed(6 * time.Minute)
			w.At = w.At.Add(7 * 24 * time.Hour)
			w.write()
			w.setPods("c", false)
			w.want(20*time.Minute, "")
		},
		"the next rollout judges a pod on an old node by its successor": func(w *world) {
			w.replace("a", "c")
			w.succeed(6 * time.Minute)
			w.write("c")
			w.Outdated = map[string]bool{"c": true}
			w.setPods("c", false)
			w.want(20*time.Minute, "")
		},
		"a pod in its grace period is not due": func(w *world) {
			w.write("a")
			w.record = w.record.WithDrains(w.Observation, []string{"a"})
			w.Kubernetes.Pods[0].Ready, w.Kubernetes.Pods[0].Terminating = false, true
			w.want(30*time.Minute, "")
		},
		"one that was never evicted is not watched": func(w *world) {
			w.write("a")
			w.setPods("a", false)
			w.want(20*time.Minute, "")
		},
		"a pod that crashes on a node that is yet to be drained is judged by its successor": func(w *world) {
			w.replace("a", "c")
			w.Outdated = map[string]bool{"b": true}
			w.setPods("b", false)
			w.want(20*time.Minute, "")
			w.replace("b", "d")
			w.setPods("d", false)
			w.Outdated = map[string]bool{"d": true}
			w.want(15*time.Minute, condition.WorkloadNotRecovered)
		},
		"a pod that has failed throughout is excused": func(w *world) {
			w.setPods("a", false)
			w.replace("a", "c")
			w.setPods("c", false)
			w.want(20*time.Minute, "")
		},
		"one that fails only at the commit is not": func(w *world) {
			w.setPods("a", false)
			w.write("a")
			w.setPods("a", true)
			w.replace("a", "c")
			w.setPods("c", false)
			w.want(15*time.Minute, condition.WorkloadNotRecovered)
		},
		"nor is one that fails only at its drain": func(w *world) {
			w.write("a")
			w.setPods("a", false)
			w.replace("a", "c")
			w.setPods("c", false)
			w.want(15*time.Minute, condition.WorkloadNotRecovered)
		},
		"a pod that fits only during the surge is not its best": func(w *world) {
			w.Kubernetes.Replicas[shop] = 3
			w.addPod("")
			w.write("a")
			w.launch(web, "new", "surge")
			w.Kubernetes.Pods[2].Node = "surge"
			w.setPods("surge", true)
			w.replace("a", "c")
			w.terminate("surge")
			w.addPod("")
			w.want(20*time.Minute, "")
		},
		"a pod without a node is a loss, until that is confirmed": func(w *world) {
			w.replace("a", "c")
			w.terminate("c")
			w.addPod("")
			w.want(15*time.Minute, condition.WorkloadNotRecovered)
			w.AcceptsPending = true
			w.want(0, "")
		},
		"a later move neither delays the success nor begins a trial": func(w *world) {
			w.replace("a", "c")
			w.want(5*time.Minute, "")
			w.At = w.At.Add(time.Second)
			w.terminate("c")
			w.want(time.Minute, "")
			w.launch(batch, "other", "x")
			w.addPod("x")
			w.want(0, "")
		},
		"what the first observation after the trial finds does delay it": func(w *world) {
			w.replace("a", "c")
			w.observe(0)
			w.terminate("c")
			w.At = w.At.Add(10 * time.Minute)
			w.want(10*time.Minute, condition.RecoveryAwaited)
		},
		"a Spot loss does not take the success back": func(w *world) {
			w.replace("a", "c")
			w.succeed(6 * time.Minute)
			w.terminate("c")
			w.addPod("")
			w.want(10*time.Minute, "")
		},
		"its owner deploys a revision that crashes": func(w *world) {
			w.replace("a", "c")
			w.succeed(6 * time.Minute)
			w.Kubernetes.Pods[1].Revision = "2"
			w.observe(time.Minute)
			w.setPods("c", false)
			w.want(20*time.Minute, "")
		},
		"its owner scales it down, and up again": func(w *world) {
			w.replace("a", "c")
			w.terminate("c")
			w.want(15*time.Minute, condition.WorkloadNotRecovered)
			w.Kubernetes.Replicas[shop] = 1
			w.want(0, "")
			w.Kubernetes.Replicas[shop] = 2
			w.addPod("")
			w.want(20*time.Minute, "")
		},
		"its owner deletes it": func(w *world) {
			w.replace("a", "c")
			w.setPods("c", false)
			w.observe(15 * time.Minute)
			w.Kubernetes.Replicas, w.Kubernetes.Pods = map[string]int{}, nil
			w.want(0, "")
		},
		"a pod that is ready between two crashes has not recovered": func(w *world) {
			w.replace("a", "c")
			w.setPods("c", false)
			w.observe(15 * time.Minute)
			w.setPods("c", true)
			w.Kubernetes.Pods[1].Restarting = true
			w.want(0, condition.WorkloadNotRecovered)
		},
		"a deployment that is stuck hides nothing": func(w *world) {
			stuck := w.addPod("b")
			stuck.Revision, stuck.Ready, stuck.Problem = "2", false, "is not ready"
			w.replace("a", "c")
			w.setPods("c", false)
			w.want(15*time.Minute, condition.WorkloadNotRecovered)
		},
		"deleting the failing pod mends nothing": func(w *world) {
			w.replace("a", "c")
			w.setPods("c", false)
			w.observe(3 * time.Hour)
			w.Kubernetes.Pods[1].Problem, w.Kubernetes.Pods[1].Terminating = "", true
			w.want(time.Minute, condition.WorkloadNotRecovered)
		},
		"a later change forgives nothing": func(w *world) {
			w.replace("a", "c")
			w.setPods("c", false)
			w.observe(3 * time.Hour)
			w.replace("c", "d")
			w.setPods("d", false)
			w.want(0, condition.WorkloadNotRecovered)
		},
		"an API that does not answer is no success": func(w *world) {
			w.replace("a", "c")
			w.observe(5 * time.Minute)
			w.Kubernetes = actual.Kubernetes{Nodes: actual.Nodes{HasAccess: true}, Err: errors.New("refused")}
			w.want(0, condition.CheckUnknown)
		},
		"the controller's count saves the list of pods": func(w *world) {
			w.replace("a", "c")
			w.observe(5 * time.Minute)
			w.Kubernetes.Pods, w.Kubernetes.Namespaces, w.Kubernetes.ReadyReplicas = nil, []string{"kube-system"}, map[string]int{shop: 2}
			w.want(0, "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.deploy("a", "b")
			play(w)
		})
	}
}

func TestChecks(t *testing.T) {
	set := func(w *world, state actual.CheckState) {
		w.Checks, w.HasChecks = []actual.CheckResult{{Name: "errors", Source: "5xx", State: state}}, true
	}

	for name, play := range map[string]func(*world){
		"it has time while the change is under way": func(w *world) {
			w.write()
			set(w, actual.CheckFailing)
			w.want(14*time.Minute, condition.RecoveryAwaited)
			w.want(time.Minute, condition.Degraded)
		},
		"it has none after the success, and an unknown result does not end that": func(w *world) {
			w.write()
			w.succeed(time.Minute)
			set(w, actual.CheckFailing)
			w.want(0, condition.Degraded)
			set(w, actual.CheckUnknown)
			w.want(2*time.Hour, condition.Degraded)
			set(w, actual.CheckPassing)
			w.want(0, "")
		},
		"a new name does not end the failure, and a deletion only until it is restored": func(w *world) {
			w.write()
			w.succeed(time.Minute)
			set(w, actual.CheckFailing)
			w.want(0, condition.Degraded)
			w.Checks[0].Name = "server-errors"
			w.want(time.Minute, condition.Degraded)
			w.Checks = []actual.CheckResult{{Name: "latency", Source: "p99", State: actual.CheckFailing}}
			w.want(time.Minute, "")
			set(w, actual.CheckFailing)
			w.want(0, condition.Degraded)
		},
		"once it has flapped, it must pass for two minutes": func(w *world) {
			w.write()
			w.succeed(time.Minute)
			for _, whilePassing := range []condition.MessageID{"", condition.Degraded, condition.Degraded} {
				set(w, actual.CheckFailing)
				w.want(time.Minute, condition.Degraded)
				set(w, actual.CheckPassing)
				w.want(30*time.Second, whilePassing)
			}
			w.want(90*time.Second, "")
		},
		"after the hour it fails no commit": func(w *world) {
			w.write()
			w.succeed(time.Hour)
			set(w, actual.CheckFailing)
			w.want(0, "")
			w.write()
			w.want(20*time.Minute, "")
			if len(w.result.Regressions) != 1 {
				w.Errorf("the regressions are %v, want the check", w.result.Regressions)
			}
		},
		"without data it is no success for the rest of the hour": func(w *world) {
			w.write()
			w.succeed(time.Minute)
			set(w, actual.CheckUnknown)
			w.want(58*time.Minute, condition.CheckUnknown)
			w.want(time.Minute, "")
		},
		"it is excused until it has passed": func(w *world) {
			set(w, actual.CheckFailing)
			w.write()
			w.want(20*time.Minute, "")
			set(w, actual.CheckPassing)
			w.succeed(0)
			set(w, actual.CheckFailing)
			w.want(0, condition.Degraded)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			set(w, actual.CheckPassing)
			play(w)
		})
	}
}
