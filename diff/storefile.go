package diff

import (
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// State store files are compared as YAML, with one change for each setting that differs.
var storeFileFields = []fieldComparator{compareWith(storeFileChanges)}

func storeFileChanges(want, have topology.StoreFile) []FieldChange {
	changes := documentChanges(want.Path, want.Content, have.Content)
	if want.Path == clusterFile && len(changes) > 0 {
		changes = refuseImmutableSettings(changes, want.Content, have.Content)
		changes = append(networkPluginChange(want.Content, have.Content), changes...)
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

// etcdVersionField returns the field that tells etcd-manager to run another version of etcd, or nil if the change has none.
// Writing the version into a damaged file that names none is no such change.
func (c Change) etcdVersionField() *FieldChange {
	i := slices.IndexFunc(c.Fields, func(f FieldChange) bool { return f.Setting == "etcdVersion" && f.Have != "" })
	if c.Ref.Kind != topology.KindStoreFile || i < 0 {
		return nil
	}
	return &c.Fields[i]
}

// EtcdVersions returns the version of etcd before and after the change. Both are empty unless the change tells etcd-manager to
// run another version.
func (c Change) EtcdVersions() (from, to string) {
	field := c.etcdVersionField()
	if field == nil {
		return "", ""
	}
	return field.Have, field.Want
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
			changes[i].forbid(condition.Of(condition.EtcdScaleDown))
		}
	}
	return changes
}

// karpenterEnabledPattern matches spec.karpenter.enabled: true in the completed cluster spec, as kops formats it.
var karpenterEnabledPattern = regexp.MustCompile(`(?m)^  karpenter:\n(?:    .*\n)*?    enabled: true$`)

// noteKarpenter adds a note if a change makes Karpenter replace its nodes, or leaves them without it.
func (p *Plan) noteKarpenter(c Change, instances []topology.Instance) {
	want, _ := c.Want.(topology.StoreFile)
	have, _ := c.Have.(topology.StoreFile)
	switch {
	case c.ReplacesKarpenterNodes():
		p.addNote(c.Ref, "Karpenter then replaces or terminates the nodes that no longer match, at its own pace")
	case want.Path == clusterFile && disablesKarpenter(want, have) && hasKarpenterInstances(instances):
		p.addNote(c.Ref,
			"Karpenter is switched off, and its instances keep running; have it terminate them first: kubectl delete nodepools --all")
	}
}

func disablesKarpenter(want, have topology.StoreFile) bool {
	return karpenterEnabledPattern.MatchString(have.Content) && !karpenterEnabledPattern.MatchString(want.Content)
}

func hasKarpenterInstances(instances []topology.Instance) bool {
	return slices.ContainsFunc(instances, func(instance topology.Instance) bool {
		return instance.NodePool != "" && !instance.IsGone()
	})
}

// ReplacesKarpenterNodes reports whether the change writes a file from which Karpenter launches nodes, which makes Karpenter replace
// its existing nodes.
func (c Change) ReplacesKarpenterNodes() bool {
	file, _ := c.Want.(topology.StoreFile)
	return file.Karpenter && (c.Effect == Create || c.Effect == InPlace)
}
