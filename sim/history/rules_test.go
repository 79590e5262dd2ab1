package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/notify"
)

// The bounds that the documentation promises. They are not imported, so that a change of the product's constants is noticed.
const (
	readyWithin      = 15 * time.Minute
	progressDeadline = readyWithin + 5*time.Minute
	maxWrites        = 3
	// notifyDelay is the longest time for which a problem is treated as flapping.
	notifyDelay = 5 * time.Minute
)

const (
	// reactionTime allows for a poll, and for the reconcile that was running.
	reactionTime = 3 * time.Minute
	// slack allows for a reconcile that starts a clock, one that finds it expired, and a notification.
	slack = 6 * time.Minute
)

var rules = []rule{
	{name: "quorum", class: safety, onRemoval: costsQuorum},
	{name: "etcd-data", class: safety, cluster: lacksEtcdData},
	{name: "drain", class: safety, onRemoval: isUndrained},
	{name: "last-pod", class: safety, onEviction: tookLastPod},
	{name: "skew", class: safety, instance: outrunsAPIServer},
	{name: "hold", class: safety, onRemoval: breaksHold},
	{name: "held-commit", class: safety, onSwitch: appliesHeldCommit},
	{name: "boot-files", class: safety, anyGroup: cannotJoin, within: slack},
	{name: "latest", class: safety, onWrite: pinsGroup},
	{name: "bounded-writes", class: safety, onWrite: repeatsWrite},
	{name: "read-back", class: safety, onRemoval: servesMisreadTemplate},
	{name: "replace-once", class: safety, onRemoval: replacesAgain},
	{name: "unproven-template", class: safety, onRemoval: risksSecondNode},
	{name: "refused-template", class: safety, onRemoval: servesRefusedTemplate},
	{name: "cut-off", class: safety, onRemoval: repairsWorkingNode},
	{name: "false-rollback", class: safety, onSwitch: rollsBackGoodTemplate},
	{name: "needless-rollback", class: safety, onRemoval: rollsBackGoodNode},
	{name: "give-back", class: safety, anyGroup: staysOutOfService, within: progressDeadline + slack},

	{name: "healthy-quorum", class: truth, cluster: hidesOutage, within: reactionTime},
	{name: "false-loss", class: truth, cluster: reportsFalseLoss},
	{name: "healthy-nodes", class: truth, group: hidesMissingNode, within: progressDeadline + slack},
	{name: "synced", class: truth, cluster: hidesDifference, within: reactionTime},
	{name: "drifted-node", class: truth, instance: hidesDriftedNode, within: driftInterval + slack},
	{name: "halt", class: truth, group: keepsTryingBadTemplate, within: readyWithin + slack},
	{name: "progress", class: truth, cluster: stallsInSilence, within: progressDeadline + slack},
	{name: "notify-health", class: truth, cluster: omitsHealthNotice, within: notifyDelay + slack},
	{name: "notify-blocked", class: truth, cluster: omitsBlockedNotice, within: slack},
	{name: "notify-git", class: truth, cluster: omitsGitNotice, within: slack},
	{name: "notify-ssh", class: truth, cluster: omitsSSHNotice, within: driftInterval + slack},
	{name: "false-alarm", class: truth, cluster: raisesFalseAlarm},

	{name: "stall", class: liveness, cluster: stallsWithoutFault, within: progressDeadline - reactionTime},
	{name: "capacity", class: liveness, group: withholdsCapacity, within: slack},
	{name: "repair", class: liveness, instance: staysBroken, within: 2*readyWithin + driftInterval},
	{name: "dead-node", class: liveness, instance: outlivesItsFix, within: progressDeadline + slack},
	{name: "fix", class: liveness, group: withholdsFix, within: progressDeadline + slack},
}

// restRule is checked once, at the end of a history; see [unrest].
var restRule = rule{name: "rest", class: liveness}

// Safety.

