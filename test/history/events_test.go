package history

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// An event is a kind of word: NAME, or NAME=VALUE. It must be playable at any moment, because shrinking removes the words before
// it. An event that finds nothing to act on does nothing.
type event struct {
	name string
	// values are what may follow the name. One that is listed twice is drawn twice as often.
	values []string
	// takesMinutes means that any number may follow the name. The generator draws one of the values.
	takesMinutes bool
	// weight is how often the event is drawn, relative to the others. Zero is for one that only ends another.
	weight int
	// opens marks the events that give Quorate work. Every generated history begins with one.
	opens bool
	// isFault marks the events that may call for an alarm.
	isFault bool
	// isShared marks the events that reach all clusters, or all of prod. They have no scope.
	isShared bool
	// trait, unless it is empty, is what a world must have for the event to be drawn.
	trait string
	// endedBy is a word that ends its effect. The generator may add it later.
	endedBy string
	play    func(c *cluster, value string)
}

func (e event) accepts(value string) bool {
	if e.takesMinutes {
		_, isNumber := parseMinutes(value)
		return isNumber
	}
	return slices.Contains(e.values, value) || (value == "" && len(e.values) == 0)
}

// The values that name groups; see [selects].
var (
	anyGroups    = []string{"nodes", "nodes", "workers", "workers", "workers", "spot", "spot", "batch", "cp-a", "cp-b", "cp", "cp", "all"}
	workerGroups = []string{"nodes", "nodes", "spot", "db", "batch"}
	oneGroup     = []string{"nodes", "nodes", "db", "cp-a", "cp-b", "cp-c"}
)

