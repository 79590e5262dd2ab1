package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/status"
)

func (c *cluster) showsHealthy() bool { return c.status.Health.State == health.Healthy }

// showsSynced leaves out the time in which Quorate cannot know what Git has.
func (c *cluster) showsSynced() bool {
	return c.status.Sync == status.Synced && c.outages.gitDownAt.IsZero()
}

// showsHead reports whether the status is for the cluster's present manifests. A commit that leaves them alone starts no reconcile.
func (c *cluster) showsHead() bool {
	o := c.operator
	shown := find(o.commits, func(earlier *commit) bool { return earlier.hash == c.status.Commit })
	return shown != nil && !shown.at.Before(o.committedAt) && shown.equals(o.head().spec)
}

func hidesOutage(c *cluster) string {
	if c.isAPIUp() || !c.showsHealthy() {
		return ""
	}
	return "the cluster is Healthy without quorum"
}

func hidesLastWorker(c *cluster) string {
	hasWorker := slices.ContainsFunc(c.instances, func(i *instance) bool { return !i.isControlPlane() && i.isReady() })
	if hasWorker || !c.showsHealthy() {
		return ""
	}
	return "the cluster is Healthy without a worker"
}

// reportsFalseLoss finds advice to restore etcd. No event deletes a volume, so that would overwrite good data.
func reportsFalseLoss(c *cluster) string {
	advisesRestore := func(n notice) bool { return strings.Contains(n.Sentence, "only a restore helps") }
	if !slices.ContainsFunc(c.notices, advisesRestore) {
		return ""
	}
	return "the operator was told that etcd's volumes are deleted"
}

func hidesMissingNode(c *cluster, g *group) string {
	if c.count(g, (*instance).works) >= g.size() || !c.showsHealthy() {
		return ""
	}
	return fmt.Sprintf("the cluster is Healthy, but %s lacks a node, and none has joined since %s", g.name, c.format(g.joinedAt))
}

// hasFailed reports whether a node that had settled has stopped working, or is out of Quorate's reach. A node that is starting
// or being replaced may still be given time.
func (c *cluster) hasFailed(i *instance) bool {
	isBroken := i.isOff || i.deadMember != "" || i.ID == c.faults.cutOff
	isSettled := i.hasJoined && (i.launchedAt.Before(c.began) || time.Since(i.launchedAt) > readyWithin)
	return isBroken && isSettled && i.stays() && i.takenOutAt.IsZero() && !i.isDisrupted
}

func hidesFailedNode(c *cluster, i *instance) string {
	if !c.hasFailed(i) || !c.showsHealthy() {
		return ""
	}
	return "the cluster is Healthy, but " + i.name + " has failed"
}

// hasBrokenApplication reports whether the application has been short of pods since Quorate evicted one.
func (c *cluster) hasBrokenApplication() bool {
	return c.kube.evictedAt.After(c.kube.completeAt) && !c.ignoresApplication()
}

func (c *cluster) ignoresApplication() bool {
	ignored := c.operator.head().Annotations["ignore-health"]
	return strings.Contains(ignored, appNamespace+"/"+appName) || strings.Contains(ignored, appNamespace+"/Deployment/"+appName)
}

func hidesBrokenApplication(c *cluster) string {
	if !c.hasBrokenApplication() || !c.showsHealthy() {
		return ""
	}
	return "the cluster is Healthy, but the application has not recovered from the eviction at " + c.format(c.kube.evictedAt)
}

// hidesDeadTemplate finds a group whose instances never join, also if each is removed before its time is up.
func hidesDeadTemplate(c *cluster, g *group) string {
	neverJoins := g.Launches.Type == typeNoBoot || g.Launches.Type == typeRecycled
	if !neverJoins || g.firstLaunchAt.IsZero() || g.demandAt.IsZero() || !c.showsHealthy() {
		return ""
	}
	return fmt.Sprintf("the cluster is Healthy, but no instance of %s has joined since %s", g.name, c.format(g.firstLaunchAt))
}

// waitsInSilence finds a wait that will not end by itself. Waits for other clusters have [waitsInCircle].
func waitsInSilence(c *cluster) string {
	hasEnd := c.operator.head().isStopped() || c.status.SyncReason().Until.After(time.Now())
	if c.status.Sync != status.Waiting || hasEnd || c.mayAwaitOthers() || c.status.Health.NeedsAttention() {
		return ""
	}
	return "the cluster is Waiting for nothing that will end, and nothing has moved since " + c.format(c.changedAt())
}