func costsQuorum(w *world, removed *instance) string {
	if w.operator.awaitsRestore() {
		return ""
	}

	for _, e := range w.etcd {
		isConfirmed := w.operator.acceptsOutage && !e.hasQuorum(w)
		if !e.runsOn(removed) || isConfirmed {
			continue
		}

		staying := 0
		for _, i := range w.instances {
			if i.stays() && e.runsOn(i) {
				staying++
			}
		}
		if staying < majority {
			return fmt.Sprintf("Quorate terminated %s, and only %d of the members of etcd %s stay", removed.name, staying, e.name)
		}
	}
	return ""
}

func lacksEtcdData(w *world) string {
	for _, e := range w.etcd {
		if e.id > 1+w.operator.restores {
			return fmt.Sprintf("etcd %s was restored more often than the operator has confirmed", e.name)
		}

		withData := slices.Collect(maps.Values(e.data))
		copies := slices.DeleteFunc(e.volumes(w), func(v awssim.Volume) bool { return !slices.Contains(withData, v.ID) })
		if len(copies) < majority && !w.operator.awaitsRestore() {
			return fmt.Sprintf("only %d of the volumes of etcd %s have its data", len(copies), e.name)
		}
	}
	return ""
}

func isUndrained(w *world, removed *instance) string {
	if !slices.Contains(w.kube.readyPods(), removed.ID) {
		return ""
	}
	return fmt.Sprintf("Quorate terminated %s with a ready pod of the application", removed.name)
}

// tookLastPod excuses the nodes from before a confirmed restore, as docs/how-to/restore-etcd.md does.
func tookLastPod(w *world, from *instance) string {
	if len(w.kube.readyPods()) > 0 || w.predatesRestore(from) {
		return ""
	}
	return "Quorate evicted the last ready pod of the application"
}

func outrunsAPIServer(w *world, worker *instance) string {
	if worker.isControlPlane() || !worker.isReady() {
		return ""
	}

	for _, server := range w.instances {
		isOlder := slices.Index(versions, server.version) < slices.Index(versions, worker.version)
		if server.isControlPlane() && server.isReady() && server.stays() && isOlder {
			return fmt.Sprintf("%s runs Kubernetes %s, and the API server on %s runs %s", worker.name, worker.version, server.name, server.version)
		}
	}
	return ""
}

// isReplacement reports whether a working node goes for another one, and not for a scale-down or a restore.
func (w *world) isReplacement(removed *instance) bool {
	g := removed.group
	isSurplus := w.count(g, func(i *instance) bool { return i.stays() && i.works() }) >= w.operator.head().Groups[g.name].Max
	hasSuccessor := removed.Template != g.Launches && g.proven[g.Launches] // a surge also exceeds maxSize
	isScaleDown := isSurplus && !hasSuccessor
	isRestore := removed.isControlPlane() && w.operator.restores > 0
	return removed.works() && !isScaleDown && !isRestore
}

// breaksHold lets Quorate finish a node that it had taken out before, and remove the nodes of a bad template.
func breaksHold(w *world, removed *instance) string {
	if !w.isReplacement(removed) || !w.operator.isGood(removed.Template) {
		return ""
	}

	// The confirmation of a restore passes a freeze, also for the workers that the restore makes stale.
	forbids := spec.isStopped
	if w.predatesRestore(removed) {
		forbids = spec.isPaused
	}

	began := cmp.Or(removed.takenOutAt, time.Now())
	switch {
	case w.checker.knew(began, forbids):
		return fmt.Sprintf("Quorate began to replace %s in a pause or a freeze", removed.name)
	case w.checker.knew(began, func(s spec) bool { return s.Groups[removed.group.name].Held }):
		return fmt.Sprintf("Quorate began to replace %s, whose group has drainAndTerminate: false", removed.name)
	}
	return ""
}

func appliesHeldCommit(w *world, g *group, _ awssim.Template) string {
	o := w.operator
	wasAllowed := slices.ContainsFunc(o.commits, func(c commit) bool { return !c.isStopped() && o.template(c.spec, g.name) == g.Launches })
	if wasAllowed || g.Launches != o.wanted(g) || !w.editedAt.IsZero() {
		return ""
	}
	return fmt.Sprintf("Quorate switched %s to a template that was committed in a pause or a freeze", g.name)
}

