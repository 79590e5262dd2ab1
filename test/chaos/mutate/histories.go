package main

import (
	"slices"
	"strings"
)

const historyPackage = "test/history"

// A promise is a sentence of the README or the docs, with the edits that break it. Random seeds must notice.
type promise struct {
	name string
	// rule is the rule of test/history that must be broken, as a regular expression.
	rule string
	// needs is a regular expression for the words without which a history cannot show the fault. It only saves time.
	needs string
	edits []edit
}

// historyMutants returns a mutant for each promise about rollouts, repairs and notifications.
func historyMutants() (all []mutant) {
	promises := slices.Concat(
		quorumPromises, workerGatePromises, watchPromises, rolloutPromises, backstopPromises,
		companyPromises, healthPromises, planPromises, labelPromises,
	)
	for _, p := range promises {
		all = append(all, mutant{
			name:     "histories: " + p.name,
			testArgs: append(test(historyPackage, "^TestSearch$"), "-seeds", "1000", "-rule", p.rule, "-matching", p.needs),
			edits:    p.edits,
		})
	}
	return append(all, unguarded)
}

// keepsFlag marks the test of a mutant that must pass, because another safeguard stands in for the one that is missing.
const keepsFlag = "-keeps"

func (m mutant) hasStandIn() bool { return slices.Contains(m.testArgs, keepsFlag) }

// unguarded lets rollouts do all the damage that they can. The watch alone must keep that from ending green.
var unguarded = mutant{
	name: "histories: the worker gate and the rollout's own checks removed",
	testArgs: append(test(historyPackage, "^TestSearch$"), "-seeds", "200", keepsFlag,
		"-rule", "watch-health|watch-commit|success-loss|synced-targets|healthy-targets|healthy-application",
		"-matching", `(bad|leaky|late)-(app|target)=(nodes|workers)`,
	),
	edits: []edit{
		runAfter(workerGate, "leaving []string) condition.Condition {", "return condition.Condition{}"),
		runAfter("apply/rollout/targets.go", "findTargetProblems() {", "return"),
		runAfter("apply/rollout/problems.go", "addProblem(id string, problem Problem) {", "if id == evictedPrefix+problem.IgnoreAs { return }"),
		runAfter("apply/rollout/evictions.go", "ClaimPods(id string) kube.KeptPods {", "return kube.KeptPods{}"),
		runAfter("apply/rollout/evictions.go", "CheckOtherReplicas(id string) condition.Condition {", "return condition.Condition{}"),
		runAfter("apply/rollout/workers.go", "(healthy map[string]int, isDeregistering map[string]bool) {", "balancers = nil"),
	},
}

// runAfter inserts a statement after some text, such as the first line of a function.
func runAfter(file, text, statement string) edit {
	return edit{file, text, text + "\nif MISSING {\n" + statement + "\n}\n"}
}

// never makes the condition of an if or a case false. The text must be a whole line of the form "if … {" or "case …:".
func never(file, line string) edit {
	keyword, rest, _ := strings.Cut(line, " ")
	condition, end := rest[:len(rest)-1], rest[len(rest)-1:]
	return edit{file, line, keyword + " (" + condition + ") && !MISSING" + end}
}

// Words that start a rollout.
const (
	rollsControlPlane = `(type|image|kubelet)=(cp|all)|upgrade`
	rollsWorkers      = `(type|image|kubelet)=(nodes|workers)`
	breaksApplication = `bad-app=(nodes|workers)`
)

var quorumPromises = []promise{
	{
		name:  "the quorum gate waits",
		rule:  "quorum",
		needs: `dead-member`,
		edits: []edit{runAfter("apply/quorum/rules.go", "func firstMatchingRule(rules []rule, q request) *rule {", "return nil")},
	},
	{
		name:  "a fresh snapshot comes first",
		rule:  "snapshot",
		needs: rollsControlPlane,
		edits: []edit{runAfter("apply/node/next.go", "func (r Replacement) Next() Decision {", "r.Backups = nil")},
	},
	{
		name:  "leadership moves first",
		rule:  "leader",
		needs: rollsControlPlane,
		edits: []edit{runAfter("apply/node/next.go", "nextToTerminate() Decision {", "r.TransferAttempted, r.HostsLeader = true, false")},
	},
	{
		name:  "a node leaves its load balancer first",
		rule:  "cordon",
		needs: rollsControlPlane,
		edits: []edit{runAfter("apply/node/next.go", "NeedsDeregistration(b health.Balancer) bool {", "return false")},
	},
	{
		name:  "connections drain before a termination",
		rule:  "connections",
		needs: rollsControlPlane,
		edits: []edit{runAfter("apply/node/next.go", "pendingDrains() condition.Condition {", "r.Balancers = nil")},
	},
}

