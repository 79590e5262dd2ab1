package apply

import (
	"context"
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/etcd"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdclient"
	"github.com/quorate/quorate/internal/etcdstatus"
)

// A Maintainer frees space in etcd. [etcdclient.Prober] implements it, and documents the methods.
type Maintainer interface {
	Compact(ctx context.Context, c etcdstatus.Cluster, revision int64) (compacted bool, err error)
	Defragment(ctx context.Context, c etcdstatus.Cluster, member string) error
	Disarm(ctx context.Context, c etcdstatus.Cluster, ids []uint64) error
	DisarmOrphanedAlarms(ctx context.Context, c etcdstatus.Cluster) error
	HasDirectRoute(ctx context.Context, c etcdstatus.Cluster) bool
}

var _ Maintainer = etcdclient.Prober{}

// A maintenanceRun is the etcd maintenance of one reconcile.
type maintenanceRun struct {
	*executor
	client Maintainer

	etcd.Maintenance
	// alarms reports on each NOSPACE alarm.
	alarms []Repair
	// current is observed again after each task.
	current health.ControlPlane
}

// maintainEtcd repairs NOSPACE, and then does the routine maintenance. It makes no call if nothing is due.
func (e *executor) maintainEtcd(ctx context.Context) *maintenanceRun {
	client, canMaintain := e.cfg.Etcd.(Maintainer)
	run := &maintenanceRun{executor: e, client: client, current: *e.in.Health}
	if !canMaintain {
		return run
	}

	for _, report := range e.in.Health.Etcd {
		if len(report.NoSpace) == 0 {
			continue
		}
		if reason := run.runTasks(ctx, report.Name, etcd.Progress{HadAlarm: true}); reason.IsSet() {
			run.alarms = append(run.alarms, newWait(reason))
		}
	}

	for _, report := range e.in.Health.Etcd {
		if len(report.NoSpace) == 0 {
			postponed := run.runTasks(ctx, report.Name, etcd.Progress{})
			run.Postponed = condition.First(run.Postponed, postponed)
		}
	}
	return run
}

// etcdInput returns what apply/etcd decides from. It probes the route to an etcd cluster only if a rollout may depend on it.
func (e *executor) etcdInput(ctx context.Context, current health.ControlPlane) etcd.Input {
	in := etcd.Input{Cluster: e.in.Cluster, Current: current, Policy: e.in.Maintenance}
	client, canMaintain := e.cfg.Etcd.(Maintainer)

	for _, report := range current.Etcd {
		mayRoll := canMaintain && e.cfg.Kubernetes != nil && health.BlocksAPI(report) && !e.in.Plan.Empty()
		if mayRoll && !client.HasDirectRoute(ctx, current.EndpointsOf(report.Name)) {
			in.Unrouted = append(in.Unrouted, report.Name)
		}
	}
	return in
}

// runTasks runs the tasks of one etcd cluster until none is due, and returns what is to be reported.
func (m *maintenanceRun) runTasks(ctx context.Context, name string, done etcd.Progress) condition.Condition {
	in := m.etcdInput(ctx, m.current)
	for {
		in.Current = m.current
		task := etcd.Next(in, name, done)
		m.logDecision("etcd maintenance", name, task.Operation, task.Reason)
		if task.Operation == "" {
			return task.Reason
		}

		done.Blocker = m.checkAllowed(ctx, task.Phase)
		if !done.Blocker.IsSet() && task.Member != "" && m.current.IsStale() { // the quorum gate needs a fresh answer
			done.Blocker = m.refresh(ctx)
			continue
		}

		done.Tried = append(done.Tried, task)
		if !done.Blocker.IsSet() {
			failure := m.runTask(ctx, name, task)
			unobserved := m.refresh(ctx)
			done.Blocker = condition.First(failure, unobserved)
		}
	}
}

// checkAllowed returns why a task in the given phase may not start, or the zero condition.
func (m *maintenanceRun) checkAllowed(ctx context.Context, phase disruption.Phase) condition.Condition {
	if ctx.Err() != nil {
		return condition.Of(condition.ServiceStopping)
	}
	return condition.WaitReason(m.cfg.CheckPause.Allow(ctx, phase))
}

// refresh observes the control plane again. It returns why that has failed, or the zero condition.
func (m *maintenanceRun) refresh(ctx context.Context) condition.Condition {
	current, err := m.gate.Observe(ctx)
	if err != nil {
		return condition.Of(condition.ControlPlaneNoAnswer, "why", ReasonOf(err))
	}
	m.current = current
	return condition.Condition{}
}

// runTask makes one call to etcd, and records it. It returns the failure, if any.
func (m *maintenanceRun) runTask(ctx context.Context, name string, task etcd.Task) condition.Condition {
	m.gate.MarkChanged()

	done := etcd.MaintenanceAction{
		Operation: task.Operation,
		Etcd:      name,
		Member:    task.Member,
		Reason:    task.Reason,
		Began:     time.Now(),
	}
	cluster := m.current.EndpointsOf(name)
	report := m.current.EtcdReport(name)
	what := "etcd " + name

	var err error
	switch task.Operation {
	case etcd.MoveLeader:
		// A failure does not stop the maintenance. The leader is then defragmented in place, which can cost an election.
		if err := m.cfg.Etcd.TransferLeadership(ctx, cluster, task.Member, 0); err != nil {
			m.in.Log.Warn("cannot move etcd leadership before a defragmentation", "etcd", name, "member", task.Member, "error", err)
		}
		return condition.Condition{}
	case etcd.Compact:
		isSilent := func(member etcdstatus.Member) bool { return report.Sizes[member.Name].File == 0 }
		cluster.Members = slices.DeleteFunc(slices.Clone(cluster.Members), isSilent)

		var compacted bool
		compacted, err = m.client.Compact(ctx, cluster, report.Revision)
		if err == nil && !compacted {
			return condition.Condition{}
		}
	case etcd.Defragment:
		what = "member " + task.Member + " of " + what
		err = m.client.Defragment(ctx, cluster, task.Member)
	case etcd.Disarm:
		err = m.client.Disarm(ctx, cluster, report.NoSpace)
	}

	done.Took = time.Since(done.Began)

	var failure condition.Condition
	if err != nil {
		failure = condition.Of(condition.EtcdMaintenanceFailed, "operation", task.Operation, "what", what, "why", err)
		done.Failed = true
		done.Reason = failure
	}
	m.Actions = append(m.Actions, done)
	return failure
}
