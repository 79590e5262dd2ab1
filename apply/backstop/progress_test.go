package backstop

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

func TestProgressMovesTheDeadline(t *testing.T) {
	drain := func(c *cluster) {
		c.nodes["a"] = kube.Node{Name: "a", Ready: true, Draining: c.now}
		c.pods = []kube.Pod{{Node: "a"}, {Node: "a"}}
	}
	movePod := func(c *cluster) { c.pods = c.pods[1:] }
	returnPod := func(c *cluster) { c.pods = append(c.pods, kube.Pod{Node: "a"}) }
	waitFor := func(code condition.MessageID, minutes time.Duration) event {
		return func(c *cluster) {
			wait := condition.Of(code).WithPeriod(c.now, c.now.Add(minutes*time.Minute))
			c.record.Conclude(c.in, Result{Waits: []condition.Condition{wait}})
		}
	}
	bake := waitFor(condition.CanaryBaking, 60)
	noWait := conclude(Result{})
	queue := topology.Queue{Name: "events"}
	awaitQueue := conclude(Result{Unfinished: []topology.Ref{queue.Ref()}})
	awaitGroup := conclude(Result{Unfinished: []topology.Ref{nodes}})
	failLaunches := func(c *cluster) { c.launch.Failure = "InsufficientInstanceCapacity" }

	for name, tc := range map[string]struct {
		events []event
		// want is the deadline, in minutes from the commit.
		want time.Duration
	}{
		"nothing happens":             {[]event{after(10)}, 20},
		"an old node is gone":         {[]event{awaitGroup, after(10), terminate("a")}, 30},
		"the first instance launches": {[]event{roll, after(10), launch("c", "new")}, 30},
		"it becomes Ready":            {[]event{roll, launch("c", "new"), after(10), join("c")}, 30},
		"it is recycled":              {[]event{roll, launch("c", "new"), after(10), terminate("c"), launch("d", "new")}, 20},
		"an autoscaler is busy":       {[]event{after(10), launch("c", "old"), join("c"), terminate("c")}, 20},

		"an old node is lost before its group's turn": {[]event{after(10), terminate("a")}, 20},
		"an old node is lost while launches fail":     {[]event{roll, awaitGroup, failLaunches, after(10), terminate("a")}, 20},
		"so is the last one":                          {[]event{roll, awaitGroup, failLaunches, after(10), terminate("a"), terminate("b"), noWait}, 20},

		"a drain begins":       {[]event{after(10), drain}, 30},
		"it moves a pod":       {[]event{drain, after(10), movePod}, 30},
		"a pod comes and goes": {[]event{drain, movePod, after(10), returnPod, movePod}, 20},
		"it begins again":      {[]event{drain, after(10), join("a"), drain}, 20},

		"a step that waited is done":       {[]event{plan(diff.Create, queue), awaitQueue, after(10), readBack, noWait}, 30},
		"an unrelated commit":              {[]event{after(10), unrelatedCommit, plan(diff.Create, queue), noWait, readBack, noWait}, 20},
		"a fix":                            {[]event{after(10), commit("newer")}, 30},
		"a pause ends":                     {[]event{inMode(input.ModeFinishInFlight), after(60), inMode(input.ModeApply)}, 80},
		"an operator has acted":            {[]event{waitFor(condition.DrainOverdue, 0), after(60), noWait}, 80},
		"the same blocker comes and goes":  {slices.Repeat([]event{waitFor(condition.DrainOverdue, 0), after(60), noWait}, 2), 80},
		"a later commit resolves it again": {slices.Repeat([]event{waitFor(condition.DrainOverdue, 0), after(60), unrelatedCommit, noWait}, 2), 140},
		"the wait changes":                 {[]event{waitFor(condition.CanaryFirst, 0), after(10), waitFor(condition.PaceWaits, 0)}, 20},

		"a bake time":                {[]event{bake}, 80},
		"it is skipped":              {[]event{bake, after(10), noWait}, 30},
		"it begins again for ever":   {slices.Repeat([]event{bake, after(10), noWait}, 9), 50},
		"a time limit is not an end": {[]event{waitFor(condition.HealthPending, 60)}, 20},
	} {
		t.Run(name, func(t *testing.T) {
			c := play(t, tc.events...)

			if got := c.record.Progress.Deadline(c.in).Sub(noon); got != tc.want*time.Minute {
				t.Errorf("the deadline is after %s, want %d minutes", got, tc.want)
			}
		})
	}
}

func TestTheTimeOfADrainThatRunsAheadBeginsWithItsFirstEviction(t *testing.T) {
	for name, tc := range map[string]struct {
		sharesPace  bool
		podsToEvict []string
		want        time.Duration
	}{
		"it waits for its turn": {sharesPace: true, want: time.Hour},
		"it has begun to evict": {sharesPace: true, podsToEvict: []string{"web"}},
		"its group sets a pace": {},
	} {
		var in Input
		in.At = noon.Add(time.Hour)
		in.Instances = []topology.Instance{{ID: "a", Group: nodes}}
		in.Rolling = map[topology.Ref]topology.RollingUpdate{nodes: {SlowStart: tc.sharesPace}}
		in.Kubernetes.Nodes.ByInstance = map[string]kube.Node{"a": {Name: "a", Ready: true, Draining: noon, PodsToEvict: tc.podsToEvict}}

		var progress Progress
		progress.observeDrains(in)
		if got := progress.listDrainAdvances()["a"]; got != tc.want {
			t.Errorf("%s: its time begins %s after the cordon, want %s", name, got, tc.want)
		}
	}
}