var events = []event{
	// Good commits.
	{name: "type", values: anyGroups, weight: 10, opens: true, play: editGroups(nextType)},
	{name: "image", values: anyGroups, weight: 1, opens: true, play: editGroups(func(g *groupSpec) { g.Node.Image++ })},
	{name: "kubelet", values: anyGroups, weight: 3, opens: true, play: editGroups(func(g *groupSpec) { g.Node.MaxPods++ })},
	{name: "upgrade", weight: 2, opens: true, play: editSpec(func(s *spec) { s.Cluster.Version = versions[1] })},
	{name: "rename", weight: 1, opens: true, play: editSpec(renameWorkers)},
	{name: "grow", values: workerGroups, weight: 2, play: editGroups(grow)},
	{name: "raise-max", values: workerGroups, weight: 1, play: editGroups(func(g *groupSpec) { g.Max++ })},
	{name: "expire", values: anyGroups, weight: 1, opens: true, play: expire},
	{name: "scale-down", values: workerGroups, weight: 2, opens: true, play: scaleDown},
	{name: "halve", weight: 1, opens: true, play: halveWorkers},
	{name: "enlarge-volumes", weight: 1, opens: true, play: editSpec(func(s *spec) { s.Cluster.VolumeGiB = 30 })},
	{name: "replace-member", values: zones, weight: 1, opens: true, play: replaceMember},
	{name: "add-tag", values: anyGroups, weight: 1, opens: true, play: editTagsOf(addKey)},
	{name: "change-tag", values: anyGroups, weight: 1, opens: true, play: editTagsOf(changeKey)},
	{name: "remove-tag", values: anyGroups, weight: 1, opens: true, play: editTagsOf(removeKey)},
	{name: "cost-center", values: []string{"2002", "3003", "none"}, weight: 2, opens: true, play: setCostCenter},
	{name: "add-label", values: anyGroups, weight: 2, opens: true, play: editLabelsOf(addKey)},
	{name: "change-label", values: anyGroups, weight: 2, opens: true, play: editLabelsOf(changeKey)},
	{name: "remove-label", values: anyGroups, weight: 2, opens: true, play: editLabelsOf(removeKey)},
	{name: "revert", weight: 3, play: revert},
	{name: "unrelated", weight: 1, isShared: true, play: func(c *cluster, _ string) { c.repository.commit() }},

	// Bad commits.
	badCommit("no-boot", 6, func(g *groupSpec) { g.Node.Type = typeNoBoot }),
	badCommit("recycled", 2, func(g *groupSpec) { g.Node.Type = typeRecycled }),
	badCommit("bad-cni", 1, func(g *groupSpec) { g.Node.Type = typeBadCNI }),
	badCommit("bad-app", 3, func(g *groupSpec) { g.Node.Type = typeBadApp }).only("nodes", "nodes", "workers", "spot"),
	badCommit("leaky-app", 2, func(g *groupSpec) { g.Node.Type = typeLeakyApp }).only("nodes", "nodes", "workers"),
	badCommit("late-app", 2, func(g *groupSpec) { g.Node.Type = typeLateApp }).only("nodes", "nodes", "workers"),
	badCommit("rare-type", 1, func(g *groupSpec) { g.Node.Type = typeNoCapacity }),
	badCommit("refused-type", 2, func(g *groupSpec) { g.Node.Type = typeRefused }),
	badCommit("misread-template", 2, func(g *groupSpec) { g.Node.RootGiB = misreadRootGiB }),
	badCommit("misread-group", 1, func(g *groupSpec) { g.Rebalance = true }),
	{name: "bad-label", values: anyGroups, weight: 3, opens: true, isFault: true, endedBy: "revert", play: editLabelsOf(addBadKey)},
	badTargets("bad-target", 10, typeBadTarget),
	badTargets("late-target", 4, typeLateTarget),
	{name: "deny", values: []string{"0", "0", "6"}, trait: anyBalancer, weight: 4, opens: true, isFault: true, endedBy: "allow", play: deny},
	{name: "allow", play: editSpec(func(s *spec) { s.Denies = false })},
	{name: "bad-batch", trait: "batch", weight: 5, opens: true, isFault: true, endedBy: "revert", play: editSpec(breakBatch)},
	{name: "typo", weight: 1, isFault: true, endedBy: "resume", play: editSpec(func(s *spec) { s.Typo = true })},
	{name: "arm-type", weight: 1, isFault: true, endedBy: "resume", play: commitArmType},

	// The operator's controls.
	{name: "pause", weight: 2, endedBy: "resume", play: editSpec(func(s *spec) { s.Annotations["paused"] = "incident" })},
	{name: "freeze", weight: 2, isShared: true, endedBy: "resume", play: func(c *cluster, _ string) { c.repository.draft.Frozen = true }},
	{name: "closes-in", values: []string{"0", "3", "8"}, takesMinutes: true, weight: 3, isShared: true, play: closeWindow},
	{name: "opens-in", values: []string{"10", "30"}, takesMinutes: true, weight: 1, isShared: true, play: postponeWindow},
	{name: "resume", play: resume},
	{name: "hold", values: append([]string{"cp", "all"}, workerGroups...), weight: 2, endedBy: "release", play: editGroups(func(g *groupSpec) { g.Held = true })},
	{name: "release", play: editSpec(release)},
	{name: "retry", weight: 1, play: func(c *cluster, _ string) { c.operator.confirm("retry") }},
	{name: "restore", weight: 2, opens: true, isFault: true, play: requestRestore},

	// Others who change the cluster.
	{name: "scale-out", values: workerGroups, weight: 2, play: (*cluster).scaleOut},
	{name: "demand", values: []string{"batch", "batch", "nodes", "spot"}, weight: 3, play: addDemand},
	{name: "rival-undoes", values: []string{"2", "6"}, takesMinutes: true, weight: 2, isFault: true, play: startRival(firstType)},
	{name: "rival-adds", values: []string{"1", "4"}, takesMinutes: true, weight: 1, isFault: true, play: startRival(monitoring)},
	{name: "keep-marking", values: oneGroup, weight: 1, isFault: true, play: func(c *cluster, target string) { c.faults.keepsMarking = target }},
	{name: "scale-in", values: workerGroups, weight: 1, play: scaleInIdleNode},
	{name: "scale-in-busy", values: workerGroups, weight: 1, play: scaleInBusyNode},
	{name: "kops", values: []string{"update", "edit"}, weight: 3, isFault: true, play: runKops},
	{name: "needs-update", values: anyGroups, weight: 1, opens: true, play: markForUpdate},
	{name: "edit-size", weight: 1, isFault: true, play: editSize},
	{name: "open-port", values: []string{"22", "10250"}, weight: 1, isFault: true, play: openPort},
	{name: "delete-rule", weight: 1, isFault: true, play: deleteRule},
	{name: "delete-group", values: append([]string{"cp-b"}, workerGroups...), weight: 2, isFault: true, play: deleteGroup},
	{name: "block-drains", weight: 1, isFault: true, endedBy: "heal", play: func(c *cluster, _ string) { c.kube.setBudget(0) }},

	// The application's owner. None of this is a fault of the cluster.
	{name: "break-app", weight: 2, endedBy: "mend-app", play: func(c *cluster, _ string) { c.kube.ship(true) }},
	{name: "mend-app", weight: 1, play: func(c *cluster, _ string) { c.kube.ship(false) }},
	{name: "replicas", values: []string{"0", "2", "2", "3"}, weight: 2, play: scaleApplication},

	// Faults.
	{name: "blip", values: []string{"one", "all"}, weight: 2, isFault: true, play: crashBriefly},
	{name: "kill", weight: 2, isShared: true, play: func(c *cluster, _ string) { c.service.leader.die() }},
	{name: "kill-at-write", values: []string{"1", "2", "3", "4", "6", "9"}, weight: 3, isShared: true, play: killAtWrite},
	{name: "shut-down", weight: 1, isShared: true, play: func(c *cluster, _ string) { c.service.leader.isTerminating = true }},
	{name: "lose-record", values: records, weight: 3, isFault: true, isShared: true, play: loseRecord},
	{name: "reclaim", weight: 2, isFault: true, play: reclaimWorker},
	{name: "spot-every", values: []string{"6", "9"}, takesMinutes: true, weight: 1, isFault: true, endedBy: "heal", play: keepReclaiming},
	{name: "zone-full", values: zones, weight: 1, isFault: true, endedBy: "heal", play: exhaustZone},
	{name: "dead-member", values: []string{"main-a", "main-b", "events-a", "events-b", "events-c"}, weight: 3, isFault: true, play: killMember},
	{name: "lose", values: oneGroup, weight: 3, isFault: true, play: damage((*cluster).terminate)},
	{name: "hang", values: oneGroup, weight: 3, isFault: true, play: damage((*cluster).powerOff)},
	{name: "unhealthy-target", values: []string{"2", "4", "10"}, takesMinutes: true, trait: anyBalancer, weight: 4, isFault: true, play: failHealthChecks},
	{name: "crowd", trait: "local-service", isFault: true, play: crowdApplication},
	{name: "outage", weight: 2, isFault: true, play: hangMajority},
	{name: "cut-off", values: []string{"cp-a", "cp-a", "cp-b"}, weight: 2, isFault: true, endedBy: "heal", play: damage(cutOff)},
	{name: "slow-termination", values: []string{"cp-a", "cp-b", "nodes"}, weight: 2, isFault: true, play: addTerminationHook},
	{name: "no-capacity", values: anyGroups, weight: 2, isFault: true, endedBy: "heal", play: exhaustCapacity},
	{name: "delete-image", weight: 1, isFault: true, isShared: true, endedBy: "every:image=all", play: deleteImage},
	{name: "delete-key", weight: 1, isFault: true, isShared: true, play: deleteKey},
	{name: "aws", values: []string{"slow", "stale", "down"}, weight: 3, isFault: true, isShared: true, endedBy: "heal", play: degradeAWS},
	{name: "s3", values: []string{"read-only", "down"}, weight: 1, isFault: true, isShared: true, endedBy: "heal", play: degradeS3},
	{name: "git-down", weight: 1, isFault: true, isShared: true, endedBy: "heal", play: disconnectGit},
	{name: "heal", play: heal},
}

