package diff

import (
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/topology"
)

// When kops's channels updates an addon that has needsRollingUpdate, it annotates nodes with kops.k8s.io/needs-update, and
// later plans replace them. This file predicts that, by the rules in k8s.io/kops/channels/pkg/channels/addon.go.

var channelRef = topology.StoreFile{Path: topology.Channel}.Ref()

// A channelEntry is an addon in the bootstrap channel.
type channelEntry struct {
	Name               string `yaml:"name"`
	Namespace          string `yaml:"namespace"`
	ID                 string `yaml:"id"`
	ManifestHash       string `yaml:"manifestHash"`
	NeedsRollingUpdate string `yaml:"needsRollingUpdate"`
}

// channelEntries is empty for a file that channels could not read either.
func channelEntries(r topology.Resource) []channelEntry {
	file, _ := r.(topology.StoreFile)
	var channel struct {
		Spec struct{ Addons []channelEntry }
	}
	if yaml.Unmarshal([]byte(file.Content), &channel) != nil {
		return nil
	}
	return channel.Spec.Addons
}

// AddonHashes returns the manifest hash of each addon in kube-system, by name. It is empty if the bootstrap channel is missing
// or damaged.
func AddonHashes(t topology.Topology) map[string]string {
	channel, _ := t.Get(channelRef)
	hashes := map[string]string{}
	for _, addon := range channelEntries(channel) {
		if addon.Namespace == "" || addon.Namespace == "kube-system" {
			hashes[addon.Name] = addon.ManifestHash
		}
	}
	return hashes
}

// rollingAddons are those that a change of the channel updates, and that then mark nodes. A first installation marks none.
func rollingAddons(c Change) []channelEntry {
	installed := channelEntries(c.Have)
	return slices.DeleteFunc(channelEntries(c.Want), func(want channelEntry) bool {
		updates := func(have channelEntry) bool {
			return have.Name == want.Name && (have.ID != want.ID || have.ManifestHash != want.ManifestHash)
		}
		return want.NeedsRollingUpdate == "" || !slices.ContainsFunc(installed, updates)
	})
}

// nodeRoleTag begins the tags of a group from which kops-controller takes the role labels of its nodes.
const nodeRoleTag = "k8s.io/cluster-autoscaler/node-template/label/node-role.kubernetes.io/"

// marks reports whether the addon marks the nodes of a group. "control-plane" selects the label "master", which kops no longer
// sets itself: so an update of kops-controller marks nothing, unless nodeLabels add it.
func (e channelEntry) marks(group topology.AutoScalingGroup) bool {
	labeled := func(role string) bool {
		value, has := group.Tags[nodeRoleTag+role]
		return has && value == ""
	}
	switch e.NeedsRollingUpdate {
	case "control-plane":
		return labeled("master")
	case "workers":
		return group.Role == topology.Worker || labeled("node")
	}
	return group.Role != topology.Bastion // bastions are not nodes
}

// predictAddonRolls returns the changes of groups as they will be once the plan's addons have marked nodes, where that
// replaces more instances than the plan does.
func (p Policy) predictAddonRolls(plan Plan, have topology.Topology, instances []topology.Instance) []Change {
	p.markedByAddon = map[string]string{}
	for _, addon := range rollingAddons(plan.Change(channelRef)) {
		for _, m := range instances {
			if group, found := topology.Find[topology.AutoScalingGroup](have, m.Group); found && !m.Warm() && addon.marks(group) {
				p.markedByAddon[m.ID] = "running before the update of addon " + addon.Name + " (needsRollingUpdate: " + addon.NeedsRollingUpdate + ")"
			}
		}
	}
	if len(p.markedByAddon) == 0 {
		return nil
	}
	return slices.DeleteFunc(p.compare(have, instances).Changes, func(c Change) bool {
		return c.Effect != Roll || len(c.Old) <= len(plan.Change(c.Ref).Old)
	})
}

// HasAddonRolls reports whether the plan's addon updates will replace instances that the plan itself does not.
func (p Plan) HasAddonRolls() bool {
	return len(p.addonRolls) > 0 && p.Change(channelRef).Effect == InPlace // the drift policy can take the channel out
}

// WithAddonRolls returns the plan with the rollouts that its addon updates will cause. It is for showing and for judging risk,
// and is never applied: the nodes are replaced by later plans, once the addon has marked them.
func (p Plan) WithAddonRolls() Plan {
	if !p.HasAddonRolls() {
		return p
	}
	changes := slices.Clone(p.Changes)
	for _, roll := range p.addonRolls {
		if p.Change(roll.Ref).Effect != Forbid {
			changes = append(slices.DeleteFunc(changes, func(c Change) bool { return c.Ref == roll.Ref }), roll)
		}
	}
	slices.SortFunc(changes, func(a, b Change) int { return topology.CompareRefs(a.Ref, b.Ref) })
	p.Changes = changes
	p.addonRolls = nil
	return p
}

// addonRisk is that of the rollouts which a change causes by updating addons.
func (p Plan) addonRisk(c Change) Risk {
	risk := RiskNothing
	if c.Ref == channelRef && c.Effect == InPlace {
		for _, roll := range p.addonRolls {
			risk = max(risk, roll.risk(true))
		}
	}
	return risk
}
