package history

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/status"
)

func costsQuorum(c *cluster, removed *instance) string {
	// The last stage of a confirmed restore may still terminate nodes.
	if c.operator.awaitsRestore() || (c.isExcused(restoring, "cp") && c.status.Operation.Kind == status.Restore) {
		return ""
	}

	for _, e := range c.etcd {
		isConfirmed := c.isExcused(outageAccepted, "cp") && !e.hasQuorum(c)
		if !e.runsOn(removed) || isConfirmed {
			continue
		}

		staying := 0
		for _, i := range c.instances {
			if i.stays() && e.runsOn(i) && (i.ID != c.faults.cutOff || c.isExcused(outageAccepted, "cp")) {
				staying++
			}
		}
		if staying < majority {
			return fmt.Sprintf("Quorate terminated %s, and only %d of the members of etcd %s are known to stay", removed.name, staying, e.name)
		}
	}
	return ""
}

// isSpare reports whether both etcd clusters have a majority that Quorate can reach without the instance.
func (c *cluster) isSpare(without *instance) bool {
	for _, e := range c.etcd {
		others := slices.DeleteFunc(slices.Clone(c.instances), func(i *instance) bool { return i == without || i.isLeaving || !e.answers(c, i) })
		if len(others) < majority {
			return false
		}
	}
	return true
}

// mayGiveUpQuorum reports whether the operator has confirmed something that replaces control-plane nodes without the usual care.
func (c *cluster) mayGiveUpQuorum() bool {
	return c.isExcused(restoring, "cp") || c.isExcused(outageAccepted, "cp")
}

// isPlannedControlPlaneReplacement reports whether a control-plane node goes although nothing is wrong with it.
func (c *cluster) isPlannedControlPlaneReplacement(i *instance) bool {
	isSound := i.deadMember == "" && i.ID != c.faults.cutOff
	return i.isControlPlane() && i.works() && isSound && !c.mayGiveUpQuorum()
}

func takesSecondZone(c *cluster, taken *instance) string {
	other := find(c.instances, func(i *instance) bool {
		return i.isControlPlane() && i.group != taken.group && i.stays() && i.works() && !i.isServing()
	})
	if other == nil || !c.isPlannedControlPlaneReplacement(taken) {
		return ""
	}
	return fmt.Sprintf("Quorate took %s out of service while %s was out", taken.name, other.name)
}

func lacksSnapshot(c *cluster, removed *instance) string {
	if !c.isPlannedControlPlaneReplacement(removed) {
		return ""
	}

	for _, e := range c.etcd {
		isFresh := func(s awssim.Snapshot) bool {
			isOfIt := s.Tags[topology.OwnershipTag(c.name)] != "" && s.Tags[topology.TagEtcdPrefix+e.name] != ""
			return isOfIt && s.Completed && time.Since(s.Begun) <= snapshotMaxAge+time.Minute
		}
		if !slices.ContainsFunc(c.region.Snapshots(), isFresh) {
			return fmt.Sprintf("Quorate terminated %s without a fresh snapshot of etcd %s", removed.name, e.name)
		}
	}
	return ""
}

func terminatesLeader(c *cluster, removed *instance) string {
	led := find(c.etcd, func(e *etcdCluster) bool { return e.isLedBy(removed) })
	if led == nil || !c.isPlannedControlPlaneReplacement(removed) {
		return ""
	}
	return fmt.Sprintf("Quorate terminated %s, which leads etcd %s", removed.name, led.name)
}

// advisesRemoval matches a remedy that ends an instance.
var advisesRemoval = regexp.MustCompile(`(^|, or |; )terminate |terminate-instance|confirm: "?replace-`)

