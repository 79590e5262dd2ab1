package diff

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// The kops channels tool never uninstalls an addon. When it updates one, it deletes the objects that have left the manifest only
// if the channel lists their kind under prune (k8s.io/kops/channels/pkg/channels/prune.go). Quorate has no permission to delete
// such objects, so the plan lists them.

// A pruneRule selects the objects of an addon that kops deletes. Without namespaces, it applies to all.
type pruneRule struct {
	Group      string   `yaml:"group"`
	Kind       string   `yaml:"kind"`
	Namespaces []string `yaml:"namespaces"`
}

// path returns the path of the addon's manifest in the state store.
func (e channelEntry) path() string { return "addons/" + e.Manifest }

func (e channelEntry) prunes(object map[string]any) bool {
	return slices.ContainsFunc(e.Prune.Kinds, func(rule pruneRule) bool {
		inNamespace := len(rule.Namespaces) == 0 || slices.Contains(rule.Namespaces, stringAt(object, "metadata", "namespace"))
		return inNamespace && rule.Group+"/"+rule.Kind == groupKind(object)
	})
}

// ListKeptAddons adds to [Plan.Kept] the addons and Kubernetes objects that the plan removes from the state store, and that stay in
// the cluster. replaced has the stored content of the addon files that differ from those in want, by path.
func (p *Plan) ListKeptAddons(want topology.Topology, replaced map[string]string) {
	p.listKeptChannels()

	channel, _ := want.Get(channelRef)
	wanted := parseChannelEntries(channel)
	installed := parseChannelEntries(topology.StoreFile{Content: replaced[topology.BootstrapChannel]})
	if len(wanted) == 0 {
		return // the channel has not been rendered
	}

	for _, addon := range installed {
		removed := listRemovedObjects(replaced[addon.path()], addon.path(), want)
		successor := slices.IndexFunc(wanted, func(other channelEntry) bool { return other.Name == addon.Name })
		if successor < 0 && len(removed) > 0 {
			p.Kept = append(p.Kept, describeKeptAddon(addon, removed))
			continue
		}

		for _, object := range removed {
			if !wanted[successor].prunes(object) {
				p.Kept = append(p.Kept, describeKeptObject(addon, object))
			}
		}
	}
}

// ListKeptOwnObjects adds the Kubernetes objects among the stored manifests to [Plan.Kept], if the commit removes the last of them.
// Their file then stays in the state store, as with kops replace, so no addon changes.
func (p *Plan) ListKeptOwnObjects(want topology.Topology, inventory Inventory, stored []string) {
	file := topology.StoreFile{Path: "clusteraddons/default"}.Ref()
	if _, isWanted := want.Get(file); isWanted || !inventory.contains(file.String()) {
		return
	}

	objects := parseManifests(Manifests{Documents: stored}).objects
	for _, key := range slices.Sorted(maps.Keys(objects)) {
		kept := describeKeptObject(channelEntry{Name: "cluster-addons.kops.k8s.io"}, objects[key])
		kept.Reason += "; first remove " + file.Name + " from the state store, from which kops would install it again"
		p.Kept = append(p.Kept, kept)
	}
}

// listKeptChannels lists the entries that the plan removes from spec.addons. Quorate does not read those channels.
func (p *Plan) listKeptChannels() {
	config := p.Change(clusterManifestRef)
	for _, url := range subtract(listOwnChannels(config.Have), listOwnChannels(config.Want)) {
		p.Kept = append(p.Kept, Kept{
			Ref:    topology.Ref{Kind: topology.KindAddon, Name: redactText(url)},
			Reason: "kops never uninstalls the addons of a channel, so they keep running; run kubectl delete -f with each of its manifests",
		})
	}
}

func listOwnChannels(config topology.Resource) []string {
	file, _ := config.(topology.StoreFile)

	var urls []string
	for _, cluster := range decodeDocuments(file.Content) {
		addons, _ := valueAt(cluster, "spec", "addons").([]any)
		for _, addon := range addons {
			urls = append(urls, stringAt(addon, "manifest"))
		}
	}
	return urls
}

