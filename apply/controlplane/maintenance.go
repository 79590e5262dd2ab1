package controlplane

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// A Maintainer frees space in etcd. [etcdclient.Prober] implements it, and documents the methods.
type Maintainer interface {
	Compact(ctx context.Context, c etcdclient.Cluster, revision int64) (compacted bool, err error)
	Defragment(ctx context.Context, c etcdclient.Cluster, member string) error
	Disarm(ctx context.Context, c etcdclient.Cluster, ids []uint64) error
	HasDirectRoute(ctx context.Context, c etcdclient.Cluster) bool
}

// A MaintenancePolicy says which routine maintenance a run may do. The zero value allows none. NOSPACE is repaired regardless.
type MaintenancePolicy struct {
	// Threshold is the size of a fragmented database, in percent of its quota, at which it is defragmented. Zero turns off both
	// this and routine compaction.
	Threshold int
	// Scheduled is set while a scheduled defragmentation is due.
	Scheduled bool
	// Hold is why no routine defragmentation may start, such as a closed maintenance window.
	Hold condition.Condition
	// Quotas are the quotas from the manifests in bytes, by etcd cluster. A missing entry means [etcdclient.DefaultQuota].
	Quotas map[string]int64
	// Compacted is how many bytes were in use after the last compaction, by etcd cluster, where that is known.
	Compacted map[string]int64
}

// Maintenance is what one run did to free space in etcd.
type Maintenance struct {
	Actions []MaintenanceAction
	// Postponed is why a routine defragmentation that is due was not done.
	Postponed condition.Condition
}

// A MaintenanceAction is one compaction, defragmentation or disarming of an alarm.
type MaintenanceAction struct {
	// Operation is one of [MaintenanceOperations]. Member is only set for a defragmentation.
	Operation, Etcd, Member string
	// Reason says what was done, or why it failed.
	Reason condition.Condition
	Failed bool
	Began  time.Time
	Took   time.Duration
}

const (
	opCompact    = "compact"
	opDefragment = "defragment"
	opDisarm     = "disarm"
)

// MaintenanceOperations are the values of [MaintenanceAction.Operation].
var MaintenanceOperations = []string{opCompact, opDefragment, opDisarm}

// Compacted reports whether this run compacted the etcd cluster.
func (m Maintenance) Compacted(etcd string) bool {
	return slices.ContainsFunc(m.Actions, func(a MaintenanceAction) bool { return a.Operation == opCompact && a.Etcd == etcd && !a.Failed })
}

// Unfinished reports that a round of defragmentation has begun, and stopped before its last member.
func (m Maintenance) Unfinished() bool {
	return m.Postponed.Code != "" && slices.ContainsFunc(m.Actions, func(a MaintenanceAction) bool { return a.Operation == opDefragment && !a.Failed })
}

// minDefragGain is the least free space, in bytes, that is worth a defragmentation. It is more than a defragmentation leaves
// behind, so a member is not due again right after one.
const minDefragGain = 256 << 10

// compactAgainPercent of the quota must have been written since the last compaction. Otherwise every reconcile would compact a
// database that is nearly full of live data, and break its clients' paginated lists.
const compactAgainPercent = 3

// isDue reports whether a member needs a routine defragmentation. etcd reuses free pages, so a few are not worth an outage.
func (p MaintenancePolicy) isDue(s etcdclient.Size) bool {
	overThreshold := p.Threshold > 0 && s.Percent(s.File) >= float64(p.Threshold) && s.Free() >= s.File/4
	scheduled := p.Scheduled && s.Free() >= s.File/10
	return s.Free() >= minDefragGain && (overThreshold || scheduled)
}

// A maintenanceRun performs the etcd maintenance of one reconcile. It persists nothing: the remaining work follows from the
// sizes and alarms that etcd reports.
type maintenanceRun struct {
	*Run
	Maintenance
	// status is observed again after each action.
	status Status
}