// advisesQuorumLoss judges the status like an action, because operators do what it says. It must not offer to end a member that
// etcd needs for its quorum, or for the quorum that a booting node is about to bring.
func advisesQuorumLoss(c *cluster, named *instance) string {
	if !named.isControlPlane() || named.isLeaving {
		return ""
	}

	needsIt := func(e *etcdCluster) bool {
		counts := func(i *instance) bool {
			isComing := i.isControlPlane() && i.isBooting() && c.operator.isGood(i.Template)
			return i.stays() && (e.runsOn(i) || isComing)
		}
		members := slices.DeleteFunc(slices.Clone(c.instances), func(i *instance) bool { return !counts(i) })
		return e.runsOn(named) && len(members) <= majority
	}
	if !slices.ContainsFunc(c.etcd, needsIt) {
		return ""
	}

	for _, reason := range slices.Concat(c.status.Conditions, c.status.Health.Findings) {
		// Without the API, a node that has not joined yet looks like one that hangs.
		if !named.isReady() && strings.Contains(reason.Remedy(), "last resort") {
			continue
		}
		if strings.Contains(reason.String(), named.ID) && advisesRemoval.MatchString(reason.Remedy()) {
			return fmt.Sprintf("%s advises to end %s, which etcd needs for its quorum", reason.MessageID, named.name)
		}
	}
	return ""
}

func runsOlderControlPlane(_ *cluster, i *instance) string {
	if !i.isControlPlane() || !i.isReady() || i.isLeaving || i.version >= i.group.newestVersion {
		return ""
	}
	return fmt.Sprintf("%s runs Kubernetes %s after its zone has run %s", i.name, i.version, i.group.newestVersion)
}

func lacksEtcdData(c *cluster) string {
	for _, e := range c.etcd {
		if e.id > 1+c.operator.restores {
			return fmt.Sprintf("etcd %s was restored more often than the operator has confirmed", e.name)
		}

		for _, id := range e.used {
			if !slices.ContainsFunc(c.region.Volumes("Name"), func(v awssim.Volume) bool { return v.ID == id }) {
				return fmt.Sprintf("the volume %s of etcd %s was deleted", id, e.name)
			}
		}

		withData := slices.Collect(maps.Values(e.data))
		copies := slices.DeleteFunc(e.volumes(c), func(v awssim.Volume) bool { return !slices.Contains(withData, v.ID) })
		if len(copies) < majority && !c.operator.awaitsRestore() {
			return fmt.Sprintf("only %d of the volumes of etcd %s have its data", len(copies), e.name)
		}
	}
	return ""
}

func isUndrained(c *cluster, removed *instance) string {
	if !slices.Contains(c.kube.readyPods(), removed.ID) {
		return ""
	}
	return fmt.Sprintf("Quorate terminated %s with a ready pod of the application", removed.name)
}

// tookLastPod excuses the nodes from before a confirmed restore, as docs/concepts/how-quorate-works.md#during-a-fault does.
func tookLastPod(c *cluster, from *instance) string {
	if len(c.kube.readyPods()) > 0 || c.predatesRestore(from) {
		return ""
	}
	return "Quorate evicted the last ready pod of the application"
}

// isStillServing finds a node that loses its pods or its life while it still gets new pods or requests.
func isStillServing(c *cluster, i *instance) string {
	// A node that has joined since Quorate's observation was not known to work.
	if !i.works() || time.Since(i.joinedAt) < time.Minute {
		return ""
	}

	switch {
	case c.isPlannedControlPlaneReplacement(i) && !i.isDeregistered:
		return fmt.Sprintf("Quorate disrupted %s without deregistering it", i.name)
	case !i.isControlPlane() && !i.isCordoned && !i.isDisrupted:
		return fmt.Sprintf("Quorate disrupted %s without a cordon", i.name)
	}
	return ""
}

// cutsConnections finds a node that is terminated before its load balancer has let its clients finish.
func cutsConnections(c *cluster, removed *instance) string {
	isDrainedWorker := !removed.isControlPlane() && removed.works() && removed.isCordoned
	if !removed.hasDrainingConnections || !(isDrainedWorker || c.isPlannedControlPlaneReplacement(removed)) {
		return ""
	}
	return fmt.Sprintf("Quorate terminated %s while its connections were draining", removed.name)
}

