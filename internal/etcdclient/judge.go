package etcdclient

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// maxLag is how many log entries a healthy member may not have applied yet.
const maxLag = 100

// buildReport derives the health of each member from two rounds of probes, in each of which every member was asked for its
// status. It trusts only what a majority of the voters agrees on.
func buildReport(cluster Cluster, first, second round, raised alarms) Report {
	before := findConsensus(first)
	after := findConsensus(second)
	eval := evaluation{before: before, after: after, first: first, second: second, alarms: raised}
	eval.instability = describeInstability(before, after, raised)

	report := Report{
		EtcdCluster:  topology.EtcdCluster{Name: cluster.Name},
		Reasons:      map[string]string{},
		Unresponsive: map[string]bool{},
		Sizes:        map[string]Size{},
		RaftLag:      map[string]uint64{},
	}
	report.NoSpace = raised.noSpace
	report.ClusterID = cmp.Or(after.cluster, before.cluster)
	report.Leaderless = first.isLeaderless() && second.isLeaderless()
	if eval.instability == "" {
		report.Leader = after.memberName(after.leader)
		report.Listed = after.memberNames()
		report.Corrupt = after.corruptMembers(raised)
		report.OrphanedAlarm = len(after.orphanedAlarmIDs(raised)) > 0
	}

	for _, member := range cluster.Members {
		verdict, reason := eval.memberHealth(member)
		if reason != "" {
			report.Reasons[member.Name] = reason
		}
		if member.Address.IsValid() && eval.describeSilence(member) != "" {
			report.Unresponsive[member.Name] = true
		}

		if answer, answered := second[member.Name]; answered && answer.err == nil {
			report.Sizes[member.Name] = answer.size
			report.RaftLag[member.Name] = after.index - min(answer.applied, after.index)
			report.Revision = max(report.Revision, answer.revision)
			report.Versions = slices.Compact(slices.Sorted(slices.Values(append(report.Versions, answer.version))))
		}
		report.Members = append(report.Members, topology.EtcdMember{Name: member.Name, Zone: member.Zone, Health: verdict, Learner: after.isLearner(member.Name)})
	}

	for _, entry := range after.unexpectedMembers(cluster) {
		report.Reasons[entry.name] = "etcd lists it as a member, and the cluster's manifest does not"
		report.Members = append(report.Members, topology.EtcdMember{Name: entry.name, Learner: entry.learner})
	}
	return report
}

// isLeaderless reports that some member has answered, and that none of those has a leader.
func (r round) isLeaderless() bool {
	answered := false
	for _, a := range r {
		if a.err == nil && a.leader != 0 {
			return false
		}
		answered = answered || a.err == nil
	}
	return answered
}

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
		if answer.err != nil || answer.learner || answer.leader == 0 {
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

	for _, answer := range answers {
		if !found.isZero() && found.isSharedBy(answer) {
			found.index = max(found.index, answer.index)
		}
	}
	return found
}

// hasMajority reports whether a majority of the voters in v's member list agrees with v.
func (v consensus) hasMajority(answers round) bool {
	voters := 0
	sharing := 0
	for _, entry := range v.members {
		if entry.learner {
			continue
		}
		voters++
		if answer, ok := findStatusByID(answers, entry.id); ok && v.isSharedBy(answer) {
			sharing++
		}
	}
	return sharing > voters/2
}

func findStatusByID(r round, id uint64) (memberStatus, bool) {
	for _, a := range r {
		if a.err == nil && a.id == id {
			return a, true
		}
	}
	return memberStatus{}, false
}

func (v consensus) isZero() bool { return v.leader == 0 }

func (v consensus) equal(w consensus) bool {
	return v.cluster == w.cluster && v.leader == w.leader && slices.Equal(v.members, w.members)
}

// isSharedBy reports whether a member reported the same cluster ID, leader and member list. A learner reports no list, so only
// its cluster ID and leader are compared.
func (v consensus) isSharedBy(a memberStatus) bool {
	if a.err != nil || a.cluster != v.cluster || a.leader != v.leader {
		return false
	}
	return a.learner || slices.Equal(a.members, v.members)
}

func (v consensus) findMember(name string) (memberEntry, bool) {
	i := slices.IndexFunc(v.members, func(l memberEntry) bool { return l.name == name })
	if i < 0 {
		return memberEntry{}, false
	}
	return v.members[i], true
}

