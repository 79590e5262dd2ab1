package watch

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// A Workload is one that Quorate has evicted or is going to, or whose pods are the targets of a load balancer.
type Workload struct {
	Subject
	// IsEvicted is set once a node with one of its pods is drained. Until then, only its best is followed.
	IsEvicted bool `json:"evicted,omitempty"`
	// Unmoved is when its newest pod had been created by then. No later one has been where it is since before the change.
	Unmoved time.Time `json:"unmoved,omitzero"`
	// IsMoving is set from then until it has been seen with all its pods on other nodes.
	IsMoving bool `json:"moving,omitempty"`
	// Revisions are those that ran when the watch began, or at its last eviction. Its owner answers for the pods of any other.
	Revisions []string `json:"revisions,omitempty"`
	// RestartedAt is the latest [kube.Pod.RestartedAt] that it has had.
	RestartedAt time.Time `json:"restartedAt,omitzero"`
	// Room is the most pods that have had a node without a surge. AcceptsPending is set if a user has agreed that the others find none.
	Room           int  `json:"room,omitempty"`
	AcceptsPending bool `json:"acceptsPending,omitempty"`
	// Tried says when it first ran on each launch template, by digest. That is zero for those that it had when the watch began.
	Tried map[string]time.Time `json:"tried,omitempty"`
}

// A podIndex has the pods of an observation, with the nodes and instances that they run on.
type podIndex struct {
	seen       actual.Kubernetes
	byWorkload map[string][]kube.Pod
	// nodes is keyed by name, and instances by ID.
	nodes     map[string]kube.Node
	instances map[string]topology.Instance
}

func indexPods(seen actual.Observation) podIndex {
	index := podIndex{
		seen:       seen.Kubernetes,
		byWorkload: map[string][]kube.Pod{},
		nodes:      map[string]kube.Node{},
		instances:  map[string]topology.Instance{},
	}
	for _, pod := range seen.Kubernetes.Pods {
		index.byWorkload[pod.Workload] = append(index.byWorkload[pod.Workload], pod)
	}
	for _, node := range seen.Kubernetes.Nodes.ByInstance {
		index.nodes[node.Name] = node
	}
	for _, instance := range seen.Instances {
		index.instances[instance.ID] = instance
	}
	return index
}

// listWorkloadsOn returns the workloads that have a movable pod on a matching instance.
func (x podIndex) listWorkloadsOn(matches func(instance string) bool) (ids []string) {
	for id, pods := range x.byWorkload {
		if slices.ContainsFunc(pods, func(pod kube.Pod) bool { return pod.Movable && pod.Node != "" && matches(x.nodes[pod.Node].Instance) }) {
			ids = append(ids, id)
		}
	}
	return ids
}

// countWanted returns how many pods a workload's controller wants. For a kind that Quorate does not read, it counts those that exist.
func (x podIndex) countWanted(id string) (wanted int, isExact bool) {
	if replicas, isKnown := x.seen.Replicas[id]; isKnown {
		return replicas, true
	}

	for _, pod := range x.byWorkload[id] {
		if isPresent(pod) {
			wanted++
		}
	}
	return wanted, false
}

// findNewest returns when the newest pod of a workload was created.
func (x podIndex) findNewest(id string) (created time.Time) {
	for _, pod := range x.byWorkload[id] {
		created = later(created, pod.Created)
	}
	return created
}

// follow returns the entry of a workload that the watch does not know yet.
func (x podIndex) follow(id string) Workload {
	w := Workload{Tried: map[string]time.Time{}}
	revisions := map[string]bool{}
	for _, pod := range x.byWorkload[id] {
		revisions[pod.Revision] = true
		w.RestartedAt = later(w.RestartedAt, pod.RestartedAt)
		if pod.Ready {
			w.Best++
		}
		if pod.Node != "" && !pod.Terminating {
			w.Room++
			w.Tried[x.instances[x.nodes[pod.Node].Instance].Template] = time.Time{}
		}
	}

	// Its only pod may fail just now.
	if len(revisions) == 1 {
		w.Revisions = slices.Collect(maps.Keys(revisions))
	}
	return x.adoptRevisions(id, w)
}

// adoptRevisions returns a workload with the revisions that have a ready pod now.
func (x podIndex) adoptRevisions(id string, w Workload) Workload {
	for _, pod := range x.byWorkload[id] {
		if pod.Ready && !slices.Contains(w.Revisions, pod.Revision) {
			w.Revisions = lists.Union(w.Revisions, []string{pod.Revision})
		}
	}
	return w
}