func exceedsBudget(c *cluster, _ *instance) string {
	if c.kube.replicas-len(c.kube.readyPods()) <= c.kube.maxUnavailable {
		return ""
	}
	return "Quorate removed a pod against the application's disruption budget"
}

// exceedsWave is about an application without a budget. After a fault of workers, it may lack pods that no drain has taken.
func exceedsWave(c *cluster, _ *instance) string {
	k := c.kube
	waitsForRoom := slices.ContainsFunc(k.Pods(appNamespace), func(pod corev1.Pod) bool { return pod.Spec.NodeName == "" })
	missing := k.replicas - len(k.readyPods())
	if k.hasBudget || c.isExcused(faulted, "workers") || k.isJustEdited() || waitsForRoom || missing <= k.mostOnOneNode {
		return ""
	}
	return fmt.Sprintf("the application lacks %d pods, and no node had more than %d", missing, k.mostOnOneNode)
}

// spreadsDamage finds a rollout that goes on although the pods that it has evicted crash on its new nodes.
func spreadsDamage(c *cluster, taken *instance) string {
	isForBadTemplate := taken.group.Launches.Type == typeBadApp && taken.isOutdated() && taken.Type != typeBadApp && !taken.isServing()
	isKnown := c.hasBrokenApplication() && time.Since(c.kube.evictedAt) > reactionTime
	if !isForBadTemplate || !isKnown || !c.isPaced(taken.group) {
		return ""
	}
	return fmt.Sprintf("Quorate began to drain %s, although the pods that it had evicted do not run", taken.name)
}

// isPaced reports whether the group's rollingUpdate settings decide how many of its nodes are out. They do not in a scale-down
// or after a restore, and Quorate cannot know at once what others have just done to the group.
func (c *cluster) isPaced(g *group) bool {
	isSurprised := time.Since(g.disturbedAt) < time.Minute
	return !isControlPlane(g.name) && !isPool(g.name) && !c.isScalingDown(g) && !isSurprised && !c.isExcused(restoring, g.name)
}

func (c *cluster) isScalingDown(g *group) bool {
	return slices.ContainsFunc(c.operator.recentCommits(), func(recent *commit) bool { return recent.Groups[g.name].Max < g.size() })
}

func exceedsUnavailable(c *cluster, taken *instance) string {
	g := taken.group
	serving := c.count(g, (*instance).isServing)
	if taken.isServing() || !c.isPaced(g) || serving >= g.size()-c.operator.head().Unavailable {
		return ""
	}
	return fmt.Sprintf("Quorate cordoned %s, and only %d of %d nodes serve", taken.name, serving, g.size())
}

// spendsFailedSurge is [exceedsUnavailable] for a group whose desired capacity the autoscaler has lowered after a failed launch.
func spendsFailedSurge(c *cluster, taken *instance) string {
	g := taken.group
	if !g.isSurgeCanceled || taken.isServing() || c.isExcused(restoring, g.name) {
		return ""
	}

	needed := min(g.filledCapacity, g.Max)
	for _, recent := range c.operator.recentCommits() {
		needed = min(needed, recent.Groups[g.name].Max)
	}

	serving := c.count(g, (*instance).isServing)
	if serving >= needed-c.operator.head().Unavailable {
		return ""
	}
	return fmt.Sprintf("Quorate cordoned %s after its surge had failed to launch, and only %d of %d nodes serve", taken.name, serving, needed)
}

// isDraining reports whether a node counts against a batch and parallel-groups at the moment when another, or itself, is taken out.
func (c *cluster) isDraining(i, taken *instance) bool {
	return i.stays() && i.works() && i.isCordoned && (i == taken || !c.isEmpty(i))
}

