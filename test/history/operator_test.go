package history

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/status"
)

// An operator owns the manifests of one cluster, and knows of Quorate only what its status says.
type operator struct {
	cluster *cluster

	// draft is the spec that the next push commits.
	draft spec
	// commits has every commit of the repository, and committedAt is the time of the last that changed this cluster.
	commits     []*commit
	committedAt time.Time
	// requestedAt is the time of the last that changed more than tags, labels and the pause.
	requestedAt time.Time
	// known is the index of the newest commit that Quorate must have read.
	known int

	// restores counts the restores that were confirmed. restoredFrom is the ID of etcd main at the last confirmation.
	restores     uint64
	restoredFrom uint64
	// wantsRestore is set from the request for a restore until its confirmation.
	wantsRestore bool
}

// A commit is what one commit of the repository has for one cluster.
type commit struct {
	spec
	policy
	hash, author string
	at           time.Time
	// changesManifests is false for a commit to other clusters or to the rules. wasSynced means that a status has shown it as applied.
	changesManifests, wasSynced bool
	// appliedAt is since when the cluster's nodes have matched it, or zero if they never have.
	appliedAt time.Time
}

// isStopped reports whether the commit lets no planned change start now, whatever the other clusters do.
func (c *commit) isStopped() bool { return c.isStoppedAt(time.Now()) }

func (c *commit) isStoppedAt(moment time.Time) bool {
	return c.isPaused() || c.isRefused() || c.isClosedAt(moment)
}

func (o *operator) head() *commit { return o.commits[len(o.commits)-1] }

// recentCommits returns the commits that Quorate may take for the head.
func (o *operator) recentCommits() []*commit { return o.commits[o.known:] }

// commit edits the spec. The edits of one word are pushed together, also for several clusters.
func (o *operator) commit(edit func(*spec)) {
	o.draft = o.draft.clone()
	edit(&o.draft)
}

func (o *operator) hasDraft() bool { return len(o.commits) == 0 || !o.draft.equals(o.head().spec) }

// recordCommit notes that the draft has been pushed.
func (o *operator) recordCommit(hash, author string, rules policy) {
	c := o.cluster
	next := &commit{spec: o.draft, hash: hash, author: author, at: time.Now()}
	if c.name != stagingName {
		next.policy = rules
	}

	if o.hasDraft() {
		next.changesManifests = len(o.commits) == 0 || o.draft.manifest(c.name) != o.head().manifest(c.name)
		o.committedAt = time.Now()
	}
	if len(o.commits) > 0 && !o.draft.withoutSizes().equals(o.head().withoutSizes()) {
		c.begunAt = time.Time{}
	}
	if len(o.commits) > 0 {
		o.recordRequests(o.head().spec, o.draft)
	}
	if len(o.commits) > 0 {
		c.kube.retireAgent(o.head().spec, o.draft)
	}
	o.commits = append(o.commits, next)
}

// recordRequests restarts the limits that a commit is about, and no others.
func (o *operator) recordRequests(before, after spec) {
	c := o.cluster
	if !before.withoutSizes().without("paused", "confirm").equals(after.withoutSizes().without("paused", "confirm")) {
		c.hasSlot = false
	}
	if !before.withoutLabels().without("paused").equals(after.withoutLabels().without("paused")) {
		o.requestedAt = time.Now()
	}

	for _, g := range c.allGroups() {
		enlargesVolumes := isControlPlane(g.name) && before.Cluster.VolumeGiB != after.Cluster.VolumeGiB
		changesSettings := before.withoutLabels().Groups[g.name] != after.withoutLabels().Groups[g.name]

		switch {
		case o.beginsChange(before, after, g):
			g.change = newChange()
			g.change.peak = c.count(g, (*instance).stays)
		case enlargesVolumes, confirms(before, after, "drift", "plan", "restore", "overwrite"):
			g.change.allowRound()
		case changesSettings:
			clear(g.change.writes)
		}
	}
}

// beginsChange reports whether a commit may end a halt of the group, and restart all its limits. It must confirm a retry, or change
// something that can have kept a new node from working. A label can only have done so if it came with the template.
func (o *operator) beginsChange(before, after spec, g *group) bool {
	changesTemplate := o.template(before, g.name) != o.template(after, g.name)
	changesTriedLabels := g.triesLabels && before.Groups[g.name].Labels != after.Groups[g.name].Labels
	return changesTemplate || changesTriedLabels || confirms(before, after, "retry")
}

