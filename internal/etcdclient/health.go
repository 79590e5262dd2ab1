package etcdclient

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// maxLag is how many log entries a member may be behind, however recent they are. Beyond it, etcd itself rejects the writes that
// reach the member (maxGapBetweenApplyAndCommitIndex).
const maxLag = 5000

// buildReport derives the health of each member from two rounds of probes, in each of which every member was asked for its
// status. It trusts only what a majority of the voters agrees on.
func buildReport(cluster etcdstatus.Cluster, first, second round, raised alarms) etcdstatus.Report {
	before := findConsensus(first)
	after := findConsensus(second)
	eval := evaluation{
		before:      before,
		after:       after,
		first:       first,
		second:      second,
		alarms:      raised,
		instability: describeInstability(before, after, raised),
	}

	report := etcdstatus.Report{
		EtcdCluster:    topology.EtcdCluster{Name: cluster.Name},
		ClusterID:      cmp.Or(after.cluster, before.cluster),
		Leaderless:     first.isLeaderless() && second.isLeaderless(),
		LeaderNamed:    first.namesLeader() && second.namesLeader(),
		NoSpace:        raised.noSpace,
		Reasons:        map[string]string{},
		Unresponsive:   map[string]bool{},
		Sizes:          map[string]etcdstatus.Size{},
		RaftLag:        map[string]uint64{},
		MemberVersions: map[string]string{},
	}
	if eval.isStable() {
		report.Leader = after.memberName(after.leader)
		report.Listed = after.memberNames()
		report.Corrupt = after.corruptMembers(raised)
		report.OrphanedAlarm = len(after.orphanedAlarmIDs(raised)) > 0
	}

	for _, member := range cluster.Members {
		health, reason := eval.memberHealth(member)
		report.Members = append(report.Members, topology.EtcdMember{
			Name:    member.Name,
			Zone:    member.Zone,
			Health:  health,
			Learner: after.isLearner(member.Name),
		})
		if reason != "" {
			report.Reasons[member.Name] = reason
		}
		if member.Address.IsValid() && eval.describeSilence(member) != "" {
			report.Unresponsive[member.Name] = true
		}

		if answer, asked := second[member.Name]; asked && answer.err == nil {
			addMeasurements(&report, member.Name, answer, after.index)
		}
	}

	for _, entry := range after.unexpectedMembers(cluster) {
		report.Reasons[entry.name] = "etcd lists it as a member, and the cluster's manifest does not"
		report.Members = append(report.Members, topology.EtcdMember{Name: entry.name, Learner: entry.learner})
	}
	return report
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
	// instability is the result of [describeInstability].
	instability string
}

// isStable reports whether the two rounds allow a conclusion about the members that have an instance.
func (e evaluation) isStable() bool { return e.instability == "" }

// memberHealth returns the health of a member, and the reason unless it is healthy.
func (e evaluation) memberHealth(member etcdstatus.Member) (health topology.MemberHealth, reason string) {
	if !member.Address.IsValid() {
		return topology.MemberUnhealthy, "it has no running instance"
	}

	reason = e.describeSilence(member)
	if reason == "" {
		reason = e.describeFault(member)
	}

	firstErr := e.first[member.Name].err
	secondErr := e.second[member.Name].err
	switch {
	case isRecoveredPanic(firstErr), isRecoveredPanic(secondErr), errors.Is(firstErr, errQuarantined):
		return topology.MemberUnknown, reason
	case !e.isStable() && reason != "":
		return topology.MemberUnknown, e.instability + "; " + reason
	case !e.isStable():
		return topology.MemberUnknown, e.instability
	case reason != "":
		return topology.MemberUnhealthy, reason
	}
	return topology.MemberHealthy, ""
}

// isRecoveredPanic reports whether a probe has failed because of a fault in Quorate, which says nothing about the member.
func isRecoveredPanic(err error) bool {
	_, isFailure := errors.AsType[*condition.FailureError](err)
	return isFailure
}

// describeSilence returns why there is no answer from the member itself, or "" if there is one. An answer from another member or
// cluster at its address does not count.
func (e evaluation) describeSilence(member etcdstatus.Member) string {
	for _, answer := range []memberStatus{e.first[member.Name], e.second[member.Name]} {
		// This may be the survivor of an outage. Beside a majority that has a leader, the member is cut off.
		if errors.Is(answer.err, errNoLeader) && !e.isStable() {
			continue
		}
		if answer.err != nil {
			why := printable.WithoutDialErrors(trimGRPCError(answer.err))
			return fmt.Sprintf("%s does not answer: %s", member.Address, why)
		}

		// Only a stable consensus says who should have answered.
		if !e.isStable() {
			continue
		}
		if answer.cluster != e.after.cluster {
			return fmt.Sprintf("another etcd cluster answers at %s", member.Address)
		}
		if responder := e.after.memberName(answer.id); responder != "" && responder != member.Name {
			return fmt.Sprintf("another member answers at %s: %s", member.Address, responder)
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
func (e evaluation) describeFault(member etcdstatus.Member) string {
	if !e.isStable() {
		return ""
	}

	first := e.first[member.Name]
	second := e.second[member.Name]
	entry, known := e.after.findMember(member.Name)
	switch {
	case !known || first.id != entry.id || second.id != entry.id:
		return "etcd does not list it as a member that has started"
	case !e.before.isSharedBy(first) || !e.after.isSharedBy(second):
		return "it does not agree with the majority on leader and member list"
	case e.alarms.byMember[entry.id] != "":
		return "it has raised the alarm " + e.alarms.byMember[entry.id]
	}

	// A count of entries says little: the members answer at different moments, and a busy cluster commits hundreds in between.
	// So lag is judged by age. A voter has answered a linearizable request in time, which is etcd's own health check, and every
	// member must have applied all that any of them knew to be committed one round earlier.
	switch {
	case second.applied+maxLag < e.after.index:
		return fmt.Sprintf("it is %d log entries behind", e.after.index-second.applied)
	case second.applied < e.before.index:
		return "it has not applied the entries that were committed when the check began"
	}
	return ""
}

// addMeasurements records the size, lag, revision and version of a member that has answered. committed is the majority's commit
// index.
func addMeasurements(r *etcdstatus.Report, member string, answer memberStatus, committed uint64) {
	r.Sizes[member] = answer.size
	r.RaftLag[member] = committed - min(answer.applied, committed)
	r.Revision = max(r.Revision, answer.revision)

	r.MemberVersions[member] = answer.version
	if !slices.Contains(r.Versions, answer.version) {
		r.Versions = append(r.Versions, answer.version)
		slices.Sort(r.Versions)
	}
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