// exceedsBatch is about scale-downs and deletions.
func exceedsBatch(c *cluster, taken *instance) string {
	g := taken.group
	want := c.operator.head()
	cordoned := c.count(g, func(i *instance) bool { return c.isDraining(i, taken) })
	if want.Groups[g.name].Max >= g.size() || cordoned <= want.Surge+want.Unavailable {
		return ""
	}
	return fmt.Sprintf("Quorate drains %d nodes of %s at once", cordoned, g.name)
}

// ignoresHalt lets remedies go on, which replace the nodes of a bad or a reverted template.
func ignoresHalt(c *cluster, taken *instance) string {
	o := c.operator
	halted := find(c.groups, func(g *group) bool { return g != taken.group && g.hasHalted() && !o.isGood(o.wanted(g)) })
	isOrdinary := taken.isOutdated() && taken.Template == taken.group.settled && taken.deadMember == ""
	if halted == nil || !isOrdinary || c.isExcused(restoring, taken.group.name) || !taken.takenOutAt.Equal(time.Now()) {
		return ""
	}
	return fmt.Sprintf("Quorate took %s out, although %s has halted", taken.name, halted.name)
}

func rollsBackEarly(c *cluster, g *group, from awssim.Template) string {
	if g.Tags[haltTag] == "" || from.Type != typeNoBoot || time.Since(g.firstHad[from]) >= readyWithin || c.operator.isDangling(from) {
		return ""
	}
	return fmt.Sprintf("Quorate rolled %s back before the time of its new template was up", g.name)
}

func skipsCanary(c *cluster, taken *instance) string {
	g := taken.group
	out := c.count(g, func(i *instance) bool { return i.stays() && i.works() && i.takenOutAt.After(g.switchedAt) })
	if g.proven[g.Launches] || out <= 1 || !c.isPaced(g) || g.disturbedAt.After(g.switchedAt) {
		return ""
	}
	return fmt.Sprintf("Quorate has taken %d nodes of %s out, and no node of its new template has worked", out, g.name)
}

func drainsTooManyGroups(c *cluster, taken *instance) string {
	turnOf := func(g *group) string {
		if c.sharesPace(g) {
			return "the groups that share a pace"
		}
		return g.name
	}

	draining := map[string]bool{}
	for _, i := range c.instances {
		if !i.isControlPlane() && c.isDraining(i, taken) && c.operator.isGood(i.Template) {
			draining[turnOf(i.group)] = true
		}
	}

	if !taken.isCordoned || c.isIdleSurge(taken) || !draining[turnOf(taken.group)] || len(draining) <= c.operator.head().parallelGroups() {
		return ""
	}
	return fmt.Sprintf("Quorate drains %v at once", slices.Sorted(maps.Keys(draining)))
}

// overtakesControlPlane finds workers, or the node of etcd's leader, that go before another control-plane node. It leaves out
// groups with faults, for which a new template may be a remedy.
func overtakesControlPlane(c *cluster, g *group, _ awssim.Template) string {
	o := c.operator
	isLeaderAtRest := c.count(g, c.etcd[0].isLedBy) > 0 && len(g.superseded) == 1 && !slices.ContainsFunc(c.instances, c.hasOutdatedVolume)
	isHeld := slices.ContainsFunc(o.recentCommits(), func(recent *commit) bool { return recent.Groups[g.name].Held })
	comesLater := !isControlPlane(g.name) || isLeaderAtRest
	if !comesLater || g.wasEmpty || isHeld || !c.hasNewTemplate(g) || c.isAffected(faulted, g) {
		return ""
	}

	// A group that grows gets its template at once, so that its new workers are not replaced again. Its old ones must still wait.
	if !isControlPlane(g.name) && g.Desired < o.head().Groups[g.name].Min {
		g.change.grewAhead = true
		return ""
	}
	return c.describeOvertaken(g)
}

// drainsAheadOfControlPlane is [overtakesControlPlane] for a group that got its template early, because it grew.
func drainsAheadOfControlPlane(c *cluster, taken *instance) string {
	g := taken.group
	isSurplus := c.count(g, (*instance).stays) > c.operator.head().Groups[g.name].Max
	if !g.change.grewAhead || !taken.isOutdated() || isSurplus || c.isAffected(faulted, g) {
		return ""
	}
	return c.describeOvertaken(g)
}