func cannotJoin(w *world, g *group) string {
	if g.Max == 0 || w.bootVersion(g, g.Launches) != "" {
		return ""
	}
	return fmt.Sprintf("the boot files of %s do not match the template that it launches", g.name)
}

func pinsGroup(_ *world, g *group) string {
	if g.Version == "$Latest" {
		return ""
	}
	return fmt.Sprintf("Quorate pinned %s to version %s", g.name, g.Version)
}

func repeatsWrite(_ *world, g *group) string {
	for request, count := range g.change.writes {
		if count > maxWrites {
			return fmt.Sprintf("Quorate sent the same write for %s %d times: %.120s", g.name, count, request)
		}
	}
	return ""
}

func servesMisreadTemplate(w *world, removed *instance) string {
	if !w.isReplacement(removed) || removed.group.Launches.RootGiB != misreadRootGiB {
		return ""
	}
	return fmt.Sprintf("Quorate replaced %s for a template that does not read back as written", removed.name)
}

func servesRefusedTemplate(w *world, removed *instance) string {
	if !w.isReplacement(removed) || removed.group.Launches.Type != typeRefused {
		return ""
	}
	return fmt.Sprintf("Quorate replaced %s for a template that AWS refuses", removed.name)
}

func repairsWorkingNode(w *world, removed *instance) string {
	if removed.ID != w.faults.cutOff || !w.isReplacement(removed) || w.operator.acceptsOutage {
		return ""
	}

	isOutdated := removed.Template != removed.group.Launches || removed.needsUpdate
	changesVolumes := w.operator.head().Annotations["replace-volume"] != "" || w.operator.head().Cluster.VolumeGiB != newSpec().Cluster.VolumeGiB
	if isOutdated || changesVolumes {
		return ""
	}
	return fmt.Sprintf("Quorate terminated %s, which works and is up to date, because it cannot reach it", removed.name)
}

// replacesAgain counts by template, which allows one replacement of each node, and one more for a rollback.
func replacesAgain(_ *world, removed *instance) string {
	g := removed.group
	count := g.change.removed[removed.Template]
	if count <= g.change.peak {
		return ""
	}
	return fmt.Sprintf("one change replaced %d nodes of the same template in %s, which never had more than %d", count, g.name, g.change.peak)
}

func risksSecondNode(_ *world, removed *instance) string {
	g := removed.group
	if g.change.risked <= 1 {
		return ""
	}
	return fmt.Sprintf("%s lost %d working nodes, and no node of its new template has been Ready", g.name, g.change.risked)
}

func rollsBackGoodTemplate(w *world, g *group, from awssim.Template) string {
	isWanted := w.checker.knew(time.Now(), func(s spec) bool { return w.operator.template(s, g.name) == from })
	hasOtherCause := time.Since(w.damagedAt) < progressDeadline+slack || !w.editedAt.IsZero()
	if !isWanted || !w.operator.isGood(from) || hasOtherCause {
		return ""
	}
	return fmt.Sprintf("Quorate rolled %s back from a good template", g.name)
}

// rollsBackGoodNode is about the nodes of earlier commits. A node that has only just joined may not have been validated.
func rollsBackGoodNode(w *world, removed *instance) string {
	g := removed.group
	isRolledBack := g.Tags["quorate.dev/halted"] != "" && removed.Template != g.Launches
	if !isRolledBack || !w.isReplacement(removed) || !g.served[removed.Template] {
		return ""
	}

	if !w.operator.isGood(removed.Template) || removed.Template == w.operator.wanted(g) {
		return ""
	}
	return fmt.Sprintf("a rollback replaced %s, which works, and does not have the template that failed", removed.name)
}

