package history

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

// A cluster is one kops cluster of the world, with the record of what has happened to it.
type cluster struct {
	*world
	outputs
	name string

	etcd      []*etcdCluster
	kube      *kubernetes
	karpenter *karpenter
	operator  *operator
	balancers []*balancer
	// hasLostTargets is the result of findLostTargets when the cluster last was not Synced.
	hasLostTargets bool
	ledger         planLedger
	imageRecord    imageRecord
	keys           keyring
	outcomes       outcomes
	denial         denial

	// groups and instances are in the order in which they appeared. Terminated instances are left out.
	groups []*group
	// deletedGroups were deleted in the console, and have not returned. isRuleDeleted is the same for a security group rule.
	deletedGroups []*group
	isRuleDeleted bool
	instances     []*instance
	departures    nodeCounts
	hasEverHalted bool
	byID          map[string]*instance
	launches      map[string]int // by group
	// bootTime is the time from a launch until nodeup reads the boot files.
	bootTime time.Duration

	hasAutoscaler bool
	faults        faults
	// excuses has the time at which the effect of each was last seen.
	excuses map[excuse]time.Time
	// problems has the latest period of each [cause], by its name.
	problems map[string]period

	// progressAt is when a node last joined or was terminated or retagged by Quorate, a pod was evicted, or a group switched templates.
	progressAt time.Time
	// markedAt is when nodes were last annotated with needs-update.
	markedAt time.Time
	// settledAt is when it last matched Git, and was shown as Healthy and Synced. unsettledAt is when it last was not.
	settledAt, unsettledAt time.Time
	// begunAt is when a group first got a new template of the present manifests. It is zero again once the change is stopped.
	begunAt time.Time
	// begunCommit is the index of the newest commit that has brought one of those templates.
	begunCommit int
	// hasSlot means that its present change has begun, and counts against atOnce even while it is stopped.
	hasSlot bool
}

// faults are the lasting faults of a cluster. The zero value has none.
type faults struct {
	noCapacity string // the target whose groups cannot launch
	fullZone   string // the zone in which no worker can launch
	cutOff     string // the ID of the instance whose etcd members Quorate cannot reach
	// openPort is the port of the control plane that is open to the internet, or zero.
	openPort int32

	// rival, unless it is nil, is what another tool writes to a launch template rivalDelay after each write of Quorate.
	rival      *ec2types.RequestLaunchTemplateData
	rivalDelay time.Duration
	// keepsMarking is the target whose new nodes get needs-update again and again.
	keepsMarking string
	// reclaimEvery is how often EC2 takes a worker back, and reclaimedAt is when it last did.
	reclaimEvery time.Duration
	reclaimedAt  time.Time
}

func (f faults) lacksCapacity(group, zone string) bool {
	return selects(f.noCapacity, group) || (zone == f.fullZone && !isControlPlane(group))
}

func newCluster(w *world, name string) *cluster {
	c := &cluster{
		world:    w,
		name:     name,
		etcd:     []*etcdCluster{{name: "main", device: "/dev/xvdu"}, {name: "events", device: "/dev/xvdv"}},
		byID:     map[string]*instance{},
		launches: map[string]int{},
		bootTime: shortBoot,
		excuses:  map[excuse]time.Time{},
		problems: map[string]period{},
	}
	c.kube = newKubernetes(c)
	c.karpenter = &karpenter{cluster: c}
	c.operator = &operator{cluster: c}
	return c
}

func (c *cluster) configBase() string { return "s3://" + stateBucket + "/" + c.name }

// label is the prefix of the cluster's lines in a trace. It is empty if there is no other cluster.
func (c *cluster) label() string {
	if len(c.clusters) == 1 {
		return ""
	}
	return strings.TrimSuffix(c.name, domain) + ": "
}

// logf adds a line about the cluster to the trace.
func (c *cluster) logf(format string, args ...any) { c.world.logf(c.label()+format, args...) }

// run moves the cluster by one tick.
func (c *cluster) run() {
	for _, i := range slices.Clone(c.instances) {
		c.runSoftware(i)
		c.removeIfUnregistered(i)
	}
	for _, e := range c.etcd {
		e.manage(c)
	}
	c.kube.RunControllers()
	c.karpenter.run()
	c.observeDenial()
	c.runBalancers()
	c.runVolumes()
	c.runOthers()
	c.recordStates()
}

