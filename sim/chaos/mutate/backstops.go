package main

// backstopMutants returns the mutants that generated histories must catch. Each names a seed that does.
func backstopMutants() []mutant {
	// skip inserts an early return after the given first line of a function.
	skip := func(file, line, results string) edit {
		return edit{file, line, line + "\nif MISSING {\nreturn " + results + "\n}\n"}
	}
	caughtBy := func(seed, name string, edits ...edit) mutant {
		return mutant{"histories: " + name, append(test("sim/history", "^TestHistories$"), "-first", seed, "-seeds", "1"), edits}
	}

	return []mutant{
		caughtBy("18", "a write must take effect",
			skip("apply/backstop/writes.go", "ids topology.Bindings, now time.Time) {", "")),
		caughtBy("205", "disruption is bounded",
			skip("apply/backstop/replacements.go", "isCanarySpent(in input.Cluster, group topology.Ref) bool {", "false"),
			skip("apply/backstop/trials.go", "observeTrials(in Input) {", "")),
		caughtBy("60", "the time limit belongs to the template",
			skip("apply/input/limits.go", "ReadySince(launched time.Time) time.Time {", "launched")),
		caughtBy("211", "progress has a deadline",
			skip("apply/backstop/progress.go", "observeProgress(in Input) {", "")),
		caughtBy("1", "the drain",
			skip("internal/kube/drain.go", "node Node, options DrainOptions) (Progress, error) {", "Progress{}, nil")),
	}
}