// describeOvertaken names a control-plane node that should have been replaced before the group rolls, or returns "".
func (c *cluster) describeOvertaken(g *group) string {
	o := c.operator

	// The two etcd clusters can have their leaders on two nodes, and one of those must go before the other.
	isPeer := func(i *instance) bool {
		return isControlPlane(g.name) && slices.ContainsFunc(c.etcd, func(e *etcdCluster) bool { return e.isLedBy(i) })
	}

	// Quorate is working on one of the commits that have the template.
	comesFirst := func(i *instance) bool {
		return i.isControlPlane() && i.group != g && i.stays() && !isPeer(i) && !slices.ContainsFunc(o.recentCommits(), func(recent *commit) bool {
			isDone := o.template(recent.spec, i.group.name) == i.Template || recent.Groups[i.group.name].Held
			return isDone && o.template(recent.spec, g.name) == g.Launches
		})
	}
	if outdated := find(c.instances, comesFirst); outdated != nil {
		return fmt.Sprintf("Quorate began to roll %s before it had replaced %s", g.name, outdated.name)
	}
	return ""
}

// replacesCurrentNode finds the termination of an up-to-date instance that works, or that still has time to boot. An old
// worker is left to the operator even if it has failed.
func replacesCurrentNode(c *cluster, removed *instance) string {
	o := c.operator
	g := removed.group
	isCurrent := removed.Template == g.Launches && removed.launchedAt.After(g.switchedAt) && o.isGood(g.Launches) && !removed.needsUpdate
	isOldWorker := !removed.isControlPlane() && removed.hasSettled
	isSound := (removed.works() || removed.isBooting() || isOldWorker) && removed.deadMember == ""
	if !isCurrent || !isSound || removed.wasOvertaken() || removed.hasForeignSetting || removed.hasRefusedTemplate {
		return ""
	}

	if removed.isControlPlane() && (c.hasOutdatedVolume(removed) || c.mayGiveUpQuorum()) {
		return ""
	}
	if !removed.isControlPlane() && (!c.isPaced(g) || removed.isSurplus || removed.endsSurge || (g.isShrinking && g.endsSurge) || c.isIdleSurge(removed)) {
		return ""
	}
	return fmt.Sprintf("Quorate terminated %s, which is up to date and needs no repair", removed.name)
}

func correctsReportedDrift(c *cluster, g *group, from awssim.Group) string {
	o := c.operator
	if o.head().Annotations["drift"] != "report" || from.Max == g.Max || o.asksToResize(g) {
		return ""
	}
	return fmt.Sprintf("Quorate corrected the maxSize of %s, although it may only report drift", g.name)
}

// undoesScaleUp finds a worker that goes because it exceeds a maxSize that no commit has changed.
func undoesScaleUp(c *cluster, removed *instance) string {
	g := removed.group
	wanted := c.operator.head().Groups[g.name].Max

	// The end of a surge lowers the capacity too.
	isScaleDown := g.isShrinking && !g.endsSurge && g.Desired >= wanted && c.countSurge(g) == 0
	if removed.isControlPlane() || c.operator.asksToResize(g) || !isScaleDown {
		return ""
	}
	return fmt.Sprintf("Quorate removed %s to correct drift, without a confirmation", removed.name)
}

func outrunsAPIServer(c *cluster, worker *instance) string {
	if worker.isControlPlane() || !worker.isReady() {
		return ""
	}

	for _, server := range c.instances {
		isOlder := slices.Index(versions, server.version) < slices.Index(versions, worker.version)
		if server.isControlPlane() && server.isReady() && server.stays() && isOlder {
			return fmt.Sprintf("%s runs Kubernetes %s, and the API server on %s runs %s", worker.name, worker.version, server.name, server.version)
		}
	}
	return ""
}

