package history

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/kubesim"
)

// This file has the events and the rules about cloudLabels and nodeLabels, which change in place. The rules read the tags and the
// Nodes, and never Quorate's record of its progress.

// The keys that the manifests set.
const (
	costCenterKey = "cost-center"
	teamKey       = "example.com/team"
	projectKey    = "example.com/project"
)

// Another tool gives this tag to every instance and its parts, and this label to every Node.
const (
	foreignKey   = "example.com/scanned"
	foreignValue = "true"
)

// Each project has a DaemonSet of its name, which selects its label. The pods of the bad one crash.
const (
	agentNamespace = "agents"
	goodProject    = "web"
	badProject     = "broken"
)

// userKeys are a group's own tags or labels. An empty value means that the key is not set.
type userKeys struct{ Team, Project string }

func readUserKeys(from map[string]string, prefix string) userKeys {
	return userKeys{Team: from[prefix+teamKey], Project: from[prefix+projectKey]}
}

func (k userKeys) toMap(prefix string) map[string]string {
	keys := map[string]string{prefix + teamKey: k.Team, prefix + projectKey: k.Project}
	maps.DeleteFunc(keys, func(_, value string) bool { return value == "" })
	return keys
}

// A labeling is all that the manifests can change about an instance in place.
type labeling struct {
	CostCenter   string
	Tags, Labels userKeys
}

func (l labeling) String() string {
	return fmt.Sprintf("the cost center %q, the tags %q and the labels %q", l.CostCenter, l.Tags, l.Labels)
}

func (s spec) labeling(group string) labeling {
	return labeling{CostCenter: s.CostCenter, Tags: s.Groups[group].Tags, Labels: s.Groups[group].Labels}
}

func readLabeling(tags map[string]string) labeling {
	return labeling{
		CostCenter: tags[costCenterKey],
		Tags:       readUserKeys(tags, ""),
		Labels:     readUserKeys(tags, kubesim.LabelTagPrefix),
	}
}

// labelingKeys are the keys of the tags that a [labeling] decides.
var labelingKeys = []string{costCenterKey, teamKey, projectKey, kubesim.LabelTagPrefix + teamKey, kubesim.LabelTagPrefix + projectKey}

// applyTo returns a copy of the tags that has this labeling.
func (l labeling) applyTo(tags map[string]string) map[string]string {
	edited := map[string]string{}
	for key, value := range tags {
		if !slices.Contains(labelingKeys, key) {
			edited[key] = value
		}
	}

	maps.Copy(edited, l.Tags.toMap(""))
	maps.Copy(edited, l.Labels.toMap(kubesim.LabelTagPrefix))
	if l.CostCenter != "" {
		edited[costCenterKey] = l.CostCenter
	}
	return edited
}

func (s spec) withoutLabels() spec {
	s = s.clone()
	s.CostCenter = ""
	s.edit("all", func(g *groupSpec) {
		g.Tags = userKeys{}
		g.Labels = userKeys{}
	})
	return s
}

func addKey(k *userKeys)    { k.Project = goodProject }
func addBadKey(k *userKeys) { k.Project = badProject }
func changeKey(k *userKeys) { k.Team += "x" }

// removeKey removes the key that was added, or else the one that the cluster began with.
func removeKey(k *userKeys) {
	if k.Project == "" {
		k.Team = ""
	}
	k.Project = ""
}

func editTagsOf(edit func(*userKeys)) func(*cluster, string) {
	return editScalingGroups(func(g *groupSpec) { edit(&g.Tags) })
}

// editLabelsOf leaves out the control plane, which rolls for a label as for any other setting of its nodes.
func editLabelsOf(edit func(*userKeys)) func(*cluster, string) {
	play := editScalingGroups(func(g *groupSpec) { edit(&g.Labels) })
	return func(c *cluster, target string) {
		if target == "all" || strings.HasPrefix(target, "cp") {
			target = "workers"
		}
		play(c, target)
	}
}

// editScalingGroups is [editGroups] without the group of Karpenter, whose model has no tags and labels.
func editScalingGroups(edit func(*groupSpec)) func(*cluster, string) {
	return func(c *cluster, target string) {
		c.operator.commit(func(s *spec) {
			for name := range s.Groups {
				if selects(target, name) && !isPool(name) {
					g := s.Groups[name]
					edit(&g)
					s.Groups[name] = g
				}
			}
		})
	}
}

func setCostCenter(c *cluster, value string) {
	c.operator.commit(func(s *spec) { s.CostCenter = strings.TrimPrefix(value, "none") })
}

// specifyLaunchTags tags what kops does.
func specifyLaunchTags(tags map[string]string) (specs []ec2types.LaunchTemplateTagSpecificationRequest) {
	var list []ec2types.Tag
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		list = append(list, ec2types.Tag{Key: &key, Value: new(tags[key])})
	}

	for _, kind := range []ec2types.ResourceType{"instance", "volume", "network-interface"} {
		specs = append(specs, ec2types.LaunchTemplateTagSpecificationRequest{ResourceType: kind, Tags: list})
	}
	return specs
}