// adoptRestart returns a workload with the revision that kubectl rollout restart has made of one that it knows. Say a change has revoked
// a permission, and on call restarts the application. Its pods fail under a new revision, but their owner has changed nothing.
func (x podIndex) adoptRestart(id string, w Workload) Workload {
	restarted, earlier := lists.Partition(x.byWorkload[id], func(pod kube.Pod) bool { return pod.RestartedAt.After(w.RestartedAt) })
	isOwners := slices.ContainsFunc(earlier, w.isOfOwner)

	for _, pod := range restarted {
		if !isOwners && len(w.Revisions) > 0 {
			w.Revisions = lists.Union(w.Revisions, []string{pod.Revision})
		}
		w.RestartedAt = later(w.RestartedAt, pod.RestartedAt)
	}
	return w
}

// markEvicted records in all that a node with a pod of the workload is drained.
func (x podIndex) markEvicted(all map[string]Workload, id string) {
	w, isFollowed := all[id]
	if !isFollowed {
		w = x.follow(id)
	}
	if !w.IsEvicted {
		w.Unmoved = x.findNewest(id)
	}
	w.IsEvicted, w.IsMoving = true, true
	all[id] = x.adoptRevisions(id, w)
}

// addWorkloads begins to follow the workloads that are going to be evicted. Say a pod restarts just when its node is drained. If the
// watch began only then, it would never expect that pod back.
func (p *pass) addWorkloads() {
	if !p.isOpen {
		return
	}

	// The next change may begin before an observation has dropped the evictions of the last. With the CLI, that can be a week later.
	for id, w := range p.record.Workloads {
		switch {
		case !w.IsEvicted || !w.ShortSince.IsZero():
		case !p.isAfterWrite:
			p.record.Workloads[id] = p.pods.follow(id)
		case p.IsAboutToWrite && !p.record.IsUnproven:
			w.Unmoved = later(w.Unmoved, p.pods.findNewest(id))
			p.record.Workloads[id] = w
		}
	}

	for _, id := range p.pods.listWorkloadsOn(func(instance string) bool { return p.IsAboutToWrite && p.Outdated[instance] }) {
		if _, isKnown := p.record.Workloads[id]; !isKnown {
			p.record.Workloads[id] = p.pods.follow(id)
		}
	}

	// A pod may have arrived between the last observation and the cordon.
	isDraining := func(instance string) bool { return !p.Kubernetes.Nodes.ByInstance[instance].Draining.IsZero() }
	for _, id := range p.pods.listWorkloadsOn(isDraining) {
		if !p.record.Workloads[id].IsEvicted {
			p.pods.markEvicted(p.record.Workloads, id)
		}
	}
}

func (p *pass) judgeWorkloads() {
	p.result.Best, p.result.Revisions = map[string]int{}, map[string][]string{}
	hasSurge := p.hasSurge()

	for _, id := range slices.Sorted(maps.Keys(p.record.Workloads)) {
		w := p.record.Workloads[id]
		w.isFine = false
		if p.isIgnored(id) {
			delete(p.record.Workloads, id)
			continue
		}

		var judged verdict
		switch {
		case p.Kubernetes.HasPodsOf(id):
			w, judged = p.judgeWorkload(id, w, hasSurge)
		case p.Kubernetes.IsAtLeast(id, w.Best) && w.ShortSince.IsZero():
			w.Best, w.isFine = w.findBest(p.Kubernetes.ReadyReplicas[id], p.Kubernetes.Replicas[id]), true
		case w.IsEvicted && p.Kubernetes.Nodes.HasAccess:
			p.awaitReading(id, "the pods of "+id, false)
		}
		p.record.Workloads[id] = w
		if !w.IsEvicted {
			continue
		}

		p.result.Best[id], p.result.Revisions[id] = w.Best, w.Revisions
		p.report(id, w.Subject, judged, describeWorkload(id, w.Subject))
		for _, since := range w.Tried {
			p.settleAt(since.Add(TrialTime), id+" has run on the new nodes for 5 minutes")
		}
	}
}

