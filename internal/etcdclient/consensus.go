package etcdclient

import (
	"slices"

	"github.com/quorate/quorate/internal/etcdstatus"
)

// consensus is the cluster ID, leader and member list that a majority of the voters agrees on. The zero value means that there
// is no such majority.
type consensus struct {
	cluster, leader uint64
	members         []memberEntry
	index           uint64 // the highest commit index among the members that agree
}

// findConsensus returns what a majority of the voters agrees on, measured against the member list that they report. If two
// different majorities exist, the members have split into two clusters, and it returns the zero consensus.
func findConsensus(answers round) consensus {
	var found consensus
	for _, answer := range answers {
		if answer.err != nil {
			continue
		}
		if answer.learner || answer.leader == 0 {
			continue
		}

		candidate := consensus{cluster: answer.cluster, leader: answer.leader, members: answer.members}
		if !candidate.hasMajority(answers) {
			continue
		}
		if !found.isZero() && !found.equal(candidate) {
			return consensus{}
		}
		found = candidate
	}
	if found.isZero() {
		return consensus{}
	}

	for _, answer := range answers {
		if found.isSharedBy(answer) {
			found.index = max(found.index, answer.index)
		}
	}
	return found
}

// hasMajority reports whether a majority of the voters in c's member list agrees with c.
func (c consensus) hasMajority(answers round) bool {
	voters := 0
	sharing := 0
	for _, entry := range c.members {
		if entry.learner {
			continue
		}
		voters++
		if answer, ok := findStatusByID(answers, entry.id); ok && c.isSharedBy(answer) {
			sharing++
		}
	}
	return sharing > voters/2
}

func (c consensus) isZero() bool { return c.leader == 0 }

func (c consensus) equal(other consensus) bool {
	return c.cluster == other.cluster && c.leader == other.leader && slices.Equal(c.members, other.members)
}

// isSharedBy reports whether a member reported the same cluster ID, leader and member list. A learner reports no list, so only
// its cluster ID and leader are compared.
func (c consensus) isSharedBy(answer memberStatus) bool {
	if answer.err != nil {
		return false
	}
	if answer.cluster != c.cluster || answer.leader != c.leader {
		return false
	}
	return answer.learner || slices.Equal(answer.members, c.members)
}

func (c consensus) findMember(name string) (memberEntry, bool) {
	i := slices.IndexFunc(c.members, func(entry memberEntry) bool { return entry.name == name })
	if i < 0 {
		return memberEntry{}, false
	}
	return c.members[i], true
}

func (c consensus) isLearner(name string) bool {
	entry, _ := c.findMember(name)
	return entry.learner
}

// memberName returns the name of the member with the given ID, or "" if it is not listed or has no name.
func (c consensus) memberName(id uint64) string {
	for _, entry := range c.members {
		if entry.id == id {
			return entry.name
		}
	}
	return ""
}

// unexpectedMembers returns the listed members that the cluster does not want. One that has never started is named by its ID.
func (c consensus) unexpectedMembers(cluster etcdstatus.Cluster) []memberEntry {
	var unexpected []memberEntry
	for _, entry := range c.members {
		entry.name = entry.displayName()
		if !slices.ContainsFunc(cluster.Members, func(m etcdstatus.Member) bool { return m.Name == entry.name }) {
			unexpected = append(unexpected, entry)
		}
	}
	return unexpected
}

func (c consensus) memberNames() []string {
	names := make([]string, 0, len(c.members))
	for _, entry := range c.members {
		names = append(names, entry.displayName())
	}
	return names
}

// corruptMembers returns the names of the members that have raised the CORRUPT alarm.
func (c consensus) corruptMembers(raised alarms) []string {
	var names []string
	for _, entry := range c.members {
		if raised.byMember[entry.id] == "CORRUPT" {
			names = append(names, entry.displayName())
		}
	}
	return names
}