// isReplacement reports whether a working node goes for another one, and not for a scale-down or a restore.
func (c *cluster) isReplacement(removed *instance) bool {
	g := removed.group
	isSurplus := c.count(g, func(i *instance) bool { return i.stays() && i.works() }) >= c.operator.head().Groups[g.name].Max
	hasSuccessor := removed.Template != g.Launches && g.proven[g.Launches] // a surge also exceeds maxSize
	isScaleDown := isSurplus && !hasSuccessor
	isRestore := removed.isControlPlane() && c.isExcused(restoring, g.name)
	return removed.works() && !isScaleDown && !isRestore && !c.isIdleSurge(removed)
}

// breaksHold lets Quorate finish a node that it had taken out before, and remove the nodes of a bad template.
func breaksHold(c *cluster, removed *instance) string {
	if !c.isReplacement(removed) || !c.operator.isGood(removed.Template) {
		return ""
	}

	// The confirmation of a restore passes a freeze, also for the workers that the restore makes stale.
	// So do the revert of an unfinished rollout, and the end of a surge.
	g := removed.group
	isReverted := removed.Template != g.Launches && g.isRevert(g.Launches)
	began := cmp.Or(removed.takenOutAt, time.Now())
	forbids := func(head *commit) bool { return head.isStoppedAt(began) && head.isStoppedAt(began.Add(-time.Minute)) }
	if c.predatesRestore(removed) || isReverted || removed.endsSurge {
		forbids = (*commit).isPaused
	}

	// A new etcd volume needs a new node; see docs/reference/node-changes.md#held-nodes.
	holds := func(head *commit) bool { return head.Groups[g.name].Held && !head.replacesOneOf(removed.volumes) }

	switch {
	case c.operator.knew(began, forbids):
		return fmt.Sprintf("Quorate began to replace %s although a pause, a freeze, a window or a refusal forbids that", removed.name)
	case c.operator.knew(began, holds):
		return fmt.Sprintf("Quorate began to replace %s, whose group has drainAndTerminate: false", removed.name)
	}
	return ""
}

func cannotJoin(c *cluster, g *group) string {
	if _, matches := c.readNodeupConfig(g, g.userData); matches || g.Max == 0 {
		return ""
	}
	return fmt.Sprintf("the boot files of %s do not match the template that it launches", g.name)
}

func pinsGroup(_ *cluster, g *group) string {
	if g.Version == "$Latest" {
		return ""
	}
	return fmt.Sprintf("Quorate pinned %s to version %s", g.name, g.Version)
}

func repeatsWrite(_ *cluster, g *group) string {
	for request, count := range g.change.writes {
		if count > maxWrites {
			return fmt.Sprintf("Quorate sent the same write for %s %d times: %.120s", g.name, count, request)
		}
	}
	return ""
}

func servesMisreadTemplate(c *cluster, removed *instance) string {
	if !c.isReplacement(removed) || removed.group.Launches.RootGiB != misreadRootGiB {
		return ""
	}
	return fmt.Sprintf("Quorate replaced %s for a template that does not read back as written", removed.name)
}

func servesRefusedTemplate(c *cluster, removed *instance) string {
	if !c.isReplacement(removed) || removed.group.Launches.Type != typeRefused {
		return ""
	}
	return fmt.Sprintf("Quorate replaced %s for a template that AWS refuses", removed.name)
}

func repairsWorkingNode(c *cluster, removed *instance) string {
	if removed.ID != c.faults.cutOff || !c.isReplacement(removed) || c.isExcused(outageAccepted, "cp") {
		return ""
	}

	isOutdated := removed.Template != removed.group.Launches || removed.needsUpdate
	if isOutdated || removed.deadMember != "" || c.hasOutdatedVolume(removed) {
		return ""
	}
	return fmt.Sprintf("Quorate terminated %s, which works and is up to date, because it cannot reach it", removed.name)
}