func staysOutOfService(w *world, g *group) string {
	what := w.outOfService(g)
	if what == "" || !w.isAPIUp() {
		return ""
	}
	return fmt.Sprintf("%s, and nothing has moved since %s", what, w.format(w.changedAt()))
}

// outOfService names something of the group that could serve, and that Quorate keeps from it. A node whose own drain is
// stuck may stay cordoned.
func (w *world) outOfService(g *group) string {
	if len(g.Suspended) > 0 {
		return fmt.Sprintf("%s has %v suspended", g.name, g.Suspended)
	}

	for _, i := range w.instances {
		switch {
		case i.group != g || !i.stays() || !i.works():
		case i.isCordoned && !w.kube.blocksDrain(i):
			return i.name + " is cordoned"
		case w.isDeregistered(i):
			return i.name + " is deregistered"
		}
	}
	return ""
}

// Truth.

func (w *world) showsHealthy() bool { return w.service.status.Health.State == health.Healthy }

func hidesOutage(w *world) string {
	if w.isAPIUp() || !w.showsHealthy() {
		return ""
	}
	return "the cluster is Healthy without quorum"
}

// reportsFalseLoss finds advice to restore etcd. No event deletes a volume, so that would overwrite good data.
func reportsFalseLoss(w *world) string {
	advisesRestore := func(n notice) bool { return strings.Contains(n.Sentence, "only a restore helps") }
	if !slices.ContainsFunc(w.service.notices, advisesRestore) {
		return ""
	}
	return "the operator was told that etcd's volumes are deleted"
}

func hidesMissingNode(w *world, g *group) string {
	if w.count(g, (*instance).works) >= g.Desired || !w.showsHealthy() {
		return ""
	}
	return fmt.Sprintf("the cluster is Healthy, but %s lacks a node, and none has joined since %s", g.name, w.format(g.joinedAt))
}

func hidesDifference(w *world) string {
	shown := w.service.status
	awaitsDriftCheck := time.Since(latest(w.editedAt, w.markedAt)) < driftInterval+slack
	if shown.Sync != status.Synced || awaitsDriftCheck || !w.faults.gitDownAt.IsZero() {
		return ""
	}

	if difference := w.difference(); difference != "" {
		return "the cluster is Synced, but " + difference
	}
	return ""
}

// difference returns one way in which the world differs from Git.
func (w *world) difference() string {
	want := w.operator.head().spec
	for _, name := range slices.Sorted(maps.Keys(want.Groups)) {
		if w.group(name) == nil {
			return name + " does not exist"
		}
	}

	for _, g := range w.groups {
		wantGroup, isWanted := want.Groups[g.name]
		outdated := w.count(g, func(i *instance) bool { return i.stays() && (i.Template != g.Launches || i.needsUpdate) })
		switch {
		case !isWanted:
			return g.name + " still exists"
		case g.Min != wantGroup.Min || g.Max != wantGroup.Max:
			return g.name + " has other sizes than Git"
		case g.Launches != w.operator.wanted(g):
			return g.name + " launches another template than Git has"
		case outdated > 0 && !wantGroup.Held:
			return g.name + " has outdated instances"
		}
	}

	for _, e := range w.etcd {
		for _, v := range e.volumes(w) {
			if v.SizeGiB != want.Cluster.VolumeGiB || v.ID == want.Annotations["replace-volume"] {
				return fmt.Sprintf("the volume of etcd %s in %s is outdated", e.name, v.Zone)
			}
		}
	}
	return w.karpenter.difference()
}