func badCommit(name string, weight int, edit func(*groupSpec)) event {
	return event{
		name:    name,
		values:  anyGroups,
		weight:  weight,
		opens:   true,
		isFault: true,
		endedBy: "revert",
		play:    editGroups(edit),
	}
}

func badTargets(name string, weight int, instanceType string) event {
	e := badCommit(name, weight, nil).only("nodes")
	e.trait = anyBalancer
	e.play = commitBadTarget(instanceType)
	return e
}

// only returns the event with fewer values.
func (e event) only(values ...string) event {
	e.values = values
	return e
}

func editSpec(edit func(*spec)) func(*cluster, string) {
	return func(c *cluster, _ string) { c.operator.commit(edit) }
}

func editGroups(edit func(*groupSpec)) func(*cluster, string) {
	return func(c *cluster, target string) {
		c.operator.commit(func(s *spec) { s.edit(target, edit) })
	}
}

// nextType also fixes a bad type, with one that the cluster did not begin with.
func nextType(g *groupSpec) {
	current := max(0, slices.Index(goodTypes, g.Node.Type))
	g.Node.Type = goodTypes[(current+1)%len(goodTypes)]
}

// commitArmType needs the image, because only its architecture shows that the type is wrong.
func commitArmType(c *cluster, _ string) {
	c.operator.commit(func(s *spec) { s.ArmType = len(c.deletedImages) == 0 })
}

