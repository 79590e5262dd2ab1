package apply_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// workerGroup returns a worker group on template version 7, with a healthy control plane. Its instances are i-0, i-1 and so on.
func workerGroup(instances []health.Worker, change ...func(*input.WorkerGroup)) input.WorkerGroup {
	w := input.WorkerGroup{
		Group:     input.Group{Ref: group, Now: now, Digest: "new", Desired: len(instances), Version: "7"},
		Instances: slices.Clone(instances), Needed: len(instances), ControlPlaneHealthy: true,
	}
	for i := range w.Instances {
		w.Instances[i].ID = fmt.Sprint("i-", i)
	}
	for _, c := range change {
		c(&w)
	}
	return w
}

var (
	working          = health.Worker{New: true, Ready: true, Joined: true, Launched: now.Add(-time.Hour)}
	notReady         = health.Worker{New: true, Joined: true, Launched: now.Add(-time.Hour)}
	booting          = health.Worker{New: true, Launched: now.Add(-14 * time.Minute), HealthChecks: checksWithResults(health.CheckFailed, health.CheckFailed)}
	overdue          = health.Worker{New: true, Launched: now.Add(-16 * time.Minute), HealthChecks: checksWithResults(health.CheckFailed, health.CheckFailed)}
	stuck            = health.Worker{New: true, Launched: now.Add(-time.Hour), HealthChecks: checksWithResults(health.CheckFailed, health.CheckFailed)}
	pastRepairWindow = health.Worker{New: true, Launched: now.Add(-61 * time.Minute), HealthChecks: checksWithResults(health.CheckFailed, health.CheckFailed)}
)

func checksWithResults(results ...health.CheckResult) (all []health.Check) {
	for _, result := range results {
		all = append(all, health.Check{Result: result})
	}
	return all
}

func withChecks(w health.Worker, results ...health.CheckResult) health.Worker {
	w.HealthChecks = checksWithResults(results...)
	return w
}

func outdated(w health.Worker) health.Worker { w.New = false; return w }

func detached(w health.Worker) health.Worker { w.Detached = true; return w }

func leaving(w health.Worker) health.Worker { w.Leaving = true; return w }

func controlPlaneDown(w *input.WorkerGroup) { w.ControlPlaneHealthy = false }

func rolling(w *input.WorkerGroup) { w.RolloutPending = true }

func rolledBack(w *input.WorkerGroup) { w.Version = "6" }

func oneShort(w *input.WorkerGroup) { w.Desired++; w.Needed++ }

func unverifiedTemplate(w *input.WorkerGroup) {
	w.Marks.IsRolling = !w.Marks.IsHalted
	w.Marks.RolledFrom, w.Marks.TagKeys = groupstatus.RollbackPoint{At: now.Add(-2 * time.Hour), Version: "6"}, append(w.Marks.TagKeys, topology.TagRolledFrom)
}

func rolloutHalted(w *input.WorkerGroup) {
	w.Marks = w.Marks.WithHalt(groupstatus.Halt{At: now, Version: "7", LastGoodVersion: "6"})
	w.Marks.TagKeys = append(w.Marks.TagKeys, topology.TagHalted)
}

func terminated(count int, last string) func(*input.WorkerGroup) {
	return func(w *input.WorkerGroup) {
		w.Marks.Terminated, w.Marks.TagKeys = groupstatus.Termination{At: now, Count: count, Instance: last}, append(w.Marks.TagKeys, topology.TagTerminated)
	}
}

func noCapacityFor(d time.Duration) func(*input.WorkerGroup) {
	return func(w *input.WorkerGroup) { w.Launch = actual.Launch{Failure: noCapacityMessage, Since: now.Add(-d)} }
}

