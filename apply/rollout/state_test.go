package rollout

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

var groupA, groupB = topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "a"}, topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "b"}

// A rollout replaces the workers of two groups. Each node runs a pod of the critical DaemonSet agent.
type rollout struct {
	*testing.T
	*State
	in     input.Cluster
	plan   planSummary
	checks Checks
	stored []byte
}

func newRollout(t *testing.T) *rollout {
	r := &rollout{T: t, stored: []byte("{}")}
	r.in.At = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	r.in.Mode = input.ModeApply
	r.in.Kubernetes.Nodes.HasAccess = true
	r.in.Kubernetes.Nodes.ByInstance = map[string]kube.Node{}
	r.in.Dispositions = map[string]groupstatus.Disposition{}
	r.plan = planSummary{digest: "first", hasChanges: true}
	for _, ref := range []topology.Ref{groupA, groupB} {
		r.plan.groups = append(r.plan.groups, trackedGroup{Ref: ref, Role: topology.Worker, Template: "old", Min: 2, Desired: 2, Limit: 10 * time.Minute, ReplacesInstances: true})
		for _, id := range []string{"i-" + ref.Name + "1", "i-" + ref.Name + "2"} {
			r.launch(ref, id, "old")
			r.setFate(groupstatus.Replace, id)
		}
	}
	return r
}

func (r *rollout) setFate(fate groupstatus.Disposition, ids ...string) {
	for _, id := range ids {
		r.in.Dispositions[id] = fate
	}
}

func (r *rollout) launch(group topology.Ref, id, template string) {
	r.in.Instances = append(r.in.Instances, topology.Instance{ID: id, Group: group, Role: topology.Worker, Template: template, State: "running", Launched: r.in.At})
	r.in.Kubernetes.Nodes.ByInstance[id] = kube.Node{Name: id, Instance: id, Ready: true}
	r.in.Kubernetes.Pods = append(r.in.Kubernetes.Pods, kube.Pod{Name: "kube-system/agent-" + id, Node: id, Workload: "kube-system/DaemonSet/agent", PerNode: true, Critical: true, Ready: true})
}

// startRollout moves group a to the new template, and launches its first new instance.
func (r *rollout) startRollout() {
	r.plan.groups[0].Template, r.plan.groups[0].RolloutStarted = "new", true
	r.launch(groupA, "i-new", "new")
}

// replace drains and terminates an instance. The pods of Deployments move to i-new.
func (r *rollout) replace(id string) {
	r.RecordDrain(id)
	r.save()
	r.in.Instances = slices.DeleteFunc(slices.Clone(r.in.Instances), func(m topology.Instance) bool { return m.ID == id })
	for i, pod := range r.in.Kubernetes.Pods {
		if pod.Node == id && !pod.PerNode {
			r.in.Kubernetes.Pods[i].Node = "i-new"
		}
	}
}

func (r *rollout) deploy(name, node string, critical bool) {
	app, _, _ := strings.Cut(name, "-")
	r.in.Kubernetes.Pods = append(r.in.Kubernetes.Pods, kube.Pod{Name: "shop/" + name, Node: node, Workload: "shop/Deployment/" + app, Movable: true, Critical: critical, Ready: true})
}

// setPodState sets the state of the pods whose names contain one of the given names. An empty state makes them ready.
func (r *rollout) setPodState(state string, names ...string) {
	for i, pod := range r.in.Kubernetes.Pods {
		if slices.ContainsFunc(names, func(name string) bool { return strings.Contains(pod.Name, name) }) {
			r.in.Kubernetes.Pods[i].Ready, r.in.Kubernetes.Pods[i].State, r.in.Kubernetes.Pods[i].Problem = state == "", state, state
		}
	}
}

func (r *rollout) save() {
	var err error
	if r.stored, err = json.Marshal(r.Record); err != nil {
		r.Fatal(err)
	}
}

// reconcile observes once a minute. Each time it starts from the stored record, like a restarted process.
func (r *rollout) reconcile(times int) {
	for range times {
		var record Record
		if err := json.Unmarshal(r.stored, &record); err != nil {
			r.Fatal(err)
		}
		r.in.At = r.in.At.Add(time.Minute)
		_, r.State = advance(newView(r.in.WithMachines(record.IsValidated), r.plan, r.checks), &record)
		r.save()
	}
}

