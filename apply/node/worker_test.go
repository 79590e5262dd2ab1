package node

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
)

var (
	workerGroup = topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "nodes"}
	workerNow   = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
)

func servingWorker() Worker {
	return Worker{
		Instance: topology.Instance{ID: "i-1", Group: workerGroup},
		Node:     kube.Node{Name: "node-1", Ready: true, Schedulable: true},
		Now:      workerNow,
	}
}

// cordonedFor returns a worker whose drain has made no step in this reconcile yet.
func cordonedFor(d time.Duration) Worker {
	w := servingWorker()
	w.Node.Schedulable, w.Node.Draining = false, workerNow.Add(-d)
	return w
}

// drainingFor returns a worker after this reconcile's step of its drain.
func drainingFor(d time.Duration, left kubeclient.Progress) Worker {
	w := cordonedFor(d)
	w.Drained, w.Progress = true, left
	return w
}

// emptyFor returns a worker whose drain took a minute, and which has left its group since.
func emptyFor(d time.Duration) Worker {
	w := cordonedFor(d + time.Minute)
	w.Node.DrainedAt = workerNow.Add(-d)
	w.Group, w.Detached = topology.Ref{}, workerGroup
	return w
}

// groupTarget and serviceTarget return a registration with a load balancer. An empty state means that it cannot be read.
func groupTarget(state actual.TargetState) []Target {
	targets := serviceTarget(state)
	targets[0].Balancer.Groups = []topology.Ref{workerGroup}
	return targets
}

func serviceTarget(state actual.TargetState) []Target {
	target := Target{Balancer: actual.Balancer{Ref: topology.Given("shop")}, State: state}
	if state == "" {
		target.Balancer.Err = errors.New("throttled")
	}
	return []Target{target}
}

// A workerCase expects either a verb or a wait.
type workerCase struct {
	name    string
	worker  Worker
	targets []Target
	change  func(*Worker)

	want     Verb
	wantWait condition.MessageID
	wantText string
	// wantLeft is how long the wait says that it lasts, at most.
	wantLeft time.Duration
}

func runWorkerCases(t *testing.T, cases []workerCase) {
	t.Helper()

	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			tc.worker.Targets = tc.targets
			if tc.change != nil {
				tc.change(&tc.worker)
			}

			move := tc.worker.Next()

			if move.Verb != tc.want {
				t.Errorf("the verb is %q, want %q", move.Verb, tc.want)
			}
			if move.Wait.MessageID != tc.wantWait {
				t.Errorf("the wait is %q (%s), want %q", move.Wait.MessageID, move.Wait, tc.wantWait)
			}
			if !strings.Contains(move.Wait.String(), tc.wantText) {
				t.Errorf("the wait is %q, want it to contain %q", move.Wait, tc.wantText)
			}
			if left := move.Wait.Until.Sub(workerNow); tc.wantLeft > 0 && left != tc.wantLeft {
				t.Errorf("the wait lasts for %v, want %v", left, tc.wantLeft)
			}
		})
	}
}

// waitFor returns a condition that a worker only passes on.
func waitFor(id condition.MessageID) condition.Condition { return condition.Condition{MessageID: id} }

