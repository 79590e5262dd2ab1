package backstop

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/revision"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// maxExtensions is how often waits with a known end may move the deadline without progress in between. A bake time that begins
// again for ever has no known end.
const maxExtensions = 3

// Progress records how far the work on a cluster has come. It is zero while there is none, or while it is paused or frozen.
//
// Progress means reaching a state that the work has not had before. Say each new node of a group works for five minutes and then
// fails, so that its working nodes go 2, 3, 2, 3. If each rise restarted the clock, the deadline would never come, and no operator
// would be notified. Only the first 3 counts.
type Progress struct {
	// Since is when the work began, or last made progress.
	Since time.Time `json:"since"`
	// Until is the end of a wait that is known to last longer, such as a bake time. Extensions counts such waits.
	Until      time.Time `json:"until,omitzero"`
	Extensions int       `json:"extensions,omitempty"`

	// Manifests is the digest of the manifests, and Templates a hash of their launch templates.
	Manifests string `json:"manifests,omitempty"`
	Templates string `json:"templates,omitempty"`
	// ResumedBy is a hash of the manifests and the confirmations that last ended a halt.
	ResumedBy string `json:"resumedBy,omitempty"`

	// Best has the highest value that each measure has had. A key is a word, followed by what it is about, such as
	// "old GROUP TEMPLATE" or "repaired INSTANCE". Keys are never parsed, but they are stored, so their spelling must not change.
	Best map[string]int `json:"best,omitempty"`
	// Unfinished are the steps that have waited or failed. Blockers are the conditions that have waited for a person, each as
	// "MESSAGE-ID SUBJECT".
	Unfinished []topology.Ref `json:"unfinished,omitempty"`
	Blockers   []string       `json:"blockers,omitempty"`
	// Awaited are the subjects of the last reconcile's waits.
	Awaited []string `json:"awaited,omitempty"`
	// Drains is keyed by instance ID.
	Drains map[string]Drain `json:"drains,omitempty"`
}

// Deadline returns when the work counts as blocked unless it makes progress. It is zero if there is no work.
func (p Progress) Deadline(in input.Cluster) time.Time {
	if p.Since.IsZero() {
		return time.Time{}
	}
	return p.QuietSince().Add(in.ProgressDeadline())
}

// QuietSince returns the time from which progress is expected. It is in the future during a wait with a known end.
func (p Progress) QuietSince() time.Time {
	if p.Until.After(p.Since) {
		return p.Until
	}
	return p.Since
}

// isStalled reports whether the work has made no progress in time. It disregards waits with a known end, because no node should
// stay out of service during one.
func (p Progress) isStalled(in input.Cluster) bool {
	return !p.Since.IsZero() && in.At.Sub(p.Since) > in.ProgressDeadline()
}

// observeProgress restarts the clock if the observation shows progress.
func (r *Record) observeProgress(in Input) {
	progress := &r.Progress

	if !in.expectsProgress() {
		// An occasional failure to plan must not start the clock again, but a pause or a freeze does.
		if !in.Unplanned && in.Mode != input.ModePlanOnly {
			*progress = Progress{Drains: progress.Drains}
			progress.observeDrains(in)
		}
		return
	}

	progress.startOverIfWorkIsNew(in)

	if podHasMoved := progress.observeDrains(in); podHasMoved {
		progress.restartClock(in.At)
	}
	progress.recordMilestone("restore "+in.RestorePhase, in.At)
	progress.recordMeasure("teardown", -len(in.Plan.Instances), in.At)
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		progress.observeGroup(in, group, in.Statuses[group.Ref()].BootCanary)
	}
	for _, pool := range topology.NodePoolsIn(in.Rolling) {
		progress.observeRemovals(in, pool, pool.String())
	}
	if in.Plan.Empty() && in.Plan.UpgradeContinues() {
		progress.observeKarpenter(in)
	}
}

// observeKarpenter measures how many of Karpenter's nodes are left on each version, while an upgrade waits for nothing else.
func (p *Progress) observeKarpenter(in Input) {
	counts := map[string]int{}
	for _, instance := range in.Instances {
		if instance.NodePool != "" && !instance.IsGone() {
			counts[instance.KubernetesVersion]++
		}
	}

	for version, count := range counts {
		p.recordMeasure("karpenter "+version, -count, in.At)
	}
}