// confirms reports whether a commit adds a confirmation for one of the actions.
func confirms(before, after spec, actions ...string) bool {
	for id := range strings.SplitSeq(after.Annotations["confirm"], ",") {
		id = strings.TrimSpace(id)
		action, _, _ := strings.Cut(id, "-")
		if slices.Contains(actions, action) && !strings.Contains(before.Annotations["confirm"], id) {
			return true
		}
	}
	return false
}

// asksToResize reports whether a commit has changed the group's maxSize, or confirmed a correction, since it last had that of Git.
func (o *operator) asksToResize(g *group) bool {
	sized := o.commits[g.sizedCommit]
	return slices.ContainsFunc(o.commits[g.sizedCommit:], func(later *commit) bool {
		return later.Groups[g.name].Max != sized.Groups[g.name].Max || confirms(sized.spec, later.spec, "drift", "plan")
	})
}

// knew reports whether Quorate must have known at a moment that the commits match, and they still do.
func (o *operator) knew(at time.Time, matches func(*commit) bool) bool {
	var since time.Time
	for _, earlier := range slices.Backward(o.commits) {
		if !matches(earlier) {
			break
		}
		since = earlier.at
	}
	return !since.IsZero() && at.Sub(latest(since, o.cluster.checker.cutOffAt)) > reactionTime
}

// template returns the launch template that a spec wants for a group, or zero if it has no such group. It leaves out the labels; see
// [cachedKops.withoutLabels].
func (o *operator) template(s spec, group string) awssim.Template {
	g, exists := s.Groups[group]
	if !exists {
		return awssim.Template{}
	}

	return awssim.Template{
		Type:     g.Node.Type,
		Image:    o.cluster.imageOf(g.Node),
		KeyName:  s.Cluster.KeyName,
		UserData: encodeUnlabeled(s.Cluster.Version, g.Node.MaxPods),
		RootGiB:  g.Node.RootGiB,
	}
}

// wanted returns the launch template that Git has for a group.
func (o *operator) wanted(g *group) awssim.Template { return o.template(o.head().spec, g.name) }

// isGood reports whether a template has no flaw, and names nothing that was deleted.
func (o *operator) isGood(t awssim.Template) bool {
	return !o.isDangling(t) && nodeSpec{Type: t.Type, RootGiB: t.RootGiB}.isGood()
}

func (o *operator) isDangling(t awssim.Template) bool {
	return slices.Contains(o.cluster.deletedImages, t.Image) || slices.Contains(o.cluster.deletedKeys, t.KeyName)
}

// offeredConfirmation matches the annotation in a remedy. Its groups are the value, and the action of the first ID.
var offeredConfirmation = regexp.MustCompile(`quorate\.dev/confirm: "?(([a-z]+)-[0-9a-f]{12}[\w-]*(?:, ?[a-z]+-[0-9a-f]{12}[\w-]*)*)`)

// confirm commits a confirmation that the status of the head offers, if it is for one of the actions.
func (o *operator) confirm(actions ...string) {
	shown := o.cluster.status
	if !o.cluster.showsHead() {
		return
	}

	var text string
	for _, reason := range slices.Concat(shown.Conditions, shown.Health.Findings) {
		text += fmt.Sprintln(reason, reason.Remedy())
	}

	for _, offer := range offeredConfirmation.FindAllStringSubmatch(text, -1) {
		ids, action := offer[1], offer[2]
		isUsed := slices.ContainsFunc(o.commits, func(earlier *commit) bool { return earlier.Annotations["confirm"] == ids })
		if isUsed || !slices.Contains(actions, action) {
			continue
		}

		o.cluster.logf("the operator confirms %s", ids)
		o.commit(func(s *spec) { s.Annotations["confirm"] = ids })
		switch action {
		case "restore", "overwrite":
			o.restores++
			o.restoredFrom = o.cluster.etcd[0].id
			o.wantsRestore = false
			o.cluster.excuse(restoring, "all")
		case "replace":
			o.cluster.excuse(outageAccepted, "cp")
		}
		return
	}
}