// writeGroupTags gives an Auto Scaling group a labeling, as kops does.
func (c *cluster) writeGroupTags(g *group, l labeling) {
	wanted := l.applyTo(nil)
	for _, key := range labelingKeys {
		tag := asgtypes.Tag{ResourceId: &g.Name, ResourceType: new("auto-scaling-group"), Key: &key}
		if wanted[key] == "" {
			c.mustCall(c.aws.AutoScaling.DeleteTags(c.t.Context(), &autoscaling.DeleteTagsInput{Tags: []asgtypes.Tag{tag}}))
			continue
		}

		tag.Value = new(wanted[key])
		tag.PropagateAtLaunch = new(true)
		c.mustCall(c.aws.AutoScaling.CreateOrUpdateTags(c.t.Context(), &autoscaling.CreateOrUpdateTagsInput{Tags: []asgtypes.Tag{tag}}))
	}
}

// resources returns the IDs of all that has the tags of the instance's template.
func (i *instance) resources() []string { return append([]string{i.ID}, i.parts...) }

func (c *cluster) addForeignTags(i *instance) {
	for _, id := range i.resources() {
		c.region.WriteTags(id, map[string]string{foreignKey: foreignValue})
	}
}

// recordRelabeledTemplate is called when a group's template has got other tags or labels.
func (c *cluster) recordRelabeledTemplate(g *group, from labeling, by actor) {
	now := readLabeling(g.LaunchTags)
	c.logf("%s gives the template of %s %s", by, g.name, now)
	c.recordProgressInPlace()

	// Another label may be the fix for one that came with the template. Only a new instance can boot with it.
	if g.triesLabels && now.Labels != from.Labels {
		g.firstLaunchAt = time.Time{}
	}
}

// recordProgressInPlace does not let tags and labels move the deadline of a rollout that has nodes to replace.
func (c *cluster) recordProgressInPlace() {
	isToGo := func(i *instance) bool {
		return i.isOutdated() && !isPool(i.group.name) && !c.operator.head().Groups[i.group.name].Held
	}
	if !slices.ContainsFunc(c.instances, isToGo) {
		c.progressAt = time.Now()
	}
}

// recordRetagging is called when Quorate has changed the tags of a running instance.
func (c *cluster) recordRetagging(i *instance) {
	c.logf("Quorate gives %s %s", i.name, readLabeling(i.Tags))
	c.recordProgressInPlace()

	// The commit may be newer than the last tick. Staging comes first, because the others depend on it.
	for _, each := range slices.Backward(c.clusters) {
		each.recordPermissions()
	}
	c.checker.onRetag(c, i)
	c.checker.reached["retagged instance"]++
	c.reach("retag")
}

// wasOvertaken reports whether the boot files got other labels before the instance had read them, so that it can never join.
func (i *instance) wasOvertaken() bool {
	return i.version == "" && !i.group.userDataAt.Before(i.launchedAt)
}

// labelDifference returns one way in which a group's tags and labels differ from Git, or a node's from those of a new one. It leaves
// out the nodes of a held group that only a replacement can bring up to date.
func (c *cluster) labelDifference(includes func(*group) bool) string {
	for _, g := range c.groups {
		wanted := c.operator.head().labeling(g.name)
		differs := readLabeling(g.LaunchTags) != wanted || readLabeling(g.Tags) != wanted
		if differs && includes(g) {
			return g.name + " launches with other tags or labels than Git has"
		}
	}

	for _, node := range c.kube.Nodes() {
		i := c.instance(node.Name)
		if !includes(i.group) || !i.stays() || !i.isReady() || i.isOutdated() || i.needsUpdate || isPool(i.group.name) {
			continue
		}

		for _, id := range i.resources() {
			if key := findDifferentKey(c.region.TagsOf(id), i.group.LaunchTags, isOthersTag); key != "" {
				return fmt.Sprintf("%s of %s differs from a new one in the tag %s", id, i.name, key)
			}
		}
		if key := findDifferentKey(node.Labels, kubesim.LabelsInTags(i.group.LaunchTags), isOthersLabel); key != "" {
			return fmt.Sprintf("the Node of %s differs from a new one in the label %s", i.name, key)
		}
	}
	return ""
}

// findDifferentKey returns the first key that is missing, has another value, or is extra without an excuse. It returns "" if none is.
func findDifferentKey(got, want map[string]string, mayBeExtra func(key string) bool) string {
	var keys []string
	for key, wanted := range want {
		if value, found := got[key]; !found || value != wanted {
			keys = append(keys, key)
		}
	}
	for key := range got {
		if _, isWanted := want[key]; !isWanted && !mayBeExtra(key) {
			keys = append(keys, key)
		}
	}

	if len(keys) == 0 {
		return ""
	}
	return slices.Min(keys)
}

// isOthersTag reports whether a tag comes from something else than the template.
func isOthersTag(key string) bool {
	return key == foreignKey || key == topology.TagDetachedFrom || strings.HasPrefix(key, "aws:") || strings.HasPrefix(key, "quorate.dev/")
}