func TestAWorkerLeavesItsGroupsLoadBalancersBeforeAnyEviction(t *testing.T) {
	runWorkerCases(t, []workerCase{
		{
			name:    "the cordon comes first",
			worker:  servingWorker(),
			targets: groupTarget(actual.TargetHealthy),
			want:    Cordon,
		},
		{
			name:   "a node that an operator has cordoned gets Quorate's cordon too",
			worker: servingWorker(),
			change: func(w *Worker) { w.Node.Schedulable = false },
			want:   Cordon,
		},
		{
			name:   "a node that was uncordoned after its drain is cordoned again",
			worker: emptyFor(time.Hour),
			change: func(w *Worker) { w.Node.Schedulable = true },
			want:   Cordon,
		},
		{
			name:   "an instance that has not joined is terminated at once",
			worker: servingWorker(),
			change: func(w *Worker) { w.Node = kube.Node{} },
			want:   Terminate,
		},
		{
			name:    "a cordoned node is deregistered",
			worker:  cordonedFor(0),
			targets: groupTarget(actual.TargetHealthy),
			want:    Deregister,
		},
		{
			name:    "so is one that is unhealthy as a target",
			worker:  cordonedFor(0),
			targets: groupTarget(actual.TargetUnhealthy),
			want:    Deregister,
		},
		{
			name:     "no pod is evicted while its connections drain",
			worker:   cordonedFor(5 * time.Minute),
			targets:  groupTarget(actual.TargetDraining),
			wantWait: condition.InstanceDraining,
			wantText: "connections from shop are draining",
		},
		{
			name:     "an operator hears of connections that outlast ready-within",
			worker:   cordonedFor(topology.DefaultReadyWithin),
			targets:  groupTarget(actual.TargetDraining),
			wantWait: condition.DrainOverdue,
		},
		{
			name:    "a forced drain does not wait for them",
			worker:  cordonedFor(time.Minute),
			targets: groupTarget(actual.TargetDraining),
			change:  func(w *Worker) { w.Settings.ForceAfter = time.Minute },
			want:    Drain,
		},
		{
			name:     "a load balancer that cannot be read is tried again",
			worker:   cordonedFor(deregistrationLimit - time.Second),
			targets:  groupTarget(""),
			wantWait: condition.InstanceDraining,
			wantText: "cannot read its connections from shop: throttled",
		},
		{
			name:    "it is not tried for long",
			worker:  cordonedFor(deregistrationLimit),
			targets: groupTarget(""),
			want:    Drain,
		},
		{
			name:   "the drain begins once it is no target",
			worker: cordonedFor(0),
			want:   Drain,
		},
		{
			name:    "the load balancer of a Service is left to its controller",
			worker:  cordonedFor(0),
			targets: serviceTarget(actual.TargetHealthy),
			want:    Drain,
		},
		{
			name:    "its connections do not hold up the drain",
			worker:  cordonedFor(0),
			targets: serviceTarget(actual.TargetDraining),
			want:    Drain,
		},
	})
}