// startOverIfWorkIsNew forgets all progress if work begins, a halt ends, or a commit changes a launch template. Other commits
// leave the clock alone.
func (p *Progress) startOverIfWorkIsNew(in Input) {
	var templates []string
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Want) {
		templates = append(templates, revision.Boot(in.Want, group))
	}
	target := hashValues(templates, in.Plan.IsTeardown())

	isNewRollout := p.Manifests != in.Digest && p.Templates != target

	// One request ends a halt only once. Otherwise a halt that keeps ending and beginning would never reach the deadline.
	request := hashValues(in.Digest, target, in.Confirmations.ConfirmationIDs)
	resumes := len(in.EndedHalts) > 0 && p.ResumedBy != request

	if p.Since.IsZero() || isNewRollout || resumes {
		*p = Progress{Since: in.At, Drains: p.Drains}
	}
	if resumes {
		p.ResumedBy = request
	}
	p.Manifests = in.Digest
	p.Templates = target
}

// observeGroup measures a group by its counts and not by its instances, so that an autoscaler cannot keep the clock from running.
func (p *Progress) observeGroup(in Input, group topology.AutoScalingGroup, canary groupstatus.BootCanary) {
	ref := group.Ref()
	name := group.Name + " " + revision.Boot(in.Have(), group)

	p.observeRemovals(in, ref, name)
	if !canary.Since.IsZero() && canary.SuspendedAt.IsZero() {
		p.recordMilestone("launched "+name, in.At)
	}

	p.recordMeasure("labeled "+group.Name+" "+group.Template, countLabeled(in, ref), in.At)

	awaitsTurn := in.Plan.Change(ref).Has("template") && !in.MarksOf(ref).RolledFrom.IsSet()
	isAwaited := canary.Version != "" || group.Role == topology.ControlPlane || slices.Contains(p.Awaited, ref.String())
	if isAwaited && !awaitsTurn {
		p.recordMeasure("working "+name, in.countWorking(group), in.At)
	}
}

// countLabeled counts the nodes that have got the labels of their group's template, in a change that is still going on.
func countLabeled(in Input, group topology.Ref) (count int) {
	for _, instance := range in.Plan.Change(group).Relabeled {
		if instance.Relabel.Tagged == in.Facts.LaunchedVersions[group] && !instance.Relabel.Labeled.IsZero() {
			count++
		}
	}
	return count
}

// observeRemovals measures how far the old instances of a group have come. name identifies the group's rollout.
func (p *Progress) observeRemovals(in Input, group topology.Ref, name string) {
	// Spot interruptions take old nodes from a group that waits behind a stalled one, too.
	hasHadTurn := slices.Contains(p.Unfinished, group)
	if hasHadTurn && !failsToLaunch(in.Cluster, group) {
		p.recordMeasure("old "+name, -len(in.Plan.Change(group).Old), in.At)
	}

	for _, instance := range in.InstancesOf(group) {
		if isTakenOut(in, instance) {
			p.recordMilestone("out "+instance.ID, in.At)
		}
	}
}

// failsToLaunch reports whether a group's last launch has failed. It is then no progress that old nodes go, as to Spot
// interruptions, even if none is left.
func failsToLaunch(in input.Cluster, group topology.Ref) bool {
	return in.Groups[group].LastLaunch().Failure != ""
}

// isTakenOut reports whether Quorate has begun to take an instance out of service.
func isTakenOut(in Input, instance topology.Instance) bool {
	isDetached := !instance.Detached.IsZero()
	isDraining := !in.Kubernetes.Nodes.ByInstance[instance.ID].Draining.IsZero()
	isLeavingControlPlane := in.Health != nil && !in.Health.Node(instance.Group).Leaving.IsZero()
	return isDetached || isDraining || isLeavingControlPlane
}

// concludeProgress restarts the clock if something that the work had waited for is over. The steps of an unrelated commit do not
// count, because they never wait.
func (r *Record) concludeProgress(in input.Cluster, result Result) {
	progress := &r.Progress
	if result.Idle {
		*progress = Progress{}
	}
	if progress.Since.IsZero() || in.Unplanned {
		return
	}

	for _, ref := range progress.Unfinished {
		if in.Plan.Change(ref).Effect == diff.None && !failsToLaunch(in, ref) {
			progress.recordMilestone("done "+ref.String(), in.At)
		}
	}
	progress.Unfinished = topology.SortRefs(append(progress.Unfinished, result.Unfinished...))

	for _, instance := range result.Repaired {
		progress.recordMilestone("repaired "+instance, in.At)
	}

	progress.observeWaits(result.Waits, in.At)
	progress.extendDeadline(result.Waits, in.At)
}

