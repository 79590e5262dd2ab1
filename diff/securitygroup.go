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

// networkChange refuses another network plugin until the author has agreed to what it does. Without a record of the
// old one there is nothing to compare.
func networkChange(want, have topology.SecurityGroup) []FieldChange {
	if want.Network == have.Network || want.Network == "" || have.Network == "" {
		return nil
	}
	return []FieldChange{{
		Path: "network", Have: have.Network, Want: want.Network, Effect: Forbid,
		Reason: condition.Of(condition.NetworkWouldBeCut, "network", want.Network, "old", have.Network),
	}}
}

// consent allows what the cluster's authors have agreed to.
func (p Policy) consent(fields []FieldChange) {
	for i, f := range fields {
		if f.Path == "network" && f.Want == p.Network || f.Path == ciliumIPAM && p.Network == "cilium" {
			fields[i].Effect, fields[i].Reason = InPlace, condition.Of(condition.NetworkIsCut)
		}
	}
}