// followRunbook does what docs/how-to/on-call.md says for the status, unless that gives up data or pods.
func (o *operator) followRunbook() {
	o.confirm("retry", "drift", "replace", "restore", "overwrite", "plan")
	o.releaseUpgrade()
	o.ignoreCrowdedBalancer()
	o.restartNeededMember()
	o.deleteNodesLeftToKarpenter()

	c := o.cluster
	if g := find(c.groups, c.isUnmanaged); g != nil {
		o.commit(func(s *spec) { s.Annotations["remove-unmanaged"] = "autoscaling-group/" + g.Name })
	}

	if c.shows(condition.DrainOverdue) {
		c.kube.deleteCrashingPods()
	}

	terminateFor := []condition.MessageID{condition.WorkerDown, condition.NoWorkerReady, condition.NodeInDoubt, condition.RestoreOverdue}
	for _, reason := range slices.Concat(c.status.Conditions, c.status.Health.Findings) {
		if reason.Is(condition.UpgradeAwaitsQuorum) {
			c.logf("the operator follows the remedy of %s", reason.MessageID)
			o.commit(func(s *spec) { s.Cluster.Version = versions[0] })
		}

		if reason.Is(condition.MemberDamaged) && !o.isReplacingVolume() {
			c.logf("the operator follows the remedy of %s", reason.MessageID)
			o.commit(func(s *spec) { s.Annotations["replace-volume"] = fmt.Sprint(reason.Args["volume"]) })
		}

		hung := find(c.instances, func(i *instance) bool {
			isMeant := strings.Contains(reason.Cause(), i.ID) || (reason.Is(condition.RestoreOverdue) && i.isControlPlane())
			return isMeant && (i.isOff || i.deadMember != "") && i.stays()
		})
		mustKeep := strings.HasPrefix(reason.Remedy(), "keep the instance running")
		if hung != nil && slices.Contains(terminateFor, reason.MessageID) && !mustKeep {
			c.logf("the operator follows the remedy of %s", reason.MessageID)
			c.terminate(hung)
		}
	}
}

// restartNeededMember logs in to a node with a dead member, if etcd cannot spare the node, and the cluster is Blocked or its
// health is Unknown. docs/how-to/on-call.md#health-is-unknown says to treat that as an outage.
func (o *operator) restartNeededMember() {
	c := o.cluster
	needed := find(c.instances, func(i *instance) bool { return i.deadMember != "" && !i.isOff && !c.isSpare(i) })
	if needed != nil && (c.status.Sync == status.Blocked || c.status.Health.State == health.Unknown) {
		c.logf("the operator restarts the member on %s", needed.name)
		needed.deadMember = ""
	}
}

// isReplacingVolume reports whether the volume that the draft names still has a member's data.
func (o *operator) isReplacingVolume() bool {
	return slices.ContainsFunc(o.cluster.etcd, func(e *etcdCluster) bool { return o.draft.replacesOneOf(e.data) })
}

// releaseUpgrade lets an upgrade ignore the failure that a fix would end, if the status says that the fix waits for the upgrade.
func (o *operator) releaseUpgrade() {
	conditions := o.cluster.status.Conditions
	if !slices.ContainsFunc(conditions, func(reason condition.Condition) bool { return reason.Is(condition.AwaitsAPIServers) }) {
		return
	}

	for _, reason := range conditions {
		subject := fmt.Sprint(reason.Args["id"])
		if reason.Is(condition.HealthRegressed) && !strings.Contains(o.head().Annotations["ignore-health"], subject) {
			o.ignoreHealth(subject)
		}
	}
}

// ignoreCrowdedBalancer follows the remedy for [cluster.findCrowdedBalancer]. Any other load balancer must recover by itself.
func (o *operator) ignoreCrowdedBalancer() {
	c := o.cluster
	b := c.findCrowdedBalancer()
	if b == nil || c.status.Sync != status.Blocked {
		return
	}

	subject := "load-balancer/" + b.name
	if slices.ContainsFunc(c.status.Conditions, func(reason condition.Condition) bool { return strings.Contains(reason.Remedy(), subject) }) {
		o.ignoreHealth(subject)
	}
}

func (o *operator) ignoreHealth(subject string) {
	o.cluster.logf("the operator ignores the health of %s", subject)
	o.commit(func(s *spec) {
		s.Annotations["ignore-health"] = strings.TrimPrefix(s.Annotations["ignore-health"]+","+subject, ",")
	})
}

// awaitsRestore reports whether a restore is confirmed, and has not produced a new etcd cluster yet.
func (o *operator) awaitsRestore() bool {
	return o.restores > 0 && slices.ContainsFunc(o.cluster.etcd, func(e *etcdCluster) bool { return e.id == o.restoredFrom })
}
