package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// Assess decides how healthy a cluster is. previous is its last report, or zero. It tells since when a finding exists, and
// a cluster that is starting from one that has failed.
func Assess(o Observation, previous Report) Report {
	a := &assessment{Observation: o, previous: previous, findings: map[State][]condition.Condition{}}
	hasDowntime := o.Intent.Downtime.Code != ""
	if len(o.ControlPlane) == 0 && hasDowntime {
		return a.reportDowntime()
	}
	if len(o.ControlPlane) == 0 && slices.ContainsFunc(o.Groups, isControlPlane) {
		a.add(Unknown, condition.Of(condition.HealthNoAccess, "what", "etcd").On(about("etcd")))
		return a.report()
	}
	if len(o.ControlPlane) == 0 {
		return a.reportMissingControlPlane()
	}
	if a.seesKubernetes() {
		a.failures = Validate(o.Cluster)
	}
	a.checkEtcd()
	a.checkKubernetesAPI()
	a.checkControlPlaneNodes()
	a.checkWorkers()
	a.checkSystemPods()
	a.checkGroupSizes()
	if o.FailingCheck.Code != "" {
		a.add(Degraded, o.FailingCheck)
	}
	if hasDowntime && a.state() != Healthy {
		return a.reportDowntime()
	}
	return a.report()
}

type assessment struct {
	Observation
	previous Report
	failures []Failure

	findings map[State][]condition.Condition
	pending  []condition.Condition
}

func (a *assessment) reportDowntime() Report {
	return Report{State: Down, Expected: true, Starting: true, Findings: []condition.Condition{a.Intent.Downtime}, ObservedAt: a.At}
}

func (a *assessment) reportMissingControlPlane() Report {
	isNew := a.mayBeStarting() && (a.Intent.Changing || len(a.Members()) == 0)
	missing := a.withSince(condition.Of(condition.ControlPlaneMissing))
	return Report{State: Down, Expected: isNew, Starting: isNew, Findings: []condition.Condition{missing}, ObservedAt: a.At}
}

func (a *assessment) report() Report {
	r := Report{State: a.state(), Pending: a.pending, ObservedAt: a.At, readyInstances: a.listReadyInstances()}
	r.Findings = a.findings[r.State]
	for _, state := range States() {
		if state != r.State {
			r.Findings = slices.Concat(r.Findings, a.findings[state])
		}
	}
	for _, etcd := range a.Etcd {
		if !a.NoEtcdAccess {
			r.Etcd = append(r.Etcd, etcd.Quorum)
		}
	}
	r.hadAccess = a.previous.hadAccess || !a.NoEtcdAccess && !a.NoKubernetesAccess
	r.HasNewNodes = a.hasNewNodes()
	r.Starting = !r.IsSteady() && a.isStarting()
	r.Expected = r.State != Healthy && (r.Starting || a.replacesOnlyNode() || a.neverHadAccess(r))
	return r
}

