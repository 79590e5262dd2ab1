package diff

import (
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

var securityGroupFields = []field{
	forbid(condition.Of(condition.SecurityGroupForeign), "description"),
	forbid(condition.Of(condition.AnotherVPC, "what", "a security group"), "vpc"),
	by(networkChange),
	missingTags,
}

// networkChange refuses another network plugin until that is confirmed. Without a record of the
// old one there is nothing to compare.
func networkChange(want, have topology.SecurityGroup) []FieldChange {
	if want.Network == have.Network || want.Network == "" || have.Network == "" {
		return nil
	}
	return []FieldChange{{
		Path: "network", Have: have.Network, Want: want.Network, Effect: Forbid,
		Reason: condition.Of(condition.NetworkIsCut),
	}}
}

// confirmNetworkSwitch allows the fields that cut the pod network if that is confirmed, and otherwise says how to confirm it.
func (p Policy) confirmNetworkSwitch(fields []FieldChange) {
	for i, f := range fields {
		if f.Reason.Code != condition.NetworkIsCut || p.ConfirmNetwork == nil {
			continue
		}
		if value, confirmed := p.ConfirmNetwork(f.Have, f.Want); confirmed {
			fields[i].Effect = InPlace
		} else {
			fields[i].Reason = condition.Of(condition.NetworkWouldBeCut, "confirm", value, "old", f.Have)
		}
	}
}
