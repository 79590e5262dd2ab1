package prune

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// StoredAddons is what is known about the addons before a plan.
type StoredAddons struct {
	// Replaced has the stored content of the addon files that differ from the desired ones, by path.
	Replaced map[string]string
	// Manifests are those in the state store. They are written after the channel, so they still show what a commit removes if a
	// reconcile was interrupted between an addon and the channel.
	Manifests []string
	// Installed returns the hash of each addon that the control plane has applied. It is empty if that is unknown.
	Installed func() map[string]string
}

// RevokeAccess returns want with a bootstrap channel that makes the control plane delete the objects which gave access, and which
// have left the manifests. The rules of an earlier plan stay until the control plane has applied them.
func RevokeAccess(want, have topology.Topology, stored StoredAddons) topology.Topology {
	wantedChannel, _ := want.Get(addons.ChannelRef)
	storedChannel, _ := have.Get(addons.ChannelRef)
	wanted := addons.ParseChannel(wantedChannel)

	for _, addon := range addons.ParseChannel(storedChannel) {
		i := slices.IndexFunc(wanted, func(other addons.Entry) bool { return other.Name == addon.Name })
		if i < 0 || (addon.Name != addons.OwnObjects && addon.Name != addons.Authenticator) {
			continue
		}

		// Once applied, a rule would only delete an object that its owner has since given the same name.
		rules := addon.Revocations()
		if len(rules) > 0 && stored.Installed()[addon.Name] == addon.ManifestHash {
			rules = nil
		}

		if wanted[i].ManifestHash != addon.ManifestHash {
			for _, object := range listRemovedObjects(stored.listObjects(addon), addon.Path(), want) {
				if grantsAccess(object) && !wanted[i].Prunes(object) {
					rules = append(rules, newRevocation(object))
				}
			}
		}
		want = addons.Revoke(want, addon.Name, rules)
	}
	return want
}

// listObjects returns, as one YAML file, the objects that one of the two addons had before the plan. Some may be there twice.
func (s StoredAddons) listObjects(addon addons.Entry) string {
	documents := []string{s.Replaced[addon.Path()]}
	if addon.Name == addons.OwnObjects {
		documents = append(documents, encodeOwnObjects(s.Manifests)...)
	} else {
		documents = append(documents, listIdentityMappings(s.Manifests)...)
	}
	return strings.Join(documents, "\n---\n")
}

// listIdentityMappings names the objects that kops makes of the Cluster's identityMappings, which it numbers from zero.
func listIdentityMappings(manifests []string) []string {
	const mapping = "{apiVersion: iamauthenticator.k8s.aws/v1alpha1, kind: IAMIdentityMapping, metadata: {name: iam-identity-mapping-%d}}"

	var documents []string
	for _, text := range manifests {
		var cluster struct {
			Spec struct {
				Authentication struct {
					AWS struct{ IdentityMappings []struct{} }
				}
			}
		}
		if err := yaml.Unmarshal([]byte(text), &cluster); err != nil {
			continue // it is not the Cluster
		}

		for i := range cluster.Spec.Authentication.AWS.IdentityMappings {
			documents = append(documents, fmt.Sprintf(mapping, i))
		}
	}
	return documents
}

// encodeOwnObjects returns each Kubernetes object among the manifests as JSON.
func encodeOwnObjects(manifests []string) []string {
	var documents []string
	for _, object := range manifest.Parse(manifest.Set{Documents: manifests}).Objects {
		text, _ := json.Marshal(object) // the manifests were once JSON
		documents = append(documents, string(text))
	}
	slices.Sort(documents)
	return documents
}

func newRevocation(object map[string]any) addons.PruneRule {
	kind := manifest.GroupKind(object)
	name := yamldoc.String(object, "metadata", "name")
	if !slices.Contains(namespacedAccessKinds, kind) {
		return addons.NewRevocation(kind, "", name)
	}

	// Without a namespace, the rule would delete the objects of that name in all of them.
	return addons.NewRevocation(kind, cmp.Or(yamldoc.String(object, "metadata", "namespace"), "default"), name)
}

// placeholderObject keeps the addon of the manifests' objects in the channel, where its prune rules are.
const placeholderObject = `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "quorate-placeholder", "namespace": "kube-system"}}`

// ListObjectsToRewrite returns what kops must get in place of the stored Kubernetes objects, if the commit removes the last of them
// and one gives access. kops would otherwise go on installing them all. It returns nil in any other case.
func ListObjectsToRewrite(want topology.Topology, inventory diff.Inventory, stored []string) []string {
	if _, isWanted := want.Get(diff.OwnObjectsRef); isWanted || !inventory.Contains(diff.OwnObjectsRef.String()) {
		return nil
	}

	all := encodeOwnObjects(stored)
	kept := slices.DeleteFunc(slices.Clone(all), func(text string) bool { return slices.ContainsFunc(manifest.Decode(text), grantsAccess) })
	switch len(kept) {
	case len(all):
		return nil
	case 0:
		return []string{placeholderObject}
	}
	return kept
}