// judgeWorkload returns a workload after an observation that has its pods.
func (p *pass) judgeWorkload(id string, w Workload, hasSurge bool) (Workload, verdict) {
	hasNoNode := func(pod kube.Pod) bool { return pod.Node == "" }
	if slices.Contains(p.Stranded, id) || (p.AcceptsPending && slices.ContainsFunc(p.pods.byWorkload[id], hasNoNode)) {
		w.AcceptsPending = true
	}
	w.Tried = cloneMap(w.Tried)

	w = p.pods.adoptRestart(id, w)

	ready, placed := 0, 0
	for _, pod := range p.pods.byWorkload[id] {
		// During a surge, only the old nodes show what fits without it.
		if pod.Node != "" && isPresent(pod) && (!hasSurge || p.Outdated[p.pods.nodes[pod.Node].Instance]) {
			placed++
		}
		if !pod.Ready {
			continue
		}
		ready++

		// Every cluster has system pods, which health judges at each probe. Their trial would only delay every rollout.
		template := p.pods.instances[p.pods.nodes[pod.Node].Instance].Template
		isMovedByChange := pod.Created.Before(p.record.Disturbed.Add(kube.StartupTime))
		if _, isTried := w.Tried[template]; !isTried && template != "" && isMovedByChange && !pod.Critical {
			w.Tried[template] = p.At
		}
	}

	w.Room = max(w.Room, placed)
	if wanted, isExact := p.pods.countWanted(id); isExact {
		w.Best = w.findBest(ready, wanted)
	} else {
		w.Best = max(w.Best, ready)
	}

	// Say a pod crashes on a node that the rollout has yet to reach. Stopping would keep it there, and its successor is judged.
	judge := func(w Workload, pod kube.Pod) (Problem, bool) {
		problem, isOwners := w.judgeReadiness(w, pod)
		awaitsDrain := p.Outdated[p.pods.nodes[pod.Node].Instance] && !pod.Created.After(w.Unmoved)
		return problem, isOwners || (awaitsDrain && !w.IsDamaged)
	}

	now := p.readPods(w.Subject, map[string]Workload{id: w}, judge)

	// A Spot interruption may take all pods at once. They have the time of any move, unless their successors fail.
	isFailing := func(pod kube.Pod) bool { return pod.Problem != "" && !pod.Starting && p.pods.nodes[pod.Node].Ready }
	isDueBack := w.IsMoving || slices.ContainsFunc(p.pods.byWorkload[id], isFailing)
	if now.needed > 1 && p.record.IsUnproven && isDueBack {
		now.downLimit = kube.StartupTime
	}

	// The failures of a workload that Quorate has yet to touch are not its concern, and lower nothing.
	if !w.IsEvicted {
		w.Proven = later(w.Proven, now.newest)
		return w, verdict{}
	}

	var judged verdict
	w.Subject, judged = p.judge(w.Subject, now)

	isLeaving := func(pod kube.Pod) bool { return pod.Terminating || !p.pods.nodes[pod.Node].Draining.IsZero() }
	w.IsMoving = w.IsMoving && (!w.isFine || slices.ContainsFunc(p.pods.byWorkload[id], isLeaving))
	return w, judged
}

// findBest returns the best of a workload that has and wants so many pods now. Scaling down and back is a way to restart it. So that
// lowers nothing if no pod is left, or if its pods have failed.
func (w Workload) findBest(ready, wanted int) int {
	if wanted == 0 || !w.RelapsedAt.IsZero() || !w.FlappingSince.IsZero() {
		return max(w.Best, min(ready, wanted))
	}
	return min(max(w.Best, ready), wanted)
}

// A podJudge says why a pod does not work for a subject, or returns zero. isOwners is set if the workload's owner answers for that.
type podJudge func(w Workload, pod kube.Pod) (_ Problem, isOwners bool)

// judgeReadiness is the [podJudge] of a workload.
func (s Subject) judgeReadiness(w Workload, pod kube.Pod) (_ Problem, isOwners bool) {
	// A pod in a crash loop is ready now and then. One that has not moved may have been like that for weeks.
	hasMoved := w.IsEvicted && pod.Created.After(w.Unmoved)
	isLooping := pod.Restarting && (hasMoved || s.IsDamaged)
	if pod.Ready && !isLooping {
		return Problem{}, false
	}
	return describePod(pod), w.isOfOwner(pod)
}

