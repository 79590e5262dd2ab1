package main

// featureMutants returns mutants that each disable a documented feature where the service is wired together, as a forgotten
// hook would. An end-to-end script or a scenario must fail for each.
func featureMutants() []mutant {
	feature := func(name, scriptName, file, old, replacement string) mutant {
		return mutant{"feature: " + name, script(scriptName), []edit{{file, old, replacement}}}
	}
	// skip disables a statement. after inserts a statement, which only the mutant runs, after a line.
	skip := func(name, scriptName, file, statement string) mutant {
		return feature(name, scriptName, file, statement, "if !MISSING {\n"+statement+"\n}")
	}
	after := func(name, scriptName, file, line, statement string) mutant {
		return feature(name, scriptName, file, line, line+"\nif MISSING {\n"+statement+"\n}\n")
	}
	const drift = "drift-follows-its-policy"
	return []mutant{
		after("drift", drift, "sync/source.go", "TracksDrift() bool {", "return false"),
		after("attribution", drift, "sync/access/cloudtrail.go", "kind.EventRegion(cluster.Region), id, since)", "changes = nil"),
		skip("metrics", drift, "sync/report/reconcile.go", "o.cfg.Metrics.Reconciled(current, time.Since(run.Began), time.Now(), run.NextDriftCheck)"),
		after("rules", "rules-order-and-limit-changes", "sync/source.go", "req promotion.Request) rules.Verdict {", "req.NeededSlot = rules.NoSlot"),
		after("signatures", "only-signed-commits-are-applied", "sync/branch/fetch.go", "(fingerprint string, err error) {", `return "", nil`),
		after("audit log", "every-reconcile-leaves-a-record", "sync/report/outputs.go", "Write: func(ctx context.Context, change func(audit.Tree) error) error {", "return nil"),
		after("notifications", "unhealthy-workers-roll-back", "sync/report/notify/notifier.go", "func (n *Notifier) enqueue(choose func(Route) (Notice, bool)) {", "return"),
		{"feature: pause", test("test/scenario", "^TestNothingBeginsWhileAClusterIsPaused$"), []edit{
			{"sync/reconcile/planning/planner.go", "planned.Cluster.Policy.Paused, planned", "if MISSING {\ncluster.Policy.Paused = \"\"\n}\nplanned.Cluster.Policy.Paused, planned"},
		}},
	}
}