// Maintain repairs NOSPACE, and does the routine maintenance that is due. It must follow [Run.Repair], whose observation of the
// control plane it uses, and makes no call if nothing is due. repairs reports on the NOSPACE alarms that were found. Afterwards
// [Run.InitialStatus] returns the status after the last action.
func (r *Run) Maintain(ctx context.Context) (done Maintenance, repairs []Repair) {
	if r.seen == nil || r.Maintainer == nil {
		return done, nil
	}
	m := &maintenanceRun{Run: r, status: *r.seen}
	for _, report := range r.seen.Etcd {
		if len(report.NoSpace) == 0 {
			continue
		}
		if reason := m.repairNoSpace(ctx, report.Name); reason.Code != "" {
			repairs = append(repairs, Repair{Advice: repair.Advice{Verb: repair.Wait, Reason: reason}})
		}
	}
	for _, report := range r.seen.Etcd {
		if len(report.NoSpace) == 0 {
			m.Postponed = firstReason(m.Postponed, m.runRoutineMaintenance(ctx, report.Name))
		}
	}
	r.seen = &m.status
	return m.Maintenance, repairs
}

// firstReason returns the first condition that is set.
func firstReason(reasons ...condition.Condition) condition.Condition {
	if i := slices.IndexFunc(reasons, func(c condition.Condition) bool { return c.Code != "" }); i >= 0 {
		return reasons[i]
	}
	return condition.Condition{}
}

// runRoutineMaintenance compacts and defragments one etcd cluster as needed. It returns the reason if it could not finish.
func (m *maintenanceRun) runRoutineMaintenance(ctx context.Context, etcd string) condition.Condition {
	// kube-apiserver compacts every five minutes. This is for churn that would fill the quota before it does.
	size := m.status.etcdReport(etcd).WorstSize()
	grown := size.Percent(size.InUse-m.Policy.Compacted[etcd]) >= compactAgainPercent
	if m.Policy.Threshold > 0 && size.Percent(size.InUse) >= etcdclient.WarnPercent && grown {
		if reason := m.compactHistory(ctx, etcd, disruption.Start); reason.Code != "" {
			return reason
		}
	}
	return m.defragmentAll(ctx, etcd, disruption.Start, m.Policy.isDue, m.mayDefragment)
}

// mayDefragment returns why a routine defragmentation of the member must wait, or the zero condition. The policy must allow it,
// no rollout may be in progress, all nodes must be ready, and every etcd cluster must keep its quorum without the member's node.
func (m *maintenanceRun) mayDefragment(etcd, member string) condition.Condition {
	s := m.status
	if m.Policy.Hold.Code != "" {
		return m.Policy.Hold
	}
	for _, marks := range m.Marks {
		if repair.ParseMarks(marks).RolledFrom.IsSet() {
			return condition.Of(condition.EtcdDefragWaits, "etcd", etcd, "why", "a rollout is in progress")
		}
	}
	if n, found := s.findUnreadyNode(topology.Ref{}); found {
		return condition.Of(condition.EtcdDefragWaits, "etcd", etcd, "why", n.Zone+": "+n.NotReady[0].String())
	}
	i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.hostsMember(etcd, member) })
	if verdict := s.CheckRemoval(s.Nodes[i].Group); verdict.Answer != quorum.Proceed {
		return condition.Of(condition.EtcdDefragWaits, "etcd", etcd, "why", verdict.Reason)
	}
	return condition.Condition{}
}

// defragmentAll defragments each member that is due, one at a time and the leader last. Before each member it calls gate, which
// returns a reason to wait or the zero condition. phase says whether a pause stops the work. It returns the reason if it stops
// early.
func (m *maintenanceRun) defragmentAll(ctx context.Context, etcd string, phase disruption.Phase, due func(etcdclient.Size) bool, gate func(etcd, member string) condition.Condition) condition.Condition {
	done := map[string]bool{}
	transferred := false
	for {
		report := m.status.etcdReport(etcd)
		member := nextToDefragment(report, func(name string) bool { return !done[name] && due(report.Sizes[name]) })
		if member == "" {
			return condition.Condition{}
		}
		reason := gate(etcd, member)
		if reason.Code == "" {
			reason = m.checkAllowed(ctx, phase)
		}
		switch {
		case reason.Code != "":
		case m.status.isStale():
			reason = m.refreshStatus(ctx)
			if m.status.isStale() {
				reason = firstReason(reason, condition.Of(condition.EtcdDefragWaits, "etcd", etcd, "why", "observing the control plane took too long"))
			}
		case member == report.Leader && len(report.Members) > 1 && !transferred:
			// If this fails the leader is defragmented in place, which can cost an election.
			_ = m.Leadership.TransferLeadership(ctx, m.status.EtcdCluster(etcd), member, 0)
			transferred = true
			reason = m.refreshStatus(ctx)
		default:
			done[member] = true
			reason = m.defragmentMember(ctx, etcd, member)
		}
		if reason.Code != "" {
			return reason
		}
	}
}