// readPods reads a subject that consists of the pods of some workloads.
func (p *pass) readPods(s Subject, workloads map[string]Workload, judge podJudge) reading {
	now := reading{downLimit: p.Limit}
	wanted, excused := 0, 0
	var absent []unit

	for _, id := range slices.Sorted(maps.Keys(workloads)) {
		w := workloads[id]
		replicas, isExact := p.pods.countWanted(id)

		// Say a webhook refuses the successors of an operator's pods. That must not pass for a scale-down. A controller of a single pod
		// may well end with it.
		isOperated := !isExact && !kube.HasReplicas(id)
		if isOperated && w.IsMoving && w.Best > 1 {
			replicas = max(replicas, w.Best)
		}
		wanted += replicas

		// Say only 8 of 10 pods fit the cluster. The surge makes room for all, and takes it away again at the end.
		withoutRoom := max(0, min(replicas, w.Best)-w.Room)
		present, others := lists.Partition(p.pods.byWorkload[id], isPresent)
		ofOwner := 0
		for _, pod := range present {
			switch problem, isOwners := judge(w, pod); {
			case problem == Problem{}:
				now.working++
				now.newest = later(now.newest, pod.Created)
			case isOwners:
				ofOwner++
			case pod.Node == "" && (w.AcceptsPending || withoutRoom > 0):
				excused++
				withoutRoom--
			default:
				now.failing = append(now.failing, p.pods.describeUnit(pod, problem))
			}
		}

		// The owner's failing pods excuse only those that they have displaced. A deployment that is stuck has them beside the old ones.
		excused += max(0, min(ofOwner, min(replicas, s.Best)-(len(present)-ofOwner)))

		// A StatefulSet replaces a pod only after its grace period, which may be hours. But deleting a failing pod mends nothing.
		terminating, _ := lists.Partition(others, func(pod kube.Pod) bool { return pod.Terminating && !s.hasFailed() })
		excused += max(0, min(len(terminating), replicas-len(present)))
		for range replicas - len(present) - len(terminating) {
			absent = append(absent, unit{problem: describeAbsence(id, len(present), replicas)})
		}
	}

	// The first unit is the one that messages name.
	starting, failed := lists.Partition(now.failing, func(u unit) bool { return p.At.Sub(u.created) < kube.StartupTime })
	now.failing = slices.Concat(failed, starting, absent)
	now.needed = min(s.Best, wanted) - excused
	return now
}

// isOfOwner reports whether a pod has a revision that the workload's owner has deployed since.
func (w Workload) isOfOwner(pod kube.Pod) bool {
	return len(w.Revisions) > 0 && !slices.Contains(w.Revisions, pod.Revision)
}

// isPresent reports whether a pod has neither completed, nor is terminating.
func isPresent(pod kube.Pod) bool { return pod.Ready || pod.Problem != "" }

func (x podIndex) describeUnit(pod kube.Pod, problem Problem) unit {
	node := x.nodes[pod.Node]
	return unit{
		name:             pod.Name,
		created:          pod.Created,
		isInPlace:        node.Ready && !node.Deleting && node.Draining.IsZero(),
		isBroken:         !pod.Ready && pod.IsCrashing(),
		isBetweenCrashes: pod.Ready && pod.Restarting,
		problem:          problem,
	}
}

func describePod(pod kube.Pod) Problem {
	if pod.Ready {
		pod.Problem, pod.State = "keeps restarting", "restarting"
	}
	failure := health.PodFailure(pod, topology.Instance{})
	return Problem{Text: failure.Summary.Whole, Short: failure.Summary.Short, Command: failure.Remedy}
}

func describeAbsence(id string, present, wanted int) Problem {
	short := fmt.Sprintf("%s has %d of %d pods", id, present, wanted)
	return Problem{
		Text:    short + ", and the others were not created again; see its events for a quota or an admission webhook",
		Short:   short,
		Command: "kubectl -n " + kube.NamespaceOf(id) + " get events",
	}
}

// describeWorkload returns the finding of a workload that is short. It is notified again when its cases double, or when it becomes
// another one.
func describeWorkload(id string, s Subject) condition.Condition {
	problem := s.Problem
	why := problem.long()
	if strings.HasPrefix(why.Whole, "pod ") {
		why.Whole = "evicted " + why.Whole
	}

	first := health.RunFirst(problem.Command)
	if problem.Missing == problem.Needed && problem.Needed > 1 && s.IsDamaged {
		return condition.Of(condition.WorkloadDown, "why", why, "first", first, "id", id)
	}

	finding := condition.Of(condition.WorkloadNotRecovered, "why", why, "first", first, "id", id)
	if problem.Missing > 1 {
		finding = finding.Suffix(fmt.Sprintf("; %d of its %d pods are missing", problem.Missing, problem.Needed))
		finding.Cases = slices.Repeat([]condition.Case{{About: id, Since: s.ShortSince}}, problem.Missing)
	}
	return finding
}

// hasSurge reports whether the cluster has workers that it is going to lose.
func (p *pass) hasSurge() bool {
	if len(p.Outdated) > 0 {
		return true
	}
	return slices.ContainsFunc(topology.Of[topology.AutoScalingGroup](p.Topology), func(group topology.AutoScalingGroup) bool {
		return len(topology.ActiveInstances(group.Ref(), p.Instances)) > p.SizeOf(group.Ref())
	})
}
