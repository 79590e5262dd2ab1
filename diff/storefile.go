package diff

import (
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

// MovesKarpenter reports whether the change writes what Karpenter makes nodes from, so that it replaces those that it has.
func (c Change) MovesKarpenter() bool {
	file, _ := c.Want.(topology.StoreFile)
	return file.Karpenter && (c.Effect == Create || c.Effect == InPlace)
}