func TestAWorkerWaitsForItsDrain(t *testing.T) {
	const stalled = topology.DefaultReadyWithin

	refused := kubeclient.Progress{Blocked: []kubeclient.BlockedPod{{Pod: "shop/web"}}}
	refusedForever := kubeclient.Progress{Blocked: refused.Blocked, BlockedForever: true}
	terminating := kubeclient.Progress{Terminating: []string{"shop/queue"}, GraceEnds: workerNow.Add(time.Hour)}
	lastReplica := kubeclient.Progress{Kept: kube.KeptPods{LastReplicas: []string{"shop/web"}}}
	laterWave := kubeclient.Progress{Kept: kube.KeptPods{LaterWaves: []string{"shop/web"}}}
	mayPostpone := func(w *Worker) { w.MayPostpone = true }
	pause := func(w *Worker) { w.Paused = true }

	runWorkerCases(t, []workerCase{
		{
			name:     "nothing is evicted while the last replicas are unknown",
			worker:   cordonedFor(0),
			change:   func(w *Worker) { w.UnknownPods = waitFor(condition.HealthUnknown) },
			wantWait: condition.HealthUnknown,
		},
		{
			name:   "a node that is not Ready has no replica to protect",
			worker: cordonedFor(0),
			change: func(w *Worker) { w.UnknownPods, w.Node.Ready = waitFor(condition.HealthUnknown), false },
			want:   Drain,
		},
		{
			name:   "nor has one from before a restore",
			worker: cordonedFor(0),
			change: func(w *Worker) { w.UnknownPods, w.Node.Stale = waitFor(condition.HealthUnknown), true },
			want:   Drain,
		},
		{
			name:     "a budget that spaces evictions out postpones nothing",
			worker:   drainingFor(stalled-time.Second, refused),
			change:   mayPostpone,
			wantWait: condition.InstanceDraining,
		},
		{
			name:   "one that refuses for ready-within does",
			worker: drainingFor(stalled, refused),
			change: mayPostpone,
			want:   Release,
		},
		{
			name:   "one that can never allow an eviction does at once",
			worker: drainingFor(0, refusedForever),
			change: mayPostpone,
			want:   Release,
		},
		{
			name:     "the drain becomes overdue if no other node can go instead",
			worker:   drainingFor(stalled, refused),
			wantWait: condition.DrainOverdue,
		},
		{
			name:     "each pod that leaves restarts that clock",
			worker:   drainingFor(stalled, refused),
			change:   func(w *Worker) { w.LastAdvance = time.Minute },
			wantWait: condition.InstanceDraining,
		},
		{
			name:     "a drain that will be forced says when",
			worker:   drainingFor(stalled, refused),
			change:   func(w *Worker) { w.Settings.ForceAfter = stalled + time.Minute },
			wantWait: condition.InstanceDraining,
			wantLeft: time.Minute,
		},
		{
			name:     "a long grace period is waited for",
			worker:   drainingFor(stalled, terminating),
			change:   mayPostpone,
			wantWait: condition.InstanceDraining,
			wantLeft: time.Hour,
		},
		{
			name:     "so is a later wave, however long it takes",
			worker:   drainingFor(time.Hour, laterWave),
			change:   mayPostpone,
			wantWait: condition.InstanceDraining,
		},
		{
			name:   "it is not, if the wave before it has failed",
			worker: drainingFor(stalled, laterWave),
			change: func(w *Worker) { w.MayPostpone, w.KeptFor = true, waitFor(condition.HealthRegressed) },
			want:   Release,
		},
		{
			name:     "the failure that a kept pod waits for is the reason",
			worker:   drainingFor(0, lastReplica),
			change:   func(w *Worker) { w.KeptFor = waitFor(condition.HealthRegressed) },
			wantWait: condition.HealthRegressed,
		},
		{
			name:   "a node whose pods need the nodes of a later commit makes way for those",
			worker: drainingFor(0, lastReplica),
			change: func(w *Worker) { w.MayPostpone, w.NeedsFixFirst = true, true },
			want:   Release,
		},
		{
			name:   "a pause returns a node whose drain is refused",
			worker: drainingFor(0, refused),
			change: pause,
			want:   Release,
		},
		{
			name:     "a pause lets any other drain end",
			worker:   drainingFor(0, terminating),
			change:   pause,
			wantWait: condition.InstanceDraining,
		},
		{
			name:     "a drain that has just ended is followed by the delay of kops",
			worker:   drainingFor(0, kubeclient.Progress{DrainedAt: workerNow}),
			wantWait: condition.InstanceDeregistering,
			wantLeft: postDrainDelay,
		},
		{
			name:    "a node that is not Ready ends with its drain",
			worker:  drainingFor(0, kubeclient.Progress{}),
			targets: serviceTarget(actual.TargetDraining),
			change:  func(w *Worker) { w.Node.Ready, w.Node.Volumes = false, 1 },
			want:    Terminate,
		},
	})
}

