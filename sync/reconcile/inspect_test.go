package reconcile

import (
	"testing"

	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/status"
)

func TestPendingChangesWithoutAProcessReportServiceNotRunning(t *testing.T) {
	for name, c := range map[string]struct {
		setup func(*Inspection)
		want  condition.MessageID
	}{
		"no process":    {func(*Inspection) {}, condition.ServiceNotRunning},
		"the service":   {func(f *Inspection) { f.Service.Status.Service.State = status.ServiceRunning }, ""},
		"quorate apply": {func(f *Inspection) { f.Holder.Text = "quorate apply" }, ""},
		"a pause":       {func(f *Inspection) { f.Planned.Cluster.Policy.Paused = "the sale" }, ""},
	} {
		f := Inspection{Planned: planning.Planned{Steps: []order.Step{{}}}}
		if c.setup(&f); f.unattendedReason().MessageID != c.want {
			t.Errorf("%s: got %q, want %q", name, f.unattendedReason().MessageID, c.want)
		}
	}
}

func TestServiceStatusIsCurrentOnlyForTheSameManifests(t *testing.T) {
	for name, c := range map[string]struct {
		setup func(*Inspection)
		want  bool
	}{
		"the same manifests":    {func(*Inspection) {}, true},
		"it has no valid ones":  {func(f *Inspection) { f.Service.Digest = "" }, true},
		"other manifests":       {func(f *Inspection) { f.Planned.Cluster.Digest = "2" }, false},
		"it is dead":            {func(f *Inspection) { f.Service.Status.Service.State = status.ServiceStopped }, false},
		"it found no change":    {func(f *Inspection) { f.Service.Status.Sync = status.Synced }, false},
		"it misses a pause":     {func(f *Inspection) { f.Planned.Cluster.Policy.Paused = "the sale" }, false},
		"quorate apply is busy": {func(f *Inspection) { f.Holder.ByCommand = true }, false},
	} {
		var f Inspection
		f.Planned.Cluster.Digest = "1"
		f.Service = status.Stored{Digest: "1", Status: status.Status{Sync: status.Blocked}}
		f.Service.Status.Service.State = status.ServiceRunning
		if c.setup(&f); f.isServiceCurrent() != c.want {
			t.Errorf("%s: want isServiceCurrent to be %t", name, c.want)
		}
	}
}

func TestStatusHasTheServicesCommitBesideOtherManifests(t *testing.T) {
	for _, state := range []status.ServiceState{status.ServiceRunning, status.ServiceStopped} {
		var inspection Inspection
		inspection.Planned.Cluster.Digest = "reverted"
		inspection.Service = status.Stored{Digest: "bad", Status: status.Status{Commit: "merged", Service: status.Service{State: state}}}

		got := inspection.withServiceStatus(status.Status{})
		if got.Commit != "merged" {
			t.Errorf("%s: commit = %q, want the service's", state, got.Commit)
		}
		if !got.Service.HasOtherManifests {
			t.Errorf("%s: the status does not say that the manifests differ", state)
		}
	}
}

func TestAStatusIsProvisionalUntilTheServiceHasTheLocalManifests(t *testing.T) {
	for name, c := range map[string]struct {
		local, service  string // digests, empty for invalid manifests
		wantProvisional bool
	}{
		"both have the same manifests": {
			local:   "1",
			service: "1",
		},
		"both have invalid manifests": {},
		"the service has yet to fetch a revert": {
			local:           "2",
			service:         "1",
			wantProvisional: true,
		},
		"the service has yet to fetch the fix of invalid manifests": {
			local:           "2",
			wantProvisional: true,
		},
	} {
		var inspection Inspection
		if c.local != "" {
			inspection.Planned.Cluster.File = "cluster.yaml"
			inspection.Planned.Cluster.Digest = c.local
		}
		inspection.Service = status.Stored{Digest: c.service, Status: status.Status{Sync: status.Blocked}}
		inspection.Service.Status.Service.State = status.ServiceRunning

		if got := inspection.withServiceStatus(status.Status{Sync: status.Blocked}).Provisional; got != c.wantProvisional {
			t.Errorf("%s: Provisional = %t, want %t", name, got, c.wantProvisional)
		}
	}
}