// recordStates notes the passing states that the rules ask about later.
func (c *cluster) recordStates() {
	c.expireExcuses()
	c.excuseLastingFaults()
	c.excuseBadManifests()

	if len(c.kube.readyPods()) == c.kube.replicas {
		c.kube.completeAt = time.Now()
	}
	c.recordFullestNode()
	c.recordOutcomes()
	if c.operator.head().isStopped() {
		c.begunAt = time.Time{}
	}
	if staging := c.clusterOf(stagingName); staging != nil && staging != c && staging.hasFaults() {
		c.hasSlot = false // it may have to wait for staging again
	}

	c.recordRunningImages()
	c.recordProblems()
	c.recordPermissions()
}

// changedAt is the time of the last progress, or of the last commit that may start the deadlines again.
func (c *cluster) changedAt() time.Time { return latest(c.progressAt, c.operator.requestedAt) }

// A group is an Auto Scaling group or a node pool, with what the rules remember about it.
type group struct {
	awssim.Group
	surge
	name string // of the instance group
	// userData is that of the template that it launches. Launches and Latest lack the labels.
	userData string
	// userDataAt is when that last changed.
	userDataAt time.Time
	// permittedLabels has the tags and labels that Quorate may give its instances; see [cluster.recordPermissions].
	permittedLabels map[labeling]bool

	// firstLaunchAt is when it first launched an instance of its present template, or zero.
	firstLaunchAt time.Time
	// joinedAt is when one of its nodes last began to work.
	joinedAt time.Time
	// proven has the templates of which a node has worked.
	proven map[awssim.Template]bool
	// served has the templates that had a node which had worked for a while when the group left them.
	served map[awssim.Template]bool
	// firstHad has every template that it has had since it was settled, with the time at which it first got it.
	firstHad map[awssim.Template]time.Time
	// permitted has the templates that Quorate may give it; see [cluster.recordPermissions].
	permitted map[awssim.Template]bool
	// settled is the template that it had when the cluster was last Synced, and all its nodes had that template.
	settled awssim.Template
	// settledCommit is the index of the commit that it had then. sizedCommit is that of the last one whose maxSize it has kept.
	settledCommit, sizedCommit int
	// finished is like settled, but may be a bad template whose damage has not shown yet.
	finished awssim.Template
	// superseded has the templates that it has had since then, before its present one.
	superseded []awssim.Template
	// switchedAt is when it got its present template, and switchedBy is who wrote that.
	switchedAt time.Time
	switchedBy actor
	// writtenAt is when Quorate last wrote its launch template, until [faults.rival] has answered.
	writtenAt time.Time
	// replacedAt is when Quorate last terminated one of its outdated instances.
	replacedAt time.Time
	// disturbedAt is when its capacity last changed, or the world took or damaged one of its instances.
	disturbedAt time.Time
	// scaledAt is when someone other than Quorate last changed its capacity.
	scaledAt time.Time
	// demandAt is set while pods wait for one more node. It is when the autoscaler last had an instance for them.
	demandAt time.Time
	// launchFailedAt is when a launch first failed, until one succeeds or the autoscaler gives up.
	launchFailedAt time.Time
	// isSurgeCanceled means that the autoscaler gave up while it had a surge, and nothing has been launched since.
	isSurgeCanceled bool
	// filledCapacity is the last desired capacity that it reached before that.
	filledCapacity int
	// hasIngress means that it is attached to [cluster.ingress].
	hasIngress bool
	// isShrunkByOthers means that someone other than Quorate has left it with too many instances, or with unbalanced zones.
	isShrunkByOthers bool
	// newestVersion is the newest version of Kubernetes that one of its nodes has run.
	newestVersion string
	// hasSwitched means that it had another template before, and wasEmpty that it had no instance at the last switch, or has
	// been scaled to zero since.
	hasSwitched, wasEmpty bool
	// isShrinking means that Quorate has lowered its capacity, so that Auto Scaling's next terminations are Quorate's.
	isShrinking bool
	// grownAt is when Quorate last raised its minimum size, while no rule held the commit back.
	grownAt time.Time
	// endsSurge means that the last time, that only took back what Quorate had added.
	endsSurge bool
	// triesLabels means that the template that Quorate has last taken from Git came with other node labels.
	triesLabels bool
	// hasForeignSetting means that its template has a setting of another tool, which Launches does not show.
	hasForeignSetting bool
	// wasMarked means that its nodes have been marked for replacement, or have expired.
	wasMarked bool
	// hasHook means that a lifecycle hook delays its terminations.
	hasHook bool
	// forbidsDisruption means that a node pool has a disruption budget of zero.
	forbidsDisruption bool
	// keepsDrifted means that it has such a budget for drift.
	keepsDrifted bool

	change change
	// trials has the application's trial on each template that the group has got since it was settled.
	trials []*trial
}