func (r *rollout) wantWait(group topology.Ref, id string, want condition.MessageID) {
	r.Helper()
	if got := r.MayReplace(group, id, true); got.MessageID != want {
		r.Errorf("MayReplace(%s) = %q (%s), want %q", id, got.MessageID, got, want)
	}
}

func (r *rollout) wantCause(want string) {
	r.Helper()
	if got := r.seen.findInstanceCause(r.seen.findGroup(groupA)).Short; got != want {
		r.Errorf("rollback cause of group a = %q, want %q", got, want)
	}
}

const crashLoop = "CrashLoopBackOff"

func TestNewNodeIsValidatedAfterThreeConsecutiveHealthyObservations(t *testing.T) {
	r := newRollout(t)
	r.reconcile(1)
	r.startRollout()
	r.reconcile(2)
	r.setPodState(crashLoop, "agent-i-new")
	r.reconcile(1)
	r.setPodState("", "agent-i-new")
	if r.reconcile(2); r.Record.IsValidated("i-new") {
		t.Error("i-new is validated after two healthy observations, want three")
	}
	if r.reconcile(1); !r.Record.IsValidated("i-new") {
		t.Error("i-new is not validated after three healthy observations")
	}
}

func TestNoNodeIsValidatedWhileEtcdRejectsWrites(t *testing.T) {
	r := newRollout(t)
	r.reconcile(1)
	r.startRollout()
	r.reconcile(requiredSuccesses - 1)

	r.in.Health = &health.ControlPlane{Etcd: []etcdstatus.Report{{NoSpace: []uint64{1}}}}
	r.reconcile(1)

	if r.Record.Validated["i-new"] {
		t.Error("i-new is validated, although its kubelet cannot report")
	}
	r.wantWait(groupA, "i-a1", condition.HealthUnknown)
}

func TestAnUnreadyNewWorkerBlocksNothingOutsideARollout(t *testing.T) {
	r := newRollout(t)
	r.in.Mode = input.ModeFinishInFlight
	r.reconcile(1)

	r.launch(groupB, "i-new", "old")
	r.in.Kubernetes.Nodes.ByInstance["i-new"] = kube.Node{Name: "i-new", Instance: "i-new"}
	r.reconcile(1)

	r.wantWait(groupA, "i-a1", "")
}

func TestOnlyRegressionsCauseARollback(t *testing.T) {
	for name, c := range map[string]struct {
		before []string
		cause  string
	}{
		"it worked everywhere":             {nil, "agent-i-new: " + crashLoop},
		"it failed on one node":            {[]string{"agent-i-a1"}, "agent-i-new: " + crashLoop},
		"it failed in the other group":     {[]string{"agent-i-b"}, "agent-i-new: " + crashLoop},
		"it failed on all of this group's": {[]string{"agent-i-a"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRollout(t)
			r.setPodState(crashLoop, c.before...)
			r.reconcile(1)
			r.wantWait(groupA, "i-a1", "")
			r.startRollout()
			r.setPodState(crashLoop, "agent-i-new")
			r.reconcile(9)
			r.wantCause("")
			r.reconcile(1)
			r.wantCause(c.cause)
		})
	}
}

func TestACrashLoopThatIsReadyAtTheStartIsInTheBaseline(t *testing.T) {
	r := newRollout(t)
	r.deploy("dns-1", "i-b1", true)
	r.in.Kubernetes.Pods[len(r.in.Kubernetes.Pods)-1].Restarting = true
	r.reconcile(1)
	r.setPodState(crashLoop, "dns")
	r.reconcile(1)
	r.wantWait(groupA, "i-a1", "")
}

func TestOneBadNodeAmongGoodOnesBlocksAndDoesNotRollBack(t *testing.T) {
	r := newRollout(t)
	r.reconcile(1)
	r.startRollout()
	r.launch(groupA, "i-good", "new")
	r.launch(groupA, "i-fine", "new")
	r.setPodState(crashLoop, "agent-i-new")
	r.reconcile(12)
	r.wantCause("")
	r.wantWait(groupA, "i-a1", condition.HealthRegressed)
	r.plan.ignored = []string{"i-new"}
	r.reconcile(3)
	r.wantWait(groupA, "i-a1", "")
}

