package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// Assess computes the health of a cluster. previous is the cluster's last report, or zero. It provides the start times of
// findings (the problems that a report lists), and distinguishes a cluster that is starting from one that has failed.
func Assess(seen actual.Observation, settings Settings, previous Report) Report {
	return assess(collectEvidence(seen, settings), previous)
}

func assess(observed evidence, previous Report) Report {
	// Only a reconcile asks AWS about zones. Without this, the cause of an outage would vanish with every probe.
	if observed.ZonesUnread {
		observed.DownZones = previous.downZones
	}

	a := &assessment{
		evidence:   observed,
		previous:   previous,
		findings:   map[State][]condition.Condition{},
		shortSince: map[topology.Ref]time.Time{},
	}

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

	a.checkEtcd()
	a.checkKubernetesAPI()
	a.checkControlPlaneNodes()
	if a.canReadKubernetes() {
		a.checkWorkers()
		a.checkSystemPods()
		a.checkWorkloads()
	}

	a.checkGroupSizes()
	a.checkPoolSizes()
	if a.canReadKubernetes() {
		a.checkReadyCounts() // after the other checks, so that it repeats none of their findings
	}
	if observed.FailingCheck.IsSet() {
		a.addFinding(Degraded, observed.FailingCheck)
	}

	if hasDowntime && a.overallState() != Healthy {
		return a.reportDowntime()
	}
	return a.buildReport()
}

// An assessment is the working state of one call to [Assess].
type assessment struct {
	evidence
	previous Report
	failures []Failure
	// working are the instances whose nodes are ready, and have no failing static pod or critical pod of a DaemonSet.
	working []topology.Instance

	findings map[State][]condition.Condition
	pending  []condition.Condition
	// shortSince becomes that of the report.
	shortSince map[topology.Ref]time.Time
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
	isNew := a.mayBeStarting() && (a.Intent.Changing || len(a.Members()) == 0)
	missing := a.withSince(condition.Of(condition.ControlPlaneMissing))
	return Report{
		State:      Down,
		Expected:   isNew,
		Starting:   isNew,
		Findings:   []condition.Condition{missing},
		ObservedAt: a.At,
	}
}

// buildReport assembles the collected findings into a report. The findings of the overall state come first.
func (a *assessment) buildReport() Report {
	report := Report{
		State:          a.overallState(),
		Pending:        a.pending,
		ObservedAt:     a.At,
		readyInstances: a.listReadyInstances(),
		workingCounts:  a.countWorking(),
		expectsWorker:  a.expectsWorker(),
		shortSince:     a.shortSince,
		downZones:      a.DownZones,
	}

	report.Findings = a.findings[report.State]
	for _, state := range States() {
		if state != report.State {
			report.Findings = slices.Concat(report.Findings, a.findings[state])
		}
	}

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
		report.Expected = report.Starting || a.isReplacingOnlyNode() || a.neverHadAccess(report)
	}
	return report
}