const (
	watchPass   = "actual/watch/watch.go"
	watchRecord = "actual/watch/record.go"
	// damagesLate are the words whose damage shows after a success.
	damagesLate = `late-app=(nodes|workers)|deny=6`
)

var watchPromises = []promise{
	{
		name:  "the watch finds what a change in place costs a load balancer",
		rule:  "watch-health",
		needs: `deny`,
		edits: []edit{runAfter("actual/watch/balancers.go", "judgeBalancers() {", "return")},
	},
	{
		name:  "the watch finds pods that crash after their trial",
		rule:  "watch-health",
		needs: `late-app`,
		edits: []edit{runAfter("actual/watch/workloads.go", "judgeWorkloads() {", "return")},
	},
	{
		name:  "the watch goes on after a success",
		rule:  "watch-health",
		needs: damagesLate,
		edits: []edit{runAfter(watchRecord, "isAfterWrite(now time.Time) bool {", "return r.IsUnproven")},
	},
	{
		name:  "the watch's findings outlast its hour",
		rule:  "watch-health",
		needs: `(` + damagesLate + `|deny=0) 9\d`,
		edits: []edit{runAfter(watchPass, "{ return b.isFine })", "clear(p.record.Balancers)\nclear(p.record.Workloads)")},
	},
	{
		name:  "the watch outlasts a restart",
		rule:  "watch-health",
		needs: `(late-app|late-target|deny).* kill`,
		edits: []edit{runAfter("sync/reconcile/records/watch.go", "copied Watch) (Watch, error) {", "return Watch{}, nil")},
	},
	{
		name:  "the watch fails a commit that has been a success",
		rule:  "watch-commit",
		needs: damagesLate,
		edits: []edit{runAfter(watchPass, "Objects() bool {", "return r.Wait.IsSet() && len(r.Damage) == 0")},
	},
	{
		name:  "the watch keeps a success waiting for a subject that is short",
		rule:  "success-loss",
		needs: `deny|late-target`,
		edits: []edit{never(watchPass, "if (followsChange && !judged.isIsolated) || (judged.hasRelapsed && (isDown || !isBrief)) {")},
	},
	{
		name:  "the watch keeps a success waiting for a trial",
		rule:  "success-trial",
		needs: rollsWorkers,
		edits: []edit{runAfter("actual/watch/workloads.go", "for _, since := range w.Tried {", "continue")},
	},
	{
		name:  "the watch keeps a success waiting for the health checks",
		rule:  "success-check",
		needs: `deny=6`,
		edits: []edit{runAfter("actual/watch/balancers.go", "b.NoticeTime = cmp.Or(seen.NoticeTime, b.NoticeTime)", "b.NoticeTime = 0")},
	},
	{
		name:  "the watch leaves a new revision to its owner",
		rule:  "false-alarm|false-failure",
		needs: rollsWorkers + `.* break-app`,
		edits: []edit{runAfter("actual/watch/workloads.go", "isOfOwner(pod kube.Pod) bool {", "return false")},
	},
}

const workerGate = "apply/availability/allow.go"

