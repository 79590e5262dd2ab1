package health

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// Assess computes the health of a cluster. previous is the cluster's last report, or zero. It provides the start times of
// findings (the problems that a report lists), and distinguishes a cluster that is starting from one that has failed.
func Assess(seen actual.Observation, settings Settings, previous Report) Report {
	return assess(collectEvidence(seen, settings), previous)
}

func newAssessment(observed evidence, previous Report) *assessment {
	// Only a reconcile asks AWS about zones. Without this, the cause of an outage would vanish with every probe.
	if observed.ZonesUnread {
		observed.DownZones = previous.downZones
	}
	if observed.Routes.IsUnread {
		observed.Routes = previous.routes
	}

	isPreviousStored := previous.history == nil
	if isPreviousStored {
		previous.history = indexHistory(previous.Findings, previous.Pending)
	}

	return &assessment{
		index:            buildIndex(observed, previous.ObservedAt),
		evidence:         observed,
		previous:         previous,
		isPreviousStored: isPreviousStored,
		findings:         map[State][]condition.Condition{},
		shortSince:       map[topology.Ref]time.Time{},
		failedJoins:      previous.FailedJoins,
		joinAttempts:     map[topology.Ref]joinAttempt{},
	}
}

func assess(observed evidence, previous Report) Report {
	a := newAssessment(observed, previous)

	hasDowntime := observed.Intent.Downtime.IsSet()
	if len(observed.ControlPlane) == 0 {
		switch {
		case hasDowntime:
			return a.reportDowntime()
		case slices.ContainsFunc(observed.Groups, isControlPlane): // it exists, and was not observed for lack of credentials
			a.addFinding(Unknown, noAccessFinding("etcd"))
			return a.buildReport()
		default:
			return a.reportMissingControlPlane()
		}
	}

	if a.canReadKubernetes() {
		a.failures = Validate(observed.Cluster)
		a.working = a.listWorkingNodes()
	}

	a.checkExpiredNodes() // before the findings that it explains
	a.checkEtcd()
	a.checkKubernetesAPI()
	a.checkControlPlaneNodes()
	a.checkAppliedSizes()
	a.checkRoutes() // before the workers and pods, which may fail because of a route
	if a.canReadKubernetes() {
		a.checkWorkers()
		a.checkSystemPods()
		a.checkWorkloads()
		a.checkJoins()
	}

	a.checkGroupSizes()
	a.checkPoolSizes()
	if a.canReadKubernetes() {
		a.checkReadyCounts() // after the other checks, so that it repeats none of their findings
	}
	a.checkEtcdVersion()
	a.addOutcome()

	if hasDowntime && a.overallState() != Healthy {
		return a.reportDowntime()
	}
	return a.buildReport()
}

// An assessment is the working state of one call to [Assess].
type assessment struct {
	evidence
	index
	previous Report
	// isPreviousStored is set if the previous report has no cases, as when a command has read it from the state store.
	isPreviousStored bool

	failures []Failure
	// working has, by role, the instances whose nodes are ready, and have no failing static pod or critical pod of a DaemonSet.
	working map[topology.Role][]topology.Instance
	// missingWorkers counts the instances that the groups and pools lack.
	missingWorkers int
	// lostWorkers is a finding of checkAppliedSizes about a group that should have workers, or zero.
	lostWorkers condition.Condition

	findings map[State][]condition.Condition
	pending  []condition.Condition
	// These become those of the report.
	shortSince   map[topology.Ref]time.Time
	failedJoins  FailedJoinsByGroup
	joinAttempts map[topology.Ref]joinAttempt
}

// addOutcome adds what the watch has found, except for the workloads that are reported as system pods already.
func (a *assessment) addOutcome() {
	isReported := a.listDegradedSubjects()
	for _, finding := range a.Outcome.Findings {
		if !isReported[finding.About] {
			a.addFinding(Degraded, finding)
		}
	}
	for _, finding := range a.Outcome.Pending {
		if !isReported[finding.About] {
			a.addPending(finding)
		}
	}
}

// reportDowntime returns the report for a cluster that is down on purpose.
func (a *assessment) reportDowntime() Report {
	return Report{
		State:      Down,
		Expected:   true,
		Starting:   true,
		Findings:   []condition.Condition{a.Intent.Downtime},
		ObservedAt: a.At,
	}
}

// reportMissingControlPlane returns the report for a cluster without a control plane, which is expected if the cluster is new.
func (a *assessment) reportMissingControlPlane() Report {
	isNew := a.mayBeStarting() && (a.Intent.Changing || len(a.members) == 0)

	state, finding := Down, condition.Of(condition.ControlPlaneMissing)
	if isNew {
		state, finding = Unknown, condition.Of(condition.NotCreated)
	}

	return Report{
		State:      state,
		Expected:   isNew,
		Starting:   isNew,
		Findings:   []condition.Condition{a.withSince(finding)},
		ObservedAt: a.At,
	}
}

