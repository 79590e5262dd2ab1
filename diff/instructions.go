package diff

import (
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// Instructions are the annotations whose effect depends on what AWS has when they are applied.
type Instructions struct {
	// RefreshImage has the values of quorate.dev/refresh-image that apply to each group.
	RefreshImage map[topology.Ref]string
	// ReplaceVolumes is quorate.dev/replace-volume, and Restore is quorate.dev/restore.
	ReplaceVolumes []string
	Restore        string
	// RotateKeys is quorate.dev/rotate-keys, and RotatedKeysets are those that it is for.
	RotateKeys     string
	RotatedKeysets []string
	// Prune and Lifecycles say which of the resources that the manifests lack, or have otherwise, are left alone.
	Prune      bool
	Lifecycles topology.LifecycleOverrides
}

// RecordInstructions gives a plan between two commits the risks of the most that its new instructions can do. A refresh of the image
// may find no newer AMI today, and replace every node if one is published while the commit waits for its window.
func (p *Plan) RecordInstructions(have topology.Topology, before, after Instructions) {
	for _, group := range topology.Of[topology.AutoScalingGroup](have) {
		if refresh, isKept := after.RefreshImage[group.Ref()]; isKept && refresh != before.RefreshImage[group.Ref()] {
			p.laterRisks = append(p.laterRisks, rollRisk(group))
		}
	}

	if len(lists.Subtract(after.ReplaceVolumes, before.ReplaceVolumes)) > 0 {
		p.laterRisks = append(p.laterRisks, RiskQuorum, RiskDestructive)
	}
	if after.Restore != "" && after.Restore != before.Restore {
		p.laterRisks = append(p.laterRisks, RiskRolling, RiskQuorum, RiskDestructive)
	}

	if after.RotateKeys != before.RotateKeys && have.Len() > 0 {
		p.Rotation = KeyRotation{Step: kopskeyset.Add, Keysets: after.RotatedKeysets, Begins: true}
	}

	// Otherwise three free commits would delete a group: one turns pruning off, one removes the group, and one turns it on again.
	startsPruning := after.Prune && !before.Prune
	managesMore := len(lists.Subtract(before.Lifecycles, after.Lifecycles)) > 0
	if exists := have.Len() > 0; exists && (startsPruning || managesMore) {
		p.laterRisks = append(p.laterRisks, RiskRolling, RiskDestructive)
	}
}
