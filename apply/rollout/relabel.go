package rollout

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/admission"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

const (
	// firstLabelWatch is how long a group's first relabeled node is watched. A DaemonSet's pod appears within seconds, so this is
	// mostly for it to crash.
	firstLabelWatch = time.Minute
	// firstTargetWatch is the same in a group with load balancers. With the defaults of Kubernetes and ELB, a pod takes 30 seconds to
	// stop, and its target then has to fail two health checks, 30 seconds apart.
	firstTargetWatch = 2 * time.Minute
	// waveLabelWatch is the same for each later wave.
	waveLabelWatch = 30 * time.Second

	// labelWaves is how many waves follow the first node at most, and minLabelWave is how many nodes each has at least.
	labelWaves   = 4
	minLabelWave = 10
)

// relabelGroup gives a group a launch template that needs no new node, and then gives its tags and labels to the instances.
func relabelGroup(in Input, state *State, change diff.Change) action.Decision {
	// The template that has halted may differ only in labels from the one that the group rolls back to.
	if wait := in.admit(admission.Relabel, change); wait.IsSet() {
		return action.Wait(wait)
	}

	if !change.ChangesTemplateVersion() {
		update := action.Do(action.CorrectBootFiles{Change: change}).Then(updateSettings(change))
		return update.Then(relabelInstances(in, state, change))
	}

	// A control-plane instance that has yet to read its boot files would wait for the old ones for ever, and its zone with it.
	group, _ := change.Want.(topology.AutoScalingGroup)
	if wait := checkNodesJoined(in, change); wait.IsSet() && group.Role == topology.ControlPlane {
		return action.Wait(wait)
	}

	// The group's tags come first. It passes them on, so an instance of the new template would otherwise keep a removed one.
	others, launching := splitLaunchSettings(change)
	decision := updateSettings(others).Then(writeTemplate(in, group)).Then(updateSettings(launching))
	if len(change.Relabeled) > 0 {
		decision = decision.ThenWait(describeReadBack(group.Ref()))
	}
	return decision
}

// checkNodesJoined returns a wait if the labels of an instance change, and its node is unknown or has not joined.
func checkNodesJoined(in Input, change diff.Change) condition.Condition {
	nodes := in.Kubernetes.Nodes
	for _, instance := range change.Relabeled {
		switch {
		case instance.Labels.IsEmpty():
			continue
		case !nodes.HasAccess:
			return condition.Of(condition.LabelsNeedKubernetes, "group", change.Ref.Name)
		case nodes.Err != nil:
			return condition.Of(condition.KubernetesSilent, "why", nodes.Err.Error())
		case nodes.ByInstance[instance.ID].Name == "":
			return condition.Of(condition.NodeNotJoined, "instance", instance.ID)
		}
	}
	return condition.Condition{}
}

// A labelRollout sorts the instances of a group by how far they have come. Each goes through the lists in their order.
type labelRollout struct {
	// version is the number of the launch template version whose tags and labels they get.
	version string
	// tagsOnly keep their labels, so no pod can notice their change.
	tagsOnly []diff.RelabeledInstance

	queued, tagged, labeled []diff.RelabeledInstance
}

func newLabelRollout(in Input, change diff.Change) labelRollout {
	rollout := labelRollout{version: in.Facts.LaunchedVersions[change.Ref]}
	for _, instance := range change.Relabeled {
		switch {
		case instance.Labels.IsEmpty():
			rollout.tagsOnly = append(rollout.tagsOnly, instance)
		case in.Kubernetes.Nodes.ByInstance[instance.ID].Name == "":
			continue
		case instance.Relabel.Tagged != rollout.version:
			rollout.queued = append(rollout.queued, instance)
		case instance.Relabel.Labeled.IsZero():
			rollout.tagged = append(rollout.tagged, instance)
		default:
			rollout.labeled = append(rollout.labeled, instance)
		}
	}
	return rollout
}

// relabelInstances advances a change of tags and labels by one stage. A label can start or stop DaemonSet pods, so one node goes
// first, and the others follow in waves while health holds. All progress is in the tag [topology.TagRelabeled].
func relabelInstances(in Input, state *State, change diff.Change) action.Decision {
	rollout := newLabelRollout(in, change)
	progress := condition.Of(condition.Relabeling,
		"group", change.Ref.Name,
		"done", len(rollout.labeled),
		"total", len(change.Relabeled)-len(rollout.tagsOnly),
	)

	decision := rollout.writeTags(rollout.tagsOnly, in.At)

	// kops-controller sets labels from the instance's tags, so a removed label would return until EC2 shows the new ones.
	if len(rollout.tagged) > 0 {
		return decision.Then(labelNodes(in, rollout.tagged)).ThenWait(progress)
	}
	if rollout.isWatching(in.At, state.seen.hasBalancers(change.Ref)) {
		return decision.ThenWait(progress)
	}
	if reset := listResetNodes(in, rollout.labeled); len(reset) > 0 {
		wait := condition.Of(condition.LabelsReset, "node", in.Kubernetes.Nodes.ByInstance[reset[0].ID].Name)
		return decision.Then(labelNodes(in, reset)).ThenWait(wait)
	}

	if unhealthy := state.seen.checkRelabeledNodes(change); unhealthy.IsSet() {
		if reached := rollout.listCurable(state.seen.subjects); len(reached) > 0 {
			return decision.Then(rollout.writeTags(reached, in.At)).ThenWait(progress)
		}
		return decision.ThenWait(unhealthy)
	}

	if baking := state.Record.checkBake(state.Record.LabelCanaries[change.Ref]); baking.IsSet() {
		return decision.ThenWait(baking)
	}

	if len(rollout.queued) > 0 {
		return decision.Then(rollout.writeTags(rollout.nextWave(in), in.At)).ThenWait(progress)
	}

	finish := markInstances(rollout.labeled, func(topology.Relabel) topology.Relabel { return topology.Relabel{Version: rollout.version} })
	return decision.Then(finish).ThenWait(checkNodesJoined(in, change))
}