// workerGatePromises has a mutant for each line of the gate. Where the pace follows the same rule, it is broken too.
var workerGatePromises = []promise{
	{
		name:  "the worker gate keeps Ready nodes",
		rule:  "max-unavailable",
		needs: rollsWorkers,
		edits: []edit{
			runAfter(workerGate, "checkNodes() condition.Condition {", "return condition.Condition{}"),
			runAfter("apply/pace/group.go", "state := groupState{Group: group, perZone: map[string]int{}}", "state.available++"),
		},
	},
	{
		name:  "the worker gate keeps the targets of a group",
		rule:  "targets",
		needs: `with=ingress.*(revert|rename|-target)`,
		edits: []edit{runAfter(workerGate, "owed Owed) condition.Condition {", "if !balancer.IsOfService() { return condition.Condition{} }")},
	},
	{
		name:  "the worker gate keeps the targets of a Service",
		rule:  "targets",
		needs: `with=service.*(revert|rename|-target)`,
		edits: []edit{runAfter(workerGate, "needed := owes - r.Groups[r.group].MaxUnavailable", "if balancer.IsOfService() { needed = 0 }")},
	},
	{
		name:  "a healthy successor frees a node, whatever other groups lack",
		rule:  "remedy-targets|stall",
		needs: `with=service.*(unhealthy-target|no-capacity)`,
		edits: []edit{runAfter(workerGate, "hasSuccessors(balancer Balancer) bool {", "return false")},
	},
	{
		name:  "the outcome of a change is checked for each load balancer",
		rule:  "synced-targets|healthy-targets",
		needs: `with=local-service.*bad-target`,
		edits: []edit{runAfter("actual/watch/balancers.go", "judgeBalancers() {", "return")},
	},
	{
		name:  "the worker gate remembers what is owed",
		rule:  "targets",
		needs: `with=(ingress|service).*(revert|rename|-target)`,
		edits: []edit{runAfter(workerGate, "request.leaves[id] = true", "owed = nil")},
	},
	{
		name:  "the worker gate lets a target follow its pod",
		rule:  "rest|false-alarm",
		needs: `with=local-service.* ` + rollsWorkers,
		edits: []edit{never(workerGate, "case isComplete && departures == 1:")},
	},
	{
		name:  "the worker gate waits until that target is back",
		rule:  "targets",
		needs: `with=local-service.* ` + rollsWorkers,
		edits: []edit{runAfter(workerGate, "isComplete := left+lost >= owes", "isComplete = true")},
	},
	{
		name:  "the worker gate keeps a Service's last target",
		rule:  "targets",
		needs: `with=local-service.* crowd`,
		edits: []edit{never(workerGate, "case left == 0 && balancer.Pods > 1:")},
	},
	{
		name:  "the worker gate keeps the zones balanced",
		rule:  "scale-in",
		needs: `with=zones.*(halve|scale-down)`,
		edits: []edit{
			runAfter(workerGate, "checkZones() condition.Condition {", "return condition.Condition{}"),
			runAfter("apply/node/surge.go", "Protect(ctx context.Context, group string, instances []string) error {", "return nil"),
			runAfter("apply/pace/surge.go", "perZone := maps.Clone(state.perZone)", "return ending[:max(0, min(spare, len(ending)))]"),
		},
	},
}