func (v consensus) isLearner(name string) bool {
	l, _ := v.findMember(name)
	return l.learner
}

// memberName returns the name of the member with the given ID, or "" if it is not listed or has no name.
func (v consensus) memberName(id uint64) string {
	for _, l := range v.members {
		if l.id == id {
			return l.name
		}
	}
	return ""
}

// unexpectedMembers returns the listed members that are not in c. One that has never started is named by its ID.
func (v consensus) unexpectedMembers(c Cluster) []memberEntry {
	var rest []memberEntry
	for _, l := range v.members {
		l.name = l.displayName()
		if !slices.ContainsFunc(c.Members, func(m Member) bool { return m.Name == l.name }) {
			rest = append(rest, l)
		}
	}
	return rest
}

// describeInstability returns why the two rounds allow no conclusion about the members that have an instance, or "" if they do.
func describeInstability(before, after consensus, raised alarms) string {
	switch {
	case before.isZero() || after.isZero():
		return "no majority answers with the same leader and member list"
	case before.leader != after.leader:
		return "the leader changed during the check"
	case !before.equal(after):
		return "the member list changed during the check"
	case raised.err != nil:
		return fmt.Sprintf("the alarms are not known: %v", raised.err)
	}
	return ""
}

// evaluation holds the results of both rounds, from which the health of each member is derived.
type evaluation struct {
	before, after consensus
	first, second round
	alarms        alarms
	instability   string
}

// memberHealth returns the health of a member, and the reason unless it is healthy.
func (t evaluation) memberHealth(m Member) (topology.MemberHealth, string) {
	reason := cmp.Or(t.describeSilence(m), t.describeFault(m))
	_, panicked := errors.AsType[*condition.FailureError](errors.Join(t.first[m.Name].err, t.second[m.Name].err))

	switch {
	case !m.Address.IsValid():
		return topology.MemberUnhealthy, "it has no running instance"
	case panicked, errors.Is(t.first[m.Name].err, errQuarantined):
		return topology.MemberUnknown, reason
	case t.instability != "" && reason != "":
		return topology.MemberUnknown, t.instability + "; " + reason
	case t.instability != "":
		return topology.MemberUnknown, t.instability
	case reason != "":
		return topology.MemberUnhealthy, reason
	}
	return topology.MemberHealthy, ""
}

// describeSilence returns why there is no answer from the member itself, or "" if there is one. An answer from another member or
// cluster at its address does not count.
func (t evaluation) describeSilence(m Member) string {
	for _, a := range []memberStatus{t.first[m.Name], t.second[m.Name]} {
		responder := t.after.memberName(a.id)
		switch {
		case a.err != nil:
			return fmt.Sprintf("%s does not answer: %s", m.Address, printable.WithoutDialErrors(trimGRPCError(a.err)))
		case t.instability != "": // the other cases need a stable consensus
		case a.cluster != t.after.cluster:
			return fmt.Sprintf("another etcd cluster answers at %s", m.Address)
		case responder != "" && responder != m.Name:
			return fmt.Sprintf("another member answers at %s: %s", m.Address, responder)
		}
	}
	return ""
}

// trimGRPCError returns the message of an error without gRPC's "rpc error: code = … desc = " prefix.
func trimGRPCError(err error) string {
	text := err.Error()
	if at := strings.LastIndex(text, "desc = "); at >= 0 {
		return strings.Trim(text[at+len("desc = "):], `"`)
	}
	return text
}

// describeFault returns why a member that answered is unhealthy, or "" if it is healthy or the cluster was not stable.
func (t evaluation) describeFault(m Member) string {
	if t.instability != "" {
		return ""
	}

	first := t.first[m.Name]
	second := t.second[m.Name]
	entry, known := t.after.findMember(m.Name)
	switch {
	case !known || first.id != entry.id || second.id != entry.id:
		return "etcd does not list it as a member that has started"
	case !t.before.isSharedBy(first) || !t.after.isSharedBy(second):
		return "it does not agree with the majority on leader and member list"
	case t.alarms.byMember[entry.id] != "":
		return "it has raised the alarm " + t.alarms.byMember[entry.id]
	case second.applied+maxLag < t.after.index:
		return fmt.Sprintf("it is %d log entries behind", t.after.index-second.applied)
	case second.applied < t.before.index:
		return "it has not applied the entries that were committed when the check began"
	}
	return ""
}
