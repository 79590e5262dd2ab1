package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// State store files are compared as YAML, with one change for each setting that differs.
var storeFileFields = []fieldComparator{compareWith(storeFileChanges)}

func storeFileChanges(want, have topology.StoreFile) []FieldChange {
	changes := documentChanges(want.Path, want.Content, have.Content)
	if want.Ref() == CompletedSpecRef && len(changes) > 0 {
		changes = refuseImmutableSettings(changes, want.Content, have.Content)
		changes = append(networkChange(want.Content, have.Content), changes...)
	}
	changes = refuseLowerMemberCount(changes)

	if want.Pending != "" { // only keys and addresses are unknown, so the guards apply before these are created
		refused := slices.DeleteFunc(changes, func(f FieldChange) bool { return f.Effect != Forbid })
		return append(refused, FieldChange{
			Path:   "content",
			Have:   "as it is",
			Want:   "not known yet: " + want.Pending,
			Effect: InPlace,
		})
	}

	changes = append(changes, fileChanges(want.With, have.With)...)
	return summarizeChanges(changes)
}

// IsSSHKeyFile reports whether ref is a public SSH key in the state store. One that the manifests replace is always deleted, because
// kops refuses to work with two.
func IsSSHKeyFile(ref topology.Ref) bool {
	return ref.Kind == topology.KindStoreFile && strings.HasPrefix(ref.Name, topology.SSHKeyFolder)
}

// refuseLowerMemberCount forbids lowering the memberCount that etcd-manager reads. It modifies and returns changes.
func refuseLowerMemberCount(changes []FieldChange) []FieldChange {
	for i, f := range changes {
		want, have, areNumbers := f.intValues()
		if f.Setting == "memberCount" && areNumbers && want < have {
			changes[i].Refuse(condition.Of(condition.EtcdScaleDown))
		}
	}
	return changes
}

// ReplacesKarpenterNodes reports whether the change writes a file from which Karpenter launches nodes, which makes Karpenter replace
// its existing nodes.
func (c Change) ReplacesKarpenterNodes() bool {
	file, _ := c.Want.(topology.StoreFile)
	return file.Karpenter && (c.Effect == Create || c.Effect == InPlace)
}

// OwnObjectsRef refers to the file in which kops keeps the Kubernetes objects that are among the manifests.
var OwnObjectsRef = topology.StoreFile{Path: "clusteraddons/default"}.Ref()

// RevokesAccess reports whether the change makes the control plane delete an object that [addons.Revoke] has named.
func (c Change) RevokesAccess() bool {
	return c.Ref == addons.ChannelRef && !c.RestoresChannel() &&
		slices.ContainsFunc(addons.ParseChannel(c.Want), func(entry addons.Entry) bool { return len(entry.Revocations()) > 0 })
}

// RestoresChannel reports whether the change only takes back what [addons.SpareNodes] or [addons.Revoke] had edited.
func (c Change) RestoresChannel() bool {
	if c.Ref != addons.ChannelRef || c.Effect != InPlace {
		return false
	}

	want, _ := c.Want.(topology.StoreFile)
	have, _ := c.Have.(topology.StoreFile)
	wanted := addons.DropRevocations(want.Content)
	stored := addons.DropRevocations(have.Content)
	return want.Content != have.Content && (wanted == stored || addons.DropCiliumRoll(wanted) == stored)
}

const storeSecretKeptReason = "keys and secrets are created once and never removed: instances and users may still rely on them"

// The content of a secret is never compared. Only its existence matters.
var storeSecretFields []fieldComparator