func TestAnEmptyWorkerEndsOnceItsConnectionsAndVolumesHaveLeft(t *testing.T) {
	hasVolume := func(w *Worker) { w.Node.Volumes = 1 }

	runWorkerCases(t, []workerCase{
		{
			name:     "it waits as long as kops does",
			worker:   emptyFor(postDrainDelay - time.Second),
			wantWait: condition.InstanceDeregistering,
			wantText: "waits 5 s after a drain",
			wantLeft: time.Second,
		},
		{
			name:   "it ends then, if nothing is left",
			worker: emptyFor(postDrainDelay),
			want:   Terminate,
		},
		{
			name:     "it waits for the controller of a Service",
			worker:   emptyFor(time.Minute),
			targets:  serviceTarget(actual.TargetHealthy),
			wantWait: condition.InstanceDeregistering,
			wantText: "still a target of shop",
			wantLeft: time.Minute,
		},
		{
			name:    "a controller that does nothing gets two minutes",
			worker:  emptyFor(2 * time.Minute),
			targets: serviceTarget(actual.TargetHealthy),
			want:    Terminate,
		},
		{
			name:    "a target that gets no requests is not waited for",
			worker:  emptyFor(time.Minute),
			targets: serviceTarget(actual.TargetUnused),
			want:    Terminate,
		},
		{
			name:     "it waits for its connections",
			worker:   emptyFor(5 * time.Minute),
			targets:  serviceTarget(actual.TargetDraining),
			wantWait: condition.InstanceDeregistering,
			wantText: "connections from shop are draining",
		},
		{
			name:    "they get no more than ready-within",
			worker:  emptyFor(topology.DefaultReadyWithin),
			targets: serviceTarget(actual.TargetDraining),
			want:    Terminate,
		},
		{
			name:     "it tries a failed read again",
			worker:   emptyFor(time.Minute),
			targets:  serviceTarget(""),
			wantWait: condition.InstanceDeregistering,
			wantText: "cannot read the load balancers of Services: throttled",
		},
		{
			name:    "it does so for two minutes",
			worker:  emptyFor(2 * time.Minute),
			targets: serviceTarget(""),
			want:    Terminate,
		},
		{
			name:     "it waits for its volumes",
			worker:   emptyFor(2 * time.Minute),
			change:   hasVolume,
			wantWait: condition.InstanceDeregistering,
			wantText: "1 attached volume",
			wantLeft: time.Minute,
		},
		{
			name:   "a volume that never detaches gets three minutes",
			worker: emptyFor(3 * time.Minute),
			change: hasVolume,
			want:   Terminate,
		},
		{
			name:     "a limit that has passed does not end another wait",
			worker:   emptyFor(2 * time.Minute),
			targets:  serviceTarget(actual.TargetHealthy),
			change:   hasVolume,
			wantWait: condition.InstanceDeregistering,
			wantText: "1 attached volume",
		},
		{
			name:    "a forced drain waits for neither",
			worker:  emptyFor(0),
			targets: serviceTarget(actual.TargetDraining),
			change:  func(w *Worker) { w.Node.Volumes, w.Settings.ForceAfter = 1, time.Minute },
			want:    Terminate,
		},
		{
			name:   "a member that has to wait makes room for its successor",
			worker: emptyFor(time.Minute),
			change: func(w *Worker) { w.Node.Volumes, w.Group = 1, workerGroup },
			want:   MakeRoom,
		},
		{
			name:     "one without a successor stays in its group",
			worker:   emptyFor(time.Minute),
			change:   func(w *Worker) { w.Node.Volumes, w.Group, w.Unreplaced = 1, workerGroup, true },
			wantWait: condition.InstanceDeregistering,
		},
		{
			name:     "so does one that waits only for the delay of kops",
			worker:   emptyFor(0),
			change:   func(w *Worker) { w.Group = workerGroup },
			wantWait: condition.InstanceDeregistering,
		},
		{
			name:     "a surplus node stays until its pods run elsewhere",
			worker:   emptyFor(time.Hour),
			change:   func(w *Worker) { w.Surplus, w.EvictedPods = true, waitFor(condition.HealthPending) },
			wantWait: condition.HealthPending,
		},
		{
			name:   "any other does not, because they may need its successor",
			worker: emptyFor(time.Hour),
			change: func(w *Worker) { w.EvictedPods = waitFor(condition.HealthPending) },
			want:   Terminate,
		},
	})
}

