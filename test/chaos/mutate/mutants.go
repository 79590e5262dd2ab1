package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
)

// A mutant is the program with one rule disabled.
type mutant struct {
	name     string
	testArgs []string // the test that must detect it: a package, followed by the arguments of its test binary
	edits    []edit
}

// An edit inserts a switch into a file. In the replacement, MISSING stands for a condition that is true if the rule is
// disabled.
type edit struct{ file, old, replacement string }

// scenario selects the scenarios whose names start with name.
func scenario(name string) []string {
	return []string{"test/chaos", "-test.run", "^TestScenarios$/^" + strings.ReplaceAll(name, " ", "_")}
}

// chaosRun selects a handwritten plan, which runs with real etcd members and services.
func chaosRun(name string) []string {
	return []string{"test/chaos", "-test.run", "^TestChaos$", "-part", "runs", "-seeds", "1", "-plan", name}
}

// test selects a test of another package, for a rule that the chaos tests do not cover.
func test(pkg, name string) []string { return []string{pkg, "-test.run", name} }

const scriptPackage = "test/e2e"

// script selects an end-to-end script, which runs against the built programs.
func script(name string) []string { return test(scriptPackage, "^Test(Extended)?Script$/^"+name+"$") }

// gateTest selects the test of the quorum gate with real etcd members.
var gateTest = []string{"test/chaos", "-test.run", "^TestChaos$", "-part", "gate", "-seeds", "40", "-at-once", "8", "-stop"}

// mutants returns at least one mutant for each rule.
func mutants() []mutant {
	return slices.Concat(rolloutMutants(), permitMutants(), evidenceMutants(), serviceMutants(), gateRuleMutants(), featureMutants(), presubmitMutants(), historyMutants(), editMutants())
}

func rolloutMutants() []mutant {
	return []mutant{
		{"a freeze leaves no template that cannot join", test("test/scenario", "^TestAFreezeLeavesNoGroupWithATemplateThatCannotJoin$"), []edit{
			{"sync/reconcile/rejoin.go", "if !run.mayRejoin(in) ||", "if MISSING || !run.mayRejoin(in) ||"},
		}},

		// A verdict of the gate is valid for one immediate call.
		{"a termination is sent once", scenario("a zone fails while AWS throttles"), []edit{
			{"internal/awsapi/operations.go", "\tswitch {\n\tcase slices.Contains(disruptive,", "\tswitch {\n\tcase MISSING:\n\t\treturn Harmless\n\tcase slices.Contains(disruptive,"},
		}},
		{"a verdict holds only for seconds", test("apply", "^TestStaleQuorumCheckDoesNotDeregisterAnInstance$"), []edit{
			{"actual/controlplane.go", "return time.Since(c.ProbedAt) >", "return !MISSING && time.Since(c.ProbedAt) >"},
		}},
		{"no call is sent after its verdict's seconds", test("internal/awsapi", "^TestAnExpiredPermitStopsOnlyDisruptiveCalls$"), []edit{
			{"internal/awsapi/permit.go", "\tif class == Harmless {\n", "\tif MISSING || class == Harmless {\n"},
		}},
		{"a second look just before the termination", scenario("a zone fails after the first check of a control-plane node that goes, and before the last"), []edit{
			{"apply/node/replacementactions.go", "\tcase CheckAgain:\n", "\tcase CheckAgain:\n\t\tif MISSING {\n\t\t\tr.facts.CheckedAgain = true\n\t\t\treturn nil\n\t\t}\n"},
		}},
		{"the gate is asked", scenario("a zone fails after the first check of a control-plane node that goes, and before the last"), []edit{
			{"apply/node/replacement.go", "\tverdict := quorum.CheckRemoval(status, r.group.Ref())\n", "\tverdict := quorum.CheckRemoval(status, r.group.Ref())\n\tif MISSING {\n\t\tverdict = quorum.Verdict{Answer: quorum.Proceed}\n\t}\n"},
			{"apply/quorum/gate.go", "verdict.Answer != Proceed {", "verdict.Answer != Proceed && !MISSING {"},
		}},
		// The steps of a rollout.
		{"a fresh snapshot", scenario("a roll without faults"), []edit{
			{"apply/node/replacement.go", backups, backups + "\tif MISSING {\n\t\tr.facts.Backups = nil\n\t}\n"},
		}},
		{"out of the balancer first", scenario("a roll without faults"), []edit{
			{"apply/node/replacement.go", "\tr.facts.Balancers = r.node.Balancers\n", "\tif !MISSING {\n\t\tr.facts.Balancers = r.node.Balancers\n\t}\n"},
		}},
		{"drained first", scenario("a roll without faults"), []edit{
			{"apply/node/next.go", "case r.Node.isDrainable() && !r.Node.Drained:", "case r.Node.isDrainable() && !r.Node.Drained && !MISSING:"},
		}},
		{"leadership is handed over", scenario("a roll without faults"), []edit{
			{"apply/node/next.go", "case !r.TransferAttempted:", "case !r.TransferAttempted && !MISSING:"},
			{"apply/node/next.go", "case r.HostsLeader && !r.Downtime:", "case r.HostsLeader && !r.Downtime && !MISSING:"},
		}},
		// One zone at a time.
		{"another zone has recovered", scenario("a kubelet is silent"), []edit{
			{"apply/quorum/removal.go", "\t\tinProgress = append(inProgress, node.Zone)\n", "\t\tif !MISSING {\n\t\t\tinProgress = append(inProgress, node.Zone)\n\t\t}\n"},
		}},
		{"another zone's mark of leaving counts", test("apply", "^TestNoInstanceIsTerminatedIfTheLastCheckFails$"), []edit{
			{"actual/health/readiness.go", "\t\tnode.Faults = cp.findFaults(*node)\n", "\t\tnode.Faults = cp.findFaults(*node)\n\t\tif MISSING {\n\t\t\tnode.NotReady = node.Problems\n\t\t}\n"},
		}},
		{"a healthy control-plane node waits for another node", scenario("a kubelet is silent"), []edit{
			{"apply/quorum/removal.go", "InKubernetes && unhealthy", "InKubernetes && (MISSING || unhealthy)"},
		}},
	}
}

