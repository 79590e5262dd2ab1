package quorum

import (
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

func (q request) proceedReason() condition.Condition {
	margin := q.margin
	if len(q.out) == 0 {
		return condition.Of(condition.EtcdHealthy,
			"etcd", q.Name,
			"healthy", margin.HealthyNow,
			"voters", margin.Voters,
			"majority", margin.Majority,
		)
	}
	return condition.Of(condition.EtcdMembersMayGo,
		"etcd", q.Name,
		"members", formatMembers(q.out),
		"healthy", margin.HealthyAfter,
		"voters", margin.Voters,
		"majority", margin.Majority,
	)
}

func (q request) unknownReason() condition.Condition {
	unknown := filterMembers(q.Members, q.staysUnknown)
	return condition.Of(condition.EtcdHealthUnknown, "etcd", q.Name, "members", formatMembers(unknown))
}

func (q request) learnerReason() condition.Condition {
	learners := filterMembers(q.Members, isLearner)
	return condition.Of(condition.EtcdLearnerPresent, "etcd", q.Name, "members", formatMembers(learners))
}

func (q request) inProgressReason() condition.Condition {
	zones := slices.DeleteFunc(slices.Clone(q.InProgress), func(zone string) bool { return !q.isOtherZone(zone) })
	slices.Sort(zones)
	return condition.Of(condition.ZoneInProgress, "etcd", q.Name, "zones", printable.JoinWithAnd(slices.Compact(zones)))
}

func (q request) spansZonesReason() condition.Condition {
	return condition.Of(condition.SeveralZonesAsked, "etcd", q.Name, "members", formatMembers(q.out))
}

func (q request) tooFewVotersReason() condition.Condition {
	if q.margin.Voters == 0 {
		return condition.Of(condition.EtcdWithoutVoters, "etcd", q.Name)
	}
	return condition.Of(condition.QuorumWouldBeLost,
		"etcd", q.Name,
		"members", formatMembers(q.out),
		"stay", q.remainingVoters,
		"voters", q.margin.Voters,
		"majority", q.margin.Majority,
	)
}

func (q request) tooFewHealthyReason() condition.Condition {
	are := "are"
	without := ""
	if len(q.out) > 0 {
		are = "would stay"
		without = "without " + formatMembers(q.out) + ", "
	}

	down := filterMembers(q.Members, func(m topology.EtcdMember) bool {
		return m.Health != topology.MemberHealthy && !slices.Contains(q.out, m)
	})
	return condition.Of(condition.EtcdTooFewHealthy,
		"etcd", q.Name,
		"without", without,
		"healthy", q.margin.HealthyAfter,
		"voters", q.margin.Voters,
		"are", are,
		"majority", q.margin.Majority,
		"down", formatMembers(down),
	)
}

func filterMembers(members []topology.EtcdMember, keep func(topology.EtcdMember) bool) []topology.EtcdMember {
	return slices.DeleteFunc(slices.Clone(members), func(m topology.EtcdMember) bool { return !keep(m) })
}

// formatMembers lists members with their zones: "members a (us-test-1a) and b (us-test-1b)". A member that is not in the
// manifests has no zone.
func formatMembers(members []topology.EtcdMember) string {
	names := make([]string, len(members))
	for i, member := range members {
		names[i] = member.Name
		if member.Zone != "" {
			names[i] += " (" + member.Zone + ")"
		}
	}

	if len(members) == 1 {
		return "member " + names[0]
	}
	return "members " + printable.JoinWithAnd(names)
}