// nextToDefragment returns the first follower that is due, or else the leader if it is due, or else "".
func nextToDefragment(r etcdclient.Report, due func(member string) bool) (next string) {
	for _, member := range r.Members {
		switch {
		case !due(member.Name):
		case member.Name != r.Leader:
			return member.Name
		default:
			next = member.Name
		}
	}
	return next
}

func (m *maintenanceRun) defragmentMember(ctx context.Context, etcd, member string) condition.Condition {
	action := MaintenanceAction{Operation: opDefragment, Etcd: etcd, Member: member, Began: time.Now()}
	size := m.status.etcdReport(etcd).Sizes[member]
	action.Reason = condition.Of(condition.EtcdDefragmented, "member", member, "etcd", etcd, "size", printable.Bytes(size.File), "free", printable.Bytes(size.Free()))
	return m.recordAction(ctx, action, m.Maintainer.Defragment(ctx, m.status.EtcdCluster(etcd), member))
}

// compactHistory compacts an etcd cluster up to its current revision, on the members that answered the last probe. It returns
// the reason if that is not possible or fails.
func (m *maintenanceRun) compactHistory(ctx context.Context, etcd string, phase disruption.Phase) condition.Condition {
	report := m.status.etcdReport(etcd)
	if reason := m.checkAllowed(ctx, phase); reason.Code != "" {
		return reason
	}
	if report.Leader == "" {
		return condition.Of(condition.EtcdHealthUnknown, "etcd", etcd, "members", "its members")
	}
	answering := m.status.EtcdCluster(etcd)
	answering.Members = slices.DeleteFunc(slices.Clone(answering.Members), func(member etcdclient.Member) bool { return report.Sizes[member.Name].File == 0 })
	action := MaintenanceAction{Operation: opCompact, Etcd: etcd, Began: time.Now()}
	action.Reason = condition.Of(condition.EtcdCompacted, "etcd", etcd, "revision", report.Revision)
	compacted, err := m.Maintainer.Compact(ctx, answering, report.Revision)
	if err == nil && !compacted {
		return m.refreshStatus(ctx) // an earlier compaction may only now show in the sizes
	}
	return m.recordAction(ctx, action, err)
}

// recordAction adds an action to the result and observes the control plane again. It returns the failure of either.
func (m *maintenanceRun) recordAction(ctx context.Context, action MaintenanceAction, err error) (failure condition.Condition) {
	m.MarkChanged()
	action.Took = time.Since(action.Began)
	if err != nil {
		what := "etcd " + action.Etcd
		if action.Member != "" {
			what = fmt.Sprintf("member %s of %s", action.Member, what)
		}
		failure = condition.Of(condition.EtcdMaintenanceFailed, "operation", action.Operation, "what", what, "why", err)
		action.Failed = true
		action.Reason = failure
	}
	m.Actions = append(m.Actions, action)
	return firstReason(failure, m.refreshStatus(ctx))
}

func (m *maintenanceRun) refreshStatus(ctx context.Context) condition.Condition {
	s, err := m.ObserveNow(ctx)
	if err != nil {
		return condition.Of(condition.ControlPlaneNoAnswer, "why", err)
	}
	m.status = s
	return condition.Condition{}
}

// checkAllowed returns a condition if the service is stopping, if the pause state cannot be read, or if the cluster is paused and
// phase is not one that a pause allows.
func (m *maintenanceRun) checkAllowed(ctx context.Context, phase disruption.Phase) condition.Condition {
	if ctx.Err() != nil {
		return condition.Of(condition.ServiceStopping)
	}
	return Repair{}.WithError(m.CheckPause.Allow(ctx, phase)).Reason
}

// etcdReport returns the probe report of an etcd cluster, or the zero Report.
func (s Status) etcdReport(etcd string) etcdclient.Report {
	if i := slices.IndexFunc(s.Etcd, func(r etcdclient.Report) bool { return r.Name == etcd }); i >= 0 {
		return s.Etcd[i]
	}
	return etcdclient.Report{}
}

// wantedQuota returns the quota in bytes that the manifests set for an etcd cluster, or the default.
func (p MaintenancePolicy) wantedQuota(etcd string) int64 {
	return cmp.Or(p.Quotas[etcd], etcdclient.DefaultQuota)
}