func newGroup(name string) *group {
	return &group{
		name:      name,
		proven:    map[awssim.Template]bool{},
		served:    map[awssim.Template]bool{},
		firstHad:  map[awssim.Template]time.Time{},
		permitted: map[awssim.Template]bool{},
		change:    newChange(),

		permittedLabels: map[labeling]bool{},
	}
}

// A change is the time in which the operator asks nothing new of a group's nodes; see [operator.beginsChange]. The backstops bound
// what it may cost.
type change struct {
	beganAt time.Time
	// haltedAt is when the group halted with the change's template, or zero. Quorate cannot take that back.
	haltedAt time.Time
	// grewAhead is set if the group got the template before its turn, because a commit raised its minSize.
	grewAhead bool
	// peak is the largest number of instances that the group had.
	peak int
	// removed counts the working nodes that Quorate took out, by their template.
	removed map[awssim.Template]int
	// risked counts those that it took out for an unproven template.
	risked int
	// writes counts equal requests.
	writes map[string]int
	// interferences counts how often others have made the nodes outdated again; see [change.interfere].
	interferences int
}

func newChange() change {
	return change{beganAt: time.Now(), removed: map[awssim.Template]int{}, writes: map[string]int{}}
}

// interfere lets Quorate replace the nodes once more, because somebody else has marked them or written their template. That is
// drift, so it is corrected only twice. It never lets Quorate risk another node.
func (ch *change) interfere() {
	ch.interferences++
	if ch.interferences <= maxCorrections {
		ch.allowRound()
	}
}

// allowRound lets Quorate replace each node once more. It ends no halt, and lets an unproven template cost no other node.
func (ch *change) allowRound() {
	clear(ch.removed)
	clear(ch.writes)
}

func (c *cluster) observeGroup(seen awssim.Group, by actor) {
	userData := seen.Launches.UserData
	seen.Launches = c.service.kops.withoutLabels(seen.Launches)
	seen.Latest = c.service.kops.withoutLabels(seen.Latest)

	c.recordNewImage(seen, by)

	name := groupName(seen.Name)
	g := c.group(name)
	if g == nil {
		g = c.recallGroup(name)
		g.Group = seen
		c.groups = append(c.groups, g)
	}

	before := g.Group
	g.Group = seen

	if userData != g.userData {
		g.userData = userData
		g.userDataAt = time.Now()
	}
	if from := readLabeling(before.LaunchTags); from != readLabeling(seen.LaunchTags) {
		c.recordRelabeledTemplate(g, from, by)
	}
	wasRaised := g.raised
	isForSurge := c.recordSurge(g, before, by)
	if seen.Desired != before.Desired {
		c.logf("%s sets the capacity of %s to %d", by, name, seen.Desired)
		g.isShrinking = by == byQuorate && seen.Desired < before.Desired
		g.endsSurge = g.isShrinking && wasRaised > 0
		if !isForSurge && !g.endsSurge {
			g.disturbedAt = time.Now()
		}
		if by == byWorld {
			g.scaledAt = time.Now()
		}
	}
	if by == byQuorate && seen.Min > before.Min && c.mustApply() {
		g.grownAt = time.Now()
	}
	if by == byQuorate && !isForSurge && (seen.Min != before.Min || seen.Max != before.Max) {
		c.recordOwnWrite()
		c.checker.onResize(c, g, before)
	}
	if seen.Tags[haltTag] != "" && before.Tags[haltTag] == "" {
		c.recordHalt(g)
	}
	if seen.Tags[topology.TagUnhealthy] != "" && before.Tags[topology.TagUnhealthy] == "" {
		c.progressAt = time.Now() // a node's time to recover has begun; see docs/concepts/rolling-updates.md#backstops
	}
	if seen.Launches != before.Launches {
		c.logf("%s switches %s to a new template (%s)", by, name, seen.Launches.Type)
		g.served[before.Launches] = c.count(g, func(i *instance) bool {
			return i.Template == before.Launches && i.stays() && i.works() && time.Since(i.joinedAt) > reactionTime
		}) > 0
		g.hasSwitched = true
		g.wasEmpty = c.count(g, (*instance).stays) == 0
		g.firstLaunchAt = time.Time{}
		g.switchedAt = time.Now()
		g.switchedBy = by
		g.superseded = append(g.superseded, before.Launches)
		c.progressAt = time.Now()
		if by == byQuorate {
			c.recordSwitch(g, before.Launches)
		}
	}
	g.firstHad[g.Launches] = cmp.Or(g.firstHad[g.Launches], time.Now())
}

