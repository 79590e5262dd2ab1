package quorum

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
)

func (q question) proceedReason() condition.Condition {
	m := q.margin
	if len(q.out) == 0 {
		return condition.Of(condition.EtcdHealthy, "etcd", q.Name, "healthy", m.HealthyNow, "voters", m.Voters, "majority", m.Majority)
	}
	return condition.Of(condition.EtcdMembersMayGo, "etcd", q.Name, "members", list(q.out), "healthy", m.HealthyAfter, "voters", m.Voters, "majority", m.Majority)
}

func (q question) unknownReason() condition.Condition {
	return condition.Of(condition.EtcdHealthUnknown, "etcd", q.Name, "members", list(filter(q.Members, unknown)))
}

func (q question) learnerReason() condition.Condition {
	return condition.Of(condition.EtcdLearnerPresent, "etcd", q.Name, "members", list(filter(q.Members, learner)))
}

func (q question) inProgressReason() condition.Condition {
	zones := slices.DeleteFunc(slices.Clone(q.InProgress), func(z string) bool { return !q.isOtherZone(z) })
	slices.Sort(zones)
	return condition.Of(condition.ZoneInProgress, "etcd", q.Name, "zones", join(slices.Compact(zones)))
}

func (q question) spansReason() condition.Condition {
	return condition.Of(condition.SeveralZonesAsked, "etcd", q.Name, "members", list(q.out))
}

func (q question) neverReason() condition.Condition {
	if q.margin.Voters == 0 {
		return condition.Of(condition.EtcdWithoutVoters, "etcd", q.Name)
	}
	return condition.Of(condition.QuorumWouldBeLost, "etcd", q.Name, "members", list(q.out), "stay", q.stay, "voters", q.margin.Voters, "majority", q.margin.Majority)
}

func (q question) tooFewReason() condition.Condition {
	are := "are"
	without := ""
	if len(q.out) > 0 {
		are, without = "would stay", "without "+list(q.out)+" "
	}
	down := filter(q.Members, func(m Member) bool { return m.Health != Healthy && !slices.Contains(q.out, m) })
	return condition.Of(condition.EtcdTooFewHealthy, "etcd", q.Name, "without", without, "healthy", q.margin.HealthyAfter, "voters", q.margin.Voters,
		"are", are, "majority", q.margin.Majority, "down", list(down))
}

func filter(ms []Member, keep func(Member) bool) []Member {
	return slices.DeleteFunc(slices.Clone(ms), func(m Member) bool { return !keep(m) })
}

// list names members with their zones: "a (us-test-1a) and b (us-test-1b)". Unwanted members have none.
func list(ms []Member) string {
	names := make([]string, len(ms))
	for i, m := range ms {
		names[i] = m.Name
		if m.Zone != "" {
			names[i] += " (" + m.Zone + ")"
		}
	}
	return join(names)
}

func join(words []string) string {
	last := len(words) - 1
	if last < 1 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}
