package history

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/statustext"
)

// The rules in this file are about the outcome of a change. They do not ask how a loss came about.

// outcomes has what those rules remember of a cluster.
type outcomes struct {
	// wroteAt is the time of Quorate's last write. disruptedAt is that of the last that can have made a target fail.
	wroteAt, disruptedAt time.Time
	// movedAt is when Quorate last evicted a ready pod of the application's present revision.
	movedAt time.Time
	// pods counts the application's ready pods.
	pods level
	// lostAt is when a load balancer or the application last had less than its best.
	lostAt time.Time
	// succeeded is the commit that the last reconcile has called a success, or empty.
	succeeded string
}

func (o *outcomes) forgetWrites() { o.wroteAt, o.disruptedAt = time.Time{}, time.Time{} }

func (c *cluster) recordOwnWrite() { c.outcomes.wroteAt = time.Now() }

func (c *cluster) recordDisruption() {
	c.recordOwnWrite()
	c.outcomes.disruptedAt = time.Now()
}

// recordMove is called when Quorate has evicted a ready pod of the application.
func (c *cluster) recordMove(from *instance) {
	c.outcomes.movedAt = time.Now()
	from.lostPodsAt = cmp.Or(from.lostPodsAt, time.Now())

	g := from.group
	if from.isOutdated() && g.Launches != g.settled && !isPool(g.name) {
		tried := c.beginTrial(g)
		if !slices.Contains(tried.drained, from) {
			tried.drained = append(tried.drained, from)
		}
	}
}

// recordRevision is called when the owner has replaced all pods. What the old ones had achieved says nothing about these.
func (c *cluster) recordRevision() {
	c.outcomes.movedAt = time.Time{}
	c.outcomes.pods = level{}
	for _, b := range c.balancers {
		if b.followsPods {
			b.outcome = level{}
		}
	}
	for _, g := range c.groups {
		for _, tried := range g.trials {
			tried.isVoid = true
		}
	}
}

// A level follows a count that must not fall, such as that of a load balancer's healthy targets.
type level struct {
	// recent has the count of each tick within [reactionTime]. Quorate must have seen the lowest of them.
	recent []int
	best   int
	// shortSince is when it fell below its best, or zero. blamed is the commit that Quorate had then applied in all or in part, if known.
	shortSince time.Time
	blamed     *commit
}

// A reading is what a [level] gets in each tick.
type reading struct {
	count, wanted int
	// isWatched means that a loss which begins now must be reported.
	isWatched bool
	// isFailing means that something fails which could make up for a loss. A node that does not exist has other rules.
	isFailing bool
}

func (c *cluster) advanceLevel(l *level, seen reading) {
	const window = int(reactionTime / tick)
	if time.Since(c.checker.blindAt) <= tick || !c.isAPIUp() {
		l.recent = nil
	}
	l.recent = append(l.recent[max(0, len(l.recent)-window+1):], seen.count)

	lasting := 0
	if len(l.recent) == window {
		lasting = slices.Min(l.recent)
	}
	if (!seen.isWatched && l.shortSince.IsZero()) || time.Since(c.lostAt()) <= tick {
		l.best = lasting
	}
	l.best = min(max(l.best, lasting), seen.wanted)

	switch {
	case seen.count >= l.best || !seen.isFailing:
		l.shortSince = time.Time{}
	case l.shortSince.IsZero():
		l.shortSince = time.Now()
		l.blamed = c.findWrittenCommit()
	}
}

// findWrittenCommit returns the last commit that has changed the cluster's manifests, if Quorate has written since. Otherwise it returns nil.
func (c *cluster) findWrittenCommit() *commit {
	for _, made := range slices.Backward(c.operator.commits) {
		switch {
		case made.at.After(c.outcomes.wroteAt):
			return nil
		case made.changesManifests:
			return made
		}
	}
	return nil
}

// recordOutcomes is called in each tick.
func (c *cluster) recordOutcomes() {
	if !c.kube.hasApplication {
		return
	}

	isWatched := func(since time.Time) bool { return time.Since(since) < watchTime-slack }
	pods := c.kube.readyPods()
	c.advanceLevel(&c.outcomes.pods, reading{count: len(pods), wanted: c.kube.replicas, isWatched: isWatched(c.outcomes.movedAt), isFailing: true})

	for _, b := range c.balancers {
		seen := c.readTargets(b, pods)
		seen.isWatched = isWatched(c.outcomes.wroteAt)
		c.advanceLevel(&b.outcome, seen)
	}

	if c.findLoss(0) != nil {
		c.outcomes.lostAt = time.Now()
	}
	if c.findLoss(readyWithin) != nil {
		c.checker.reached[lastingLoss]++
	}
	c.recordTrials()
}