// breakBatch gives the group that scales from zero a template that no rollout tries.
func breakBatch(s *spec) { s.edit("batch", func(g *groupSpec) { g.Node.Type = typeNoBoot }) }

func renameWorkers(s *spec) {
	if g, exists := s.Groups["nodes"]; exists {
		s.Groups["web"] = g
		delete(s.Groups, "nodes")
	}
}

func grow(g *groupSpec) {
	g.Min++
	g.Max = max(g.Max, g.Min)
}

func scaleDown(c *cluster, target string) {
	lowerMaxSize(c, target, func(size int) int { return size - 1 })
}

func halveWorkers(c *cluster, _ string) {
	lowerMaxSize(c, "nodes", func(size int) int { return size / 2 })
}

// lowerMaxSize lowers maxSize below the capacity. The main workers keep two nodes, so that the application has somewhere to go.
func lowerMaxSize(c *cluster, target string, lower func(size int) int) {
	current := find(c.groups, func(g *group) bool { return selects(target, g.name) })
	if current == nil {
		return
	}

	size := max(0, lower(current.size()))
	if target == "nodes" {
		size = max(2, size)
	}
	editGroups(func(g *groupSpec) {
		g.Min = min(g.Min, size)
		g.Max = size
	})(c, target)
}

func replaceMember(c *cluster, member string) {
	if volume := c.etcd[0].data[member]; volume != "" {
		c.operator.commit(func(s *spec) { s.Annotations["replace-volume"] = volume })
	}
}

// revert undoes the last commit that changed a group.
func revert(c *cluster, _ string) {
	for _, earlier := range slices.Backward(c.operator.commits) {
		if !maps.Equal(earlier.Groups, c.operator.head().Groups) {
			c.operator.commit(func(s *spec) { s.Groups = maps.Clone(earlier.Groups) })
			return
		}
	}
}

// resume ends all that stops the cluster's changes, but for a hold.
func resume(c *cluster, _ string) {
	open := newPolicy()
	open.Soak = c.repository.draft.Soak
	open.Approvals = c.repository.draft.Approvals
	c.repository.draft = open

	c.operator.commit(func(s *spec) {
		delete(s.Annotations, "paused")
		s.Typo = false
		s.ArmType = false
	})
}

// closeWindow makes today's window end after some minutes. It then closes without a commit.
func closeWindow(c *cluster, minutes string) {
	c.repository.draft.Opens = playTime
	c.repository.draft.Closes = time.Now().Add(asDuration(minutes)).Truncate(time.Minute)
}

// postponeWindow makes today's window begin only after some minutes.
func postponeWindow(c *cluster, minutes string) {
	c.repository.draft.Opens = time.Now().Add(asDuration(minutes)).Truncate(time.Minute)
	c.repository.draft.Closes = newPolicy().Closes
}

func release(s *spec) { s.edit("all", func(g *groupSpec) { g.Held = false }) }

// requestRestore asks for a backup of a minute ago. The operator confirms it as soon as the status has the ID.
func requestRestore(c *cluster, _ string) {
	snapshot, err := os.ReadFile("../../internal/etcdbackup/testdata/etcd-3.6.gz")
	c.must(err)

	backup := time.Now().UTC().Add(-time.Minute).Format(time.RFC3339) + "-000001"
	for _, e := range c.etcd {
		folder := e.backupStore(c) + "/" + backup
		c.must(c.region.WriteObject(folder+"/etcd.backup.gz", snapshot))
		c.must(c.region.WriteObject(folder+"/_etcd_backup.meta", []byte(`{"etcdVersion": "3.6.5"}`)))
	}

	c.operator.wantsRestore = true
	c.operator.commit(func(s *spec) { s.Annotations["restore"] = backup })
}