// overallState derives the cluster's state from the findings. It only returns Degraded if etcd is known to have quorum.
func (a *assessment) overallState() State {
	lacksMajority := slices.ContainsFunc(a.Etcd, func(e etcdEvidence) bool { return !e.hasQuorum() })
	// A responding API server is weaker evidence of quorum than etcd itself, because it serves from its cache for a while after
	// quorum is lost. It only counts if Quorate has no access to etcd.
	provenQuorum := !lacksMajority || (a.NoEtcdAccess && a.canReadKubernetes())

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

// isReplacingOnlyNode reports whether Quorate is replacing the only control-plane node and is within the time limit. This is
// the downtime that quorate.dev/allow-downtime accepts.
func (a *assessment) isReplacingOnlyNode() bool {
	if len(a.ControlPlane) != 1 {
		return false
	}

	node := a.ControlPlane[0]
	if !node.Leaving.IsZero() {
		return a.At.Sub(node.Leaving) < a.recoveryLimit(node.Group)
	}
	return a.isPlannedReplacement(node, a.withSince(nodeDownFinding(node, "")))
}

// neverHadAccess reports whether the only problem is that Quorate was never given credentials. It returns false if credentials
// used to work and were revoked.
func (a *assessment) neverHadAccess(r Report) bool { return r.OnlyLacksAccess() && !r.hadAccess }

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

// withSince sets a finding's start time. A finding that was already in the previous report keeps its earlier time.
func (a *assessment) withSince(finding condition.Condition) condition.Condition {
	reported := findSame(a.previous.Findings, finding)
	pending := findSame(a.previous.Pending, finding)
	return finding.WithSince(cmp.Or(reported.Since, pending.Since, finding.Since, a.At))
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
	return findSame(a.previous.Findings, finding).IsSet() && !a.previous.Expected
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

// hasLostQuorum reports whether any etcd cluster is known to have lost quorum.
func hasLostQuorum(clusters []etcdEvidence) bool {
	return slices.ContainsFunc(clusters, etcdEvidence.hasLostQuorum)
}

func (e etcdEvidence) hasLostQuorum() bool { return e.Leaderless || e.hasLostMajority() }

// hasQuorum is not the opposite of hasLostQuorum: both are false for a cluster that cannot be reached.
func (e etcdEvidence) hasQuorum() bool { return e.HasLeader || e.Margin() >= 0 }

// hasLostMajority reports whether there is no leader and too many voters are known to be down to form a majority.
func (e etcdEvidence) hasLostMajority() bool { return !e.HasLeader && e.Voters-e.Down < e.Majority }

// checkEtcd adds a finding for each etcd cluster that has lost quorum, is out of space or cannot be checked.
func (a *assessment) checkEtcd() {
	for _, etcd := range a.Etcd {
		switch {
		case etcd.LostVolumes > 0 && !etcd.HasLeader:
			why := printable.Count(etcd.LostVolumes, "volume is", "volumes are") + " deleted, so only a restore helps"
			cluster := a.Groups[0].Tags[topology.TagCluster]
			a.addQuorumLoss(etcd, why, runFirst("quorate backups --cluster "+cluster))
		case etcd.hasLostQuorum():
			a.addQuorumLoss(etcd, a.explainQuorumLoss(etcd), a.findSuspect().suggestCommand())
		case etcd.NoSpace:
			a.addFinding(Down, condition.Of(condition.EtcdRejectsWrites, "etcd", etcd.Name).WithSubject(subject(etcd.Name)))
		case etcd.Unreachable != "" && !a.isSilenceExplained(etcd):
			finding := condition.Of(condition.ClusterUnreachable, "what", "etcd "+etcd.Name, "why", etcd.Unreachable)
			a.addFinding(Unknown, finding.WithSubject(subject(etcd.Name)))
		}
	}

	if a.NoEtcdAccess {
		a.addFinding(Unknown, noAccessFinding("etcd"))
	}
}

// explainQuorumLoss returns the most specific cause that is known. The zones come early, because a commit status is truncated.
func (a *assessment) explainQuorumLoss(etcd etcdEvidence) string {
	downZones := slices.DeleteFunc(slices.Clone(etcd.AbsentZones), func(zone string) bool { return !slices.Contains(a.DownZones, zone) })

	switch {
	case len(downZones) > 0 && len(downZones) == len(etcd.AbsentZones):
		return "AWS reports an outage in " + printable.JoinWithAnd(downZones)
	case len(downZones) > 0:
		return fmt.Sprintf("members are down in %s, and AWS reports an outage in %s",
			printable.JoinWithAnd(etcd.AbsentZones), printable.JoinWithAnd(downZones))
	case len(etcd.AbsentZones) > 0:
		return "members are down in " + printable.JoinWithAnd(etcd.AbsentZones)
	case etcd.hasLostMajority():
		return fmt.Sprintf("%d of %s down", etcd.Down, printable.Count(etcd.Voters, "member is", "members are"))
	}
	return "its members have no leader"
}

func (a *assessment) addQuorumLoss(etcd etcdEvidence, why string, firstStep condition.Long) {
	finding := condition.Of(condition.QuorumLost, "etcd", etcd.Name, "why", why, "first", firstStep)
	a.addFinding(Down, finding.WithSubject(subject(etcd.Name)))
}

// isSilenceExplained reports whether another finding already says why members of an etcd cluster do not answer.
func (a *assessment) isSilenceExplained(etcd etcdEvidence) bool {
	// checkControlPlaneNodes reports the node of a silent member, if the others have quorum.
	isNodeDown := etcd.Margin() >= 0 && slices.ContainsFunc(a.ControlPlane, hasUnresponsiveMember)
	// etcd is reached through the Kubernetes API, whose failure checkKubernetesAPI reports.
	isAPIUnreachable := a.KubernetesError != "" && a.hasWorkingNode()

	return a.NoEtcdAccess || isNodeDown || isAPIUnreachable
}

// runFirst returns the start of a remedy. A commit status has no room for it.
func runFirst(command string) condition.Long {
	return condition.Long{Whole: "run " + command + "; then "}
}

// suggestCommand returns the command that shows why a node does not work.
func (n nodeEvidence) suggestCommand() condition.Long {
	if len(n.Faults) > 0 && n.Faults[0].Is(condition.VolumeMissing) {
		return runFirst("quorate plan")
	}
	if n.Instance == "" {
		return runFirst("aws autoscaling describe-scaling-activities --max-items 3 --auto-scaling-group-name " + n.Group.Name)
	}
	return runFirst("aws ec2 get-console-output --latest --output text --instance-id " + n.Instance)
}

// findSuspect returns the node that is most likely a cause of the lost quorum. All others fail too, as a consequence.
func (a *assessment) findSuspect() nodeEvidence {
	strongestSignsFirst := []func(nodeEvidence) bool{
		func(n nodeEvidence) bool { return n.Instance == "" },
		func(n nodeEvidence) bool { return !n.HasVolumes },
		hasUnresponsiveMember,
	}

	for _, isSuspect := range strongestSignsFirst {
		if i := slices.IndexFunc(a.ControlPlane, isSuspect); i >= 0 {
			return a.ControlPlane[i]
		}
	}
	return a.ControlPlane[0]
}

func hasUnresponsiveMember(n nodeEvidence) bool { return n.UnresponsiveInEtcd != "" }

func (a *assessment) hasWorkingNode() bool {
	return slices.ContainsFunc(a.ControlPlane, func(n nodeEvidence) bool { return len(n.Faults) == 0 })
}

// checkKubernetesAPI adds a finding if the API cannot be read: Down if every control-plane node has a fault, else Unknown.
func (a *assessment) checkKubernetesAPI() {
	if a.NoKubernetesAccess {
		a.addFinding(Unknown, noAccessFinding("Kubernetes"))
		return
	}

	// If etcd is down, a failure of the API is only a symptom.
	isEtcdDown := len(a.findings[Down]) > 0
	if a.KubernetesError == "" || isEtcdDown {
		return
	}

	if !a.hasWorkingNode() {
		node := a.ControlPlane[0]
		why := fmt.Sprintf("in %s, %s", node.Zone, node.Faults[0])
		a.addFinding(Down, condition.Of(condition.APIDown, "why", why, "first", node.suggestCommand()))
		return
	}

	// This finding comes first, because etcd is reached through the API.
	unreachable := condition.Of(condition.ClusterUnreachable,
		"what", "the Kubernetes API",
		"why", printable.WithoutDialErrors(a.KubernetesError),
	)
	a.findings[Unknown] = slices.Insert(a.findings[Unknown], 0, a.withSince(unreachable))
}

// nodeDownFinding returns the finding for an unavailable control-plane node.
func nodeDownFinding(n nodeEvidence, why any) condition.Condition {
	return condition.Of(condition.ControlPlaneNodeDown, "zone", n.Zone, "why", why, "first", n.suggestCommand()).WithSubject(n.Group)
}

// checkControlPlaneNodes adds a finding for each unavailable control-plane node. The finding does not affect the cluster's state
// while Quorate is replacing the node on schedule.
func (a *assessment) checkControlPlaneNodes() {
	for _, node := range a.ControlPlane {
		finding := a.explainDownNode(node)
		if !finding.IsSet() {
			continue
		}
		if slices.Contains(a.DownZones, node.Zone) {
			finding = nodeDownFinding(node, "AWS reports an outage in that zone")
		}

		if node.Leaving.IsZero() {
			a.shortSince[node.Group] = a.findShortSince(node.Group)
		}

		finding = a.withSince(finding)
		if a.isPlannedReplacement(node, finding) {
			a.addPending(finding)
		} else {
			a.addFinding(Degraded, finding)
		}
	}
}

// explainDownNode returns the finding for a control-plane node that is unavailable, or zero if there is nothing to report.
func (a *assessment) explainDownNode(node nodeEvidence) condition.Condition {
	if node.IsNew && !a.isChanged(node.Group, nodeDownFinding(node, "")) {
		return condition.Condition{} // the commit that adds it is not applied yet
	}
	if node.HasVolumes && hasLostQuorum(a.Etcd) {
		return condition.Condition{} // without quorum, the last working node fails its checks too
	}

	failureIndex := slices.IndexFunc(a.failures, func(f Failure) bool { return f.isOfNode() && f.Instance.ID == node.Instance })
	switch {
	case node.Instance == "":
		return nodeDownFinding(node, "it has no running instance")
	case len(node.Faults) > 0:
		return nodeDownFinding(node, node.Faults[0])
	case failureIndex >= 0:
		return nodeDownFinding(node, a.failures[failureIndex].Summary)
	case !node.Leaving.IsZero():
		return nodeDownFinding(node, "it is being taken out of service")
	case hasUnresponsiveMember(node):
		return nodeDownFinding(node, "its member of etcd "+node.UnresponsiveInEtcd+" does not answer")
	}
	return condition.Condition{}
}

// isPlannedReplacement reports whether a control-plane node is unavailable because Quorate is replacing it, and the replacement
// is within its time limit.
func (a *assessment) isPlannedReplacement(node nodeEvidence, finding condition.Condition) bool {
	limit := a.Rolling[node.Group].ProgressLimit()

	switch {
	case !node.Leaving.IsZero():
		return a.At.Sub(node.Leaving) < limit || a.At.Before(a.Intent.Deadline)
	case a.wasReported(finding):
		return false // the node failed before the change began, or has already exceeded its limit
	case !a.isChanged(node.Group, finding):
		return false
	case node.Instance != "" && a.At.Sub(node.Launched) >= a.recoveryLimit(node.Group):
		return false
	}

	// The deadline survives a restart, but progress elsewhere in the cluster moves it.
	isPastDeadline := !a.Intent.Deadline.IsZero() && a.At.After(a.Intent.Deadline)
	return !isPastDeadline && a.At.Sub(a.findShortSince(node.Group)) < limit
}

// findShortSince returns since when a group lacks a node, given that it does now.
func (a *assessment) findShortSince(group topology.Ref) time.Time {
	return cmp.Or(a.previous.shortSince[group], a.At)
}

// isChanged reports whether a finding about a group began while Quorate was taking a node from that group, or adding one.
func (a *assessment) isChanged(group topology.Ref, finding condition.Condition) bool {
	return slices.Contains(a.Intent.Groups, group) || findSame(a.previous.Pending, finding).IsSet()
}

func isControlPlane(g topology.AutoScalingGroup) bool { return g.Role == topology.ControlPlane }