func (c *cluster) observeInstance(seen awssim.Instance, by actor) {
	i := c.instance(seen.ID)
	if i == nil {
		if seen.State != "terminated" {
			c.addInstance(seen)
		}
		return
	}

	isEnding := seen.State == "shutting-down" || strings.HasPrefix(i.group.Lifecycles[i.ID], "Terminating")
	if isEnding && i.stays() {
		if i.group.isShrinking {
			by = byQuorate
		}
		if i.isScaledIn() {
			c.checker.onScaleIn(c, i)
		}
		c.recordRemoval(i, by)
	}

	wasLabeled := readLabeling(i.Tags)
	seen.Template = i.Template
	i.Instance = seen
	if readLabeling(i.Tags) != wasLabeled && by == byQuorate {
		c.recordOwnWrite()
		c.recordRetagging(i)
	}

	if seen.State != "pending" && seen.State != "running" {
		c.powerOff(i)
	}
	if seen.State == "terminated" {
		c.kube.DeleteNode(i.ID)
		delete(c.byID, i.ID)
	}
}

func (c *cluster) addInstance(seen awssim.Instance) {
	g := c.group(seen.Tags[topology.TagGroup])
	if g.firstLaunchAt.IsZero() {
		g.firstLaunchAt = time.Now()
	}

	g.launchFailedAt = time.Time{}
	g.isSurgeCanceled = false

	c.launches[g.name]++
	i := &instance{
		Instance:     seen,
		name:         fmt.Sprintf("%s/%d", g.name, c.launches[g.name]),
		group:        g,
		launchedAt:   time.Now(),
		userData:     seen.Template.UserData,
		parts:        c.region.LaunchedWith(seen.ID),
		launchedWith: readLabeling(seen.Tags),
		volumes:      map[string]string{},

		volumeGiB:          c.smallestVolumeIn(seen.Zone),
		hasForeignSetting:  g.hasForeignSetting,
		hasRefusedTemplate: g.Version == "$Latest" && g.Latest.Type == typeRefused,
	}
	i.Template = c.service.kops.withoutLabels(seen.Template)
	c.addForeignTags(i)

	c.instances = append(c.instances, i)
	c.byID[i.ID] = i
	c.logf("%s launches as %s (%s, %s)", i.name, i.ID, i.Type, i.Zone)
	c.reach("launch")
}

// observeTakeOuts notes which instances are cordoned, deregistered or detached.
func (c *cluster) observeTakeOuts(by actor) {
	for _, i := range c.instances {
		if i.isLeaving {
			continue
		}

		wasServing := i.isServing()
		i.isDeregistered = (i.isControlPlane() && !c.region.Registered(i.ID)) || c.hasLeftIngress(i)
		i.hasDrainingConnections = c.region.Draining(i.ID)
		i.isCordoned = c.kube.cordoned[i.ID]
		if !i.isCordoned && !i.isDeregistered && !i.isDetached() {
			i.takenOutAt = time.Time{}
			i.isSurplus = false
			i.endsSurge = false
			continue
		}

		if i.isDeregistered && i.group.hasIngress {
			i.leftIngressAt = time.Now()
		}

		isNew := i.takenOutAt.IsZero() || (wasServing && !i.isServing())
		i.takenOutAt = cmp.Or(i.takenOutAt, time.Now())
		if isNew && by == byQuorate && i.works() {
			c.logf("Quorate takes %s out (detached %t, serving %t)", i.name, i.isDetached(), i.isServing())
			i.group.takenOutAt = time.Now()
			i.isSurplus = c.isScalingDown(i.group)
			i.endsSurge = c.isLeftOfSurge(i) || c.isIdleSurge(i)
			c.recordLeavingTarget(i)
			c.recordDisruption()
			c.checker.onTakeOut(c, i)
			c.reach("take-out")

			if i.isCordoned && c.count(i.group, func(other *instance) bool { return other.stays() && other.isCordoned }) > 1 {
				c.checker.reached["parallel drain"]++
			}
		}
	}
}