func TestTheNextNodeWaitsForEvictedPodsAndTheBake(t *testing.T) {
	r := newRollout(t)
	r.checks.Bake = 5 * time.Minute
	r.deploy("web-1", "i-a1", false)
	r.deploy("other-1", "i-b1", false)
	r.reconcile(1)
	r.wantWait(groupB, "i-b1", condition.CanaryFirst)
	r.startRollout()
	r.reconcile(3)
	r.replace("i-a1")
	r.setPodState(crashLoop, "web", "other")
	r.reconcile(1)
	r.wantWait(groupA, "i-a2", condition.HealthPending)
	r.setPodState("", "web")
	r.reconcile(3)
	r.wantWait(groupA, "i-a2", condition.CanaryBaking)
	r.checks.Results = []actual.CheckResult{{Name: "errors", State: actual.CheckFailing}}
	r.reconcile(1)
	r.checks.Results = nil
	r.reconcile(7)
	r.wantWait(groupB, "i-b1", condition.CanaryBaking) // the failed check restarted the bake time
	r.reconcile(1)
	r.wantWait(groupB, "i-b1", "")
}

func TestAnUnknownCheckWaitsAndAFailingOneHalts(t *testing.T) {
	r := newRollout(t)
	r.reconcile(1)
	r.startRollout()
	r.checks.Results = []actual.CheckResult{{Name: "errors", Message: "no answer"}}
	r.reconcile(30)
	r.wantWait(groupA, "i-a1", condition.CheckUnknown)
	r.checks.Results = []actual.CheckResult{{Name: "errors", State: actual.CheckFailing, Message: "too many"}}
	r.reconcile(10)
	r.wantWait(groupA, "i-a1", condition.HealthPending)
	r.reconcile(1)
	r.wantWait(groupA, "i-a1", condition.HealthRegressed)
	r.wantCause("")
}

func TestIgnoreHealthSkipsOnlyWhatItNames(t *testing.T) {
	for ignore, want := range map[string]condition.MessageID{
		"":                  condition.HealthPending,
		"bake":              condition.HealthPending,
		"check/latency":     condition.HealthPending,
		"check/errors":      condition.CanaryBaking,
		"check/errors,bake": "",
	} {
		t.Run(ignore, func(t *testing.T) {
			r := newRollout(t)
			r.checks.Bake = time.Hour
			r.plan.ignored = strings.Split(ignore, ",")
			r.reconcile(1)
			r.startRollout()
			r.reconcile(3)
			r.replace("i-a1")
			r.checks.Results = []actual.CheckResult{{Name: "errors", State: actual.CheckFailing}}
			r.reconcile(4)
			r.wantWait(groupA, "i-a2", want)
		})
	}
}

func TestRegressionIsNotAddedToTheBaselineAndAFixMayRollOut(t *testing.T) {
	r := newRollout(t)
	r.deploy("dns-1", "i-b1", true)
	r.reconcile(1)
	r.startRollout()
	r.reconcile(3)
	r.setPodState(crashLoop, "dns")
	r.reconcile(12)
	r.wantCause("")
	r.wantWait(groupA, "i-a1", condition.HealthRegressed)

	r.plan.digest, r.plan.groups[0].Template = "second", "fixed"
	r.setFate(groupstatus.Replace, "i-new")
	r.reconcile(20)
	r.wantCause("")
	r.wantWait(groupA, "i-new", "")
	r.wantWait(groupA, "i-a1", condition.HealthRegressed)
}

func TestAnAddonMustBeAppliedAndHealthyBeforeAnyNodeIsReplaced(t *testing.T) {
	r := newRollout(t)
	r.plan.wantedAddons, r.plan.storedAddons, r.in.Kubernetes.Addons = map[string]string{"cni": "2"}, map[string]string{"cni": "1"}, map[string]string{"cni": "1"}
	r.reconcile(1)
	r.plan.storedAddons = r.plan.wantedAddons
	r.reconcile(1)
	r.wantWait(groupA, "i-a1", condition.HealthPending)
	r.in.Kubernetes.Addons = r.plan.wantedAddons
	r.setPodState(crashLoop, "agent")
	r.reconcile(12)
	r.wantWait(groupA, "i-a1", condition.HealthRegressed)
	r.setPodState("", "agent")
	r.reconcile(3)
	r.wantWait(groupA, "i-a1", "")
}

