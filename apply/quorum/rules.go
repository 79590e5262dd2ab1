package quorum

import (
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// A rule is one reason not to proceed.
type rule struct {
	name    string
	answer  Answer
	objects func(request) bool
	reason  func(request) condition.Condition
}

// rules are checked in order, and the first that objects determines the verdict. Unknown health and learners come before the
// vote counts, which would be unreliable with either.
var rules = []rule{
	{
		name:    "unknown",
		answer:  Wait,
		objects: request.hasUnknown,
		reason:  request.unknownReason,
	},
	{
		name:    "learner",
		answer:  Wait,
		objects: request.hasLearner,
		reason:  request.learnerReason,
	},
	{
		name:    "in progress",
		answer:  Wait,
		objects: request.hasOtherZoneInProgress,
		reason:  request.inProgressReason,
	},
	{
		name:    "several zones",
		answer:  Refuse,
		objects: request.spansZones,
		reason:  request.spansZonesReason,
	},
	{
		name:    "never a majority",
		answer:  Refuse,
		objects: request.hasTooFewVoters,
		reason:  request.tooFewVotersReason,
	},
	{
		name:    "too few healthy",
		answer:  Wait,
		objects: request.hasTooFewHealthy,
		reason:  request.tooFewHealthyReason,
	},
}

// firstMatchingRule returns the first rule that objects, or nil.
func firstMatchingRule(rules []rule, q request) *rule {
	for i := range rules {
		if rules[i].objects(q) {
			return &rules[i]
		}
	}
	return nil
}

// request is the input of the rules: a cluster, the members to take down, and the resulting vote counts.
type request struct {
	topology.EtcdCluster
	out             []topology.EtcdMember // the members that would be down
	remainingVoters int                   // the voters that would stay up, healthy or not
	margin          Margin
}

// newRequest counts the voters of a cluster, with and without the members that out selects.
func newRequest(cluster topology.EtcdCluster, out func(topology.EtcdMember) bool) request {
	q := request{EtcdCluster: cluster}
	for _, member := range cluster.Members {
		leaves := out(member)
		if leaves {
			q.out = append(q.out, member)
		}
		if !member.Learner {
			q.countVoter(member, leaves)
		}
	}

	q.margin.Majority = q.margin.Voters/2 + 1
	return q
}

// countVoter adds one voter to the counts. leaves is set if it would be taken down.
func (q *request) countVoter(voter topology.EtcdMember, leaves bool) {
	q.margin.Voters++
	healthy := voter.Health == topology.MemberHealthy
	if healthy {
		q.margin.HealthyNow++
	}

	if leaves {
		return
	}
	q.remainingVoters++
	if healthy {
		q.margin.HealthyAfter++
	}
}

func isLearner(m topology.EtcdMember) bool { return m.Learner }

// hasUnknown reports whether the health of a member that stays is unknown. No vote of a member that leaves is counted on, so its
// health does not matter.
func (q request) hasUnknown() bool { return slices.ContainsFunc(q.Members, q.staysUnknown) }

func (q request) staysUnknown(m topology.EtcdMember) bool {
	isKnown := m.Health == topology.MemberHealthy || m.Health == topology.MemberUnhealthy // an undefined value is unknown too
	return !isKnown && !slices.Contains(q.out, m)
}

// hasLearner reports whether a member is a learner. It can be promoted at any moment, which changes the majority.
func (q request) hasLearner() bool { return slices.ContainsFunc(q.Members, isLearner) }

// hasOtherZoneInProgress reports whether a zone other than the requested one has not recovered yet. Only one zone is disrupted
// at a time, even if quorum would survive more, as it would with five members in five zones.
func (q request) hasOtherZoneInProgress() bool {
	return slices.ContainsFunc(q.InProgress, q.isOtherZone)
}

// isOtherZone reports whether none of the members to take down is in the zone.
func (q request) isOtherZone(zone string) bool {
	return !slices.ContainsFunc(q.out, func(m topology.EtcdMember) bool { return m.Zone == zone })
}

// spansZones reports whether the members to take down are in more than one zone.
func (q request) spansZones() bool {
	return slices.ContainsFunc(q.out, func(m topology.EtcdMember) bool { return m.Zone != q.out[0].Zone })
}

// hasTooFewVoters reports whether the remaining voters would be no majority even if all were healthy. That includes a cluster
// without voters.
func (q request) hasTooFewVoters() bool { return q.remainingVoters < q.margin.Majority }

// hasTooFewHealthy reports whether the remaining healthy voters would be no majority.
func (q request) hasTooFewHealthy() bool { return q.margin.HealthyAfter < q.margin.Majority }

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