// recordSwitch is called when Quorate has given a group another template.
func (c *cluster) recordSwitch(g *group, from awssim.Template) {
	// The commit may be newer than the last tick. Staging comes first, because the others depend on it.
	for _, each := range slices.Backward(c.clusters) {
		each.recordPermissions()
	}
	c.recordOwnWrite()
	c.checker.onSwitch(c, g, from)
	c.reach("switch")

	o := c.operator
	if g.Launches == o.wanted(g) {
		g.triesLabels = readLabeling(g.LaunchTags).Labels != o.commits[g.settledCommit].Groups[g.name].Labels
	}

	// While Quorate may still be working on an earlier commit with this template, it is unknown which one has begun.
	isAmbiguous := slices.ContainsFunc(o.recentCommits(), func(recent *commit) bool {
		return o.template(recent.spec, g.name) == g.Launches && !recent.equals(o.head().spec)
	})
	if c.hasNewTemplate(g) && !isAmbiguous {
		brought := len(o.commits) - 1
		for brought > 0 && o.template(o.commits[brought-1].spec, g.name) == g.Launches {
			brought--
		}
		c.begunCommit = max(c.begunCommit, brought)
		c.begunAt = cmp.Or(c.begunAt, time.Now())
		c.hasSlot = true
	}
}

// recordHalt is called when a group has got the tag of a halt.
func (c *cluster) recordHalt(g *group) {
	c.logf("Quorate halts %s", g.name)
	c.hasEverHalted = true
	c.checker.onHalt(c, g)
	c.reach("halt")

	// The halt may be that of an earlier change, if Quorate has not read the last commit yet.
	began := g.change.beganAt
	isKnown := g.switchedAt.After(began) || !c.operator.recentCommits()[0].at.Before(began)
	if isKnown && g.Launches == c.operator.wanted(g) {
		g.change.haltedAt = cmp.Or(g.change.haltedAt, time.Now())
	}
}

// hasNewTemplate reports, at the moment of a switch, whether the group gets the template of Git for the first time.
func (c *cluster) hasNewTemplate(g *group) bool {
	return g.Launches == c.operator.wanted(g) && g.firstHad[g.Launches].IsZero()
}

// recordRemoval is called before the instance loses power, so that the rules see what is lost with it.
func (c *cluster) recordRemoval(i *instance, by actor) {
	c.logf("%s terminates %s", by, i.name)
	c.countDeparture(i, by)
	i.isLeaving = true
	if by != byQuorate {
		i.group.disturbedAt = time.Now()
		return
	}

	if i.hasJoined {
		c.progressAt = time.Now()
	}
	if i.Template != i.group.Launches {
		i.group.replacedAt = time.Now()
	}
	if i.works() && !i.endsSurge { // no plan can know which zone will be the largest
		c.ledger.pending = append(c.ledger.pending, i)
	}
	c.recordOwnWrite()
	c.countRemoval(i)
	c.checker.onRemoval(c, i)
	c.reach("termination")
}

// countRemoval adds a replaced node to the cost of its group's change.
func (c *cluster) countRemoval(i *instance) {
	// The replacement of a member is a change of its own, and can happen only once to a volume.
	replacesMember := c.operator.head().replacesOneOf(i.volumes)

	// So is that of a node that is marked or predates a restore, until its group gets the template of a later commit.
	g := i.group
	isMarked := i.needsUpdate || c.predatesRestore(i)
	isForEarlierMark := isMarked && i.Template == g.Launches && g.Launches != c.operator.wanted(g)
	if !c.isReplacement(i) || replacesMember || isForEarlierMark {
		return
	}

	g.change.removed[i.Template]++

	// The old template that somebody else has put back proves nothing about the one in Git.
	isUndone := g.switchedBy == byWorld && i.Template == g.Launches && !i.needsUpdate && !g.proven[c.operator.wanted(g)]
	if !g.proven[g.Launches] || isUndone {
		g.change.risked++
	}
}

// groupName returns the instance group of an Auto Scaling group or a launch template.
func groupName(resource string) string {
	name, _, _ := strings.Cut(resource, ".")
	return name
}

// group returns nil if there is no such group.
func (c *cluster) group(name string) *group {
	return find(c.allGroups(), func(g *group) bool { return g.name == name })
}

// allGroups returns the Auto Scaling groups and the node pools.
func (c *cluster) allGroups() []*group { return slices.Concat(c.groups, c.karpenter.pools) }

// instance returns nil if there is no such instance.
func (c *cluster) instance(id string) *instance {
	return c.byID[id]
}

// count counts the instances of a group that match, including those that were detached from it.
func (c *cluster) count(g *group, matches func(*instance) bool) (n int) {
	for _, i := range c.instances {
		if i.group == g && matches(i) {
			n++
		}
	}
	return n
}

// recordFullestNode keeps the most ready pods of the application that one node has had during the change.
func (c *cluster) recordFullestNode() {
	perNode := map[string]int{}
	for _, node := range c.kube.readyPods() {
		perNode[node]++
		c.kube.mostOnOneNode = max(c.kube.mostOnOneNode, perNode[node])
	}
}
