package main

// backstopMutants returns the mutants that generated histories must catch. Each names a line that does, because a new event
// changes what every seed draws.
func backstopMutants() []mutant {
	// skip inserts an early return after the given first line of a function.
	skip := func(file, line, results string) edit {
		return edit{file, line, line + "\nif MISSING {\nreturn " + results + "\n}\n"}
	}
	caughtBy := func(line, name string, edits ...edit) mutant {
		return mutant{"histories: " + name, append(test("sim/history", "^TestHistories$"), "-history", line), edits}
	}

	return []mutant{
		caughtBy("misread-group=nodes 18", "a write must take effect",
			skip("apply/backstop/writes.go", "ids topology.Bindings, now time.Time) {", "")),
		caughtBy("with=autoscaler no-boot=workers 35", "disruption is bounded",
			skip("apply/backstop/replacements.go", "isCanarySpent(in input.Cluster, group topology.Ref) bool {", "false"),
			skip("apply/backstop/trials.go", "observeTrials(in Input) {", "")),
		caughtBy("recycled=cp 35", "the time limit belongs to the template",
			skip("apply/input/limits.go", "ReadySince(launched time.Time) time.Time {", "launched")),
		caughtBy("with=no-surge bad-app=nodes 40", "progress has a deadline",
			skip("apply/backstop/progress.go", "observeProgress(in Input) {", "")),
		caughtBy("type=nodes 10", "the drain",
			skip("internal/kube/drain.go", "node Node, options DrainOptions) (Progress, error) {", "Progress{}, nil")),
	}
}
