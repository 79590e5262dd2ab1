package history

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sim/awssim"
)

// An event is a kind of word: NAME, or NAME=VALUE. It must be playable at any moment, because shrinking removes the words before
// it. An event that finds nothing to act on does nothing.
type event struct {
	name string
	// values are what may follow the name. One that is listed twice is drawn twice as often.
	values []string
	// weight is how often the event is drawn, relative to the others. Zero is for one that only ends another.
	weight int
	// opens marks the events that give Quorate work. Every generated history begins with one.
	opens bool
	// isFault marks the events that may call for an alarm.
	isFault bool
	// endedBy is a word that ends its effect. The generator may add it later.
	endedBy string
	play    func(w *world, value string)
}

// The values that name groups; see [selects].
var (
	anyGroups    = []string{"nodes", "nodes", "workers", "workers", "workers", "cp-a", "cp-b", "cp", "all"}
	workerGroups = []string{"nodes", "nodes", "db", "batch"}
	oneGroup     = []string{"nodes", "nodes", "db", "cp-a", "cp-b", "cp-c"}
)

var events = []event{
	// Good commits.
	{name: "type", values: anyGroups, weight: 6, opens: true, play: editGroups(nextType)},
	{name: "image", values: anyGroups, weight: 1, opens: true, play: editGroups(func(g *groupSpec) { g.Node.Image++ })},
	{name: "kubelet", values: anyGroups, weight: 3, opens: true, play: editGroups(func(g *groupSpec) { g.Node.MaxPods++ })},
	{name: "upgrade", weight: 2, opens: true, play: editSpec(func(s *spec) { s.Cluster.Version = versions[1] })},
	{name: "rename", weight: 1, opens: true, play: editSpec(renameWorkers)},
	{name: "grow", values: workerGroups, weight: 2, play: editGroups(grow)},
	{name: "scale-down", values: workerGroups, weight: 2, opens: true, play: scaleDown},
	{name: "enlarge-volumes", weight: 1, opens: true, play: editSpec(func(s *spec) { s.Cluster.VolumeGiB = 30 })},
	{name: "replace-member", values: zones, weight: 1, opens: true, play: replaceMember},
	{name: "revert", weight: 3, play: revert},

	// Bad commits.
	badCommit("no-boot", 4, func(g *groupSpec) { g.Node.Type = typeNoBoot }),
	badCommit("recycled", 2, func(g *groupSpec) { g.Node.Type = typeRecycled }),
	badCommit("bad-cni", 1, func(g *groupSpec) { g.Node.Type = typeBadCNI }),
	badCommit("bad-app", 1, func(g *groupSpec) { g.Node.Type = typeBadApp }),
	badCommit("rare-type", 1, func(g *groupSpec) { g.Node.Type = typeNoCapacity }),
	badCommit("refused-type", 2, func(g *groupSpec) { g.Node.Type = typeRefused }),
	badCommit("misread-template", 2, func(g *groupSpec) { g.Node.RootGiB = misreadRootGiB }),
	badCommit("misread-group", 1, func(g *groupSpec) { g.Rebalance = true }),

	// The operator's controls.
	{name: "pause", weight: 2, endedBy: "resume", play: editSpec(func(s *spec) { s.Annotations["paused"] = "incident" })},
	{name: "freeze", weight: 2, endedBy: "resume", play: editSpec(func(s *spec) { s.Frozen = true })},
	{name: "resume", play: editSpec(resume)},
	{name: "hold", values: append([]string{"cp", "all"}, workerGroups...), weight: 2, endedBy: "release", play: editGroups(func(g *groupSpec) { g.Held = true })},
	{name: "release", play: editSpec(release)},
	{name: "retry", weight: 1, play: func(w *world, _ string) { w.operator.confirm("retry") }},
	{name: "restore", weight: 2, opens: true, isFault: true, play: requestRestore},

	// Others who change the cluster.
	{name: "scale-out", values: workerGroups, weight: 2, play: (*world).scaleOut},
	{name: "scale-in", values: workerGroups, weight: 1, play: scaleInIdleNode},
	{name: "kops", values: []string{"update", "edit"}, weight: 3, isFault: true, play: runKops},
	{name: "needs-update", values: anyGroups, weight: 1, opens: true, play: markForUpdate},
	{name: "edit-size", weight: 1, isFault: true, play: editSize},
	{name: "open-ssh", weight: 1, isFault: true, play: openSSH},
	{name: "block-drains", weight: 1, isFault: true, endedBy: "heal", play: func(w *world, _ string) { w.kube.setBudget(0) }},

	// Faults.
	{name: "kill", weight: 2, play: func(w *world, _ string) { w.service.process.die() }},
	{name: "kill-at-write", values: []string{"1", "2", "3", "4", "6", "9"}, weight: 3, play: killAtWrite},
	{name: "lose", values: oneGroup, weight: 3, isFault: true, play: damage((*world).terminate)},
	{name: "hang", values: oneGroup, weight: 3, isFault: true, play: damage((*world).powerOff)},
	{name: "outage", weight: 2, isFault: true, play: hangMajority},
	{name: "cut-off", values: []string{"cp-a", "cp-a", "cp-b"}, weight: 2, isFault: true, endedBy: "heal", play: damage(cutOff)},
	{name: "slow-termination", values: []string{"cp-a", "cp-b", "nodes"}, weight: 2, isFault: true, play: addTerminationHook},
	{name: "no-capacity", values: anyGroups, weight: 2, isFault: true, endedBy: "heal", play: exhaustCapacity},
	{name: "delete-image", weight: 1, isFault: true, endedBy: "image=all", play: deleteImage},
	{name: "delete-key", weight: 1, isFault: true, play: deleteKey},
	{name: "aws", values: []string{"slow", "stale", "down"}, weight: 3, isFault: true, endedBy: "heal", play: degradeAWS},
	{name: "git-down", weight: 1, isFault: true, endedBy: "heal", play: disconnectGit},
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

func editSpec(edit func(*spec)) func(*world, string) {
	return func(w *world, _ string) { w.operator.commit(edit) }
}

func editGroups(edit func(*groupSpec)) func(*world, string) {
	return func(w *world, target string) {
		w.operator.commit(func(s *spec) { s.edit(target, edit) })
	}
}

// nextType also fixes a bad type, with one that the cluster did not begin with.
func nextType(g *groupSpec) {
	current := max(0, slices.Index(goodTypes, g.Node.Type))
	g.Node.Type = goodTypes[(current+1)%len(goodTypes)]
}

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

// scaleDown lowers maxSize below the capacity. The main workers keep two nodes, so that the application has somewhere to go.
func scaleDown(w *world, target string) {
	current := find(w.groups, func(g *group) bool { return selects(target, g.name) })
	if current == nil {
		return
	}

	size := max(0, current.Desired-1)
	if target == "nodes" {
		size = max(2, size)
	}
	editGroups(func(g *groupSpec) {
		g.Min = min(g.Min, size)
		g.Max = size
	})(w, target)
}

func replaceMember(w *world, member string) {
	if volume := w.etcd[0].data[member]; volume != "" {
		w.operator.commit(func(s *spec) { s.Annotations["replace-volume"] = volume })
	}
}

// revert undoes the last commit that changed a group.
func revert(w *world, _ string) {
	for _, earlier := range slices.Backward(w.operator.commits) {
		if !maps.Equal(earlier.Groups, w.operator.head().Groups) {
			w.operator.commit(func(s *spec) { s.Groups = maps.Clone(earlier.Groups) })
			return
		}
	}
}

func resume(s *spec) {
	s.Frozen = false
	delete(s.Annotations, "paused")
}

func release(s *spec) { s.edit("all", func(g *groupSpec) { g.Held = false }) }

// requestRestore asks for a backup of a minute ago. The operator confirms it as soon as the status has the ID.
func requestRestore(w *world, _ string) {
	snapshot, err := os.ReadFile("../../internal/etcdbackup/testdata/etcd-3.6.gz")
	w.must(err)

	backup := time.Now().UTC().Add(-time.Minute).Format(time.RFC3339) + "-000001"
	for _, e := range w.etcd {
		folder := e.backupStore() + "/" + backup
		w.must(w.region.WriteObject(folder+"/etcd.backup.gz", snapshot))
		w.must(w.region.WriteObject(folder+"/_etcd_backup.meta", []byte(`{"etcdVersion": "3.6.5"}`)))
	}

	w.operator.wantsRestore = true
	w.operator.commit(func(s *spec) { s.Annotations["restore"] = backup })
}

// scaleInIdleNode removes a node without pods, as the autoscaler does.
func scaleInIdleNode(w *world, target string) {
	idle := find(w.instances, func(i *instance) bool {
		return selects(target, i.group.name) && i.isReady() && i.countsAsCapacity() && w.kube.podsOn(i) == 0
	})
	if idle != nil {
		w.scaleIn(idle)
	}
}

// runKops sends what kops update cluster --yes would for the nodes: a new version of each template that differs, and all boot
// files. With "edit", the main workers have a setting that Git lacks. Nobody does this in an upgrade, as kops's manual warns.
func runKops(w *world, how string) {
	s := w.operator.head().clone()
	if how == "edit" {
		s.edit("nodes", func(g *groupSpec) { g.Node.MaxPods = 50 })
	}
	if slices.ContainsFunc(w.instances, func(i *instance) bool { return i.version != "" && i.version != s.Cluster.Version }) {
		return
	}

	w.editedAt = time.Now()
	for _, g := range w.groups {
		deleteMarks(w, g)

		want := w.operator.template(s, g.name)
		if !w.operator.isGood(want) || want.RootGiB != g.Latest.RootGiB {
			continue
		}

		config := nodeupConfig(s.Cluster.Version, s.Groups[g.name].Node.MaxPods)
		w.must(w.region.WriteObject(configBase+"/"+nodeupConfigPath(g.name), []byte(config)))
		if want == g.Latest {
			continue
		}

		g.change = newChange()
		w.mustCall(w.operator.EC2.CreateLaunchTemplateVersion(w.t.Context(), &ec2.CreateLaunchTemplateVersionInput{
			LaunchTemplateName: &g.Name,
			SourceVersion:      new("$Latest"),
			LaunchTemplateData: &ec2types.RequestLaunchTemplateData{
				InstanceType: ec2types.InstanceType(want.Type),
				ImageId:      &want.Image,
				KeyName:      &want.KeyName,
				UserData:     &want.UserData,
			},
		}))
	}
}

// deleteMarks deletes the tags of a group that kops does not know.
func deleteMarks(w *world, g *group) {
	for _, key := range []string{"quorate.dev/halted", "quorate.dev/rolled-from", "quorate.dev/unhealthy", "quorate.dev/ended"} {
		tag := asgtypes.Tag{ResourceId: &g.Name, ResourceType: new("auto-scaling-group"), Key: &key}
		w.mustCall(w.operator.AutoScaling.DeleteTags(w.t.Context(), &autoscaling.DeleteTagsInput{Tags: []asgtypes.Tag{tag}}))
	}
}

// markForUpdate annotates the nodes of the target, as kops does when an addon needs a rolling update.
func markForUpdate(w *world, target string) {
	// Marking the replacements too looks like the loop that a backstop is there to stop.
	w.hasFaults = w.hasFaults || !w.markedAt.IsZero()
	w.markedAt = time.Now()

	for _, i := range w.instances {
		if !selects(target, i.group.name) || !i.isReady() {
			continue
		}

		i.needsUpdate = true
		i.group.change = newChange()
		w.kube.UpdateNode(i.ID, func(node *corev1.Node) {
			metav1.SetMetaDataAnnotation(&node.ObjectMeta, "kops.k8s.io/needs-update", "")
		})
	}
}

// editSize raises the maximum of the main workers in the console.
func editSize(w *world, _ string) {
	g := find(w.groups, func(g *group) bool { return selects("nodes", g.name) && g.Max > 0 })
	if g == nil {
		return
	}

	w.editedAt = time.Now()
	clear(g.change.writes)
	w.mustCall(w.operator.AutoScaling.UpdateAutoScalingGroup(w.t.Context(), &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: &g.Name,
		MaxSize:              new(int32(g.Max + 1)),
	}))
}