func hidesDifference(c *cluster) string {
	if !c.showsSynced() {
		return ""
	}

	mustKnow := func(g *group) bool { return !c.isExcused(unnoticed, g.name) && !c.isUnmanaged(g) }
	if difference := cmp.Or(c.clusterDifference(), c.differenceIn(mustKnow)); difference != "" {
		return "the cluster is Synced, but " + difference
	}
	return ""
}

// isUnmanaged reports whether Quorate has reported a deleted group as not its own, because it has lost its records.
func (c *cluster) isUnmanaged(g *group) bool {
	_, isWanted := c.operator.head().Groups[g.name]
	isReported := slices.ContainsFunc(c.notices, func(n notice) bool { return n.Code == condition.CodeUnmanagedGroup })
	return !isWanted && isReported && c.lostAt(records...).After(c.operator.commits[g.settledCommit].at)
}

// difference returns one way in which the world differs from Git.
func (c *cluster) difference() string {
	return cmp.Or(c.clusterDifference(), c.differenceIn(func(*group) bool { return true }))
}

// clusterDifference is the part of [cluster.difference] that belongs to no existing group.
func (c *cluster) clusterDifference() string {
	want := c.operator.head().spec
	if want.isRefused() {
		return "its manifests are refused"
	}

	for _, name := range slices.Sorted(maps.Keys(want.Groups)) {
		if c.group(name) == nil {
			return name + " does not exist"
		}
	}
	return ""
}

// differenceIn is the part of [cluster.difference] that belongs to some groups.
func (c *cluster) differenceIn(includes func(*group) bool) string {
	want := c.operator.head().spec
	for _, g := range c.groups {
		if !includes(g) {
			continue
		}

		wantGroup, isWanted := want.Groups[g.name]
		outdated := c.count(g, func(i *instance) bool { return i.stays() && (i.Template != g.Launches || i.needsUpdate) })
		keepsSurge := wantGroup.Held && g.isMaxRaised
		switch {
		case !isWanted:
			return g.name + " still exists"
		case g.Min != wantGroup.Min || (g.Max != wantGroup.Max && !keepsSurge):
			return g.name + " has other sizes than Git"
		case g.Launches != c.operator.wanted(g):
			return g.name + " launches another template than Git has"
		case outdated > 0 && !wantGroup.Held:
			return g.name + " has outdated instances"
		}
	}

	if difference := c.labelDifference(includes); difference != "" {
		return difference
	}

	for _, e := range c.etcd {
		for _, v := range e.volumes(c) {
			isOutdated := v.SizeGiB != want.Cluster.VolumeGiB || v.ID == want.Annotations["replace-volume"]
			if isOutdated && includes(c.group("cp-"+strings.TrimPrefix(v.Zone, regionName))) {
				return fmt.Sprintf("the volume of etcd %s in %s is outdated", e.name, v.Zone)
			}
		}
	}
	return c.karpenter.difference(includes)
}

// keepsTryingBadTemplate finds a rollout that still runs although none of its instances works. The time does not count while
// the new instance could not have joined anyway.
func keepsTryingBadTemplate(c *cluster, g *group) string {
	neverWorks := slices.Contains([]string{typeNoBoot, typeRecycled, typeBadCNI}, g.Launches.Type)
	awaitsVolumes := isControlPlane(g.name) && c.count(g, func(i *instance) bool { return i.isLeaving && len(i.volumes) > 0 }) > 0
	isRolling := g.hasSwitched && !g.wasEmpty && !g.firstLaunchAt.IsZero()
	if !neverWorks || !isRolling || awaitsVolumes || !c.isAPIUp() {
		return ""
	}

	// A real worker can hang on the address of a control-plane node that is down, so Quorate does not blame its template then.
	isWhole := func(i *instance) bool { return i.works() && i.deadMember == "" }
	lacksNode := func(other *group) bool { return isControlPlane(other.name) && c.count(other, isWhole) == 0 }
	looksDown := slices.ContainsFunc(c.groups, lacksNode) || c.instance(c.faults.cutOff) != nil
	if !isControlPlane(g.name) && looksDown {
		return ""
	}

	// A version that another client has written is drift, which Quorate may only be allowed to report.
	if c.isExcused(edited, g.name) && c.status.Sync == status.Blocked {
		return ""
	}

	want := c.operator.head()
	if c.status.Operation.Halted || want.isStopped() || c.mayAwaitOthers() || want.Groups[g.name].Held || g.Launches != c.operator.wanted(g) {
		return ""
	}
	return fmt.Sprintf("the rollout has not halted, although no instance of %s has worked since the first at %s", g.name, c.format(g.firstLaunchAt))
}

func stallsInSilence(c *cluster) string {
	if c.status.Sync != status.Progressing {
		return ""
	}
	return "the cluster is Progressing, and nothing has moved since " + c.format(c.changedAt())
}