func permitMutants() []mutant {
	everyOperation := test("apply/disruption", "^TestNoDisruptiveCallIsSentWithoutAValidPermit$")
	return []mutant{
		{"a disruptive call needs a permit", everyOperation, []edit{
			{"internal/awsapi/permit.go", "if !found && o.External {", "if !found && (o.External || MISSING) {"},
		}},
		{"an unclassified operation is disruptive", everyOperation, []edit{
			{"internal/awsapi/operations.go", "\treturn Unclassified\n", "\tif MISSING {\n\t\treturn Harmless\n\t}\n\treturn Unclassified\n"},
		}},
		{"a permit is valid for one call", everyOperation, []edit{
			{"apply/disruption/permit.go", "|| p.used.Swap(true) {", "|| p.used.Swap(true) && !MISSING {"},
		}},
		{"an unlisted parameter of a group is disruptive", test("apply/disruption", "^TestGroupCalls"), []edit{
			{"internal/awsapi/operations.go", "return reflect.ValueOf(rest).IsZero()", "return MISSING || reflect.ValueOf(rest).IsZero()"},
		}},
		{"Auto Scaling does not choose a control-plane instance to terminate", test("test/scenario", "^TestControlPlaneGroupsThatAUserScaledUp"), []edit{
			{"apply/quorum/removal.go", "count > 1 && group.Desired >= count {", "count > 1 && group.Desired >= count && !MISSING {"},
		}},
		{"control-plane settings wait for the gate", test("test/scenario", "^TestProcessesAreNotResumed"), []edit{
			{"apply/quorum/gate.go", "\tstatus, err := g.Observe(ctx)\n", "\tif MISSING {\n\t\treturn g.CheckPause.Issue(ctx, disruption.QuorumGate, disruption.Start, time.Now())\n\t}\n\tstatus, err := g.Observe(ctx)\n"},
		}},
		{"a pause stops the next disruption", test("test/scenario", "^TestAPauseDuringAReconcile"), []edit{
			{"apply/disruption/permit.go", "\tif phase == Finish {", "\tif phase == Finish || MISSING {"},
		}},
	}
}