// scaleInIdleNode removes a node without pods, as the autoscaler does.
func scaleInIdleNode(c *cluster, target string) {
	idle := find(c.instances, func(i *instance) bool {
		return selects(target, i.group.name) && i.isReady() && i.countsAsCapacity() && c.kube.podsOn(i) == 0 && !c.kube.protected[i.ID]
	})
	if idle != nil {
		c.scaleIn(idle)
	}
}

// runKops sends what kops update cluster --yes would for the nodes: the settings of each group, a new version of each template
// that differs, and all boot files. With "edit", the main workers have a setting that Git lacks. Nobody does this in an upgrade, as
// kops's manual warns.
func runKops(c *cluster, how string) {
	s := c.operator.head().clone()
	if how == "edit" {
		s.edit("nodes", func(g *groupSpec) { g.Node.MaxPods = 50 })
	}
	if slices.ContainsFunc(c.instances, func(i *instance) bool { return i.version != "" && i.version != s.Cluster.Version }) {
		return
	}

	for _, g := range c.groups {
		wantGroup, isWanted := s.Groups[g.name]
		if !isWanted {
			continue
		}
		if !c.isExcused(restoring, "cp") {
			resetGroup(c, g, wantGroup)
		}

		want := c.operator.template(s, g.name)
		hasOtherPolicy := g.name == "spot" && want.Type != g.Launches.Type
		if c.operator.isDangling(want) || hasOtherPolicy || want.RootGiB != g.Latest.RootGiB {
			continue
		}

		tags := s.labeling(g.name).applyTo(g.LaunchTags)
		config := c.service.kops.renderNodeupConfig(s.Cluster.Version, s.Groups[g.name].Node.MaxPods, tags)
		c.must(c.region.WriteObject(c.configBase()+"/"+nodeupConfigPath(g.name), []byte(config)))
		if want == g.Latest && maps.Equal(tags, g.LaunchTags) {
			continue
		}

		c.recordEdit(g)
		c.mustCall(c.aws.EC2.CreateLaunchTemplateVersion(c.t.Context(), &ec2.CreateLaunchTemplateVersionInput{
			LaunchTemplateName: &g.Name,
			SourceVersion:      new("$Latest"),
			LaunchTemplateData: &ec2types.RequestLaunchTemplateData{
				InstanceType:      ec2types.InstanceType(want.Type),
				ImageId:           &want.Image,
				KeyName:           &want.KeyName,
				UserData:          new(encodedUserData(config)),
				TagSpecifications: specifyLaunchTags(tags),
			},
		}))
		c.writeGroupTags(g, s.labeling(g.name))
	}
}

// resetGroup gives a group the sizes of its manifest, resumes its processes, and deletes the tags that kops does not know.
func resetGroup(c *cluster, g *group, want groupSpec) {
	ctx := c.t.Context()
	if g.Min != want.Min || g.Max != want.Max {
		c.logf("kops sets the sizes of %s to %d and %d", g.name, want.Min, want.Max)
		c.excuse(faulted, g.name)
		clear(g.change.writes)
		c.mustCall(c.aws.AutoScaling.UpdateAutoScalingGroup(ctx, &autoscaling.UpdateAutoScalingGroupInput{
			AutoScalingGroupName: &g.Name,
			MinSize:              new(int32(want.Min)),
			MaxSize:              new(int32(want.Max)),
		}))
	}

	if len(g.Suspended) > 0 {
		c.mustCall(c.aws.AutoScaling.ResumeProcesses(ctx, &autoscaling.ResumeProcessesInput{AutoScalingGroupName: &g.Name, ScalingProcesses: g.Suspended}))
	}

	for _, key := range slices.Sorted(maps.Keys(g.Tags)) {
		if strings.HasPrefix(key, "quorate.dev/") {
			tag := asgtypes.Tag{ResourceId: &g.Name, ResourceType: new("auto-scaling-group"), Key: &key}
			c.mustCall(c.aws.AutoScaling.DeleteTags(ctx, &autoscaling.DeleteTagsInput{Tags: []asgtypes.Tag{tag}}))
		}
	}
}

