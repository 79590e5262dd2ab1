package diff

import (
	"fmt"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/internal/topology"
)

// When the kops channels tool updates an addon that sets needsRollingUpdate, it annotates nodes with kops.k8s.io/needs-update,
// and later plans replace those nodes. This file predicts the replacements, following the rules in
// k8s.io/kops/channels/pkg/channels/addon.go.

// channelRef refers to the bootstrap channel, the state store file that lists the addons.
var channelRef = topology.StoreFile{Path: topology.BootstrapChannel}.Ref()

// A channelEntry is an addon in the bootstrap channel.
type channelEntry struct {
	Name               string `yaml:"name"`
	Namespace          string `yaml:"namespace"`
	ID                 string `yaml:"id"`
	ManifestHash       string `yaml:"manifestHash"`
	NeedsRollingUpdate string `yaml:"needsRollingUpdate"`
	Manifest           string `yaml:"manifest"`
	Prune              struct {
		Kinds []pruneRule `yaml:"kinds"`
	} `yaml:"prune"`
}

// parseChannelEntries returns the addons in a bootstrap channel file. It returns nil for invalid YAML, which the kops channels
// tool could not read either.
func parseChannelEntries(r topology.Resource) []channelEntry {
	file, _ := r.(topology.StoreFile)
	var channel struct {
		Spec struct{ Addons []channelEntry }
	}
	if err := yaml.Unmarshal([]byte(file.Content), &channel); err != nil {
		return nil
	}
	return channel.Spec.Addons
}

// editChannel returns want with an edited bootstrap channel. It also edits the copy that goes with Karpenter's addon.
func editChannel(want topology.Topology, edit func(channel string) string) topology.Topology {
	channel, _ := topology.Find[topology.StoreFile](want, channelRef)
	channel.Content = edit(channel.Content)
	want = want.Swap(channelRef, channel)

	for _, file := range topology.Of[topology.StoreFile](want) {
		i := slices.IndexFunc(file.With, func(other topology.BootFile) bool { return other.Path == topology.BootstrapChannel })
		if i >= 0 {
			file.With = slices.Clone(file.With)
			file.With[i].Content = edit(file.With[i].Content)
			want = want.Swap(file.Ref(), file)
		}
	}
	return want
}

// AddonHashes returns the manifest hash of each addon in kube-system, by name. It is empty if the bootstrap channel is missing
// or damaged.
func AddonHashes(t topology.Topology) map[string]string {
	channel, _ := t.Get(channelRef)
	hashes := map[string]string{}
	for _, addon := range parseChannelEntries(channel) {
		if addon.Namespace == "" || addon.Namespace == "kube-system" {
			hashes[addon.Name] = addon.ManifestHash
		}
	}
	return hashes
}

// addonsNeedingRoll returns the addons that a change to the bootstrap channel updates and that set needsRollingUpdate. Newly
// installed addons are left out, because a first installation marks no nodes.
func addonsNeedingRoll(c Change) []channelEntry {
	installed := parseChannelEntries(c.Have)
	return slices.DeleteFunc(parseChannelEntries(c.Want), func(want channelEntry) bool {
		isPreviousVersion := func(have channelEntry) bool {
			return have.Name == want.Name && (have.ID != want.ID || have.ManifestHash != want.ManifestHash)
		}
		return want.NeedsRollingUpdate == "" || !slices.ContainsFunc(installed, isPreviousVersion)
	})
}

// nodeRoleTagPrefix is the prefix of the Auto Scaling group tags from which kops-controller derives the role labels of nodes.
const nodeRoleTagPrefix = "k8s.io/cluster-autoscaler/node-template/label/node-role.kubernetes.io/"

// marksNodesOf reports whether an update of the addon marks the nodes of the group for replacement. The value "control-plane"
// selects the label "master", which kops no longer sets. An update of kops-controller therefore marks no node, unless
// nodeLabels adds that label.
func (e channelEntry) marksNodesOf(group topology.InstanceGroup) bool {
	hasRoleLabel := func(role string) bool {
		value, has := topology.TagsOf(group)[nodeRoleTagPrefix+role]
		return has && value == ""
	}

	switch e.NeedsRollingUpdate {
	case "control-plane":
		return hasRoleLabel("master")
	case "workers":
		return group.InstanceRole() == topology.Worker || hasRoleLabel("node")
	}
	return group.InstanceRole() != topology.Bastion // bastions are not nodes
}

// replacementReason returns the [OldInstance.Reason] of an instance whose node the addon has marked.
func (e channelEntry) replacementReason() string {
	return fmt.Sprintf("running before the update of addon %s (needsRollingUpdate: %s)", e.Name, e.NeedsRollingUpdate)
}

// predictAddonRolls returns the rolling updates that will be planned once the plan's addon updates have marked nodes. It
// returns only those that replace more instances than the plan already does.
func (p Policy) predictAddonRolls(plan Plan, have topology.Topology, instances []topology.Instance) []Change {
	p.markedByAddon = map[string]string{}
	for _, addon := range addonsNeedingRoll(plan.Change(channelRef)) {
		for _, instance := range instances {
			group, found := findGroupOf(have, instance)
			if found && !instance.IsInWarmPool() && addon.marksNodesOf(group) {
				p.markedByAddon[instance.ID] = addon.replacementReason()
			}
		}
	}
	if len(p.markedByAddon) == 0 {
		return nil
	}

	// Plan again, as if the addons had already marked those nodes.
	marked := p.buildPlan(have, instances)
	return slices.DeleteFunc(marked.Changes, func(c Change) bool {
		return c.Effect != Roll || len(c.Old) <= len(plan.Change(c.Ref).Old)
	})
}

func findGroupOf(have topology.Topology, instance topology.Instance) (topology.InstanceGroup, bool) {
	if !instance.Pool.IsZero() {
		return topology.NodePool{Name: instance.Pool.Name}, true
	}
	return topology.Find[topology.AutoScalingGroup](have, instance.Group)
}

// HasAddonRolls reports whether the plan's addon updates will replace instances that the plan itself does not.
func (p Plan) HasAddonRolls() bool {
	// The change to the channel is absent if it is drift that is only reported.
	return len(p.addonRolls) > 0 && p.Change(channelRef).Effect == InPlace
}

// WithAddonRolls returns the plan with the rollouts that its addon updates will cause. The result is for display and risk
// assessment only, and is never applied: later plans replace the nodes, once the addon has marked them.
func (p Plan) WithAddonRolls() Plan {
	if !p.HasAddonRolls() {
		return p
	}

	p.Changes = slices.Clone(p.Changes)
	for _, roll := range p.addonRolls {
		if p.Change(roll.Ref).Effect != Forbid {
			p.setChange(roll)
		}
	}
	slices.SortFunc(p.Changes, compareChanges)

	p.addonRolls = nil
	return p
}

// addonRisk returns the highest risk (degree of disruption) among the rolling updates that c causes by updating addons.
func (p Plan) addonRisk(c Change) Risk {
	if c.Ref != channelRef || c.Effect != InPlace {
		return RiskNothing
	}

	risk := RiskNothing
	for _, roll := range p.addonRolls {
		risk = max(risk, rollRisk(roll.Want))
	}
	return risk
}
