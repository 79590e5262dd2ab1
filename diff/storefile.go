package diff

import (
	"regexp"
	"slices"
	"strconv"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// A file is told by what is in it; see document.go.
var storeFileFields = []field{
	by(func(want, have topology.StoreFile) []FieldChange {
		if want.Pending != "" {
			return []FieldChange{{Path: "content", Have: "as it is", Want: "not known yet: " + want.Pending, Effect: InPlace}}
		}
		changes := documentChanges(want.Path, want.Content, have.Content)
		if want.Path == clusterFile {
			changes = refuseSettled(changes)
		}
		return fewerMembers(brief(append(changes, fileChanges(want.With, have.With)...)))
	}),
}

// fewerMembers refuses to tell etcd-manager of fewer members than there are.
func fewerMembers(changes []FieldChange) []FieldChange {
	for i, f := range changes {
		want, wantErr := strconv.Atoi(f.Want)
		have, haveErr := strconv.Atoi(f.Have)
		if f.Setting == "memberCount" && wantErr == nil && haveErr == nil && want < have {
			changes[i].Effect, changes[i].Reason = Forbid, condition.Of(condition.EtcdMembersLeave)
		}
	}
	return changes
}

var karpenterOn = regexp.MustCompile(`(?m)^  karpenter:\n(?:    .*\n)*?    enabled: true$`)

// noteKarpenter says what a change does to Karpenter's nodes, which no plan lists.
func (p *Plan) noteKarpenter(c Change, instances []topology.Instance) {
	want, _ := c.Want.(topology.StoreFile)
	have, _ := c.Have.(topology.StoreFile)
	switch {
	case c.MovesKarpenter():
		p.note(c.Ref, "Karpenter then replaces or terminates the nodes that no longer match, at its own pace")
	case want.Path == clusterFile && karpenterOn.MatchString(have.Content) && !karpenterOn.MatchString(want.Content) &&
		slices.ContainsFunc(instances, func(m topology.Instance) bool { return m.NodePool != "" && !m.Gone() }):
		p.note(c.Ref, "Karpenter is switched off, and its instances keep running; have it terminate them first: kubectl delete nodepools --all")
	}
}

// MovesKarpenter reports whether the change writes what Karpenter makes nodes from, so that it replaces those that it has.
func (c Change) MovesKarpenter() bool {
	file, _ := c.Want.(topology.StoreFile)
	return file.Karpenter && (c.Effect == Create || c.Effect == InPlace)
}