// markForUpdate annotates the nodes of the target, as kops does when an addon needs a rolling update.
func markForUpdate(c *cluster, target string) {
	for _, g := range c.allGroups() {
		if selects(target, g.name) {
			g.change.interfere()
			c.recordMarks(g)
		}
	}

	for _, i := range c.instances {
		if !selects(target, i.group.name) || !i.isReady() {
			continue
		}

		i.needsUpdate = true
		c.kube.UpdateNode(i.ID, func(node *corev1.Node) {
			metav1.SetMetaDataAnnotation(&node.ObjectMeta, "kops.k8s.io/needs-update", "")
		})
	}
}

// editSize raises the maximum of the main workers in the console.
func editSize(c *cluster, _ string) {
	g := find(c.groups, func(g *group) bool { return selects("nodes", g.name) && g.Max > 0 })
	if g == nil {
		return
	}

	c.excuse(faulted, g.name)
	c.excuse(unnoticed, g.name)
	clear(g.change.writes)
	c.mustCall(c.aws.AutoScaling.UpdateAutoScalingGroup(c.t.Context(), &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: &g.Name,
		MaxSize:              new(int32(g.Max + 1)),
	}))
}

// killAtWrite kills the service when the nth write from now has taken effect, before it gets the answer.
func killAtWrite(c *cluster, nth string) {
	count, err := strconv.Atoi(nth)
	c.must(err)
	c.service.leader.writesLeft = count
}

// damage applies a fault to the newest running instance of the target.
func damage(fault func(*cluster, *instance)) func(*cluster, string) {
	return func(c *cluster, target string) {
		for _, i := range slices.Backward(c.instances) {
			if selects(target, i.group.name) && i.stays() && !i.isOff {
				c.logf("%s fails", i.name)
				c.recordDamage(i.group.name)
				i.group.disturbedAt = time.Now()
				fault(c, i)
				return
			}
		}
	}
}

// hangMajority takes away quorum, and with it the API.
func hangMajority(c *cluster, _ string) {
	hang := damage((*cluster).powerOff)
	hang(c, "cp-a")
	hang(c, "cp-c")
}

// cutOff leaves a node working, and keeps only Quorate from its etcd members.
func cutOff(c *cluster, i *instance) { c.faults.cutOff = i.ID }

// hookTimeout is how long a slowly terminating instance keeps running, with its volumes. It exceeds every deadline.
const hookTimeout = 30 * time.Minute

func addTerminationHook(c *cluster, target string) {
	for _, g := range c.groups {
		if selects(target, g.name) {
			g.hasHook = true
			c.mustCall(c.aws.AutoScaling.PutLifecycleHook(c.t.Context(), &autoscaling.PutLifecycleHookInput{
				AutoScalingGroupName: &g.Name,
				LifecycleHookName:    new("ship-logs"),
				LifecycleTransition:  new("autoscaling:EC2_INSTANCE_TERMINATING"),
				HeartbeatTimeout:     new(int32(hookTimeout.Seconds())),
				DefaultResult:        new("CONTINUE"),
			}))
		}
	}
}

func exhaustCapacity(c *cluster, target string) { c.faults.noCapacity = target }

func exhaustZone(c *cluster, zone string) { c.faults.fullZone = regionName + zone }

func keepReclaiming(c *cluster, every string) { c.faults.reclaimEvery = asDuration(every) }

// killMember ends one etcd member, such as events-b. Its node works on, and the member starts again on a new instance.
func killMember(c *cluster, member string) {
	etcd, zone, _ := strings.Cut(member, "-")
	damage(func(_ *cluster, i *instance) { i.deadMember = cmp.Or(i.deadMember, etcd) })(c, "cp-"+zone)
}

// The documents of Quorate's state that a history may lose.
const (
	rolloutRecord   = "rollout.json"
	rolloutsRecord  = "rollouts.json"
	driftRecord     = "drift.json"
	promotionRecord = "promotion.json"
	watchRecord     = "watch.json"
	allRecords      = "all"
)

var records = []string{rolloutRecord, rolloutRecord, driftRecord, promotionRecord, watchRecord, allRecords}