func TestWorkersNextAction(t *testing.T) {
	type of = []health.Worker
	for _, c := range []struct {
		name     string
		facts    input.WorkerGroup
		verb     action.Verb
		instance string
		code     condition.MessageID
	}{
		{"a healthy group is left alone", workerGroup(of{working, working}), "", "", ""},
		{"an instance gets time to join", workerGroup(of{working, booting}), "", "", ""},
		{"then it is terminated", workerGroup(of{working, overdue}), action.VerbTerminate, "i-1", condition.NodeEnded},
		{"not on the word of one witness", workerGroup(of{withChecks(overdue, health.CheckFailed, health.CheckUnknown)}), action.VerbWait, "i-0", condition.WorkerNotReady},
		{"nor against the word of one", workerGroup(of{withChecks(overdue, health.CheckFailed, health.CheckFailed, health.CheckPassed)}), action.VerbWait, "i-0", condition.WorkerNotReady},
		{"nor if the second takes its word back during the drain", workerGroup(of{withChecks(overdue, health.CheckFailed)}, terminated(3, "i-0")), action.VerbWait, "i-0", condition.WorkerNotReady},
		{"one in doubt holds up no other repair", workerGroup(of{withChecks(stuck, health.CheckFailed), overdue}), action.VerbTerminate, "i-1", condition.NodeEnded},
		{"the manifest can give it longer", workerGroup(of{overdue}, func(w *input.WorkerGroup) { w.ReadyWithin = time.Hour }), "", "", ""},
		{"the oldest goes first", workerGroup(of{overdue, stuck, overdue}), action.VerbTerminate, "i-1", condition.NodeEnded},
		{"an outdated one is left to its roll", workerGroup(of{outdated(stuck), overdue}, rolling), action.VerbTerminate, "i-1", condition.NodeEnded},
		{"but only if there is a roll", workerGroup(of{outdated(stuck), overdue}), action.VerbTerminate, "i-0", condition.NodeEnded},
		{"one that has run for long is left to the operator", workerGroup(of{working, pastRepairWindow}), action.VerbWait, "i-1", condition.WorkerNotReady},
		{"and holds up no other repair", workerGroup(of{pastRepairWindow, overdue}), action.VerbTerminate, "i-1", condition.NodeEnded},
		{"a repair that was begun is finished, however long the drain takes", workerGroup(of{pastRepairWindow}, terminated(1, "i-0")), action.VerbTerminate, "i-0", condition.NodeEnded},
		{"the end of a row of failures is told for as long as it lasts", workerGroup(of{pastRepairWindow}, terminated(3, "i-gone")), action.VerbWait, "i-0", condition.ReplacementsFailing},
		{"a third in a row is terminated", workerGroup(of{overdue}, terminated(2, "i-gone")), action.VerbTerminate, "i-0", condition.NodeEnded},
		{"also if the call has to be repeated", workerGroup(of{overdue}, terminated(3, "i-0")), action.VerbTerminate, "i-0", condition.NodeEnded},
		{"a fourth is left to the operator", workerGroup(of{overdue}, terminated(3, "i-gone")), action.VerbWait, "i-0", condition.ReplacementsFailing},
		{"the count stays until the successor is launched", workerGroup(of{working}, oneShort, terminated(2, "i-gone")), "", "", ""},
		{"and while it boots", workerGroup(of{working, booting}, terminated(2, "i-gone")), "", "", ""},
		{"it is reset when the successor has joined", workerGroup(of{working, working}, terminated(2, "i-gone")), action.VerbClearMarks, "", ""},

		{"failing launches are explained", workerGroup(of{working}, oneShort, noCapacityFor(time.Hour)), action.VerbWait, "", condition.GroupCannotLaunch},
		{"a detached instance does not fill the gap", workerGroup(of{detached(working)}, noCapacityFor(time.Hour)), action.VerbWait, "", condition.GroupCannotLaunch},
		{"they do not matter to a full group", workerGroup(of{working}, noCapacityFor(time.Hour)), "", "", ""},

		{"a canary gets time", workerGroup(of{outdated(working), booting}, unverifiedTemplate), "", "", ""},
		{"then the roll halts", workerGroup(of{outdated(working), overdue}, unverifiedTemplate), action.VerbHalt, "i-1", condition.RollHalts},
		{"one witness is enough to halt", workerGroup(of{outdated(working), withChecks(overdue, health.CheckFailed)}, unverifiedTemplate), action.VerbHalt, "i-1", condition.RollHalts},
		{"an old instance says nothing of the new template", workerGroup(of{outdated(stuck)}, unverifiedTemplate), "", "", ""},
		{"one ready instance proves the template", workerGroup(of{overdue, working}, unverifiedTemplate), action.VerbClearMarks, "", ""},
		{"a group of size zero has nothing to prove", workerGroup(nil, unverifiedTemplate), action.VerbClearMarks, "", ""},
		{"a group that waits for its first instance has", workerGroup(nil, oneShort, unverifiedTemplate), "", "", ""},
		{"the rollback point stays while the pin is about to move", workerGroup(of{working}, unverifiedTemplate, rolledBack, rolling), "", "", ""},
		{"a template that does not launch gets time", workerGroup(nil, oneShort, unverifiedTemplate, noCapacityFor(14*time.Minute)), action.VerbWait, "", condition.GroupCannotLaunch},
		{"then it halts the roll too", workerGroup(nil, oneShort, unverifiedTemplate, noCapacityFor(16*time.Minute)), action.VerbHalt, "", condition.LaunchHalts},

		{"after a halt the template goes back first", workerGroup(of{overdue}, rolloutHalted), action.VerbRollBackGroup, "", condition.GroupStepsBack},
		{"also if the canary came late", workerGroup(of{working}, unverifiedTemplate, rolloutHalted), action.VerbRollBackGroup, "", condition.GroupStepsBack},
		{"then the instances follow", workerGroup(of{working, outdated(overdue)}, rolloutHalted, rolledBack), action.VerbRollBackInstances, "", condition.GroupStepsBack},
		{"a worker of the good version is still repaired", workerGroup(of{working, overdue}, rolloutHalted, rolledBack), action.VerbTerminate, "i-1", condition.NodeEnded},
		{"a detached one is not left behind", workerGroup(of{working, detached(working)}, rolloutHalted, rolledBack), action.VerbRollBackInstances, "", condition.GroupStepsBack},
		{"then the group waits for a commit", workerGroup(of{working, leaving(outdated(overdue))}, rolloutHalted, rolledBack), action.VerbWait, "", condition.RollHalted},
		{"without a good version it stays", workerGroup(of{overdue}, rolloutHalted, func(w *input.WorkerGroup) { w.Marks.Halt.LastGoodVersion = "" }), action.VerbWait, "", condition.RollHalted},
	} {
		t.Run(c.name, func(t *testing.T) {
			if a := apply.Remediate(c.facts); a.Verb != c.verb || a.Instance != c.instance || a.Reason.MessageID != c.code {
				t.Errorf("NextAction() = %q %q with %s (%s), want %q %q with %s", a.Verb, a.Instance, a.Reason.MessageID, a.Reason, c.verb, c.instance, c.code)
			}
		})
	}
}