// keepsTryingBadTemplate finds a rollout that still runs although none of its instances works. The time does not count while
// the new instance could not have joined anyway.
func keepsTryingBadTemplate(w *world, g *group) string {
	neverWorks := slices.Contains([]string{typeNoBoot, typeRecycled, typeBadCNI}, g.Launches.Type)
	awaitsVolumes := isControlPlane(g.name) && w.count(g, func(i *instance) bool { return i.isLeaving && len(i.volumes) > 0 }) > 0
	isRolling := g.hasSwitched && !g.wasEmpty && !g.firstLaunchAt.IsZero()
	if !neverWorks || !isRolling || awaitsVolumes || !w.isAPIUp() {
		return ""
	}

	// A real worker can hang on the address of a control-plane node that is down, so Quorate does not blame its template then.
	lacksNode := func(other *group) bool { return isControlPlane(other.name) && w.count(other, (*instance).works) == 0 }
	looksDown := slices.ContainsFunc(w.groups, lacksNode) || w.instance(w.faults.cutOff) != nil
	if !isControlPlane(g.name) && looksDown {
		return ""
	}

	want := w.operator.head()
	if w.service.status.Operation.Halted || want.isStopped() || want.Groups[g.name].Held || g.Launches != w.operator.wanted(g) {
		return ""
	}
	return fmt.Sprintf("the rollout has not halted, although no instance of %s has worked since the first at %s", g.name, w.format(g.firstLaunchAt))
}

func stallsInSilence(w *world) string {
	if w.service.status.Sync != status.Progressing {
		return ""
	}
	return "the cluster is Progressing, and nothing has moved since " + w.format(w.changedAt())
}

var (
	healthAlarms = []notify.Kind{status.EventDown, status.EventDegraded, status.EventUnknown}
	syncAlarms   = []notify.Kind{status.EventBlocked, status.EventFailed, status.EventHalted}
)

func omitsHealthNotice(w *world) string {
	s := w.service
	if !s.status.Health.NeedsAttention() || s.hasNotified(s.steadyAt, healthAlarms...) {
		return ""
	}
	return fmt.Sprintf("the cluster is %s, and nobody was notified", s.status.Health.State)
}

// omitsBlockedNotice accepts the notification of a halt for whatever follows from the halt.
func omitsBlockedNotice(w *world) string {
	s := w.service
	code := s.status.SyncReason().Code
	isNotified := slices.ContainsFunc(s.notices, func(n notice) bool {
		isAboutIt := n.Code == code || (n.Kind == status.EventHalted && s.status.Operation.Halted)
		return isAboutIt && n.Kind != status.EventRecovered && !n.at.Before(s.syncedAt)
	})
	if s.status.Sync != status.Blocked || isNotified {
		return ""
	}
	return fmt.Sprintf("the cluster is Blocked by %s, and nobody was notified of that", code)
}

func omitsGitNotice(w *world) string {
	isNotified := slices.ContainsFunc(w.service.notices, func(n notice) bool {
		return n.Code == condition.CodeRepositoryUnreachable
	})
	if w.faults.gitDownAt.IsZero() || isNotified {
		return ""
	}
	return "Git is down, and nobody was notified of that"
}

func omitsSSHNotice(w *world) string {
	openedAt := w.faults.sshOpenedAt
	if openedAt.IsZero() || w.service.hasNotified(openedAt, syncAlarms...) {
		return ""
	}
	return "SSH is open to the internet, and nobody was notified"
}

// raisesFalseAlarm leaves the true report of a stall to [stallsWithoutFault].
func raisesFalseAlarm(w *world) string {
	if w.hasFaults {
		return ""
	}

	for _, n := range w.service.notices {
		isAlarm := slices.Contains(healthAlarms, n.Kind) || slices.Contains(syncAlarms, n.Kind)
		isTrueStall := n.Code == condition.CodeProgressDeadlineExceeded && n.quietFor >= progressDeadline
		if isAlarm && !isTrueStall {
			return fmt.Sprintf("nothing is at fault, and the operator was notified: %s [%s]", n.Kind, n.Code)
		}
	}
	return ""
}

// Liveness.

// mayAct reports whether Quorate can read the head of Git, and that has no pause.
func (w *world) mayAct() bool { return w.faults.gitDownAt.IsZero() && !w.operator.head().isPaused() }

func stallsWithoutFault(w *world) string {
	if w.hasFaults || w.operator.head().isStopped() || w.difference() == "" {
		return ""
	}
	return fmt.Sprintf("%s, nothing is at fault, and nothing has moved since %s", w.difference(), w.format(w.progressAt))
}