var rolloutPromises = []promise{
	{
		name:  "parallel drains share the waves of a workload",
		rule:  "wave",
		needs: "with=wide",
		edits: []edit{never("apply/eviction/waves.go", "if canWait && l.exceedsWave(pod, drain) {")},
	},
	{
		name:  "a worker leaves its load balancers first",
		rule:  "departure",
		needs: `with=service.* ` + rollsWorkers,
		edits: []edit{runAfter("apply/node/worker.go", "checkConnectionsAndVolumes() condition.Condition {", "w.Targets = nil")},
	},
	{
		name:  "a worker's volumes detach first",
		rule:  "volumes",
		needs: `with=volumes.* ` + rollsWorkers,
		edits: []edit{never("apply/node/worker.go", "if w.Node.Volumes > 0 {")},
	},
	{
		name:  "only Quorate chooses which instance ends",
		rule:  "scale-in",
		needs: `with=fixed-size.*kops=update`,
		edits: []edit{runAfter("apply/rollout/workers.go", "group topology.Ref) action.Decision {", "return action.Decision{}")},
	},
	{
		name:  "the surge is protected from the autoscaler",
		rule:  "room|min-size",
		needs: rollsWorkers,
		edits: []edit{runAfter("apply/node/surge.go", "(protected []topology.Instance, _ error) {", "return nil, nil")},
	},
	{
		name:  "a node is drained",
		rule:  "drain",
		needs: rollsWorkers,
		edits: []edit{runAfter("internal/kubeclient/drain.go", "node kube.Node, options DrainOptions) (Progress, error) {", "return Progress{}, nil")},
	},
	{
		name:  "maxSurge holds",
		rule:  "max-surge",
		needs: rollsWorkers,
		edits: []edit{runAfter("apply/pace/group.go", "group.Settings.SurgeAndUnavailable(group.Desired)", "state.maxSurge++")},
	},
	{
		name:  "a single node goes first",
		rule:  "canary",
		needs: `(no-surge|fast-roll) with=wide .*` + rollsWorkers,
		edits: []edit{{"apply/pace/next.go", "case s.canaryReady:", "case s.canaryReady || MISSING:"}},
	},
	{
		name:  "the control plane goes before the workers",
		rule:  "order|skew",
		needs: `(type|image|kubelet)=all|upgrade`,
		edits: []edit{
			runAfter("apply/rollout/turn.go", "func decideInOrder(in input.Cluster, step order.Step) Turn {", "step.After = nil"),
		},
	},
	{
		name:  "no kubelet is newer than an API server",
		rule:  "skew",
		needs: `upgrade.*(hold=(cp|all)|no-|demand)|(hold=(cp|all)|no-|bad-|recycled|rare-).*upgrade`,
		edits: []edit{runAfter("apply/input/blockers.go", "func isOlderVersion(version, than string) bool {", "return false")},
	},
	{
		name:  "a workload that does not recover stops the drains",
		rule:  "last-pod|broken-application",
		needs: breaksApplication,
		edits: []edit{
			runAfter("apply/rollout/admit.go", "MayReplace(ref topology.Ref, id string, drains bool) condition.Condition {", "return s.StoreFailure"),
			runAfter("apply/eviction/waves.go", "exceedsWave(pod kube.Pod, drain Request) bool {", "return false"),
			runAfter("apply/eviction/waves.go", "isLastReplica(pod kube.Pod) bool {", "return false"),
		},
	},
	{
		name:  "a template that fails halts the rollout",
		rule:  "halt",
		needs: `no-boot|bad-cni|recycled`,
		edits: []edit{runAfter("apply/rollout/halt.go", "failure, hasFailed := findTemplateFailure(group, seen)", "hasFailed = false")},
	},
	{
		name:  "a halted group rolls back",
		rule:  "rollback",
		needs: `no-boot|bad-cni|refused-type`,
		edits: []edit{
			runAfter("apply/rollout/rollback.go", "func restoreTemplate(group input.Group, where string) action.Remediation {", `return reportWhileHalted(group, where, "")`),
		},
	},
}

var backstopPromises = []promise{
	{
		name:  "a failed launch does not shrink a group",
		rule:  "failed-surge",
		needs: `with=autoscaler.*(rare-type|no-capacity)=(nodes|workers)`,
		edits: []edit{runAfter("apply/backstop/capacities.go", "observeCapacities(in input.Cluster) {", "return")},
	},
	{
		name:  "a write must take effect",
		rule:  "bounded-writes|read-back",
		needs: `misread`,
		edits: []edit{runAfter("apply/backstop/writes.go", "ids topology.Bindings, now time.Time) {", "return")},
	},
	{
		name:  "an unproven template costs one node",
		rule:  "unproven-template",
		needs: `autoscaler.*no-boot=(nodes|workers)`,
		edits: []edit{
			runAfter("apply/backstop/replacements.go", "IsCanaryLost(in input.Cluster, group topology.Ref) bool {", "return false"),
			runAfter("internal/groupstatus/bootcanary.go", "advance(seen Observation, now time.Time) BootCanary {", "return BootCanary{}"),
		},
	},
	{
		name:  "the time limit belongs to the template",
		rule:  "halt",
		needs: `recycled`,
		edits: []edit{runAfter("internal/groupstatus/bootcanary.go", "ReadySince(launched time.Time) time.Time {", "return launched")},
	},
	{
		name:  "progress has a deadline",
		rule:  "progress|give-back",
		needs: `@termination no-capacity=workers ([3-9]\d)`,
		edits: []edit{runAfter("apply/backstop/progress.go", "observeProgress(in Input) {", "return")},
	},
	{
		name:  "a rollback restores the instance types",
		rule:  "rollback",
		needs: `(no-boot|recycled|bad-cni)=spot`,
		edits: []edit{runAfter("apply/rollout/rollbackpoint.go", "listRestorableFields(change diff.Change) []string {", "return nil")},
	},
	{
		name:  "an upgrade is not rolled back",
		rule:  "no-downgrade",
		needs: `upgrade.*bad-cni=cp`,
		edits: []edit{
			runAfter("apply/rollout/rollbackpoint.go", "func isIrreversible(in Input, group topology.AutoScalingGroup) bool {", "return false"),
		},
	},
	{
		name:  "a refused template costs no node",
		rule:  "refused-template",
		needs: `refused-type=(cp|all)`,
		edits: []edit{runAfter("apply/input/template.go", "NeedsAcceptance(ref topology.Ref, live actual.Group) bool {", "return false")},
	},
}