// subsets returns every subset of the items. Each subset keeps their order.
func subsets[T any](items ...T) [][]T {
	all := [][]T{nil}
	for _, item := range items {
		for _, without := range all {
			all = append(all, append(slices.Clone(without), item))
		}
	}
	return all
}

// A rule is an invariant of the design, and whether an remediation violates it.
type rule struct {
	description string
	violated    bool
}

func wantNoViolations(t *testing.T, facts any, a action.Remediation, rules []rule) {
	for _, r := range rules {
		if r.violated {
			t.Fatalf("violated: %s\nadvice: %s %s (%s)\nfacts: %+v", r.description, a.Verb, a.Instance, a.Reason, facts)
		}
	}
}

func wantAllAdvised(t *testing.T, advised map[action.Verb]bool, verbs ...action.Verb) {
	t.Helper()
	for _, v := range verbs {
		if !advised[v] {
			t.Errorf("no case leads to %q, so its rules are not tested", v)
		}
	}
}

// workerRules restates the rules for workers as unordered invariants, as an independent check of NextAction.
func workerRules(w input.WorkerGroup, a action.Remediation) []rule {
	var target health.Worker
	var proven, isBooting bool
	for _, m := range w.Instances {
		if m.ID == a.Instance {
			target = m
		}
		if !m.Detached && !m.Leaving {
			proven = proven || m.New && m.Ready
			isBooting = isBooting || m.Launched.Equal(booting.Launched)
		}
	}
	halted, unproven := w.Marks.IsHalted, w.Marks.RolledFrom.IsSet() && w.Version == "7"
	return []rule{
		{"an instance that has joined may run pods, and is not terminated", a.Verb == action.VerbTerminate && target.Joined},
		{"no instance is terminated on one word", a.Verb == action.VerbTerminate && len(target.HealthChecks) < 2},
		{"an instance that has run for long is not terminated", a.Verb == action.VerbTerminate && target.Launched.Equal(pastRepairWindow.Launched)},
		{"only an instance of the group is terminated", a.Verb == action.VerbTerminate && (target.ID == "" || target.Detached || target.Leaving)},
		{"none is terminated while one boots", a.Verb == action.VerbTerminate && isBooting},
		{"at most three are terminated in a row", a.Verb == action.VerbTerminate && w.Marks.Terminated.Count == 3},
		{"a canary is not replaced by another", a.Verb == action.VerbTerminate && unproven && !proven},
		{"no instance is blamed while the control plane is down", a.Instance != "" && !w.ControlPlaneHealthy},
		{"only an unproven template halts a roll", a.Verb == action.VerbHalt && !unproven},
		{"a template with a ready instance halts no roll", a.Verb == action.VerbHalt && proven},
		{"the rollback point stays until the template is proven", a.Verb == action.VerbClearMarks && unproven && !proven},
		{"a halt is reported until it ends", halted && !a.Reason.IsSet()},
		{"the template goes back after a halt, and only then", (a.Verb == action.VerbRollBackGroup) != (halted && w.Version == "7")},
		{"instances go back only after a halt", a.Verb == action.VerbRollBackInstances && !halted},
	}
}

func TestWorkerAdviceSatisfiesAllInvariants(t *testing.T) {
	kinds := []health.Worker{working, notReady, booting, overdue, withChecks(overdue, health.CheckFailed), pastRepairWindow, outdated(working), outdated(stuck), detached(stuck), leaving(stuck), leaving(working)}
	advised := map[action.Verb]bool{}
	for _, changes := range subsets(controlPlaneDown, rolling, unverifiedTemplate, rolloutHalted, rolledBack, oneShort, terminated(3, "i-gone"), noCapacityFor(time.Hour)) {
		for _, first := range kinds {
			for _, second := range kinds {
				w := workerGroup([]health.Worker{first, second}, changes...)
				a := apply.Remediate(w)
				advised[a.Verb] = true
				wantNoViolations(t, w, a, workerRules(w, a))
			}
		}
	}
	wantAllAdvised(t, advised, action.VerbTerminate, action.VerbHalt, action.VerbRollBackGroup, action.VerbRollBackInstances, action.VerbClearMarks)
}