func TestOneWorkerThatIsNotReadyDoesNotBlockButTwoDo(t *testing.T) {
	r := newRollout(t)
	r.reconcile(1)
	r.in.Kubernetes.Nodes.ByInstance["i-b1"] = kube.Node{Name: "i-b1"}
	r.reconcile(1)
	r.wantWait(groupA, "i-a1", "")
	r.in.Kubernetes.Nodes.ByInstance["i-b2"] = kube.Node{Name: "i-b2"}
	r.reconcile(1)
	r.wantWait(groupA, "i-a1", condition.HealthPending)
}

func TestAnOutageOfKubernetesBlocksAndDoesNotCountAgainstWorkers(t *testing.T) {
	r := newRollout(t)
	r.reconcile(1)
	r.startRollout()
	r.setPodState("Pending", "agent-i-new")
	r.in.Kubernetes.Err = errors.New("connection refused")
	r.reconcile(30)
	r.wantWait(groupA, "i-a1", condition.HealthUnknown)
	r.in.Kubernetes.Err = nil
	r.reconcile(1)
	r.wantCause("")
}

func TestGroupWithABootingNodeCountsTowardsTheParallelLimit(t *testing.T) {
	for parallel, want := range map[int]condition.MessageID{0: condition.HealthPending, 1: condition.HealthPending, 2: ""} {
		r := newRollout(t)
		r.plan.groups[1].Parallel = parallel
		r.reconcile(1)
		r.startRollout()
		r.replace("i-a1")
		r.reconcile(4)
		r.replace("i-a2")
		r.plan.groups[0].ReplacesInstances = false
		r.launch(groupA, "i-last", "new")
		delete(r.in.Kubernetes.Nodes.ByInstance, "i-last")
		r.reconcile(1)
		r.wantWait(groupB, "i-b1", want)
	}
}

func TestTheNextZoneWaitsForAHealthyControlPlaneNodeAndItsBake(t *testing.T) {
	for name, c := range map[string]struct {
		fail  func(*rollout)
		wait  condition.MessageID
		cause string
	}{
		"it is healthy": {
			fail: func(*rollout) {},
			wait: condition.CanaryBaking,
		},
		"its controller manager crashes": {
			fail:  func(r *rollout) { r.setPodState(crashLoop, "kube-controller-manager-i-new") },
			wait:  condition.HealthRegressed,
			cause: "kube-controller-manager-i-new: " + crashLoop,
		},
		"it is not ready": {
			fail: func(r *rollout) {
				r.in.Kubernetes.Nodes.ByInstance["i-new"] = kube.Node{Name: "i-new", Instance: "i-new"}
			},
			wait:  condition.HealthRegressed,
			cause: "node i-new is not ready",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRollout(t)
			r.checks.Bake = time.Hour
			r.makeControlPlane("i-a1", "i-a2", "i-b1", "i-b2")
			r.reconcile(1)
			r.startRollout()
			r.makeControlPlane("i-new")
			r.replace("i-a1")
			c.fail(r)
			r.reconcile(11)
			r.wantWait(groupB, "i-b1", c.wait)
			r.wantCause(c.cause)
		})
	}
}

// makeControlPlane turns the instances into control-plane nodes with their static pods, and all groups into control-plane groups.
func (r *rollout) makeControlPlane(ids ...string) {
	for i := range r.plan.groups {
		r.plan.groups[i].Role = topology.ControlPlane
	}
	for i, m := range r.in.Instances {
		if !slices.Contains(ids, m.ID) {
			continue
		}
		r.in.Instances[i].Role = topology.ControlPlane
		for _, component := range kube.ControlPlaneComponents {
			r.in.Kubernetes.Pods = append(r.in.Kubernetes.Pods, kube.Pod{
				Name:      "kube-system/" + component + "-" + m.ID,
				Node:      m.ID,
				Workload:  "kube-system/Pod/" + component,
				Component: component,
				PerNode:   true,
				Critical:  true,
				Ready:     true,
			})
		}
	}
}