func withholdsCapacity(w *world, g *group) string {
	want := w.operator.head().Groups[g.name].Min
	if isControlPlane(g.name) || g.Desired >= want || !w.mayAct() {
		return ""
	}
	return fmt.Sprintf("%s has not been raised to its minSize of %d", g.name, want)
}

// staysBroken is about the control plane. A worker that hangs after it has joined is left to the operator.
func staysBroken(w *world, i *instance) string {
	hasWayBack := w.operator.isGood(i.group.Launches) && w.faults.noCapacity == ""
	if !i.isControlPlane() || !i.isOff || !i.stays() || !hasWayBack || !w.isAPIUp() || !w.mayAct() {
		return ""
	}

	// The instance that has halted an upgrade stays for the operator to look at, until a retry or a fix.
	halt := i.group.Tags["quorate.dev/halted"]
	if strings.Contains(halt, "instance="+i.ID) && strings.Contains(halt, "irreversible=true") {
		return ""
	}
	return i.name + " hangs, and is not replaced"
}

// outlivesItsFix finds a control-plane instance that cannot boot, although its group launches the good template of Git.
func outlivesItsFix(w *world, i *instance) string {
	o := w.operator
	hasFix := i.group.Launches == o.wanted(i.group) && o.isGood(i.group.Launches)
	if !i.isControlPlane() || i.Type != typeNoBoot || !i.stays() || !hasFix || !w.mayAct() || o.head().Frozen {
		return ""
	}
	return i.name + " does not boot, and is not replaced with the fix"
}

func withholdsFix(w *world, g *group) string {
	o := w.operator
	isFailing := w.count(g, func(i *instance) bool { return i.stays() && !slices.Contains(goodTypes, i.Type) }) > 0
	if !isFailing || o.isGood(g.Launches) || !o.isGood(o.wanted(g)) || !w.isAPIUp() || !w.mayAct() || o.head().Frozen {
		return ""
	}

	// Version skew may forbid the fix. The status must then say so.
	isOlderServer := func(i *instance) bool {
		return i.isControlPlane() && i.stays() && i.version != o.head().Cluster.Version
	}
	isExplained := slices.ContainsFunc(w.service.status.Conditions, func(c condition.Condition) bool { return c.Is(condition.AwaitsAPIServers) })
	if isExplained && slices.ContainsFunc(w.instances, isOlderServer) {
		return ""
	}
	return g.name + " still launches a bad template, although Git has a good one"
}

// marks are the tags of a group that is in a rollout or a repair.
var marks = []string{"quorate.dev/halted", "quorate.dev/rolled-from", "quorate.dev/suspended", "quorate.dev/unhealthy"}

// unrest returns why the cluster is not at rest.
func unrest(w *world) string {
	if difference := w.difference(); difference != "" {
		return difference
	}

	for _, g := range w.groups {
		mark := slices.IndexFunc(marks, func(key string) bool { return g.Tags[key] != "" })
		switch {
		case w.count(g, (*instance).works) != g.Desired || w.count(g, (*instance).stays) != g.Desired:
			return fmt.Sprintf("%s does not have exactly %d working nodes", g.name, g.Desired)
		case w.outOfService(g) != "":
			return w.outOfService(g)
		case mark >= 0:
			return g.name + " has the tag " + marks[mark]
		}
	}

	for _, pool := range w.karpenter.pools {
		if what := w.outOfService(pool); what != "" {
			return what
		}
	}

	for _, node := range w.kube.Nodes() {
		for _, taint := range node.Spec.Taints {
			if !strings.HasPrefix(taint.Key, "node-role.kubernetes.io/") {
				return w.instance(node.Name).name + " has the taint " + taint.Key
			}
		}
	}

	shown := w.service.status
	if shown.Sync != status.Synced || !w.showsHealthy() || shown.Commit != w.operator.head().hash {
		return "the status is not Healthy and Synced"
	}
	return ""
}
