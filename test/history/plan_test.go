package history

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// The rules in this file compare what happens to a cluster without faults with the first plan of each change. That is the one
// on whose word a reviewer merges.

// A plan is what the rules read of quorate plan --output json.
type plan struct {
	at time.Time
	// isForLabels means that only tags and labels have changed since the cluster was settled.
	isForLabels bool
	// promisesNoReplacement means that it says so in words.
	promisesNoReplacement bool

	Overview     struct{ Rows []planRow }
	Irreversible bool
	Changes      []plannedChange
	Rollout      struct{ Stages []plannedStage }
}

type planRow struct {
	Label string
	Lines []string
}

type plannedChange struct {
	Ref    topology.Ref
	Effect string
	Fields []struct{ Path string }
}

type plannedStage struct {
	Group     topology.Ref
	Instances []plannedInstance
	Added     int
}

type plannedInstance struct {
	ID string
}

// planLedger has the first plans since a cluster was last settled, and what has happened since then.
type planLedger struct {
	// isVoid means that a fault has happened since, which no plan could foresee.
	isVoid bool
	// request identifies what the last plan is for.
	request string
	plans   []plan
	// firstCommit is the index of the commit with which the cluster was settled.
	firstCommit int

	// removed are the working nodes that Quorate has terminated. Those of a reconcile are pending until it has shown its plan.
	removed, pending []*instance
	// resources are those of the last reconcile, and deleted the ones that have gone.
	resources, deleted []awssim.Item
	// version is that of the API servers at the start, and volumes has the size in GiB of each etcd volume by its ID.
	version string
	volumes map[string]int
}

// openLedger starts a new ledger. The cluster must be settled.
func (c *cluster) openLedger() {
	c.ledger = planLedger{
		firstCommit: len(c.operator.commits) - 1,
		resources:   c.listResources(),
		version:     c.newestAPIServer(),
		volumes:     c.listEtcdVolumes(),
	}
}

// recordPlan is called at the end of each reconcile. A change is requested by a commit, by marks on the nodes, or by a followed
// image.
func (c *cluster) recordPlan(planned planning.Planned) {
	ledger := &c.ledger
	ledger.isVoid = ledger.isVoid || c.hasFaults()
	if ledger.isVoid || !planned.Compared || ledger.version == "" {
		return
	}

	request := fmt.Sprint(planned.SpecDigest, c.markedAt, planned.At.After(c.markedAt), planned.Cluster.FollowedAMIs())
	if request != ledger.request {
		ledger.request = request
		ledger.plans = append(ledger.plans, c.readPlan(planned))
		c.checker.reached["first plan"]++
	}

	ledger.removed = append(ledger.removed, ledger.pending...)
	ledger.pending = nil

	remaining := c.listResources()
	for _, before := range ledger.resources {
		if !slices.ContainsFunc(remaining, func(now awssim.Item) bool { return now.ID == before.ID }) {
			ledger.deleted = append(ledger.deleted, before)
		}
	}
	ledger.resources = remaining
}

func (c *cluster) readPlan(planned planning.Planned) plan {
	var output bytes.Buffer
	c.must(render.JSON(&output, planned.Render()))

	read := plan{
		at:                    planned.At,
		isForLabels:           c.awaitsOnlyLabels(),
		promisesNoReplacement: strings.Contains(output.String(), "No node is replaced"),
	}
	c.must(json.Unmarshal(output.Bytes(), &read))
	return read
}

// closeLedger forgets the plans of a cluster that has settled, so that they excuse no later change.
func (c *cluster) closeLedger() {
	c.ledger.isVoid = c.ledger.isVoid || c.hasFaults()
	if c.ledger.isVoid && !c.hasFaults() && describeUnrest(c) == "" {
		c.openLedger()
	}

	hasEntries := slices.ContainsFunc(c.ledger.plans, func(p plan) bool { return len(p.Changes) > 0 })
	if hasEntries && c.isPlanDone() {
		c.openLedger()
		c.checker.reached["finished plan"]++
	}
}