func evidenceMutants() []mutant {
	return []mutant{
		// Absence needs proof, and unknown is neither healthy nor unhealthy.
		{"what is not shown is not believed to be gone", scenario("AWS answers with nothing"), []edit{
			{"internal/awsapi/incomplete.go", "if isIncomplete(", "if !MISSING && isIncomplete("},
			{"sync/reconcile/identity/check.go", "\tif cluster.ConfigBase == \"\" {", "\tif cluster.ConfigBase == \"\" || MISSING {"},
		}},
		{"a volume that was there is not made again", scenario("somebody deletes the volume"), []edit{
			{"sync/reconcile/identity/check.go", "\tcase known.Deleting:", "\tcase known.Deleting, MISSING:"},
		}},
		{"another account stops everything", test("test/scenario", "^TestClusterIsNotRecreatedInAnotherAccount$"), []edit{
			{"sync/reconcile/identity/check.go", "known.Account != observed.Account:", "known.Account != observed.Account && !MISSING:"},
		}},
		{"no worker is ended on one word", test("test/scenario", "^TestNewWorkerIsTerminatedOnlyIfTwoChecksFailAndNodeIsNotReady$/^Kubernetes_alone$"), []edit{
			{"apply/repair/workers.go", "w.mayTerminate(worker) && health.IsConfirmedBroken(worker.HealthChecks)", "w.mayTerminate(worker) && (MISSING || health.IsConfirmedBroken(worker.HealthChecks))"},
		}},
		{"nobody is ended on one word", scenario("only the service cannot reach"), []edit{
			{"actual/health/checks.go", "return check.Result == CheckPassed })", "return check.Result == CheckPassed && !MISSING })"},
			{"actual/health/checks.go", "\treturn CountFailedChecks(checks) > 1\n", "\treturn CountFailedChecks(checks) > 1 || MISSING && CountFailedChecks(checks) > 0\n"},
		}},
		{"only new nodes that fail are rolled back", test(scriptPackage, "^TestBusyClusters$"), []edit{
			{"apply/rollout/validation.go", "\thalt := a.record.Causes", "for id, s := range a.subjects {\nif MISSING && !isInstance(id) && s.isOverdue {\noverdue = Cause{Problem: s.Problem}\n}\n}\nhalt := a.record.Causes"},
		}},
		// A change that terminates instances is a rollout.
		{"fewer workers is a roll", scenario("a group is to have fewer workers"), []edit{
			{"diff/planner/between.go", "nodes.PlanScaleDown(in, plan, &change)", "if !MISSING {\n\t\t\t\tnodes.PlanScaleDown(in, plan, &change)\n\t\t\t}"},
		}},
	}
}

