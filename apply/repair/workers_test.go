package repair_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/repair"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

func unjoined(id string, age time.Duration) health.Worker {
	return health.Worker{ID: id, Launched: ago(age), HealthChecks: checksWith(health.CheckFailed, health.CheckFailed)}
}

// newGroupWithUnjoinedWorker returns a group whose only instance must be terminated.
func newGroupWithUnjoinedWorker() input.WorkerGroup {
	return input.WorkerGroup{Group: newGroup(), Needed: 1, ControlPlaneHealthy: true, Instances: []health.Worker{unjoined("i-1", limit)}}
}

func TestNextForWorkers(t *testing.T) {
	type group = input.WorkerGroup
	type edits = []func(*group)

	joined := func(g *group) { g.Instances[0].Joined = true }
	marked := func(g *group) { g.Marks.TagKeys = []string{topology.TagTerminated} }
	pending := func(g *group) { g.RolloutPending = true }
	rolling := func(g *group) { startRollout(&g.Group) }
	halted := func(g *group) { haltRollout(&g.Group) }
	launchFails := func(g *group) { g.Launch.Failure = "no capacity" }
	checks := func(results ...health.CheckResult) func(*group) {
		return func(g *group) { g.Instances[0].HealthChecks = checksWith(results...) }
	}
	aged := func(age time.Duration) func(*group) {
		return func(g *group) { g.Instances[0].Launched = ago(age) }
	}
	with := func(worker health.Worker) func(*group) {
		return func(g *group) { g.Instances = append(g.Instances, worker) }
	}
	terminated := func(count int, last string) func(*group) {
		return func(g *group) {
			g.Marks.Terminated = groupstatus.Termination{At: ago(limit), Instance: last, Count: count}
		}
	}

	terminate := outcome{action.VerbTerminate, "i-1", condition.NodeEnded}
	report := outcome{action.VerbWait, "i-1", condition.WorkerNotReady}
	giveUp := outcome{action.VerbWait, "i-1", condition.ReplacementsFailing}
	nothing := outcome{}

	for _, c := range []struct {
		name  string
		edits edits
		want  outcome
	}{
		{"never joined", nil, terminate},
		{"the oldest goes first", edits{with(unjoined("i-2", 2*limit))}, outcome{action.VerbTerminate, "i-2", condition.NodeEnded}},
		{"booting", edits{aged(limit - time.Second)}, nothing},
		{"another is booting", edits{with(unjoined("i-2", time.Minute))}, nothing},
		{"leaving", edits{func(g *group) { g.Instances[0].Leaving = true }}, nothing},
		{"control plane down", edits{func(g *group) { g.ControlPlaneHealthy = false }}, nothing},

		{"joined", edits{joined}, nothing},
		{"joined after a repair", edits{joined, marked}, outcome{verb: action.VerbClearMarks}},
		{"joined, and one is missing", edits{joined, marked, func(g *group) { g.Needed = 2 }}, nothing},

		{"halted", edits{halted}, nothing},
		{"rolled back", edits{halted, func(g *group) { g.Version = "1" }}, terminate},
		{"template unproven", edits{rolling}, nothing},
		{"template proven", edits{rolling, with(health.Worker{ID: "i-2", New: true, Ready: true, Joined: true})}, terminate},
		{"old instance in a rollout", edits{pending}, nothing},
		{"new instance in a rollout", edits{pending, func(g *group) { g.Instances[0].New = true }}, terminate},

		{"launch fails", edits{launchFails, func(g *group) { g.Desired = 2 }}, outcome{action.VerbWait, "", condition.GroupCannotLaunch}},
		{"launch failed earlier", edits{launchFails}, terminate},

		{"one check fails", edits{checks(health.CheckFailed, health.CheckUnknown)}, report},
		{"one check succeeds", edits{checks(health.CheckFailed, health.CheckFailed, health.CheckPassed)}, report},
		{"almost old enough to have pods", edits{aged(4 * limit)}, terminate},
		{"old enough to have pods", edits{aged(4*limit + time.Second)}, report},
		{"old, and its termination has begun", edits{aged(5 * limit), terminated(1, "i-1")}, terminate},

		{"third in a row", edits{terminated(2, "i-0")}, terminate},
		{"third in a row was interrupted", edits{terminated(3, "i-1")}, terminate},
		{"fourth in a row", edits{terminated(3, "i-0")}, giveUp},
		{"fourth in a row has grown old", edits{terminated(3, "i-0"), aged(5 * limit)}, giveUp},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := newGroupWithUnjoinedWorker()
			for _, edit := range c.edits {
				edit(&g)
			}
			c.want.check(t, repair.NextForWorkers(g, false))
		})
	}
}

func TestAPauseKeepsAWorkerFromBeingTerminated(t *testing.T) {
	const paused = true
	outcome{action.VerbWait, "i-1", condition.NodeEnded}.check(t, repair.NextForWorkers(newGroupWithUnjoinedWorker(), paused))
}
