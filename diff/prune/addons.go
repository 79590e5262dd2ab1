package prune

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/diff/security"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/redact"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// The kops channels tool never uninstalls an addon. When it updates one, it deletes the objects that have left the manifest only
// if the channel lists their kind under prune (k8s.io/kops/channels/pkg/channels/prune.go). [RevokeAccess] adds rules for those
// that give access, and the plan lists the others.

// ListKeptAddons adds to [diff.Plan.Kept] the addons and Kubernetes objects that the plan removes from the state store, and that stay in
// the cluster. replaced has the stored content of the addon files that differ from those in want, by path.
func ListKeptAddons(plan *diff.Plan, want topology.Topology, replaced map[string]string) {
	listKeptChannels(plan)

	channel, _ := want.Get(addons.ChannelRef)
	wanted := addons.ParseChannel(channel)
	installed := addons.ParseChannel(topology.StoreFile{Content: replaced[topology.BootstrapChannel]})
	if len(wanted) == 0 {
		return // the channel has not been rendered
	}

	for _, addon := range installed {
		removed := listRemovedObjects(replaced[addon.Path()], addon.Path(), want)
		successor := slices.IndexFunc(wanted, func(other addons.Entry) bool { return other.Name == addon.Name })
		if successor < 0 && len(removed) > 0 {
			plan.Kept = append(plan.Kept, describeKeptAddon(addon, removed))
			continue
		}

		for _, object := range removed {
			switch {
			case !wanted[successor].Prunes(object):
				plan.Kept = append(plan.Kept, describeKeptObject(addon, object))
			case grantsAccess(object) && len(wanted[successor].Revocations()) > 0:
				plan.AddNote(addons.ChannelRef, "the control plane deletes "+printable.Line(manifest.Title(object))+", which revokes its access")
			}
		}
	}
}

// ListKeptOwnObjects adds the Kubernetes objects among the rendered manifests to [diff.Plan.Kept], if the commit removes the last of them.
// Their file then stays in the state store, as with kops replace, so no addon changes. Call it only for manifests without objects.
func ListKeptOwnObjects(plan *diff.Plan, inventory diff.Inventory, rendered []string) {
	file := diff.OwnObjectsRef
	if !inventory.Contains(file.String()) {
		return
	}

	objects := manifest.Parse(manifest.Set{Documents: rendered}).Objects
	for _, key := range slices.Sorted(maps.Keys(objects)) {
		kept := describeKeptObject(addons.Entry{Name: addons.OwnObjects}, objects[key])
		kept.Reason += "; first remove " + file.Name + " from the state store, from which kops would install it again"
		plan.Kept = append(plan.Kept, kept)
	}
}

// listKeptChannels lists the entries that the plan removes from spec.addons. Quorate does not read those channels.
func listKeptChannels(plan *diff.Plan) {
	config := plan.Change(diff.ClusterManifestRef)
	for _, url := range lists.Subtract(listOwnChannels(config.Have), listOwnChannels(config.Want)) {
		plan.Kept = append(plan.Kept, diff.Kept{
			Ref:    topology.Ref{Kind: topology.KindAddon, Name: redact.URL(url)},
			Reason: "kops never uninstalls the addons of a channel, so they keep running; run kubectl delete -f with each of its manifests",
		})
	}
}

func listOwnChannels(config topology.Resource) []string {
	file, _ := config.(topology.StoreFile)

	var urls []string
	for _, cluster := range manifest.Decode(file.Content) {
		addons, _ := yamldoc.Value(cluster, "spec", "addons").([]any)
		for _, addon := range addons {
			urls = append(urls, yamldoc.String(addon, "manifest"))
		}
	}
	return urls
}

// listRemovedObjects returns the objects of the manifest stored at path that no desired addon has.
func listRemovedObjects(stored, path string, want topology.Topology) []map[string]any {
	removed := slices.DeleteFunc(manifest.Decode(stored), func(object map[string]any) bool {
		return yamldoc.String(object, "metadata", "name") == ""
	})

	// An object can move to another addon. The same file comes first, because it usually has all, and manifests are large.
	same, others := lists.Partition(topology.Of[topology.StoreFile](want), func(file topology.StoreFile) bool { return file.Path == path })
	for _, file := range slices.Concat(same, others) {
		if len(removed) == 0 || !strings.HasPrefix(file.Path, "addons/") {
			continue
		}

		for _, wanted := range manifest.Decode(file.Content) {
			removed = slices.DeleteFunc(removed, func(object map[string]any) bool {
				return manifest.GroupKind(object) == manifest.GroupKind(wanted) && manifest.Title(object) == manifest.Title(wanted)
			})
		}
	}
	return removed
}