// buildReport assembles the collected findings into a report. The findings of the overall state come first.
func (a *assessment) buildReport() Report {
	report := Report{
		State:          a.overallState(),
		Pending:        a.sumUp(a.listShownPending()),
		Workers:        a.countWantedWorkers(),
		ObservedAt:     a.At,
		FailedJoins:    a.failedJoins,
		readyInstances: a.listReadyInstances(),
		workingCounts:  a.countWorking(),
		expectsWorker:  a.expectsWorker(),
		shortSince:     a.shortSince,
		joinAttempts:   a.joinAttempts,
		downZones:      a.DownZones,
		routes:         a.Routes,
	}

	findings := a.findings[report.State]
	for _, state := range States() {
		if state != report.State {
			findings = slices.Concat(findings, a.findings[state])
		}
	}
	report.Findings = a.sumUp(findings)
	if a.Intent.Irreversible {
		report.Findings = condition.WithoutReverts(report.Findings)
	}
	report.history = a.recordHistory(findings)

	if !a.NoEtcdAccess {
		for _, etcd := range a.Etcd {
			report.Etcd = append(report.Etcd, etcd.Quorum)
		}
	}

	hasAccess := !a.NoEtcdAccess && !a.NoKubernetesAccess
	report.hadAccess = a.previous.hadAccess || hasAccess
	report.HasNewNodes = a.hasNewNodes()

	report.Starting = !report.IsSteady() && a.isStarting()
	if report.State != Healthy {
		neverHadAccess := report.OnlyLacksAccess() && !report.hadAccess // credentials that were revoked do raise an alert
		report.Expected = report.Starting || a.isReplacingOnlyNode() || neverHadAccess
	}
	return report
}

// overallState derives the cluster's state from the findings. It only returns Degraded if etcd is known to have quorum.
func (a *assessment) overallState() State {
	// A responding API server is weaker evidence of quorum than etcd itself, because it serves from its cache for a while after
	// quorum is lost. It only counts if Quorate has no access to etcd.
	provenQuorum := a.isQuorumSeen() || (a.NoEtcdAccess && a.canReadKubernetes())

	switch {
	case len(a.findings[Down]) > 0:
		return Down
	case len(a.findings[Degraded]) > 0 && provenQuorum:
		return Degraded
	case len(a.findings[Unknown]) > 0:
		return Unknown
	}
	return Healthy
}

// mayBeStarting reports whether the cluster had no previous report, or was still starting in it.
func (a *assessment) mayBeStarting() bool { return a.previous.State == "" || a.previous.Starting }

// isStarting reports whether the cluster is still starting. That ends when Quorate has finished and verified its change to the
// cluster, or when a control-plane node has had its full time to become ready.
func (a *assessment) isStarting() bool {
	if !a.Intent.Changing || !a.mayBeStarting() {
		return false
	}

	for _, node := range a.ControlPlane {
		downSince := a.withSince(nodeDownFinding(node, "")).Since
		start := cmp.Or(node.Launched, downSince)
		if a.At.Sub(start) >= a.recoveryLimit(node.Group) {
			return false
		}
	}
	return true
}

// hasNewNodes reports whether a node without a known instance is not ready or has a failing system pod. The other checks skip
// such nodes, whose instances were launched after AWS was observed.
func (a *assessment) hasNewNodes() bool {
	known := map[string]bool{"": true} // a pod that is not scheduled has no node
	for _, instance := range a.Instances {
		known[a.Nodes[instance.ID].Name] = true
	}

	for _, node := range a.Nodes {
		if !known[node.Name] && !node.Ready {
			return true
		}
	}

	return slices.ContainsFunc(a.Pods, func(pod kube.Pod) bool {
		isFailing := pod.Critical && pod.Problem != ""
		return isFailing && !known[pod.Node]
	})
}

func (a *assessment) canReadKubernetes() bool {
	return !a.NoKubernetesAccess && a.KubernetesError == ""
}

// recoveryLimit returns how long a new instance of the group may take to become ready: 15 minutes unless configured.
func (a *assessment) recoveryLimit(group topology.Ref) time.Duration {
	return a.Rolling[group].RecoveryLimit()
}

// listShownPending leaves out the starting pods of a workload that is reported as failing.
func (a *assessment) listShownPending() []condition.Condition {
	degraded := a.listDegradedSubjects()
	return slices.DeleteFunc(slices.Clone(a.pending), func(c condition.Condition) bool {
		return c.Is(condition.SystemPodFailing) && degraded[c.About]
	})
}

// listDegradedSubjects returns the instances, groups and workloads that the checks so far have found to degrade the cluster.
func (a *assessment) listDegradedSubjects() map[string]bool {
	subjects := map[string]bool{}
	for _, finding := range a.findings[Degraded] {
		subjects[finding.About] = true
	}
	return subjects
}

func (a *assessment) addFinding(state State, finding condition.Condition) {
	a.findings[state] = append(a.findings[state], a.withSince(finding))
}

// addPending records a finding that Quorate expects to clear by itself. It does not affect the state.
func (a *assessment) addPending(finding condition.Condition) {
	a.pending = append(a.pending, a.withSince(finding).WithActor(condition.Service))
}

// wasReported reports whether the previous report had the finding, and it was not expected. Only evidence of a recovery ends it.
func (a *assessment) wasReported(finding condition.Condition) bool {
	return a.recall(finding).isReported && !a.previous.Expected
}

// isWithin reports whether a finding is younger than the limit.
func (a *assessment) isWithin(limit time.Duration, finding condition.Condition) bool {
	return a.At.Sub(a.withSince(finding).Since) < limit
}

// A subject identifies what a finding is about, to distinguish findings with the same code.
type subject string

func (s subject) String() string { return string(s) }

// noAccessFinding returns the finding that Quorate has no credentials for etcd or for Kubernetes.
func noAccessFinding(system string) condition.Condition {
	return condition.Of(condition.HealthNoAccess, "what", system).WithSubject(subject(system))
}

// findShortSince returns since when a group lacks a node, given that it does now.
func (a *assessment) findShortSince(group topology.Ref) time.Time {
	return cmp.Or(a.previous.shortSince[group], a.At)
}

// isChanged reports whether a finding about a group began while Quorate was taking a node from that group, or adding one.
func (a *assessment) isChanged(group topology.Ref, finding condition.Condition) bool {
	return slices.Contains(a.Intent.Groups, group) || a.recall(finding).isPending
}

func isControlPlane(g topology.AutoScalingGroup) bool { return g.Role == topology.ControlPlane }