func TestWhatEndsAWorkersMoves(t *testing.T) {
	runWorkerCases(t, []workerCase{
		{
			name:     "a move that the gate has refused is not tried again",
			worker:   emptyFor(time.Hour),
			change:   func(w *Worker) { w.Refused = waitFor(condition.TargetsNeeded) },
			wantWait: condition.TargetsNeeded,
		},
		{
			name:     "a terminated worker is replaced",
			worker:   emptyFor(time.Hour),
			change:   func(w *Worker) { w.Terminated = true },
			wantWait: condition.InstanceReplaced,
		},
		{
			name:     "a surplus one is retired",
			worker:   emptyFor(time.Hour),
			change:   func(w *Worker) { w.Terminated, w.Surplus = true, true },
			wantWait: condition.InstanceRetired,
		},
		{
			name:   "a worker that must return is released, even if it is empty",
			worker: emptyFor(time.Hour),
			change: func(w *Worker) { w.MustReturn = true },
			want:   Release,
		},
		{
			name:   "a pause releases one whose evicted pods do not run",
			worker: emptyFor(time.Hour),
			change: func(w *Worker) { w.Paused, w.EvictedPods = true, waitFor(condition.HealthPending) },
			want:   Release,
		},
		{
			name:     "a released worker says what has blocked its drain",
			worker:   drainingFor(0, kubeclient.Progress{Blocked: []kubeclient.BlockedPod{{Pod: "shop/web"}}}),
			change:   func(w *Worker) { w.MustReturn, w.Released = true, true },
			wantWait: condition.DrainPostponed,
			wantText: "pod shop/web",
		},
		{
			name:     "a stall is the better reason",
			worker:   cordonedFor(time.Hour),
			change:   func(w *Worker) { w.MustReturn, w.Released, w.Stall = true, true, waitFor(condition.HealthPending) },
			wantWait: condition.HealthPending,
		},
	})
}

func TestAWorkerServesWhileItsDrainIsStuck(t *testing.T) {
	const stalled = topology.DefaultReadyWithin

	refused := kubeclient.Progress{Blocked: []kubeclient.BlockedPod{{Pod: "shop/web"}}}
	lingering := kubeclient.Progress{Terminating: []string{"shop/web"}, Lingering: []string{"shop/web"}}
	moving := kubeclient.Progress{Blocked: refused.Blocked, Terminating: []string{"shop/queue"}, Evicted: 1}
	deregistered := func(w *Worker) { w.IsDeregistered = true }
	registered := groupTarget(actual.TargetHealthy)

	runWorkerCases(t, []workerCase{
		{name: "a budget refuses for ready-within", worker: drainingFor(stalled, refused), change: deregistered, want: Register},
		{name: "a pod outlasts its grace period", worker: drainingFor(stalled, lingering), change: deregistered, want: Register},
		{name: "not before that", worker: drainingFor(stalled-time.Second, refused), change: deregistered, wantWait: condition.InstanceDraining},
		{name: "not while a pod leaves", worker: drainingFor(stalled, moving), change: deregistered, wantWait: condition.DrainOverdue},
		{
			name:     "not if the drain will be forced",
			worker:   drainingFor(stalled, refused),
			change:   func(w *Worker) { w.IsDeregistered, w.Settings.ForceAfter = true, time.Hour },
			wantWait: condition.InstanceDraining,
		},
		{
			name:     "not if the node is not Ready",
			worker:   drainingFor(stalled, refused),
			change:   func(w *Worker) { w.IsDeregistered, w.Node.Ready = true, false },
			wantWait: condition.DrainOverdue,
		},
		{name: "a dry run decides whether it stays registered", worker: cordonedFor(stalled), targets: registered, want: Drain},
		{name: "it stays while the budget refuses", worker: drainingFor(stalled, refused), targets: registered, wantWait: condition.DrainOverdue},
		{name: "the drain begins anew once a pod can go", worker: drainingFor(stalled, moving), targets: registered, want: Restart},
		{name: "or once an operator has deleted the pod", worker: drainingFor(stalled, kubeclient.Progress{}), targets: registered, want: Restart},
	})
}

func TestAWorkerThatIsHeldOnlyLeavesItsLoadBalancers(t *testing.T) {
	hold := func(w *Worker) { w.Held = waitFor(condition.DrainsInProgress) }

	runWorkerCases(t, []workerCase{
		{name: "it is cordoned", worker: servingWorker(), change: hold, want: Cordon},
		{name: "and deregistered", worker: cordonedFor(time.Second), targets: groupTarget(actual.TargetHealthy), change: hold, want: Deregister},
		{name: "it does not end", worker: emptyFor(time.Hour), change: hold, wantWait: condition.DrainsInProgress},
		{name: "and keeps its pods", worker: cordonedFor(10 * time.Minute), change: hold, wantWait: condition.DrainsInProgress},
	})
}
