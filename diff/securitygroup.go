package diff

import (
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

var securityGroupFields = []fieldComparator{
	forbidChanges(condition.Of(condition.NotAdoptable, "change", "change the description of a security group"), "description"),
	forbidChanges(condition.Of(condition.AnotherVPC, "what", "a security group"), "vpc"),
	compareWith(networkChange),
	missingTags,
}

// networkChange forbids switching the network plugin; confirmNetworkSwitch allows the switch once it is confirmed. If either
// security group has no record of its plugin, there is nothing to compare.
func networkChange(want, have topology.SecurityGroup) []FieldChange {
	if want.Network == have.Network || want.Network == "" || have.Network == "" {
		return nil
	}
	return []FieldChange{{
		Path: "network", Have: have.Network, Want: want.Network, Effect: Forbid,
		Reason: condition.Of(condition.NetworkIsCut),
	}}
}

// confirmNetworkSwitch allows the field changes that interrupt the pod network if the user has confirmed them. Otherwise it
// replaces their reason with one that says how to confirm.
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