func (c *cluster) isPlanDone() bool {
	return !c.ledger.isVoid && !c.hasFaults() && len(c.ledger.plans) > 0 && describeUnrest(c) == ""
}

// listResources leaves out the instances with their root volumes, and the snapshots, which expire.
func (c *cluster) listResources() []awssim.Item {
	return slices.DeleteFunc(c.region.Inventory(), func(item awssim.Item) bool {
		isOfInstance := item.Type == "instance" || (item.Type == "volume" && item.Tags[topology.TagGroup] != "")
		return item.Tags[topology.TagCluster] != c.name || isOfInstance || item.Type == "snapshot"
	})
}

func (c *cluster) listEtcdVolumes() map[string]int {
	sizes := map[string]int{}
	for _, volume := range c.region.Volumes("k8s.io/etcd/main") {
		if volume.Tags[topology.TagCluster] == c.name {
			sizes[volume.ID] = volume.SizeGiB
		}
	}
	return sizes
}

func (c *cluster) newestAPIServer() (version string) {
	for _, g := range c.groups {
		if isControlPlane(g.name) {
			version = max(version, g.newestVersion)
		}
	}
	return version
}

// announces reports whether the plan lists an instance. It cannot list one that its group launches later, but must count those that
// Quorate itself adds.
func (p plan) announces(i *instance) bool {
	if p.replacesMemberOn(i) {
		return strings.Contains(p.row("Replaces"), "control-plane node")
	}

	grownAt := i.group.grownAt
	isGrowth := grownAt.After(p.at) && !i.launchedAt.Before(grownAt) && i.launchedAt.Sub(grownAt) <= 2*tick && i.Template != i.group.Launches
	return slices.ContainsFunc(p.Rollout.Stages, func(stage plannedStage) bool {
		isListed := slices.ContainsFunc(stage.Instances, func(listed plannedInstance) bool { return listed.ID == i.ID })
		isLater := groupName(stage.Group.Name) == i.group.name && i.launchedAt.After(p.at)
		return isListed || (isLater && (stage.Added > 0 || !isGrowth))
	})
}

// scalesDownResized reports whether the plan sets the maxSize of a group that others have resized since. Which nodes are then
// surplus, no plan could know.
func (p plan) scalesDownResized(g *group) bool {
	return g.scaledAt.After(p.at.Add(-reactionTime)) && slices.ContainsFunc(p.Changes, func(change plannedChange) bool {
		return change.Ref.Name == g.Name && slices.Contains(change.Fields, struct{ Path string }{"max"})
	})
}

// replacesMemberOn reports whether the plan replaces a volume of the instance's etcd members, such as a.etcd-main of cp-a.
func (p plan) replacesMemberOn(i *instance) bool {
	return slices.ContainsFunc(p.Changes, func(change plannedChange) bool {
		member, _, isMember := strings.Cut(change.Ref.Name, ".etcd-")
		return change.Effect == "replace" && isMember && i.group.name == "cp-"+member
	})
}

// row returns the text of a row of the overview, or "".
func (p plan) row(label string) string {
	for _, row := range p.Overview.Rows {
		if row.Label == label {
			return strings.Join(row.Lines, " ")
		}
	}
	return ""
}

// deletes reports whether the plan deletes a resource. Its kinds have the names of AWS's types, but for the dashes.
func (p plan) deletes(item awssim.Item) bool {
	return slices.ContainsFunc(p.Changes, func(change plannedChange) bool {
		isSameKind := strings.ReplaceAll(string(change.Ref.Kind), "-", "") == strings.ReplaceAll(item.Type, "-", "")
		return change.Effect == "delete" && isSameKind && change.Ref.Name == item.Name
	})
}