func loseRecord(c *cluster, name string) {
	c.lostRecords[name] = time.Now()
	for _, url := range c.region.ListObjects(recordsURL) {
		if name == allRecords || path.Base(url) == name {
			c.must(c.region.RemoveObject(url))
		}
	}

	for _, each := range c.clusters {
		if name == allRecords || name == promotionRecord {
			each.hasSlot = false
		}
		if name != promotionRecord {
			each.excuse(faulted, "all")
		}
		if name != allRecords && name != rolloutRecord {
			continue
		}

		// The way back and the counts of writes are in this record only; see docs/concepts/how-quorate-works.md#lost-records.
		each.excuse(forgotten, "all")
		for _, g := range each.groups {
			clear(g.change.writes)
		}
	}
}

// deleteImage deregisters the image that the cluster began with.
func deleteImage(c *cluster, _ string) {
	o := c.operator
	c.deletedImages = []string{o.template(o.commits[0].spec, "nodes").Image}
	c.updateCatalog()
	for _, each := range c.clusters {
		each.operator.commit(func(s *spec) { s.ArmType = false })
		each.excuse(faulted, "all")
	}
}

// deleteKey rotates the key pair in the wrong order: the old one is gone before the commit with the new one.
func deleteKey(c *cluster, _ string) {
	o := c.operator
	old := o.head().Cluster.KeyName
	c.mustCall(c.aws.EC2.DeleteKeyPair(c.t.Context(), &ec2.DeleteKeyPairInput{KeyName: &old}))
	c.deletedKeys = append(c.deletedKeys, old)

	next := fmt.Sprint("admin-", len(c.deletedKeys))
	c.importKey(next)
	for _, each := range c.clusters {
		each.excuse(faulted, "all")
		each.operator.commit(func(s *spec) { s.Cluster.KeyName = next })
	}
}

func degradeAWS(c *cluster, how string) { c.outages.aws = how }

func degradeS3(c *cluster, how string) { c.outages.s3 = how }

func disconnectGit(c *cluster, _ string) {
	if c.outages.gitDownAt.IsZero() {
		c.outages.gitDownAt = time.Now()
		c.must(os.Remove(c.repository.remote))
	}
}

// heal ends the lasting faults of the world.
func heal(c *cluster, _ string) {
	if !c.outages.gitDownAt.IsZero() {
		c.must(os.Symlink(c.repository.Dir, c.repository.remote))
	}
	if c.faults.openPort != 0 {
		closePort(c)
	}
	c.outages = outages{}
	c.faults = faults{}
	c.kube.resetBudget()
	if c.kube.isReleaseBroken {
		c.kube.ship(false)
	}
	for _, i := range c.instances {
		i.unhealthyUntil = time.Time{}
	}

	for _, g := range c.groups {
		if g.hasHook {
			g.hasHook = false
			c.mustCall(c.aws.AutoScaling.DeleteLifecycleHook(c.t.Context(), &autoscaling.DeleteLifecycleHookInput{
				AutoScalingGroupName: &g.Name,
				LifecycleHookName:    new("ship-logs"),
			}))
		}
	}
}

// revertBadCommits gives each group the last settings that had no flaw, and lifts every pause, freeze and hold.
func revertBadCommits(c *cluster) {
	o := c.operator
	resume(c, "")
	o.commit(func(s *spec) {
		release(s)
		s.Denies = false
		if c.kube.needsPool && !slices.ContainsFunc(slices.Collect(maps.Keys(s.Groups)), isPool) {
			s.Groups["flex"] = o.commits[0].Groups["flex"]
		}

		for name, g := range s.Groups {
			g.Rebalance = false
			if g.Labels.Project == badProject {
				g.Labels.Project = ""
			}
			g.Node = lastGoodNode(o.commits, name)
			if slices.Contains(c.deletedImages, c.imageOf(g.Node)) {
				g.Node.Image++
			}
			s.Groups[name] = g
		}
	})
}

func lastGoodNode(commits []*commit, group string) nodeSpec {
	for _, earlier := range slices.Backward(commits) {
		if node := earlier.Groups[group].Node; node.isGood() {
			return node
		}
	}
	return commits[0].Groups["nodes"].Node // the group was renamed while it was bad
}