// observeWaits records what the work waits for. A snapshot that advances, and a blocker that a person has resolved, are progress.
func (p *Progress) observeWaits(waits []condition.Condition, now time.Time) {
	var blockers []string
	p.Awaited = nil

	for _, wait := range waits {
		p.Awaited = append(p.Awaited, wait.About)
		if wait.NeedsPerson() {
			blockers = append(blockers, string(wait.MessageID)+" "+wait.About)
		}
		if wait.Is(condition.WaitingForSnapshot) {
			// A step that is stuck starts another snapshot whenever the last has grown old, so only a higher percentage counts.
			p.recordMeasure("snapshot "+hashValues(wait.About, wait.Args["what"]), findPercentage(wait.String()), now)
		}
	}

	// A blocker that comes and goes counts once for each commit. So the second revert of a bad label is progress, like the first.
	for _, blocker := range p.Blockers {
		if !slices.Contains(blockers, blocker) {
			p.recordMilestone("resolved "+blocker+" "+p.Manifests, now)
		}
	}
	p.Blockers = blockers
}

var percentage = regexp.MustCompile(`\d+%`)

// findPercentage returns the first percentage in a text, or zero.
func findPercentage(text string) int {
	percent, _ := strconv.Atoi(strings.TrimSuffix(percentage.FindString(text), "%"))
	return percent
}

// extendDeadline moves the deadline past the waits that have a known end.
func (p *Progress) extendDeadline(waits []condition.Condition, now time.Time) {
	var end time.Time
	for _, wait := range waits {
		// The time that a node has to recover fits within one deadline, so that counts from its start.
		quietUntil := wait.Until
		if wait.Is(condition.NodeUnhealthy) {
			quietUntil = wait.Since
		}

		if wait.HasKnownEnd() && quietUntil.After(end) {
			end = quietUntil
		}
	}

	if isExtended := p.Until.After(now); isExtended {
		if end.IsZero() {
			p.Until = now // the wait has ended early
		}
		return
	}

	if end.After(p.Until) && p.Extensions < maxExtensions {
		p.Until = end
		p.Extensions++
	}
}

// recordMilestone restarts the clock the first time that the work reaches the named state.
func (p *Progress) recordMilestone(state string, now time.Time) { p.recordMeasure(state, 1, now) }

// recordMeasure records the value of a measure, and restarts the clock if that is its best so far. A count of what is left is
// given as a negative value, so that its first one is no progress.
func (p *Progress) recordMeasure(measure string, value int, now time.Time) {
	best, known := p.Best[measure]
	switch {
	case value > best:
		setEntry(&p.Best, measure, value)
		p.restartClock(now)
	case !known && value < 0:
		setEntry(&p.Best, measure, value)
	}
}

// restartClock records that the work has made progress now.
func (p *Progress) restartClock(now time.Time) {
	p.Since = now
	p.Until = time.Time{}
	p.Extensions = 0
}

// A Drain records how far the drain of one node has come.
type Drain struct {
	// Pods is the fewest pods that the node has had. After is how long the drain took to get there, in nanoseconds.
	Pods  int           `json:"pods"`
	After time.Duration `json:"after,omitempty"`
}

// observeDrains updates [Progress.Drains], and reports whether a pod has left a node that is being drained.
func (p *Progress) observeDrains(in Input) (moved bool) {
	if in.Kubernetes.Err != nil {
		return false
	}

	pods := map[string]int{}
	for _, pod := range in.Kubernetes.Pods {
		if !pod.PerNode {
			pods[pod.Node]++
		}
	}

	awaitsTurn := map[string]bool{}
	for _, instance := range in.Instances {
		awaitsTurn[instance.ID] = in.Rolling[instance.Owner()].SlowStart
		for _, balancer := range in.Balancers {
			if !balancer.IsOfService() && balancer.Targets[instance.ID].IsDraining() {
				awaitsTurn[instance.ID] = false
			}
		}
	}

	previous := p.Drains
	p.Drains = nil
	for id, node := range in.Kubernetes.Nodes.ByInstance {
		if node.Draining.IsZero() {
			continue
		}

		drain, found := previous[id]
		if !found {
			drain.Pods = pods[node.Name]
		}
		if pods[node.Name] < drain.Pods {
			drain = Drain{Pods: pods[node.Name], After: in.At.Sub(node.Draining)}
			moved = true
		}

		// A node that has left its load balancers ahead of its turn does not stand still. Its time begins with its first eviction.
		if node.PodsToEvict == nil && awaitsTurn[id] {
			drain.After = in.At.Sub(node.Draining)
		}
		setEntry(&p.Drains, id, drain)
	}
	return moved
}

// listDrainAdvances returns [input.Limits.DrainAdvanced].
func (p Progress) listDrainAdvances() map[string]time.Duration {
	advances := map[string]time.Duration{}
	for id, drain := range p.Drains {
		advances[id] = drain.After
	}
	return advances
}