var sshFromAnywhere = []ec2types.IpPermission{{
	IpProtocol: new("tcp"),
	FromPort:   new(int32(22)),
	ToPort:     new(int32(22)),
	IpRanges:   []ec2types.IpRange{{CidrIp: new("0.0.0.0/0")}},
}}

func openSSH(w *world, _ string) {
	if !w.faults.sshOpenedAt.IsZero() {
		return
	}

	w.faults.sshOpenedAt = time.Now()
	w.mustCall(w.operator.EC2.AuthorizeSecurityGroupIngress(w.t.Context(), &ec2.AuthorizeSecurityGroupIngressInput{
		GroupId:       controlPlaneSecurityGroup(w),
		IpPermissions: sshFromAnywhere,
	}))
}

func closeSSH(w *world) {
	_, err := w.operator.EC2.RevokeSecurityGroupIngress(w.t.Context(), &ec2.RevokeSecurityGroupIngressInput{
		GroupId:       controlPlaneSecurityGroup(w),
		IpPermissions: sshFromAnywhere,
	})
	if awsapi.Code(err) != "InvalidPermission.NotFound" {
		w.must(err)
	}
}

func controlPlaneSecurityGroup(w *world) (id *string) {
	items := w.region.Inventory()
	at := slices.IndexFunc(items, func(i awssim.Item) bool { return i.Type == "security-group" && i.Name == "masters."+clusterName })
	return &items[at].ID
}

