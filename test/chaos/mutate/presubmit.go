package main

// presubmitMutants returns mutants of the safeguards that make test alone must cover. Each names a test that needs no build
// tag.
func presubmitMutants() []mutant {
	safeguard := func(name string, testArgs []string, file, old, replacement string) mutant {
		return mutant{"presubmit: " + name, testArgs, []edit{{file, old, replacement}}}
	}
	// skip inserts an early return after the given first line of a function.
	skip := func(name string, testArgs []string, file, line, results string) mutant {
		return safeguard(name, testArgs, file, line, line+"\nif MISSING {\nreturn "+results+"\n}\n")
	}
	return []mutant{
		skip("the quorum gate", test("apply", "^TestNoInstanceIsTerminatedIfTheLastCheckFails$"),
			"apply/quorum/removal.go", "CheckRemoval(status health.ControlPlane, group topology.Ref) Verdict {", "Verdict{Answer: Proceed}"),
		safeguard("the permit check", test("apply/disruption", "^TestNoDisruptiveCallIsSentWithoutAValidPermit$"),
			"internal/awsapi/permit.go", "class == Harmless {\n", "class == Harmless || MISSING {\n"),
		safeguard("the lease", test("sync/state/lease", "^TestLeaseIsExclusiveUntilReleased$"),
			"sync/state/lease/lease.go", ">= current.duration():", ">= current.duration(), MISSING:"),
		skip("the cluster's account in the audit log", test("sync", "^TestAnotherServiceFindsTheClustersAccountInGit$"),
			"sync/source.go", "cluster string) (identity.Identity, error) {", "identity.Identity{}, nil"),
		skip("draining a worker", test("test/scenario", "^TestNotReadyWorkerIsDrainedBeforeTermination$"),
			"apply/node/workeractions.go", "options kubeclient.DrainOptions) (kubeclient.Progress, error) {", "kubeclient.Progress{}, nil"),
		skip("the drain in the Kubernetes client", test("test/scenario", "^TestNotReadyWorkerIsDrainedBeforeTermination$"),
			"internal/kubeclient/drain.go", "node kube.Node, options DrainOptions) (Progress, error) {", "Progress{}, nil"),
		skip("evicting pods", test("internal/kubeclient", "^TestADrainEvictsThePodsThatKubectlWould$"),
			"internal/kubeclient/drain.go", "(pods []corev1.Pod, _ error) {", "nil, nil"),
		safeguard("the halt on failing pods", test("apply/rollout", "^TestOnlyRegressionsCauseARollback$"),
			"actual/health/validate.go", "pod.Critical && pod.Problem", "!MISSING && pod.Critical && pod.Problem"),
		skip("keeping foreign resources", test("diff", "^TestOnlyResourcesInInventoryAreDeleted$"),
			"diff/unmanaged.go", "remove []string) []Unmanaged {", "nil"),
		safeguard("drift: report", test("test/scenario", "^TestReportedDriftStaysUntilItsCorrectionIsConfirmed$"),
			"sync/reconcile/drift/report.go", "return f.Mode != desired.FixDrift }", "return f.Mode != desired.FixDrift && !(MISSING && f.Mode == desired.ReportDrift) }"),
	}
}
