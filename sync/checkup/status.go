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

// statusChecks are the checks whose facts are needed to build a status.
var statusChecks = []string{"control-plane", "lease", drainsCheck}

// Status observes a cluster, and builds its status. It fails only if AWS cannot be read.
func (s Sources) Status(ctx context.Context, c desired.Cluster) (status.Status, error) {
	f, err := s.Gather(ctx, c, slices.DeleteFunc(Checks(), func(name string) bool { return slices.Contains(statusChecks, name) })...)
	if err != nil {
		return status.Status{}, err
	}
	return s.buildStatus(ctx, f), nil
}

// Check observes a cluster, and returns its status with the findings of all checks except those named in without.
func (s Sources) Check(ctx context.Context, c desired.Cluster, without ...string) (Report, error) {
	f, err := s.Gather(ctx, c, slices.DeleteFunc(slices.Clone(without), func(name string) bool { return slices.Contains(statusChecks, name) })...)
	if err != nil {
		return Report{}, err
	}
	return RunChecks(f, without...).withStatus(s.buildStatus(ctx, f)), nil
}

// buildStatus builds the status with the health that this command has observed. It takes the sync state (whether the manifests
// are applied, and what that waits for) from a running service if that is current, because only the service knows its approval
// rules, its failures and its Git host.
func (s Sources) buildStatus(ctx context.Context, f Facts) status.Status {
	in := reconcile.Inspection{Planned: f.Planned, Report: f.expectedReport(), Unattended: f.unattendedReason()}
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

// isServiceCurrent reports whether the service's stored sync state applies to the manifests that this command sees. It is
// false if the service found nothing to do, because this command's plan is then more recent.
func (f Facts) isServiceCurrent() bool {
	service := f.Service
	switch {
	case !service.Running, service.Status.Sync == status.Synced, f.LeaseHolder.Value.ByCommand:
		return false
	case service.Paused != (f.Cluster.Policy.Paused != ""):
		return false
	}
	return service.HeadRefused || service.Digest == "" || service.Digest == f.Digest
}

// expectedReport returns what a reconcile would report before changing anything: the control plane's status, the repairs that are
// due, and what it would wait for.
func (f Facts) expectedReport() apply.Report {
	report := apply.Report{Halted: f.Halted, NotReady: f.listWaits()}
	if seen := f.ControlPlane.Value.Status; f.ControlPlane.Known() && len(seen.Nodes) > 0 {
		report.Status = &seen
	}
	for _, advice := range f.observedAdvice() {
		report.Repairs = append(report.Repairs, controlplane.Repair{Advice: advice})
	}
	return report
}

// unattendedReason returns what the cluster waits for while no process is working on it, so that it is not shown as
// progressing. It is zero if a process is active, the cluster is paused, or a user must act anyway.
func (f Facts) unattendedReason() condition.Condition {
	if f.Service.Running || f.LeaseHolder.Value.Text != "" || f.Cluster.Policy.Paused != "" {
		return condition.Condition{}
	}
	waits := f.expectedReport().WaitReasons()
	if slices.ContainsFunc(waits, condition.Condition.NeedsPerson) {
		return condition.Condition{}
	}
	if changes := f.describeSteps(); changes != "" {
		return condition.Of(condition.ServiceNotRunning, "what", changes)
	}
	for _, wait := range waits {
		if wait.Who == condition.Service && !wait.IsUnobservable() {
			return condition.Of(condition.ServiceNotRunning, "what", wait)
		}
	}
	if len(waits) > 0 {
		return waits[0]
	}
	return condition.Condition{}
}
