package repair

import (
	"github.com/quorate/quorate/condition"
)

// A Member is an etcd member of a control-plane node that etcd lists, and that a majority without it calls unhealthy.
type Member struct {
	Etcd, Name string
	// Volume is the id of its volume.
	Volume string
	// Corrupt reports etcd's alarm CORRUPT: its data differs from the others'.
	Corrupt bool
}

// A member whose data is damaged does not recover with another instance, for its volume goes with it.
// etcd-manager takes a member in anew that comes with an empty volume; whether the old one may go is for an operator
// to say.

// corrupt does not wait: etcd takes no writes while the alarm is raised.
func (n Node) corrupt() Advice {
	for _, member := range n.Unhealthy {
		if member.Corrupt {
			return n.damaged(member, "etcd raised the alarm CORRUPT, because its data differs from that of the other members")
		}
	}
	return Advice{}
}

// waitsToJoin leaves a control-plane node alone whose instance stands ready for members that etcd does not list yet.
func (n Node) waitsToJoin() Advice { return noneIf(n.Joins) }

// oneIsLost tells a damaged data folder from a broken instance: the instance carries another member that is well.
func (n Node) oneIsLost() Advice {
	if !n.Starts || len(n.Unhealthy) == 0 || len(n.Unhealthy) == n.Members {
		return Advice{}
	}
	return n.damaged(n.Unhealthy[0], "it does not recover, though another member on its instance is healthy")
}

func (n Node) damaged(member Member, why string) Advice {
	instance := n.instance()
	reason := condition.Of(condition.MemberDamaged, "member", member.Name, "etcd", member.Etcd, "zone", n.Zone, "why", why, "volume", member.Volume)
	return Advice{Verb: Wait, Instance: instance.ID, Reason: reason.Begun(n.since(instance))}
}