// listRemovedObjects returns the objects of the manifest stored at path that no desired addon has.
func listRemovedObjects(stored, path string, want topology.Topology) []map[string]any {
	removed := slices.DeleteFunc(decodeDocuments(stored), func(object map[string]any) bool {
		return stringAt(object, "metadata", "name") == ""
	})

	// An object can move to another addon. The same file comes first, because it usually has all, and manifests are large.
	same, others := partition(topology.Of[topology.StoreFile](want), func(file topology.StoreFile) bool { return file.Path == path })
	for _, file := range slices.Concat(same, others) {
		if len(removed) == 0 || !strings.HasPrefix(file.Path, "addons/") {
			continue
		}

		for _, wanted := range decodeDocuments(file.Content) {
			removed = slices.DeleteFunc(removed, func(object map[string]any) bool {
				return groupKind(object) == groupKind(wanted) && objectTitle(object) == objectTitle(wanted)
			})
		}
	}
	return removed
}

// containerKinds are the kinds whose deletion also deletes objects that users have created.
var containerKinds = []string{"/Namespace", "apiextensions.k8s.io/CustomResourceDefinition"}

func isContainer(object map[string]any) bool {
	return slices.Contains(containerKinds, groupKind(object))
}

// accessKinds are the kinds that give an identity access to the cluster.
var accessKinds = []string{
	"iamauthenticator.k8s.aws/IAMIdentityMapping",
	"rbac.authorization.k8s.io/ClusterRoleBinding",
	"rbac.authorization.k8s.io/RoleBinding",
}

func grantsAccess(object map[string]any) bool {
	return slices.Contains(accessKinds, groupKind(object)) || objectTitle(object) == "ConfigMap kube-system/aws-auth"
}

func describeKeptAddon(addon channelEntry, objects []map[string]any) Kept {
	kept := Kept{
		Ref:    topology.Ref{Kind: topology.KindAddon, Name: addon.Name},
		Reason: "kops never uninstalls an addon, so it keeps running, without the IAM permissions that kops gave it",
	}

	containers, others := partition(objects, isContainer)
	if len(containers) > 0 {
		kept.Reason += "; the command spares its namespaces and CustomResourceDefinitions, which may hold your objects"
	}

	// While the namespace has this annotation, kops would not install the same version again.
	namespace := quoteForShell(cmp.Or(addon.Namespace, "kube-system"))
	forget := "kubectl annotate namespace " + namespace + " " + quoteForShell("addons.k8s.io/"+addon.Name+"-")
	kept.Command = strings.Join(append(formatDeleteCommands(others...), forget), "; ")

	if slices.ContainsFunc(objects, grantsAccess) {
		kept.access = SecurityFinding{
			Category: privilegedObject,
			Summary:  "The removed addon " + addon.Name + " keeps its access to Kubernetes",
			Path:     kept.Name(),
		}
	}
	return kept
}

func describeKeptObject(addon channelEntry, object map[string]any) Kept {
	kept := Kept{
		Ref:     topology.Ref{Kind: topology.KindAddon, Name: addon.Name},
		Part:    objectTitle(object),
		Reason:  "it has left the addon, but kops does not delete it from the cluster",
		Command: formatDeleteCommands(object)[0],
	}
	if isContainer(object) {
		kept.Reason += "; deleting it also deletes all objects that it holds"
	}

	if grantsAccess(object) {
		kept.access = SecurityFinding{
			Category: authentication,
			Summary:  "Access stays until you delete " + kept.Part,
			Path:     kept.Part,
			After:    formatRedacted(nil, object),
		}
	}
	return kept
}

// formatDeleteCommands returns the kubectl commands that delete the objects, one for each namespace.
func formatDeleteCommands(objects ...map[string]any) []string {
	byNamespace := map[string][]string{}
	for _, object := range objects {
		group, kind, _ := strings.Cut(groupKind(object), "/")
		resource := strings.Trim(strings.ToLower(kind)+"."+group, ".-") // a leading dash would make it a flag
		namespace := stringAt(object, "metadata", "namespace")
		byNamespace[namespace] = append(byNamespace[namespace], quoteForShell(resource+"/"+stringAt(object, "metadata", "name")))
	}

	var commands []string
	for _, namespace := range slices.Sorted(maps.Keys(byNamespace)) {
		command := "kubectl delete " + strings.Join(byNamespace[namespace], " ")
		if namespace != "" {
			command += " -n " + quoteForShell(namespace)
		}
		commands = append(commands, command)
	}
	return commands
}
