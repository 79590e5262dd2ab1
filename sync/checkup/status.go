package checkup

import (
	"context"
	"slices"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/status"
)

// statusChecks are those whose facts a status needs.
var statusChecks = []string{"control-plane", "lease", drainsCheck}

// Status observes a cluster, and builds its status. It fails only if AWS cannot be read.
func (s Sources) Status(ctx context.Context, c desired.Cluster) (status.Status, error) {
	f, err := s.Gather(ctx, c, slices.DeleteFunc(Checks(), func(name string) bool { return slices.Contains(statusChecks, name) })...)
	if err != nil {
		return status.Status{}, err
	}
	return s.statusOf(ctx, f), nil
}

// Check is [Sources.Status] with the findings of all checks but those named.
func (s Sources) Check(ctx context.Context, c desired.Cluster, without ...string) (Report, error) {
	f, err := s.Gather(ctx, c, slices.DeleteFunc(slices.Clone(without), func(name string) bool { return slices.Contains(statusChecks, name) })...)
	if err != nil {
		return Report{}, err
	}
	return Judge(f, without...).withStatus(s.statusOf(ctx, f)), nil
}

// statusOf has the health that this command has observed. A running service knows more about the sync: its rules, its
// failures and its Git host.
func (s Sources) statusOf(ctx context.Context, f Facts) status.Status {
	in := reconcile.Inspection{Planned: f.Planned, Report: f.expectedReport(), Unattended: f.unattended()}
	if f.Service.Running {
		in.LastHealth = f.Service.Status.Health
	}
	own := s.InspectStatus(ctx, in)
	if !f.isServiceCurrent() {
		if f.Service.Stopped && in.Unattended.Code != condition.ServiceNotRunning {
			own.Notices = append(own.Notices, condition.Of(condition.ServiceNotRunning, "what", "its service has stopped"))
		}
		return own
	}
	service := f.Service.Status
	service.Health = own.Health
	service.Layout = own.Layout
	return service
}

// isServiceCurrent reports that the service's sync is about what this command sees. If the service has found nothing to do,
// this command's plan is the newer one.
func (f Facts) isServiceCurrent() bool {
	service := f.Service
	switch {
	case !service.Running, service.Status.Sync == status.Synced, f.Holder.Value.ByCommand:
		return false
	case service.Paused != (f.Cluster.Policy.Paused != ""):
		return false
	}
	return service.Digest == "" || service.Digest == f.Digest
}

// expectedReport is what a reconcile would find before its first step.
func (f Facts) expectedReport() apply.Report {
	report := apply.Report{Halted: f.Halted, Settling: f.listWaits()}
	if seen := f.Control.Value.Status; f.Control.Known() && len(seen.Nodes) > 0 {
		report.Status = &seen
	}
	for _, advice := range f.advice() {
		report.Repairs = append(report.Repairs, controlplane.Repair{Advice: advice})
	}
	return report
}

// unattended is what the cluster waits for while no process works on it. Such a cluster is not in progress.
func (f Facts) unattended() condition.Condition {
	if f.Service.Running || f.Holder.Value.Text != "" || f.Cluster.Policy.Paused != "" {
		return condition.Condition{}
	}
	waits := f.expectedReport().Waits()
	if slices.ContainsFunc(waits, condition.Condition.NeedsPerson) {
		return condition.Condition{}
	}
	if changes := f.describeSteps(); changes != "" {
		return condition.Of(condition.ServiceNotRunning, "what", changes)
	}
	for _, wait := range waits {
		if wait.Who == condition.Service && !wait.Unseen() {
			return condition.Of(condition.ServiceNotRunning, "what", wait)
		}
	}
	if len(waits) > 0 {
		return waits[0]
	}
	return condition.Condition{}
}