var companyPromises = []promise{
	{
		name:  "staging comes first",
		rule:  "held-commit",
		needs: `staging.*every:`,
		edits: []edit{runAfter("sync/rules/order.go", "checkEnvironmentOrder() Verdict {", "return proceed")},
	},
	{
		name:  "a change soaks",
		rule:  "held-commit",
		needs: `staging.*every:(type|kubelet)`,
		edits: []edit{never("sync/rules/order.go", "if e.Now.Before(ready) && ready.After(soak.Until) {")},
	},
	{
		name:  "prod takes the image that staging has soaked",
		rule:  "tested-image",
		needs: `staging.*floating.*-image`,
		edits: []edit{runAfter("sync/rules/images.go", "pinned Image) ImageSource {", "return ImageSource{}")},
	},
	{
		name:  "a failure of staging restarts the soak",
		rule:  "failed-cluster",
		needs: `staging:(hang|cut-off)=cp`,
		edits: []edit{never("sync/rules/promotion/progress.go", "if lastedTooLong || (isUnhealthy && !outcome.Transient) {")},
	},
	{
		name:  "an unhealthy peer stops a change",
		rule:  "failed-cluster",
		needs: `peer:hang=cp`,
		edits: []edit{runAfter("sync/rules/order.go", "checkPeerHealth() Verdict {", "return proceed")},
	},
	{
		name:  "atOnce holds",
		rule:  "at-once",
		needs: `peer.*every:(type|kubelet)`,
		edits: []edit{runAfter("sync/rules/order.go", "checkConcurrency() Verdict {", "return proceed")},
	},
	{
		name:  "a begun change does not wait for a later one",
		rule:  "begun-change",
		needs: `@\S+ staging:(type|grow)`,
		edits: []edit{runAfter("sync/rules/order.go", "isPromotedFrom(earlier ClusterState) bool {", "return false")},
	},
	{
		name:  "a later commit does not inherit an admission",
		rule:  "held-commit",
		needs: `@\S+ every:(type|no-boot)`,
		edits: []edit{runAfter("sync/rules/promotion/decide.go", "state := own.describe(cluster)", "state.Begun = own.Busy != \"\"")},
	},
	{
		name:  "a cluster that waits for staging holds no slot",
		rule:  "deadlock|rest",
		needs: `staging.*(=cp|=all|upgrade).*every:.*(=cp|=all|upgrade)`,
		edits: []edit{runAfter("sync/rules/promotion/progress.go", "(p.Busy == \"\" && !outcome.IsRolling && !outcome.Paused)", "mustYield = false")},
	},
	{
		name:  "a closed window stops a rollout",
		rule:  "hold|held-commit",
		needs: `closes-in`,
		edits: []edit{runAfter("sync/rules/decide.go", "checkWindows() Verdict {", "return proceed")},
	},
	{
		name:  "a freeze stops a rollout",
		rule:  "hold|held-commit",
		needs: `freeze`,
		edits: []edit{runAfter("sync/rules/decide.go", "checkFreezes() Verdict {", "return proceed")},
	},
	{
		name:  "a revert passes a freeze",
		rule:  "revert|fix",
		needs: `(freeze|closes-in).*revert`,
		edits: []edit{runAfter("sync/reconcile/planning/revert.go", "mayRevert() bool {", "return false")},
	},
	{
		name:  "more capacity passes a freeze and a refusal",
		rule:  "capacity",
		needs: `(freeze|closes-in|arm-type).*(grow|raise-max)`,
		edits: []edit{runAfter("apply/growth.go", "(outcomes []Outcome) {", "return nil")},
	},
	{
		name:  "a pause stops even a remedy",
		rule:  "hold|held-commit",
		needs: `pause`,
		edits: []edit{runAfter("sync/reconcile/planning/planned.go", "Pause() condition.Condition {", "return condition.Condition{}")},
	},
}