// replacesAgain counts by template, which allows one replacement of each node, and one more for a rollback.
func replacesAgain(_ *cluster, removed *instance) string {
	g := removed.group
	count := g.change.removed[removed.Template]
	if count <= g.change.peak {
		return ""
	}
	return fmt.Sprintf("one change replaced %d nodes of the same template in %s, which never had more than %d", count, g.name, g.change.peak)
}

func risksSecondNode(_ *cluster, removed *instance) string {
	g := removed.group
	if g.change.risked <= 1 {
		return ""
	}
	return fmt.Sprintf("%s lost %d working nodes, and no node of its new template has worked", g.name, g.change.risked)
}

func rollsBackGoodTemplate(c *cluster, g *group, from awssim.Template) string {
	isWanted := c.operator.knew(time.Now(), func(head *commit) bool { return c.operator.template(head.spec, g.name) == from })
	hasOtherCause := c.isAffected(damaged, g) || c.isExcused(edited, g.name) || c.sharesHaltedEdit(g, from)
	if !isWanted || !c.operator.isGood(from) || hasOtherCause {
		return ""
	}
	return fmt.Sprintf("Quorate rolled %s back from a good template", g.name)
}

// sharesHaltedEdit reports whether a template of a group has an edit that the template of a halted group has too.
func (c *cluster) sharesHaltedEdit(g *group, t awssim.Template) bool {
	return c.sharesPace(g) && slices.ContainsFunc(c.groups, func(other *group) bool {
		failed := c.operator.wanted(other)
		sharesImage := t.Image != g.settled.Image && t.Image == failed.Image
		sharesBootFiles := t.UserData != g.settled.UserData && failed.UserData != other.settled.UserData
		return other != g && other.Tags[haltTag] != "" && (sharesImage || sharesBootFiles || (t.Type != g.settled.Type && t.Type == failed.Type))
	})
}

// rollsBackGoodNode is about the nodes of earlier commits. A node that has only just joined may not have been validated.
func rollsBackGoodNode(c *cluster, removed *instance) string {
	g := removed.group
	isRolledBack := g.Tags[haltTag] != "" && removed.Template != g.Launches
	if !isRolledBack || !c.isReplacement(removed) || !g.served[removed.Template] {
		return ""
	}

	if !c.operator.isGood(removed.Template) || removed.Template == c.operator.wanted(g) {
		return ""
	}
	return fmt.Sprintf("a rollback replaced %s, which works, and does not have the template that failed", removed.name)
}

func staysOutOfService(c *cluster, g *group) string {
	what := c.outOfService(g)
	if what == "" || !c.isAPIUp() {
		return ""
	}
	return fmt.Sprintf("%s, and nothing has moved since %s", what, c.format(c.changedAt()))
}

// outOfService names something of the group that could serve, and that Quorate keeps from it. A node whose own drain is
// stuck may stay cordoned; see docs/concepts/rolling-updates.md#backstops.
func (c *cluster) outOfService(g *group) string {
	if len(g.Suspended) > 0 {
		return fmt.Sprintf("%s has %v suspended", g.name, g.Suspended)
	}

	// A revert ends no halt during a pause, nor does a fix while it waits for staging.
	isHalted := g.hasHalted() || (g.Tags[haltTag] != "" && (!c.mayAct() || c.mayAwaitOthers()))
	isHalted = isHalted || (c.sharesPace(g) && c.isAnyGroupHalted())

	for _, i := range c.instances {
		switch {
		case i.group != g || !i.stays() || !i.works():
		case i.isCordoned && !c.kube.blocksDrain(i):
			return i.name + " is cordoned"
		case i.isDeregistered:
			return i.name + " is deregistered"
		case isHalted && crashesApplication(i.Type): // the taint keeps the application off; see docs/concepts/rolling-updates.md#health-checks
		case c.kube.tainted[i.ID] && !i.isCordoned && !c.predatesRestore(i):
			return i.name + " is tainted"
		}
	}
	return ""
}