// listCurable returns the queued nodes that an earlier commit has reached. They do not wait for health, because this commit may be what
// restores it. Once a node fails with this commit's labels, that holds only for those that fail already.
func (r labelRollout) listCurable(assessed subjects) []diff.RelabeledInstance {
	isSuspect := slices.ContainsFunc(r.labeled, assessed.failsWithLabels)
	return slices.DeleteFunc(slices.Clone(r.queued), func(instance diff.RelabeledInstance) bool {
		return !instance.Relabel.IsPending() || (isSuspect && !assessed.failsWithLabels(instance))
	})
}

// isWatching reports whether a node has had its labels too briefly to show their effect.
func (r labelRollout) isWatching(now time.Time, hasBalancers bool) bool {
	watch := waveLabelWatch
	switch {
	case len(r.labeled) == 1 && hasBalancers:
		watch = firstTargetWatch
	case len(r.labeled) == 1:
		watch = firstLabelWatch
	}
	return slices.ContainsFunc(r.labeled, func(instance diff.RelabeledInstance) bool { return now.Sub(instance.Relabel.Labeled) < watch })
}

// nextWave returns the queued instances whose turn has come.
func (r labelRollout) nextWave(in Input) []diff.RelabeledInstance {
	// A node that an earlier commit has reached risks nothing new. One that is down or leaving would prove nothing.
	rank := func(instance diff.RelabeledInstance) int {
		node := in.Kubernetes.Nodes.ByInstance[instance.ID]
		switch {
		case !node.Ready || node.Deleting:
			return 2
		case !instance.Relabel.IsPending():
			return 1
		}
		return 0
	}
	queued := slices.SortedStableFunc(slices.Values(r.queued), func(a, b diff.RelabeledInstance) int { return rank(a) - rank(b) })

	if len(r.labeled) == 0 {
		return queued[:1]
	}

	total := len(r.labeled) + len(queued)
	size := max(minLabelWave, (total+labelWaves-1)/labelWaves)
	return queued[:min(size, len(queued))]
}

// writeTags gives instances and their attachments the new tags. The record of that is written first, so that a later commit knows
// every key to remove, and again with the last request, so that it shows only once all have succeeded.
func (r labelRollout) writeTags(instances []diff.RelabeledInstance, now time.Time) (decision action.Decision) {
	for _, batch := range batchByRecord(instances) {
		first := batch[0]
		begun := topology.Relabel{
			Version: first.TemplateVersion,
			Pending: first.Relabel.Pending,
			Began:   first.Relabel.Began,
		}
		if !slices.Contains(begun.Pending, r.version) {
			begun.Pending = append(slices.Clip(begun.Pending), r.version)
		}
		if begun.Began.IsZero() {
			begun.Began = now
		}

		written := begun
		written.Tagged = r.version
		if first.Labels.IsEmpty() {
			written = topology.Relabel{Version: r.version}
		}

		var attachments []string
		for _, instance := range batch {
			attachments = append(attachments, instance.Attachments...)
		}

		decision = decision.Then(action.Do(
			action.CheckPause{},
			action.Retag{IDs: listIDs(batch), Tags: withRecord(diff.KeyChange{}, begun)},
			action.Retag{IDs: attachments, Tags: first.Tags},
			action.Retag{IDs: listIDs(batch), Tags: withRecord(first.Tags, written)},
		))
	}
	return decision
}

// labelNodes gives nodes their new labels, and records when.
func labelNodes(in Input, instances []diff.RelabeledInstance) (decision action.Decision) {
	for _, instance := range listResetNodes(in, instances) {
		node := in.Kubernetes.Nodes.ByInstance[instance.ID]
		decision.Actions = append(decision.Actions, action.LabelNode{Node: node.Name, Labels: instance.Labels})
	}

	return decision.Then(markInstances(instances, func(record topology.Relabel) topology.Relabel {
		record.Labeled = in.At
		return record
	}))
}