const lastingLoss = "tick of a lasting loss"

// readTargets counts the healthy targets without a surge. Where they follow pods it counts those, because pods may share a node.
func (c *cluster) readTargets(b *balancer, pods []string) reading {
	isHealthy := c.region.HealthyTargets(b.arn)
	if b.followsPods {
		reached := slices.DeleteFunc(slices.Clone(pods), func(node string) bool { return !isHealthy[node] })
		return reading{count: len(reached), wanted: c.kube.replicas, isFailing: true}
	}

	var healthy []*instance
	var seen reading
	for _, i := range c.instances {
		switch {
		case isPool(i.group.name): // Karpenter wants no fixed number of nodes
		case isHealthy[i.ID]:
			healthy = append(healthy, i)
		case i.isServing() && c.region.TargetState(b.arn, i.ID) == "unhealthy":
			seen.isFailing = true
		}
	}
	seen.count = countWithoutSurge(healthy)
	seen.wanted = c.limitToWanted(b, len(c.instances))
	return seen
}

// A shortage is a load balancer or the application while it has less than its best.
type shortage struct {
	*level
	subject string
}

func (s shortage) String() string {
	return fmt.Sprintf("%s has less than its best of %d", s.subject, s.best)
}

// findLoss returns a shortage that Quorate has been able to see for some time, or nil.
func (c *cluster) findLoss(lasting time.Duration) *shortage {
	var all []*shortage
	if !c.ignoresApplication() {
		all = append(all, &shortage{&c.outcomes.pods, "the application"})
	}
	for _, b := range c.balancers {
		if !c.operator.head().ignores(b) {
			all = append(all, &shortage{&b.outcome, b.name})
		}
	}

	return find(all, func(s *shortage) bool {
		return !s.shortSince.IsZero() && time.Since(latest(s.shortSince, c.checker.blindAt)) >= lasting
	})
}

// hidesLoss has no end but the recovery, also after the hour.
func hidesLoss(c *cluster) string {
	if loss := c.findLoss(readyWithin); loss != nil && c.showsHealthy() {
		return fmt.Sprintf("the cluster is Healthy, but %s since %s", loss, c.format(loss.shortSince))
	}
	return ""
}

// readCommitStatus returns the state that the repository has for the cluster at a commit, or "".
func (c *cluster) readCommitStatus(hash string) commitstatus.State {
	_, line, _ := strings.Cut(c.readTrail().Notes[hash], "quorate/apply/"+c.name+": ")
	state, _, _ := strings.Cut(line, ":")
	return commitstatus.State(state)
}

// passesHarmfulCommit lets a later commit be pending, because it may be the fix.
func passesHarmfulCommit(c *cluster) string {
	loss := c.findLoss(readyWithin)
	if loss == nil || !c.outages.gitDownAt.IsZero() || !c.isAPIUp() {
		return ""
	}

	state := c.readCommitStatus(c.status.Commit)
	isBlamed := loss.blamed == c.operator.head() && loss.blamed.hash == c.status.Commit
	if state == commitstatus.Success || (state == commitstatus.Pending && isBlamed && !loss.blamed.isPaused()) {
		return fmt.Sprintf("the commit's status is %s, but %s since %s", state, loss, c.format(loss.shortSince))
	}
	return ""
}

// outlastsLoss finds a commit that stays failed although all is well again. The rule rest has the same for the cluster's status.
func outlastsLoss(c *cluster) string {
	hasRecovered := c.outcomes.lostAt.After(c.began) && time.Since(c.outcomes.lostAt) < progressDeadline && c.findLoss(0) == nil
	if !hasRecovered || !c.showsSynced() || !c.showsHealthy() || !c.showsHead() {
		return ""
	}

	if state := c.readCommitStatus(c.status.Commit); state == commitstatus.Failure {
		return "the cluster has recovered, and its commit is still a failure"
	}
	return ""
}

// failsHarmlessCommit is [raisesFalseAlarm] for the status. What the application's owner does is no fault.
func failsHarmlessCommit(c *cluster) string {
	if slices.ContainsFunc(c.clusters, (*cluster).hasFaults) {
		return ""
	}

	if c.status.Health.State == health.Degraded {
		return fmt.Sprintf("nothing is at fault, and the cluster is Degraded [%s]", c.status.Health.WorstFinding().Code)
	}
	if state, _ := statustext.CommitStatus(c.status, 0); state == commitstatus.Failure && !c.awaitsResume(c.status.MainCondition().Code) {
		return fmt.Sprintf("nothing is at fault, and the commit is a failure [%s]", c.status.MainCondition().Code)
	}
	return ""
}