var healthPromises = []promise{
	{
		name:  "a failed control-plane node is replaced",
		rule:  "repair|prompt-repair",
		needs: `hang=cp-. \d\d`,
		edits: []edit{runAfter("apply/repair/controlplane.go", "terminateUnhealthy() action.Remediation {", "return action.Remediation{}")},
	},
	{
		name:  "one failed check replaces no node",
		rule:  "cut-off",
		needs: `cut-off=cp-. \d\d`,
		edits: []edit{runAfter("actual/health/checks.go", "func IsConfirmedBroken(checks []Check) bool {", "return true")},
	},
	{
		name:  "advice keeps quorum",
		rule:  "advice",
		needs: `outage|dead-member|cut-off`,
		edits: []edit{
			runAfter("apply/quorum/remedy.go", "func explainWhyNeeded(status health.ControlPlane, node health.Node) string {", "return \"\""),
		},
	},
	{
		name:  "a node that is out of reach is not healthy",
		rule:  "healthy-member",
		needs: `cut-off|dead-member`,
		edits: []edit{runAfter("actual/health/assess.go", "\ta.checkControlPlaneNodes()", "clear(a.findings)")},
	},
	{
		name:  "a workload that has not recovered degrades the cluster",
		rule:  "healthy-application",
		needs: breaksApplication,
		edits: []edit{runAfter("actual/watch/workloads.go", "judgeWorkloads() {", "return")},
	},
	{
		name:  "instances that never join degrade the cluster",
		rule:  "healthy-template",
		needs: `bad-batch.*demand=batch`,
		edits: []edit{runAfter("actual/health/joins.go", "checkJoins() {", "return")},
	},
	{
		name:  "an outage is notified",
		rule:  "notify-outage",
		needs: `outage`,
		edits: []edit{
			runAfter("sync/status/healthincident.go", "kind := healthEvents[report.State]", "if kind != EventDegraded { return nil }"),
		},
	},
	{
		name:  "a failed node is notified",
		rule:  "notify-member|notify-worker",
		needs: `hang=`,
		edits: []edit{
			runAfter("sync/status/healthincident.go", "isEventDue(report health.Report, now time.Time) bool {", "if i.Kind == EventDegraded { return false }"),
		},
	},
	{
		name:  "a halt is notified",
		rule:  "notify-halt",
		needs: `no-boot|refused-type`,
		edits: []edit{
			runAfter("sync/report/notify/notifier.go", "for _, event := range events {", "if event.Kind == status.EventHalted { continue }"),
		},
	},
	{
		name:  "a halt names the commit to revert",
		rule:  "blame-commit",
		needs: `no-boot|refused-type|bad-cni`,
		edits: []edit{runAfter("sync/report/rollouts/evidence.go", "s status.Status) []cause.Commit {", "return []cause.Commit{{Hash: s.Commit}}")},
	},
	{
		name:  "a recovery is notified",
		rule:  "rest",
		needs: `refused-type|misread`,
		edits: []edit{runAfter("sync/status/syncincident.go", "isRecoveryDue(s Status, now time.Time) bool {", "return false")},
	},
	{
		name:  "a problem is notified once",
		rule:  "notify-once",
		needs: `refused-type|misread`,
		edits: []edit{runAfter("sync/status/syncincident.go", "isReported() bool {", "return false")},
	},
	{
		name:  "the start of a rollout is notified",
		rule:  "notify-start",
		needs: rollsControlPlane,
		edits: []edit{never("sync/report/rollouts/publisher.go", "if record.AnnouncesStart() && !record.Published.Start {")},
	},
	{
		name:  "a rollout names the commits that waited before it",
		rule:  "audit-commit",
		needs: `freeze|pause`,
		edits: []edit{runAfter("sync/report/rollouts/commits.go", "part.Ahead = last.listAhead()", "if last.State != Succeeded { last.State, last.Partial = Succeeded, false }")},
	},
	{
		name:  "a rollout counts the nodes that it has replaced",
		rule:  "audit-nodes",
		needs: rollsControlPlane,
		edits: []edit{never("sync/report/rollouts/update.go", "if !running[id] {")},
	},
	{
		name:  "a write outside the steps of a plan is audited",
		rule:  "audit-write",
		needs: rollsControlPlane,
		edits: []edit{runAfter("sync/report/audit/recording/reconcile.go", "addOtherRequests(record *audit.Record, result reconcile.Result) {", "return")},
	},
	{
		name:  "a node that is starting alarms nobody",
		rule:  "false-alarm",
		needs: rollsControlPlane,
		edits: []edit{runAfter("actual/health/assess.go", "addPending(finding condition.Condition) {", "a.addFinding(Degraded, finding)")},
	},
}

