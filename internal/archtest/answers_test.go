package archtest

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// answers lists the questions that have one answer. Only the named files may use the name from which that answer is worked out.
// docs/development/design.md#halts-and-rollbacks has the reasons. These are the questions, whom to ask, and the questions that only seem the same:
//
//   - Is it the same change? revision.Boot and addons.Revisions, which leave out tags and labels. A scale-down also depends on
//     sizes and labels. Repairs and promotion go by all manifests, because the cause of a broken node is unknown.
//   - May this commit be the fix for a halt? rollout.HasFix. Before a halt, input.Cluster.HasNewerTemplate asks whether the plan
//     replaces what the group launches. That may also correct drift.
//   - Is it a revert? input.Cluster.IsRevert, for a group's attempt. A revert may pass a window, or reach a group that has
//     finished, so those compare with the whole change.
//   - Is the group rolling? groupstatus.Marks.IsRolling, which is false during a halt. input.Cluster.HasUnfinishedRollout asks
//     whether it may still need its rollback point. A hold is in the manifests, and not in the marks.
//   - Is the group halted? groupstatus.Marks.IsHalted. input.Cluster.HaltOf says what steps wait for, which may also be a lost
//     record. apply.Report.Halts adds the regressions and removals that stop the cluster.
//   - Has the template proved itself? groupstatus.BootCanary: it has produced a node. rollout.CanaryStatus: evicted pods run
//     there, and the bake is over. pace needs a new node that works now.
//   - Does the node work? groupstatus.Machine.Readiness. The worker gate reads the nodes afresh, because it must hold if this
//     answer is wrong.
//   - Has it failed? groupstatus.Machine.HasFailed. assessSubject asks whether a new node has passed the rollout's validation in
//     time. A repair asks whether an instance has joined, or has attached its etcd volumes.
//   - Will it be replaced? input.Cluster.Dispositions. A rollback works without a plan, from listWorkersToRollBack.
//   - Have evicted pods recovered? eviction.Ledger.
//   - Is the group short? rollout.ListShortGroups, for instances. A rollout must restore the validated nodes that it took. A
//     scale-down needs only the groups that accept its pods.
//   - May it act? admission.Blockers.Admit. diff.Plan.Growth is what needs no approval; rollout.AddCapacity is what needs no
//     turn.
var answers = []struct {
	question, ask string
	name          string
	files         []string
}{
	{
		question: "is it halted?",
		ask:      "apply.Report.Halts",
		name:     "HaltsWithoutRollback",
		files:    []string{"apply/halts.go", "internal/condition/rollout.go"},
	},
	{
		question: "has a regression halted it?",
		ask:      "apply.Report.Halts",
		name:     "ListRegressions",
		files:    []string{"apply/halts.go"},
	},
	{
		question: "may this commit be the fix?",
		ask:      "rollout.HasFix after a halt, and input.Cluster.HasNewerTemplate before one",
		name:     "MayFix",
		files:    []string{"apply/input/template.go", "apply/rollout/haltmark.go"},
	},
	{
		question: "how much of its time has a template used?",
		ask:      "groupstatus.BootCanary.ReadySince",
		name:     "Excused",
		files:    []string{"internal/groupstatus/bootcanary.go"},
	},
	{
		question: "which pods does a drain answer for?",
		ask:      "eviction.Ledger",
		name:     "ReadyBefore",
		files:    []string{"apply/eviction/ledger.go", "apply/eviction/successors.go"},
	},
	{
		question: "may it act during a restore?",
		ask:      "input.Cluster.Admit",
		name:     "RestoreStep",
		files:    []string{"apply/executor.go", "apply/input/blockers.go", "apply/rollout/turn.go"},
	},
	{
		question: "does the node work?",
		ask:      "groupstatus.Machine.Readiness",
		name:     "IsUnvalidated",
		files:    []string{"apply/input/status.go", "apply/rollout/validation.go", "apply/rollout/workers.go"},
	},
	{
		question: "will it be replaced?",
		ask:      "input.Cluster.Dispositions",
		name:     "ListDispositions",
		files:    nil,
	},
	{
		question: "is the group halted?",
		ask:      "input.Cluster.HaltOf",
		name:     "TagHalted",
		files: []string{
			"actual/discovery/unreadable.go", "apply/repair.go", "apply/repair/repair.go", "apply/template.go",
			"internal/groupstatus/marks.go", "internal/groupstatus/tags.go",
		},
	},
	{
		question: "what do the tags of a group say?",
		ask:      "actual.Facts.Marks",
		name:     "ParseMarks",
		files:    []string{"actual/discovery/observe.go", "actual/discovery/reader.go", "actual/discovery/unreadable.go"},
	},
	{
		question: "what does one of those tags say?",
		ask:      "actual.Facts.Marks",
		name:     "ParseFields",
		files:    []string{"internal/groupstatus/marks.go"},
	},
	{
		question: "is the group rolling, or halted?",
		ask:      "groupstatus.Marks.IsRolling or IsHalted",
		name:     "WithHalt",
		files:    []string{"apply/input/cluster.go", "internal/groupstatus/marks.go", "internal/groupstatus/tags.go"},
	},
	{
		question: "has a rollout begun?",
		ask:      "groupstatus.Marks.RolledFrom",
		name:     "TagRolledFrom",
		files: []string{
			"apply/repair/repair.go", "apply/rollout/rollbackpoint.go", "apply/template.go",
			"internal/groupstatus/marks.go", "internal/groupstatus/tags.go",
		},
	},
	{
		question: "does a rollback replace it?",
		ask:      "action.Remediation.Workers",
		name:     "KeptInRollback",
		files:    []string{"apply/rollout/rollback.go"},
	},
	{
		question: "is the attempt over?",
		ask:      "rollout.NextForWorkers or rollout.NextForControlPlane",
		name:     "Unvalidated",
		files:    []string{"apply/input/groups.go", "apply/rollout/halt.go"},
	},
	{
		question: "has it failed?",
		ask:      "rollout.assessSubject",
		name:     "ReadySince",
		files:    []string{"apply/input/groups.go", "apply/rollout/halt.go", "apply/rollout/validation.go"},
	},
	{
		question: "is the group short?",
		ask:      "rollout.ListShortGroups",
		name:     "CountInService",
		files:    []string{"actual/groupdetails.go", "apply/input/workergroup.go", "apply/rollout/progress.go"},
	},
	{
		question: "is it the same change?",
		ask:      "revision.Boot",
		name:     "UserDataWithoutHash",
		files:    []string{"diff/revision/revision.go"},
	},
}

func TestEachQuestionHasOneAnswer(t *testing.T) {
	users := map[string][]string{} // by name
	for pkg := range packageImports(t) {
		if isTestCode(pkg) {
			continue
		}

		for path, file := range parseSources(t, pkg) {
			for node := range ast.Preorder(file) {
				if selector, ok := node.(*ast.SelectorExpr); ok {
					users[selector.Sel.Name] = append(users[selector.Sel.Name], strings.TrimPrefix(path, root+"/"))
				}
			}
		}
	}

	for _, answer := range answers {
		files := slices.Compact(slices.Sorted(slices.Values(users[answer.name])))
		if !slices.Equal(files, answer.files) {
			t.Errorf("%s is used in %q, want only %q; for %q, ask %s", answer.name, files, answer.files, answer.question, answer.ask)
		}
	}
}