func serviceMutants() []mutant {
	return []mutant{
		{"a plan is checked with AWS before it is applied", test("test/scenario", "^TestPreflightRunsOnce"), []edit{
			{"sync/access/stages.go", "in.ReadOnly = p.cfg.ReadOnly\n", "in.ReadOnly = p.cfg.ReadOnly\nif MISSING {\nreturn preflight.Findings{}, nil\n}\n"},
		}},
		// Only one process changes a cluster at a time.
		{"whoever was stopped does nothing more", chaosRun("stopped"), []edit{
			{"sync/state/lease/lease.go", "operation string) error {\n\tif l.claim.Parent != nil {", "operation string) error {\n\tif MISSING {\n\t\treturn nil\n\t}\n\tif l.claim.Parent != nil {"},
			{"sync/state/lease/lease.go", "func (l *Lease) Deadline() time.Time {\n", "func (l *Lease) Deadline() time.Time {\n\tif MISSING {\n\t\treturn time.Now().Add(time.Hour)\n\t}\n"},
		}},
		{"a request that was begun before a stop is not finished", test("internal/awsapi", "^TestAProcessThatIsStopped"), []edit{
			{"internal/awsapi/deadline.go", "return bounded &&", "return bounded && !MISSING &&"},
		}},
		{"an older commit never undoes a newer one", test("sync", "^TestAnOlderCommitNeverUndoesANewerOne$"), []edit{
			{"sync/state/leader/clusterleases.go", "\tnewer, err := l.History.IsSupersededBy(", "\tif MISSING {\n\t\treturn nil\n\t}\n\tnewer, err := l.History.IsSupersededBy("},
		}},
		// A pull request needs the approvals of its base branch's rules, for its last commit.
		{"a change of the rules needs the strictest approvals", test("sync/review", "^TestApprovalsStatus$"), []edit{
			{"sync/rules/approvals.go", "if p.ChangesRules {", "if p.ChangesRules && !MISSING {"},
		}},
		{"an approval counts for one commit", test("sync/review", "^TestApprovalsStatusFollows"), []edit{
			{"sync/git/host/approvals.go", "review.Commit != pr.Head:", "review.Commit != pr.Head && !MISSING:"},
		}},
		{"an approval is kept only for the same difference", test("sync/review", "^TestAnApprovalIsOfOneDifference$"), []edit{
			{"sync/review/shown.go", "p.Difference != difference", "(p.Difference != difference && !MISSING)"},
		}},
		// A plan that cannot finish is not started.
		{"a member keeps its name", scenario("a member is to have another name"), []edit{
			{"diff/ec2.go", "if len(removed) == 0 {", "if len(removed) == 0 || MISSING {"},
			{"diff/planner/between.go", "membership.RefuseRename(&change, in.Want, in.Have)", "if !MISSING {\n\t\t\tmembership.RefuseRename(&change, in.Want, in.Have)\n\t\t}"},
		}},
		// Credentials are sent only to the host they belong to.
		{"no redirect leads to another host", scenario("the Git host redirects"), []edit{
			{"sync/git/gitrepo/auth.go", "if from == to {", "if from == to || MISSING {"},
		}},
		// go-git drops the token on a redirect, but writes the new host into the endpoint that it was given.
		{"the token goes to no other host", scenario("the Git host redirects"), []edit{
			{"sync/git/gitrepo/auth.go", "if from == to", "if MISSING || from == to"},
			{"sync/git/gitrepo/push.go", "\tsession, err := gitClient.NewReceivePackSession(&endpoint, auth)", "\ttarget := &endpoint\n\tif MISSING {\n\t\ttarget = r.endpoint\n\t}\n\tsession, err := gitClient.NewReceivePackSession(target, auth)"},
		}},
		{"slow strangers keep no webhook out", scenario("slow strangers"), []edit{
			{"sync/git/webhook/handler.go", "\tif proof.IsSignature() {", "\tif MISSING && len(h.recentReads) >= maxUnauthenticatedReads {\n\t\treturn nil, errTooLarge\n\t}\n\tif proof.IsSignature() {"},
		}},
		{"pages answer only to their own names", scenario("a stranger's name"), []edit{
			{"sync/report/web/access.go", "&& !c.isKnownHost(name) {", "&& !c.isKnownHost(name) && !MISSING {"},
		}},
	}
}

const backups = "\tr.facts.Backups = status.BackupsFor(r.backups, r.node)\n"

// gateRuleMutants returns a mutant for every row of the gate's rule table. They share one switch.
func gateRuleMutants() []mutant {
	const file = "apply/quorum/rules.go"
	text, err := os.ReadFile(file)
	if err != nil {
		return nil // the build reports this, because the files of the other mutants are missing too
	}
	var all []mutant
	for _, m := range regexp.MustCompile(`(?m)^\t\tname: +"([^"]+)",$`).FindAllStringSubmatch(string(text), -1) {
		all = append(all, mutant{name: "the gate's rule: " + m[1], testArgs: gateTest})
	}
	if len(all) > 0 {
		all[0].edits = []edit{{file, "if rules[i].objects(q) {", "if !withoutRule(\"the gate's rule: \"+rules[i].name) && rules[i].objects(q) {"}}
	}
	return all
}