// warnsOfRevert reports whether the plan says that a revert does not simply undo it.
func (p plan) warnsOfRevert() bool {
	advice := strings.ToLower(p.row("Rollback"))
	return advice != "" && !strings.Contains(advice, "revert the commit")
}

func misstatesNodes(c *cluster) string {
	plans := c.ledger.plans
	for _, i := range c.ledger.removed {
		if !slices.ContainsFunc(plans, func(p plan) bool { return p.announces(i) || p.scalesDownResized(i.group) }) {
			return "Quorate has terminated " + i.name + ", which the plan did not list"
		}
	}

	if !c.isPlanDone() {
		return ""
	}

	last := plans[len(plans)-1]
	kept := find(c.instances, func(i *instance) bool {
		wasToGo := i.launchedAt.Before(last.at) && last.announces(i)
		return wasToGo && i.stays()
	})
	if kept != nil && !last.scalesDownResized(kept.group) {
		return "the cluster is Synced with " + kept.name + ", which the plan was to replace"
	}
	return ""
}

// awaitsOnlyLabels reports whether the commits since the cluster was settled differ only in tags and labels, some node lacks them,
// and no node has another reason to go.
func (c *cluster) awaitsOnlyLabels() bool {
	commits := c.operator.commits[c.ledger.firstCommit:]
	differsOtherwise := func(later *commit) bool { return !later.withoutLabels().equals(commits[0].withoutLabels()) }
	mayGo := func(i *instance) bool { return !i.hasJoined || i.isOutdated() || i.needsUpdate }
	if slices.ContainsFunc(commits, differsOtherwise) || slices.ContainsFunc(c.instances, mayGo) {
		return false
	}

	// The plan is for one of the later commits, and its reconcile may have retagged some instances already.
	return slices.ContainsFunc(c.instances, func(i *instance) bool {
		leavesAlone := func(later *commit) bool { return later.labeling(i.group.name) == commits[0].labeling(i.group.name) }
		return len(commits) > 1 && !isPool(i.group.name) && !slices.ContainsFunc(commits[1:], leavesAlone)
	})
}

func misstatesInPlace(c *cluster) string {
	for _, p := range c.ledger.plans {
		if !p.isForLabels || len(p.Changes) == 0 {
			continue
		}

		if listed := find(c.instances, p.announces); listed != nil && listed.launchedAt.Before(p.at) {
			return "only tags and labels have changed, and the plan replaces " + listed.name
		}
		if !p.promisesNoReplacement {
			return "only tags and labels have changed, and the plan does not say that no node is replaced"
		}
	}
	return ""
}

func misstatesDeletions(c *cluster) string {
	plans := c.ledger.plans
	for _, item := range c.ledger.deleted {
		if !slices.ContainsFunc(plans, func(p plan) bool { return p.deletes(item) }) {
			return fmt.Sprintf("the %s %s is deleted, which the plan did not list", item.Type, item.Name)
		}
	}

	if !c.isPlanDone() {
		return ""
	}

	if at := slices.IndexFunc(c.ledger.resources, plans[len(plans)-1].deletes); at >= 0 {
		return "the cluster is Synced with " + c.ledger.resources[at].Name + ", which the plan was to delete"
	}
	return ""
}

func misstatesRollback(c *cluster) string {
	if c.ledger.isVoid || c.hasFaults() {
		return ""
	}

	ledger := c.ledger
	rulesOutRollback := func(p plan) bool { return p.Irreversible && p.warnsOfRevert() }
	if c.newestAPIServer() > ledger.version && !slices.ContainsFunc(ledger.plans, rulesOutRollback) {
		return "an API server runs a newer minor version, and the plan did not call that irreversible"
	}

	for id, size := range c.listEtcdVolumes() {
		if size != ledger.volumes[id] && !slices.ContainsFunc(ledger.plans, plan.warnsOfRevert) {
			return "an etcd volume is new or has grown, and the plan said that a revert undoes it"
		}
	}
	return ""
}