// state is Degraded only if the cluster is known to work.
func (a *assessment) state() State {
	lacksMajority := slices.ContainsFunc(a.Etcd, func(e EtcdCluster) bool { return e.Margin() < 0 && !e.HasLeader })
	// An API server answers from its cache for a while after quorum is lost, so it is only the second best witness.
	provenQuorum := !lacksMajority || a.NoEtcdAccess && a.seesKubernetes()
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

func (a *assessment) mayBeStarting() bool { return a.previous.State == "" || a.previous.Starting }

// isStarting ends when the change is verified, or when a control-plane node has had its time.
func (a *assessment) isStarting() bool {
	if !a.Intent.Changing || !a.mayBeStarting() {
		return false
	}
	for _, n := range a.ControlPlane {
		began := cmp.Or(n.Launched, a.withSince(nodeDown(n, condition.Condition{})).Since)
		if a.At.Sub(began) >= a.limitOf(n.Group) {
			return false
		}
	}
	return true
}

// replacesOnlyNode reports the downtime that quorate.dev/allow-downtime accepts.
func (a *assessment) replacesOnlyNode() bool {
	if len(a.ControlPlane) != 1 {
		return false
	}
	n := a.ControlPlane[0]
	if !n.Leaving.IsZero() {
		return a.At.Sub(n.Leaving) < a.limitOf(n.Group)
	}
	return a.isPlanned(n, a.withSince(nodeDown(n, condition.Condition{})))
}

// neverHadAccess is false for credentials that were withdrawn.
func (a *assessment) neverHadAccess(r Report) bool { return r.OnlyLacksAccess() && !r.hadAccess }

// hasNewNodes finds the failures that [Validate] skips because their instances were launched after AWS was read.
func (a *assessment) hasNewNodes() bool {
	known := map[string]bool{"": true} // a pod that is not scheduled has no node
	for _, m := range a.Instances {
		known[a.Nodes[m.ID].Name] = true
	}
	for _, node := range a.Nodes {
		if !known[node.Name] && !node.Ready {
			return true
		}
	}
	return slices.ContainsFunc(a.Pods, func(pod kube.Pod) bool { return pod.Critical && pod.Problem != "" && !known[pod.Node] })
}

func (a *assessment) seesKubernetes() bool { return !a.NoKubernetesAccess && a.KubernetesError == "" }

func (a *assessment) limitOf(group topology.Ref) time.Duration {
	return a.Rolling[group].RecoveryLimit()
}

// withSince dates a finding from the first report that had it.
func (a *assessment) withSince(c condition.Condition) condition.Condition {
	return c.Begun(cmp.Or(find(a.previous.Findings, c).Since, find(a.previous.Pending, c).Since, c.Since, a.At))
}

func (a *assessment) add(state State, c condition.Condition) {
	a.findings[state] = append(a.findings[state], a.withSince(c))
}

func (a *assessment) addPending(c condition.Condition) {
	a.pending = append(a.pending, a.withSince(c).By(condition.Service))
}

// about tells findings of the same code apart.
type about string

func (s about) String() string { return string(s) }

// HasLostQuorum reports that some etcd cluster is known to have none.
func HasLostQuorum(o Observation) bool {
	return slices.ContainsFunc(o.Etcd, func(e EtcdCluster) bool { return e.Leaderless || e.hasLostMajority() })
}

func (e EtcdCluster) hasLostMajority() bool { return !e.HasLeader && e.Voters-e.Down < e.Majority }

func (a *assessment) checkEtcd() {
	for _, etcd := range a.Etcd {
		lost := func(why string) {
			a.add(Down, condition.Of(condition.QuorumLost, "etcd", etcd.Name, "why", why).On(about(etcd.Name)))
		}
		switch {
		case etcd.hasLostMajority():
			lost(fmt.Sprintf("%d of %s down", etcd.Down, printable.Count(etcd.Voters, "member is", "members are")))
		case etcd.Leaderless:
			lost("its members have no leader")
		case etcd.NoSpace:
			a.add(Down, condition.Of(condition.EtcdRejectsWrites, "etcd", etcd.Name).On(about(etcd.Name)))
		case etcd.Unreachable == "", a.NoEtcdAccess:
		case etcd.Margin() >= 0 && slices.ContainsFunc(a.ControlPlane, hasSilentMember): // that node has the finding
		case a.KubernetesError != "" && a.hasWorkingNode(): // etcd is reached through the API, which has the finding
		default:
			a.add(Unknown, condition.Of(condition.ClusterUnreachable, "what", "etcd "+etcd.Name, "why", etcd.Unreachable).On(about(etcd.Name)))
		}
	}
	if a.NoEtcdAccess {
		a.add(Unknown, condition.Of(condition.HealthNoAccess, "what", "etcd").On(about("etcd")))
	}
}

func hasSilentMember(n ControlPlaneNode) bool { return n.SilentIn != "" }

func (a *assessment) hasWorkingNode() bool {
	return slices.ContainsFunc(a.ControlPlane, func(n ControlPlaneNode) bool { return len(n.Faults) == 0 })
}

func (a *assessment) checkKubernetesAPI() {
	switch {
	case a.NoKubernetesAccess:
		a.add(Unknown, condition.Of(condition.HealthNoAccess, "what", "Kubernetes").On(about("Kubernetes")))
	case a.KubernetesError == "", len(a.findings[Down]) > 0: // an API without etcd is no news
	case a.hasWorkingNode():
		unreachable := condition.Of(condition.ClusterUnreachable, "what", "the Kubernetes API", "why", printable.WithoutDialErrors(a.KubernetesError))
		a.findings[Unknown] = slices.Insert(a.findings[Unknown], 0, a.withSince(unreachable))
	default:
		a.add(Down, condition.Of(condition.APIDown, "why", a.ControlPlane[0].Faults[0]))
	}
}

func nodeDown(n ControlPlaneNode, why any) condition.Condition {
	return condition.Of(condition.ControlPlaneNodeDown, "zone", n.Zone, "why", why).On(n.Group)
}

func (a *assessment) checkControlPlaneNodes() {
	for _, n := range a.ControlPlane {
		failed := slices.IndexFunc(a.failures, func(f Failure) bool { return f.Pod.Name == "" && f.Instance.ID == n.Instance })
		var finding condition.Condition
		switch {
		case n.IsNew && !a.Intent.ReplacesControlPlane:
			continue // the commit that adds it is not applied yet
		case n.HasVolumes && HasLostQuorum(a.Observation):
			continue // without quorum, the last working node fails its checks too
		case n.Instance == "":
			finding = nodeDown(n, "it has no running instance")
		case len(n.Faults) > 0:
			finding = nodeDown(n, n.Faults[0])
		case failed >= 0:
			finding = nodeDown(n, a.failures[failed].Summary)
		case !n.Leaving.IsZero():
			finding = nodeDown(n, "it is being taken out of service")
		case hasSilentMember(n):
			finding = nodeDown(n, "its member of etcd "+n.SilentIn+" does not answer")
		default:
			continue
		}
		if finding = a.withSince(finding); a.isPlanned(n, finding) {
			a.addPending(finding)
		} else {
			a.add(Degraded, finding)
		}
	}
}

// isPlanned reports that Quorate is replacing a control-plane node, and that the replacement is within its time limit.
func (a *assessment) isPlanned(n ControlPlaneNode, finding condition.Condition) bool {
	limit := a.limitOf(n.Group)
	wasPlanned := find(a.previous.Pending, finding).Code != ""
	switch {
	case !n.Leaving.IsZero():
		return true // a drain has its own limit, and blocks the sync then
	case find(a.previous.Findings, finding).Code != "" && !a.previous.Expected:
		return false // it failed before the change began, or has had its time
	case !wasPlanned && !a.Intent.ReplacesControlPlane:
		return false
	case n.Instance != "":
		return a.At.Sub(n.Launched) < limit
	}
	return a.At.Sub(finding.Since) < 2*limit // the drain of the instance before it counts, too
}

func (a *assessment) isYoung(m topology.Instance) bool {
	return m.ID != "" && a.At.Sub(m.Launched) < a.limitOf(cmp.Or(m.Group, m.Detached))
}

// isLeaving reports that Quorate, an autoscaler or a termination handler is removing a worker.
func (a *assessment) isLeaving(m topology.Instance) bool {
	node := a.Nodes[m.ID]
	return !node.Draining.IsZero() || node.Deleting
}

// isBooting is false for a young instance that has been ready before.
func (a *assessment) isBooting(m topology.Instance, finding condition.Condition) bool {
	if a.Nodes[m.ID].WasReady || m.ReadyAfter > 0 || a.previous.readyInstances[m.ID] {
		return false
	}
	return a.isYoung(m) && find(a.previous.Findings, finding).Code == ""
}

func (a *assessment) listReadyInstances() map[string]bool {
	ready := map[string]bool{}
	for _, m := range a.Instances {
		if a.isYoung(m) && (a.Nodes[m.ID].Ready || a.previous.readyInstances[m.ID]) {
			ready[m.ID] = true
		}
	}
	return ready
}

func isControlPlane(g topology.AutoScalingGroup) bool { return g.Role == topology.ControlPlane }

func needsWorkers(g topology.AutoScalingGroup) bool { return g.Role == topology.Worker && g.Min > 0 }

func isWorker(m topology.Instance) bool { return m.Role != topology.ControlPlane }

func (a *assessment) checkWorkers() {
	var down []Failure
	for _, f := range a.failures {
		if f.Pod.Name != "" || !isWorker(f.Instance) {
			continue
		}
		finding := condition.Of(condition.WorkerDown, "why", f.Summary, "remedy", f.Remedy).On(about(f.Instance.ID))
		if a.isLeaving(f.Instance) || a.isBooting(f.Instance, finding) {
			a.addPending(finding)
			continue
		}
		down = append(down, f)
		a.add(Degraded, finding)
	}
	hasReadyWorker := slices.ContainsFunc(a.Members(), func(m topology.Instance) bool { return isWorker(m) && a.Nodes[m.ID].Ready })
	before := find(a.previous.Findings, condition.Condition{Code: condition.NoWorkerReady})
	switch {
	case hasReadyWorker:
	case len(down) > 0:
		a.add(Down, condition.Of(condition.NoWorkerReady, "why", down[0].Summary, "remedy", down[0].Remedy))
	case before.Code != "" && slices.ContainsFunc(a.Groups, needsWorkers):
		a.add(Down, condition.Of(condition.NoWorkerReady, "why", "their successors are not ready yet", "remedy", "kubectl get nodes"))
	}
}

// checkSystemPods has one finding for each workload.
func (a *assessment) checkSystemPods() {
	for _, f := range a.failures {
		if f.Pod.Name == "" {
			continue
		}
		finding := condition.Of(condition.SystemPodFailing, "why", describePod(f), "remedy", f.Remedy).On(about(f.Pod.Workload))
		switch {
		case slices.ContainsFunc(a.findings[Degraded], finding.Same):
		case !a.isPodStarting(f, a.withSince(finding).Since):
			a.pending = slices.DeleteFunc(a.pending, finding.Same)
			a.add(Degraded, finding)
		case !slices.ContainsFunc(a.pending, finding.Same):
			a.addPending(finding)
		}
	}
}

func describePod(f Failure) string {
	if f.Pod.IsCrashing() {
		return fmt.Sprintf("system pod %s on %s keeps crashing (%s)", f.Pod.Name, f.Pod.Node, f.Pod.State)
	}
	return "system " + f.Summary.Whole
}

// podStartLimit is how long a system pod may take to be scheduled, pull its image and become ready. It is kops's default
// for --validation-timeout.
const podStartLimit = topology.DefaultReadyWithin

// isPodStarting reports that a system pod is not ready only because a node has come or gone.
func (a *assessment) isPodStarting(f Failure, failingSince time.Time) bool {
	pod := f.Pod
	switch {
	case a.isLeaving(f.Instance):
		return true
	case pod.IsCrashing():
		return false
	case pod.PerNode && a.isYoung(f.Instance):
		return true
	case pod.PerNode && pod.Created.IsZero():
		return false // a static pod that is missing
	}
	age := a.At.Sub(cmp.Or(pod.Created, failingSince))
	return age < podStartLimit && (a.Intent.Changing || a.hasReadyPod(pod.Workload))
}

func (a *assessment) hasReadyPod(workload string) bool {
	for _, pod := range a.Pods {
		if pod.Workload == workload && pod.Ready {
			return true
		}
	}
	return false
}

func (a *assessment) checkGroupSizes() {
	for _, group := range a.Groups {
		count := 0
		for _, m := range a.Members() {
			if m.Group == group.Ref() || m.Detached == group.Ref() {
				count++
			}
		}
		if group.Role == topology.ControlPlane || group.Role == topology.Bastion || count >= group.Min {
			continue
		}
		finding := a.withSince(condition.Of(condition.WorkersMissing, "group", group.Name, "count", count, "least", group.Min).On(group.Ref()))
		if a.Intent.Changing && a.At.Sub(finding.Since) < a.limitOf(group.Ref()) {
			a.addPending(finding)
		} else {
			a.add(Degraded, finding)
		}
	}
}