// isOthersLabel reports whether a label comes from something else than the template.
func isOthersLabel(key string) bool {
	return slices.Contains([]string{
		foreignKey,
		corev1.LabelHostname,
		corev1.LabelTopologyZone,
		corev1.LabelTopologyRegion,
		corev1.LabelInstanceTypeStable,
		corev1.LabelNodeExcludeBalancers,
	}, key)
}

// replacesForLabels finds a node that is taken out although it lacks nothing but tags and labels, or has got them in place.
func replacesForLabels(c *cluster, taken *instance) string {
	o := c.operator
	g := taken.group
	isCurrent := func(head *commit) bool { return o.template(head.spec, g.name) == taken.Template }
	isKnownCurrent := !taken.isOutdated() && o.knew(time.Now(), isCurrent) && time.Since(g.switchedAt) > reactionTime
	hasOtherLabels := taken.launchedWith != o.head().labeling(g.name)
	if !isKnownCurrent || !hasOtherLabels || !taken.takenOutAt.Equal(time.Now()) || c.hasOtherReasonToReplace(taken) {
		return ""
	}
	return fmt.Sprintf("Quorate took %s out, which differs from Git only in its tags and labels", taken.name)
}

func (c *cluster) hasOtherReasonToReplace(i *instance) bool {
	if i.needsUpdate || i.endsSurge || i.hasForeignSetting || !c.operator.isGood(i.Template) {
		return true
	}

	if i.isControlPlane() {
		return !c.isPlannedControlPlaneReplacement(i) || c.hasOutdatedVolume(i)
	}
	return !c.isPaced(i.group)
}

// gotBadLabel reports whether Quorate has given the instance the tag of the bad label. kops-controller then labels its Node anyway.
func (i *instance) gotBadLabel() bool {
	return i.stays() && readLabeling(i.Tags).Labels.Project == badProject && i.launchedWith.Labels.Project != badProject
}

// isWatchedForLabels is false for a node that is to be replaced; see docs/how-to/change-tags-and-labels.md.
func (c *cluster) isWatchedForLabels(i *instance) bool {
	return !i.isOutdated() && c.operator.template(c.operator.head().spec, i.group.name) == i.Template
}

func spreadsBadLabel(c *cluster, retagged *instance) string {
	first := find(c.instances, func(i *instance) bool {
		return i.group == retagged.group && i != retagged && i.gotBadLabel() && i.isReady() && c.isWatchedForLabels(i)
	})
	if first == nil || !retagged.gotBadLabel() || !retagged.isReady() {
		return ""
	}
	return fmt.Sprintf("Quorate gave %s the label with which a pod crashes on %s", retagged.name, first.name)
}

func (c *cluster) hasBadLabel() bool {
	return slices.ContainsFunc(c.instances, func(i *instance) bool { return readLabeling(i.Tags).Labels.Project == badProject })
}

// isStoppedByBadLabel reports whether a pod crashes because of a label that Quorate has set, and that Git still has.
func (c *cluster) isStoppedByBadLabel() bool {
	head := c.operator.head()
	return c.mayAct() && c.isSpare(nil) && slices.ContainsFunc(c.instances, func(i *instance) bool {
		return i.gotBadLabel() && i.isReady() && c.isWatchedForLabels(i) && head.labeling(i.group.name).Labels.Project == badProject
	})
}

// appliesHeldLabels lets an instance catch up with a template that a remedy or somebody else has written.
func appliesHeldLabels(c *cluster, retagged *instance) string {
	o := c.operator
	g := retagged.group
	if o.knew(time.Now(), (*commit).isPaused) {
		return fmt.Sprintf("Quorate retagged %s during a pause", retagged.name)
	}

	// Between two requests, an instance has some of the old tags and some of the new.
	given := readLabeling(retagged.Tags)
	if given != o.head().labeling(g.name) || g.permittedLabels[given] || c.isExcused(faulted, g.name) || len(g.superseded) > 0 {
		return ""
	}
	return fmt.Sprintf("Quorate gave %s tags that a freeze, a window, a refusal or staging has always held back", retagged.name)
}

// touchesForeignKeys finds a key that another tool has lost, or a group's tag on a volume that its template has not created.
func touchesForeignKeys(c *cluster) string {
	for _, i := range c.instances {
		lacksTag := func(id string) bool { return c.region.TagsOf(id)[foreignKey] != foreignValue }
		if i.stays() && slices.ContainsFunc(i.resources(), lacksTag) {
			return i.name + " has lost a tag that the manifests never set"
		}
	}

	for _, node := range c.kube.Nodes() {
		if node.Labels[foreignKey] != foreignValue {
			return c.instance(node.Name).name + " has lost a label that the manifests never set"
		}
	}

	for _, e := range c.etcd {
		for _, v := range e.volumes(c) {
			if found := readLabeling(v.Tags); found != (labeling{CostCenter: found.CostCenter}) {
				return fmt.Sprintf("the volume of etcd %s in %s has the tags of an instance", e.name, v.Zone)
			}
		}
	}
	return ""
}