// killAtWrite kills the service when the nth write from now has taken effect, before it gets the answer.
func killAtWrite(w *world, nth string) {
	count, err := strconv.Atoi(nth)
	w.must(err)
	w.service.process.writesLeft = count
}

// damage applies a fault to the newest running instance of the target.
func damage(fault func(*world, *instance)) func(*world, string) {
	return func(w *world, target string) {
		for _, i := range slices.Backward(w.instances) {
			if selects(target, i.group.name) && i.stays() && !i.isOff {
				w.logf("%s fails", i.name)
				w.damagedAt = time.Now()
				fault(w, i)
				return
			}
		}
	}
}

// hangMajority takes away quorum, and with it the API.
func hangMajority(w *world, _ string) {
	hang := damage((*world).powerOff)
	hang(w, "cp-a")
	hang(w, "cp-c")
}

// cutOff leaves a node working, and keeps only Quorate from its etcd members.
func cutOff(w *world, i *instance) { w.faults.cutOff = i.ID }

// hookTimeout is how long a slowly terminating instance keeps running, with its volumes. It exceeds every deadline.
const hookTimeout = 30 * time.Minute

func addTerminationHook(w *world, target string) {
	for _, g := range w.groups {
		if selects(target, g.name) {
			g.hasHook = true
			w.mustCall(w.operator.AutoScaling.PutLifecycleHook(w.t.Context(), &autoscaling.PutLifecycleHookInput{
				AutoScalingGroupName: &g.Name,
				LifecycleHookName:    new("ship-logs"),
				LifecycleTransition:  new("autoscaling:EC2_INSTANCE_TERMINATING"),
				HeartbeatTimeout:     new(int32(hookTimeout.Seconds())),
				DefaultResult:        new("CONTINUE"),
			}))
		}
	}
}