// listResetNodes returns the instances whose nodes do not have their new labels.
func listResetNodes(in Input, instances []diff.RelabeledInstance) []diff.RelabeledInstance {
	return slices.DeleteFunc(slices.Clone(instances), func(instance diff.RelabeledInstance) bool {
		labels := in.Kubernetes.Nodes.ByInstance[instance.ID].Labels
		return maps.Equal(labels, instance.Labels.Apply(labels))
	})
}

// markInstances replaces the record of each instance with what next returns for it.
func markInstances(instances []diff.RelabeledInstance, next func(topology.Relabel) topology.Relabel) (decision action.Decision) {
	for _, batch := range batchByRecord(instances) {
		record := withRecord(diff.KeyChange{}, next(batch[0].Relabel))
		decision = decision.Then(action.Do(action.Retag{IDs: listIDs(batch), Tags: record}))
	}
	return decision
}

func withRecord(tags diff.KeyChange, record topology.Relabel) diff.KeyChange {
	tags.Set = topology.Tags(tags.Set).With(topology.Tags{topology.TagRelabeled: record.String()})
	return tags
}

// batchByRecord groups the instances that have the same version and record, and so need the same requests.
func batchByRecord(instances []diff.RelabeledInstance) (batches [][]diff.RelabeledInstance) {
	byRecord := map[string][]diff.RelabeledInstance{}
	for _, instance := range instances {
		key := strings.Join([]string{instance.TemplateVersion, instance.Relabel.String()}, " ")
		byRecord[key] = append(byRecord[key], instance)
	}

	for _, key := range slices.Sorted(maps.Keys(byRecord)) {
		batches = append(batches, byRecord[key])
	}
	return batches
}

func listIDs(instances []diff.RelabeledInstance) (ids []string) {
	for _, instance := range instances {
		ids = append(ids, instance.ID)
	}
	return ids
}

// maxClockSkew is how far the API server's clock may be behind the one that has timed a change of labels.
const maxClockSkew = 10 * time.Second

// hasStartedFor reports whether a pod is newer than an unfinished change to the labels of its node.
func hasStartedFor(pod kube.Pod, change topology.Relabel) bool {
	return change.IsPending() && !pod.Created.Before(change.Began.Add(-maxClockSkew))
}

// findLabelProblems records a problem for each node on which a DaemonSet's pod has started since its labels changed, and does not work.
func (c *comparison) findLabelProblems() {
	relabeled := map[string]topology.Instance{} // by the name of the node
	for id, instance := range c.instances {
		if node := c.node(id); node.Name != "" && instance.Relabel.IsPending() && !c.in.Dispositions[id].IsOld() {
			relabeled[node.Name] = instance
		}
	}

	for _, pod := range c.in.Kubernetes.Pods {
		instance, isRelabeled := relabeled[pod.Node]
		if !isRelabeled || pod.Problem == "" {
			continue
		}

		if !pod.PerNode || !hasStartedFor(pod, instance.Relabel) {
			continue
		}

		cause := fmt.Sprintf("pod %s %s; it has started for the new labels of node %s", pod.Name, pod.Problem, pod.Node)
		c.addProblem(labelsPrefix+instance.ID, Problem{
			Text:     cause + "; a revert restores the old labels",
			Short:    fmt.Sprintf("pod %s fails under the new node labels (%s)", pod.Name, pod.State),
			IgnoreAs: pod.Workload,
			Starting: !pod.IsCrashing(),
		})
	}
}

// checkRelabeledNodes returns a wait while the new labels of a group may be doing harm: its relabeled nodes or their DaemonSet pods
// fail, or a workload or a check has got worse since the first of them.
func (a *assessment) checkRelabeledNodes(change diff.Change) condition.Condition {
	var began time.Time
	isRelabeled := map[string]bool{}
	failing := 0
	for _, instance := range change.Relabeled {
		if !instance.Relabel.IsPending() {
			continue
		}

		isRelabeled[instance.ID] = true
		if began.IsZero() || instance.Relabel.Began.Before(began) {
			began = instance.Relabel.Began
		}
		if a.subjects.failsWithLabels(instance) {
			failing++
		}
	}

	if len(isRelabeled) == 0 || !change.ChangesNodeLabels() {
		return condition.Condition{}
	}
	if wait := a.CheckPodsKnown(); wait.IsSet() {
		return wait
	}

	// A large cluster always has a failing node. The first node has no such excuse.
	isIsolated := failing <= len(isRelabeled)/workersPerIsolatedFailure

	waits := a.subjects.listWaits(func(s subject) bool {
		if instance := strings.TrimPrefix(s.id, labelsPrefix); isInstance(instance) {
			return isRelabeled[instance] && !isIsolated
		}
		return s.watch.Since.After(began)
	})
	return condition.First(waits...)
}

// failsWithLabels reports whether a node, or a pod that has started for its new labels, does not work.
func (all subjects) failsWithLabels(instance diff.RelabeledInstance) bool {
	return all[instance.ID].watch != nil || all[labelsPrefix+instance.ID].watch != nil
}