// recordVerdict is called at the end of each reconcile. The status of each minute would be too late to judge a success.
func (c *cluster) recordVerdict(result status.Status) {
	before := c.outcomes.succeeded
	c.outcomes.succeeded = ""
	if state, _ := statustext.CommitStatus(result, 0); state != commitstatus.Success {
		return
	}

	c.outcomes.succeeded = result.Commit
	if result.Commit != before {
		c.logf("the commit is a success")
		c.checker.onSuccess(c)
	}
}

func succeedsDuringLoss(c *cluster) string {
	if loss := c.findLoss(time.Minute); loss != nil {
		return fmt.Sprintf("the commit became a success while %s", loss)
	}
	return ""
}

func succeedsBeforeHealthCheck(c *cluster) string {
	// The world finds some writes only in its next tick.
	waited := time.Since(c.outcomes.disruptedAt)
	slow := find(c.balancers, func(b *balancer) bool { return waited < b.checkTime-tick && !c.operator.head().ignores(b) })
	if slow == nil {
		return ""
	}
	return fmt.Sprintf("the commit became a success after a write at %s, and the health check of %s takes %s",
		c.format(c.outcomes.disruptedAt), slow.name, slow.checkTime)
}

// A trial is the first [trialTime] of the application on a group's new template.
type trial struct {
	template awssim.Template
	// beganAt is when the first of its pods on such a node was created. It is zero before that.
	beganAt time.Time
	// drained has the old nodes from which Quorate has evicted it.
	drained []*instance
	// isVoid means that the owner has replaced the pods that were on trial.
	isVoid bool
}

func (t *trial) isOpen() bool { return !t.isVoid && time.Since(t.beganAt) < trialTime-tick }

// beginTrial returns the trial of the group's present template.
func (c *cluster) beginTrial(g *group) *trial {
	tried := find(g.trials, func(t *trial) bool { return t.template == g.Launches })
	if tried == nil {
		tried = &trial{template: g.Launches}
		g.trials = append(g.trials, tried)
	}
	return tried
}

// recordTrials notes when the application reaches new nodes, whoever has moved it.
func (c *cluster) recordTrials() {
	for _, pod := range c.kube.Pods(appNamespace) {
		on := c.instance(pod.Spec.NodeName)
		if on != nil && on.Template == on.group.Launches && on.Template != on.group.settled {
			tried := c.beginTrial(on.group)
			tried.beganAt = cmp.Or(tried.beganAt, pod.CreationTimestamp.Time)
		}
	}
}

func succeedsDuringTrial(c *cluster) string {
	for _, g := range c.groups {
		open := find(g.trials, func(t *trial) bool { return t.template == g.Launches && len(t.drained) > 0 && t.isOpen() })
		if open != nil && c.kube.replicas > 0 && !c.ignoresApplication() {
			return fmt.Sprintf("the commit became a success, and the application has run on the new nodes of %s only since %s", g.name, c.format(open.beganAt))
		}
	}
	return ""
}

// overspendsTrial counts the nodes that lose the application during a trial, whatever has been committed since. A revert and a fix
// replace the nodes that are on trial, which costs no old one.
func overspendsTrial(c *cluster, from *instance) string {
	if !c.operator.head().SlowStart || !c.isPaced(from.group) || from.Template != from.group.settled || c.ignoresApplication() {
		return ""
	}

	var all []*trial
	workers := 0
	for _, g := range c.groups {
		if !isControlPlane(g.name) && (len(g.trials) > 0 || g.settled != c.operator.wanted(g)) {
			all = append(all, g.trials...)
			workers += g.size()
		}
	}

	// What has passed on the nodes of one group need not do so again on the same nodes in another zone.
	open := find(all, func(t *trial) bool {
		hasPassed := func(other *trial) bool {
			return other.template == t.template && !other.beganAt.IsZero() && !other.isOpen()
		}
		return t.isOpen() && !slices.ContainsFunc(all, hasPassed)
	})
	if open == nil {
		return ""
	}

	lost := map[*instance]bool{}
	for _, tried := range all {
		for _, i := range tried.drained {
			if i.Template == i.group.settled && !i.lostPodsAt.Before(open.beganAt.Add(-tick)) {
				lost[i] = true
			}
		}
	}

	if len(lost) > max(2, (workers+3)/4) {
		return fmt.Sprintf("%d nodes have lost the application since its trial began at %s", len(lost), c.format(open.beganAt))
	}
	return ""
}
