package addons

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// A worker joins only if kops-controller knows its IAM role. kops lists the roles of the manifests in the ConfigMap of that addon, and
// each pod reads the list once, when it starts. Nothing restarts the pods (kubernetes/kops, issue 17439).

// KopsController is the name of kops-controller's addon.
const KopsController = "kops-controller.addons.k8s.io"

// nodesRoles matches the list of roles in kops-controller's addon. Its configuration is one line of JSON.
var nodesRoles = regexp.MustCompile(`"nodesRoles":(\[[^\]]*\]|null)`)

// joinsThroughKopsController reports whether the instances of a group need their role in kops-controller's list.
func joinsThroughKopsController(group topology.AutoScalingGroup) bool {
	return group.Role == topology.Worker || group.Role == topology.APIServer
}

// listNodeProfiles returns the instance profiles with which groups launch such instances.
func listNodeProfiles(resources topology.Topology) (profiles []topology.Ref) {
	for _, group := range topology.Of[topology.AutoScalingGroup](resources) {
		template, _ := topology.Find[topology.LaunchTemplate](resources, group.LaunchTemplate)
		if joinsThroughKopsController(group) {
			profiles = append(profiles, template.InstanceProfile)
		}
	}
	return profiles
}

// IntroducesNodeRole reports whether a change lets a running cluster launch nodes with an instance profile that no group has yet.
// changed is the desired state of the group, or that of its existing launch template.
func IntroducesNodeRole(want, have topology.Topology, changed topology.Resource) bool {
	var group topology.AutoScalingGroup
	switch resource := changed.(type) {
	case topology.AutoScalingGroup:
		group = resource
	case topology.LaunchTemplate:
		groups := topology.Of[topology.AutoScalingGroup](have)
		if i := slices.IndexFunc(groups, func(g topology.AutoScalingGroup) bool { return g.LaunchTemplate == resource.Ref() }); i >= 0 {
			group = groups[i]
		}
	}

	template, _ := topology.Find[topology.LaunchTemplate](want, group.LaunchTemplate)
	if !joinsThroughKopsController(group) || slices.Contains(listNodeProfiles(have), template.InstanceProfile) {
		return false
	}
	return len(topology.ControlPlaneGroups(have)) > 0 && Hashes(want)[KopsController] != ""
}

// HasOldNodeProfile reports whether a node with an instance profile that the manifests have dropped still runs, or may yet launch: in
// a group that waits for its turn, or in a rollback. versions has the template versions that groups, instances and rollbacks use.
func HasOldNodeProfile(want, have topology.Topology, versions map[topology.Ref]map[string]topology.TemplateVersion) bool {
	wanted := listNodeProfiles(want)
	for _, group := range topology.Of[topology.AutoScalingGroup](have) {
		for _, version := range versions[group.LaunchTemplate] {
			if joinsThroughKopsController(group) && !slices.Contains(wanted, version.Content.InstanceProfile) {
				return true
			}
		}
	}
	return false
}

// RetainNodeRoles returns want with the roles that kops-controller has now left in its list, for as long as [HasOldNodeProfile] is true.
// Otherwise the restart for a group's new role would lock out the old one, and a rollback could not launch a node that joins.
func RetainNodeRoles(want, have topology.Topology, versions map[topology.Ref]map[string]topology.TemplateVersion) topology.Topology {
	const folder = "addons/" + KopsController + "/"

	addon := FindManifest(want, folder)
	wanted := parseNodeRoles(addon.Content)
	roles := slices.Concat(wanted, parseNodeRoles(FindManifest(have, folder).Content))
	slices.Sort(roles)
	roles = slices.Compact(roles)
	if addon.Content == "" || len(roles) == len(wanted) || !HasOldNodeProfile(want, have, versions) {
		return want
	}

	renderedHash := Hash(addon.Content)
	list, _ := json.Marshal(roles) // strings cannot fail
	addon.Content = nodesRoles.ReplaceAllLiteralString(addon.Content, `"nodesRoles":`+string(list))

	return editChannel(want.Swap(addon.Ref(), addon), func(channel string) string {
		return strings.Replace(channel, renderedHash, Hash(addon.Content), 1)
	})
}

// parseNodeRoles returns the roles in kops-controller's addon, or none if that is damaged.
func parseNodeRoles(addon string) (roles []string) {
	if match := nodesRoles.FindStringSubmatch(addon); match != nil {
		_ = json.Unmarshal([]byte(match[1]), &roles)
	}
	return roles
}