func exhaustCapacity(w *world, target string) {
	w.faults.noCapacity = target
	w.damagedAt = time.Now()
}

// deleteImage deregisters the image that the cluster began with.
func deleteImage(w *world, _ string) {
	o := w.operator
	o.deletedImages = []string{o.template(o.commits[0].spec, "nodes").Image}
	w.region.SetCatalog(awssim.Catalog{Deregistered: o.deletedImages})
	w.damagedAt = time.Now()
}

// deleteKey rotates the key pair in the wrong order: the old one is gone before the commit with the new one.
func deleteKey(w *world, _ string) {
	o := w.operator
	old := o.head().Cluster.KeyName
	w.mustCall(o.EC2.DeleteKeyPair(w.t.Context(), &ec2.DeleteKeyPairInput{KeyName: &old}))
	o.deletedKeys = append(o.deletedKeys, old)
	w.damagedAt = time.Now()

	next := fmt.Sprint("admin-", len(o.deletedKeys))
	o.importKey(next)
	o.commit(func(s *spec) { s.Cluster.KeyName = next })
}

func degradeAWS(w *world, how string) { w.faults.aws = how }

func disconnectGit(w *world, _ string) {
	if w.faults.gitDownAt.IsZero() {
		w.faults.gitDownAt = time.Now()
		w.must(os.Remove(w.operator.remote))
	}
}

// heal ends the lasting faults of the world.
func heal(w *world, _ string) {
	if !w.faults.gitDownAt.IsZero() {
		w.must(os.Symlink(w.operator.dir, w.operator.remote))
	}
	if !w.faults.sshOpenedAt.IsZero() {
		closeSSH(w)
	}
	w.faults = faults{}
	w.kube.resetBudget()

	for _, g := range w.groups {
		if g.hasHook {
			g.hasHook = false
			w.mustCall(w.operator.AutoScaling.DeleteLifecycleHook(w.t.Context(), &autoscaling.DeleteLifecycleHookInput{
				AutoScalingGroupName: &g.Name,
				LifecycleHookName:    new("ship-logs"),
			}))
		}
	}
}

// revertBadCommits gives each group the last settings that had no flaw, and lifts every pause, freeze and hold.
func revertBadCommits(w *world) {
	o := w.operator
	o.commit(func(s *spec) {
		resume(s)
		release(s)
		if w.kube.needsPool && !slices.ContainsFunc(slices.Collect(maps.Keys(s.Groups)), isPool) {
			s.Groups["spot"] = o.commits[0].Groups["spot"]
		}

		for name, g := range s.Groups {
			g.Rebalance = false
			g.Node = lastGoodNode(o.commits, name)
			if slices.Contains(o.deletedImages, o.imageID(g.Node.Image)) {
				g.Node.Image++
			}
			s.Groups[name] = g
		}
	})
}

func lastGoodNode(commits []commit, group string) nodeSpec {
	for _, c := range slices.Backward(commits) {
		if node := c.Groups[group].Node; node.isGood() {
			return node
		}
	}
	return commits[0].Groups["nodes"].Node // the group was renamed while it was bad
}
