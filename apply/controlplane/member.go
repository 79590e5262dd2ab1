package controlplane

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// A Removal is the argument of the callback of [Run.RemoveNode]. By then the node is out of service, and the quorum gate (the
// check that etcd keeps its quorum without the node) allows its removal.
type Removal struct {
	// Down reports that none of the node's etcd members works. A failed termination must then not block their replacement.
	Down bool
	// Confirm checks quorum again, and returns a [*condition.WaitError] unless the node may still be removed.
	Confirm func(context.Context) error
}

// RemoveNode takes the node of a group out of service as a rollout does, and then calls remove in place of terminating it.
// Each AWS call in remove that can remove capacity is allowed only if the quorum gate still agrees. The error is a
// [*condition.WaitError] even if remove succeeded.
func (r *Run) RemoveNode(ctx context.Context, group topology.AutoScalingGroup, remove func(context.Context, Removal) error) (Result, error) {
	s, err := r.Status(ctx)
	if err != nil {
		return Result{}, err
	}
	if err := errors.Join(r.FinishReplacements(ctx, s), r.ReturnToServiceExcept(ctx, s, group.Ref())); err != nil {
		return Result{}, err
	}
	p := &replacement{Run: r, group: group, remove: remove}
	p.facts.GroupUpdated = true // the group is changed only after its instance is gone
	p.facts.Zone = s.findNode(group.Ref()).Zone
	p.updateFacts(s)
	if err := r.CheckRolloutAllowed(); err != nil {
		if p.facts.Leaving {
			err = errors.Join(r.returnToService(ctx, p.node), err)
		}
		return p.result, err
	}
	if !p.facts.Leaving {
		if err := errors.Join(r.confirmCommit(ctx), r.checkReplacement(s, group.Ref())); err != nil {
			return p.result, err
		}
	}
	if p.backups, err = r.Writer.Backups(ctx, s.etcdNamesByVolumeID()); err != nil {
		return p.result, err
	}
	p.facts.Backups = s.backupStates(p.backups, p.node, r.Now())
	err = p.runMoves(ctx)
	return p.result, err
}

const (
	gib = 1 << 30
	// walReserve is the disk space that etcd needs beside its database: five WAL files of 64 MB, one in preparation, and raft
	// snapshots.
	walReserve = gib / 2
)

// checkReplacement returns an error if the new member could not join, or could not hold the data.
func (r *Run) checkReplacement(s Status, group topology.Ref) error {
	for _, c := range r.Plan.ReplacedVolumes(group) {
		want, _ := c.Want.(topology.Volume)
		for _, report := range s.Etcd {
			if report.Name != want.EtcdCluster {
				continue
			}
			if len(report.Versions) > 1 { // etcd-manager replaces no member then
				return condition.Wait(condition.Of(condition.EtcdUpgrades, "etcd", report.Name, "versions", strings.Join(report.Versions, " and ")))
			}
			var largest int64
			for _, size := range report.Sizes {
				largest = max(largest, size.File)
			}
			// A defragmentation, or a snapshot from the leader, needs room for a second copy.
			if least := (2*largest + walReserve + gib - 1) / gib; c.Has("sizeGiB") && int64(want.SizeGiB) < least {
				return condition.Fail(condition.Of(condition.VolumeTooSmall, "etcd", report.Name, "size", want.SizeGiB, "least", least))
			}
		}
	}
	return nil
}

// assumeDown returns a copy of the status in which the group's members of unknown health count as unhealthy, provided that their
// etcd cluster has a leader. This lets a node in a dead zone be removed. It is safe because the gate does not count on those
// members anyway, and a majority must still confirm each of the others.
func (s Status) assumeDown(group topology.Ref) Status {
	node := s.findNode(group)
	s.Etcd = slices.Clone(s.Etcd)
	s.Nodes = slices.Clone(s.Nodes)
	for i := range s.Etcd {
		r := &s.Etcd[i]
		r.Members = slices.Clone(r.Members)
		for j, m := range r.Members {
			if m.Health == quorum.Unknown && r.Leader != "" && node.hostsMember(r.Name, m.Name) {
				r.Members[j].Health = quorum.Unhealthy
			}
		}
	}
	for i, n := range s.Nodes {
		if n.Group == group {
			s.Nodes[i].Faults = s.findFaults(n)
		}
	}
	return s
}

// adjustFactsForRemoval adapts p.facts to a node whose etcd members get new volumes. An unhealthy node is removed as in a repair,
// and one on which no member works needs no drain or leadership transfer.
func (p *replacement) adjustFactsForRemoval() {
	works := slices.ContainsFunc(p.node.Members, func(m Member) bool { return m.Health == quorum.Healthy || m.IsLeader })
	p.facts.Down = !works
	p.facts.Repair = p.facts.Unhealthy
	if p.facts.Down {
		p.facts.Transfer.Failure = condition.Condition{}
	}
	// While the CORRUPT alarm is raised etcd rejects writes, so no pod can be evicted.
	if slices.ContainsFunc(p.status.Etcd, func(r etcdclient.Report) bool { return len(r.Corrupt) > 0 }) {
		p.facts.Node.Ready = false
	}
}

// An AlarmDisarmer is an [Etcd] that can disarm alarms; [etcdclient.Prober] is one.
type AlarmDisarmer interface {
	DisarmOrphanedAlarms(ctx context.Context, c etcdclient.Cluster) error
}

var _ AlarmDisarmer = etcdclient.Prober{}

// DisarmOrphanedAlarms disarms CORRUPT once the member that raised it has been removed. etcd keeps the alarm, and takes no
// writes, until it is disarmed.
func (r *Run) DisarmOrphanedAlarms(ctx context.Context, s Status) (repairs []Repair) {
	disarmer, canDisarm := r.Etcd.(AlarmDisarmer)
	for i, report := range s.Etcd {
		if !canDisarm || !report.OrphanedAlarm {
			continue
		}
		err := r.CheckPause.Allow(ctx, disruption.Repair)
		if err == nil {
			err = disarmer.DisarmOrphanedAlarms(ctx, s.probeTargets[i])
		}
		done := Repair{Advice: repair.Advice{Verb: repair.Wait, Reason: condition.Of(condition.AlarmOutlivesMember, "etcd", report.Name)}, Acted: err == nil}
		if err != nil {
			done.Reason = done.Reason.Suffix(": " + err.Error())
		}
		repairs = append(repairs, done)
	}
	return repairs
}

// checkQuorumWithout returns a condition unless every etcd cluster has a healthy majority on the other instances.
func (s Status) checkQuorumWithout(instance string) condition.Condition {
	var node Node
	if i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.Instance == instance }); i >= 0 {
		node = s.Nodes[i]
	}
	if len(s.Etcd) == 0 {
		return condition.Of(condition.EtcdNotChecked)
	}
	for _, r := range s.Etcd {
		m := quorum.Decide(r.Cluster, func(m quorum.Member) bool { return node.hostsMember(r.Name, m.Name) }).Margin
		if m.HealthyAfter < m.Majority {
			return condition.Of(condition.QuorumUnproven, "etcd", r.Name, "healthy", m.HealthyAfter, "voters", m.Voters)
		}
	}
	return condition.Condition{}
}
