package repair

import (
	"github.com/quorate/quorate/condition"
)

// A Member is an etcd member that is in the member list, and is unhealthy while a majority works without it.
type Member struct {
	Etcd, Name string
	// Volume is the id of its volume.
	Volume string
	// Corrupt is set if the member has raised the CORRUPT alarm: its data differs from that of the others.
	Corrupt bool
}

// reportCorruptMember reports a member with the CORRUPT alarm. It gives the member no time to recover, because etcd rejects
// writes meanwhile.
func (n Node) reportCorruptMember() Advice {
	for _, member := range n.Unhealthy {
		if member.Corrupt {
			return n.damagedMemberAdvice(member, "etcd raised the alarm CORRUPT, because its data differs from that of the other members")
		}
	}
	return Advice{}
}

// skipIfJoining takes no action on a node whose instance only waits for etcd-manager to add its members.
func (n Node) skipIfJoining() Advice { return noActionIf(n.WaitsToJoin) }

// reportDamagedMember reports a member that stays unhealthy while another one on the same instance is not. That points to
// damaged data rather than a broken instance.
func (n Node) reportDamagedMember() Advice {
	if !n.HasVolumes || len(n.Unhealthy) == 0 || len(n.Unhealthy) == n.Members {
		return Advice{}
	}
	return n.damagedMemberAdvice(n.Unhealthy[0], "it does not recover, though another member on its instance is healthy")
}

// damagedMemberAdvice returns the advice to wait for an operator. A new instance would not help, because it would get the same
// volume. etcd-manager adds the member again if it starts with an empty volume, but only an operator may discard the old one.
func (n Node) damagedMemberAdvice(member Member, why string) Advice {
	instance := n.onlyInstance()
	reason := condition.Of(condition.MemberDamaged, "member", member.Name, "etcd", member.Etcd, "zone", n.Zone, "why", why, "volume", member.Volume)
	return Advice{Verb: Wait, Instance: instance.ID, Reason: reason.WithSince(n.unhealthySince(instance))}
}