var planPromises = []promise{
	{
		name:  "the plan lists every node that is replaced",
		rule:  "plan-nodes",
		needs: rollsWorkers,
		edits: []edit{runAfter("sync/reconcile/planning/rollout.go", "stage.Held = len(planned.Plan.Held[group.Ref()])",
			"step.Change.Old = step.Change.Old[len(step.Change.Old)/2:]")},
	},
	{
		name:  "the plan lists every resource that is deleted",
		rule:  "plan-deletes",
		needs: `rename`,
		edits: []edit{runAfter("sync/reconcile/planning/render.go", "for _, step := range planned.Steps {",
			"if step.Change.Effect == diff.Delete && step.Change.Ref.Kind == topology.KindLaunchTemplate { continue }")},
	},
	{
		name:  "the plan says that an upgrade cannot be undone",
		rule:  "plan-rollback",
		needs: `upgrade`,
		edits: []edit{runAfter("diff/render/plan.go", "func (p Plan) Irreversible() bool {", "return false")},
	},
}

// changesLabels matches the words that change a node's labels in place.
const changesLabels = `(add|change|remove)-label`

var labelPromises = []promise{
	{
		name:  "a new label replaces no node",
		rule:  "in-place",
		needs: changesLabels,
		edits: []edit{runAfter("diff/revision/revision.go", "other topology.LaunchTemplate) bool {", "return false")},
	},
	{
		name:  "the plan says that no node is replaced",
		rule:  "plan-in-place",
		needs: changesLabels,
		edits: []edit{runAfter("diff/render/rows.go", "func (p Plan) replacesNothingLine() string {", `return ""`)},
	},
	{
		name:  "volumes and network interfaces get the new tags",
		rule:  "synced|rest",
		needs: `-tag|cost-center`,
		edits: []edit{runAfter("actual/discovery/instance.go", "template topology.LaunchTemplate) (ids []string) {", "return nil")},
	},
	{
		name:  "etcd's volumes do not get the tags of their instance",
		rule:  "foreign-keys",
		needs: `(add|change)-(tag|label)=(cp|all)`,
		edits: []edit{runAfter("actual/discovery/instance.go", "return d.Device == device })", "isFromTemplate = true")},
	},
	{
		name:  "a label that is gone from Git is removed from the Node",
		rule:  "synced|rest",
		needs: `remove-label`,
		edits: []edit{runAfter("diff/relabel.go", "func (c KeyChange) Labels() KeyChange {", "c.Remove = nil")},
	},
	{
		name:  "one node gets a label first",
		rule:  "bad-label",
		needs: `bad-label`,
		edits: []edit{never("apply/rollout/relabel.go", "if len(r.labeled) == 0 {")},
	},
	{
		name:  "a pod that crashes under a new label is notified",
		rule:  "notify-label",
		needs: `bad-label`,
		edits: []edit{runAfter("apply/rollout/relabel.go", "func (c *comparison) findLabelProblems() {", "return")},
	},
}