// containerKinds are the kinds whose deletion also deletes objects that users have created.
var containerKinds = []string{"/Namespace", "apiextensions.k8s.io/CustomResourceDefinition"}

func isContainer(object map[string]any) bool {
	return slices.Contains(containerKinds, manifest.GroupKind(object))
}

// accessKinds are the kinds that give an identity access to the cluster.
var accessKinds = []string{
	"iamauthenticator.k8s.aws/IAMIdentityMapping",
	"rbac.authorization.k8s.io/ClusterRole",
	"rbac.authorization.k8s.io/ClusterRoleBinding",
	"rbac.authorization.k8s.io/Role",
	"rbac.authorization.k8s.io/RoleBinding",
}

// namespacedAccessKinds are the kinds with a namespace among those for which [grantsAccess] can be true.
var namespacedAccessKinds = []string{"/ConfigMap", "rbac.authorization.k8s.io/Role", "rbac.authorization.k8s.io/RoleBinding"}

func grantsAccess(object map[string]any) bool {
	return slices.Contains(accessKinds, manifest.GroupKind(object)) || manifest.Title(object) == "ConfigMap kube-system/aws-auth"
}

func describeKeptAddon(addon addons.Entry, objects []map[string]any) diff.Kept {
	kept := diff.Kept{
		Ref:    topology.Ref{Kind: topology.KindAddon, Name: addon.Name},
		Reason: "kops never uninstalls an addon, so it keeps running, without the IAM permissions that kops gave it",
	}

	containers, others := lists.Partition(objects, isContainer)
	if len(containers) > 0 {
		kept.Reason += "; the command spares its namespaces and CustomResourceDefinitions, which may hold your objects"
	}

	// While the namespace has this annotation, kops would not install the same version again.
	namespace := quoteForShell(cmp.Or(addon.Namespace, "kube-system"))
	forget := "kubectl annotate namespace " + namespace + " " + quoteForShell("addons.k8s.io/"+addon.Name+"-")
	kept.Command = strings.Join(append(formatDeleteCommands(others...), forget), "; ")

	if slices.ContainsFunc(objects, grantsAccess) {
		kept.Access = security.Finding{
			Category: security.PrivilegedObject,
			Summary:  "The removed addon " + addon.Name + " keeps its access to Kubernetes",
			Path:     kept.Name(),
		}
	}
	return kept
}

func describeKeptObject(addon addons.Entry, object map[string]any) diff.Kept {
	kept := diff.Kept{
		Ref:     topology.Ref{Kind: topology.KindAddon, Name: addon.Name},
		Part:    manifest.Title(object),
		Reason:  "it has left the addon, but kops does not delete it from the cluster",
		Command: formatDeleteCommands(object)[0],
	}
	if isContainer(object) {
		kept.Reason += "; deleting it also deletes all objects that it holds"
	}

	if grantsAccess(object) {
		kept.Access = security.Finding{
			Category: security.Authentication,
			Summary:  "Access stays until you delete " + kept.Part,
			Path:     kept.Part,
			After:    redact.YAML(nil, object),
		}
	}
	return kept
}

// formatDeleteCommands returns the kubectl commands that delete the objects, one for each namespace.
func formatDeleteCommands(objects ...map[string]any) []string {
	byNamespace := map[string][]string{}
	for _, object := range objects {
		group, kind, _ := strings.Cut(manifest.GroupKind(object), "/")
		resource := strings.Trim(strings.ToLower(kind)+"."+group, ".-") // a leading dash would make it a flag
		namespace := yamldoc.String(object, "metadata", "namespace")
		byNamespace[namespace] = append(byNamespace[namespace], quoteForShell(resource+"/"+yamldoc.String(object, "metadata", "name")))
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
