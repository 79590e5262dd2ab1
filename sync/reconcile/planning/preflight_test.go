package planning

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/etcdbackup"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/backups"
)

func TestAPreflightRefusalNamesTheIDThatOverridesIt(t *testing.T) {
	problem := preflight.Finding{
		Ref:    topology.VPC{Name: "ha"}.Ref(),
		Reason: condition.Of(condition.ZoneMissing, "zone", "f", "region", "us-east-1", "zones", "a"),
	}
	enforce := func(ids ...string) Planned {
		p := draft{Planned: Planned{Confirmations: confirm.NewLedger(confirm.Scope{ConfirmationIDs: ids}, confirm.Record{})}}
		p.enforcePreflight([]preflight.Finding{problem})
		return p.Planned
	}

	refused := enforce()
	id := refused.Confirmations.Requests()[0].ID
	if len(refused.Plan.Forbidden()) != 1 {
		t.Errorf("forbidden changes = %v, want one", refused.Plan.Forbidden())
	}
	if hint := refused.OverrideHint(); !strings.HasSuffix(hint, "quorate.dev/confirm: "+id) {
		t.Errorf("OverrideHint() = %q, want it to name %s", hint, id)
	}

	overridden := enforce(id)
	want := "vpc/ha: " + problem.Reason.Cause()
	if len(overridden.Plan.Forbidden()) > 0 {
		t.Errorf("forbidden changes = %v, want none", overridden.Plan.Forbidden())
	}
	if !slices.Equal(overridden.Overridden, []string{want}) {
		t.Errorf("Overridden = %q, want %q", overridden.Overridden, want)
	}
	if !slices.Equal(overridden.Warnings, []string{"preflight overridden: " + want}) {
		t.Errorf("Warnings = %q, want one about the override", overridden.Warnings)
	}
}

func TestBackupsBlockOnlyAnIrreversibleChangeThatHasNotBegun(t *testing.T) {
	now := time.Now()
	group := func(name, version string) topology.AutoScalingGroup {
		return topology.AutoScalingGroup{Name: name, Role: topology.ControlPlane, KubernetesVersion: version, Ownership: topology.Owned}
	}
	volume := topology.Volume{Name: "a.etcd-main", EtcdCluster: "main", Ownership: topology.Owned}
	type fixture struct {
		Planned
		cluster desired.Cluster
		status  backups.Status
		err     error
	}
	for name, c := range map[string]struct {
		edit func(*fixture)
		want condition.MessageID
	}{
		"no backup":       {func(*fixture) {}, condition.BackupMissing},
		"a stale backup":  {func(s *fixture) { s.status.Backups = []etcdbackup.Backup{{Time: now.Add(-3 * time.Hour)}} }, condition.BackupStale},
		"a recent backup": {func(s *fixture) { s.status.Backups = []etcdbackup.Backup{{Time: now}} }, ""},
		"a failed verification": {func(s *fixture) {
			s.status.Backups, s.status.Verifications = []etcdbackup.Backup{{Time: now}}, []backups.Verification{{Outcome: backups.Failed}}
		}, condition.BackupUnverified},
		"an unreadable store":                {func(s *fixture) { s.err = errors.New("denied") }, condition.BackupsUnknown},
		"the first of these manifests":       {func(s *fixture) { s.Accepted = desired.Settings{} }, condition.BackupMissing},
		"a patch release":                    {func(s *fixture) { s.Plan.Changes[0].Want = group("a", "1.34.9") }, ""},
		"a later step of accepted manifests": {func(s *fixture) { s.Accepted.Digest = s.cluster.Digest }, condition.BackupMissing},
		"another group has been upgraded":    {func(s *fixture) { s.State.Topology, _ = topology.New(volume, group("b", "1.35.0")) }, ""},
		"an instance runs the new version": {func(s *fixture) {
			s.State.Instances = []topology.Instance{{Role: topology.ControlPlane, KubernetesVersion: "1.35.0"}}
		}, ""},
		"there is no data": {func(s *fixture) { s.State.Topology = topology.Topology{} }, ""},
	} {
		s := fixture{cluster: desired.Cluster{Digest: "new"}}
		s.Accepted = desired.Settings{Name: "a", Digest: "old"}
		s.State.Topology, _ = topology.New(volume, group("a", "1.34.2"))
		s.Plan.Changes = []diff.Change{{Effect: diff.Roll, Have: group("a", "1.34.2"), Want: group("a", "1.35.5")}}
		c.edit(&s)
		planner := Planner{Now: func() time.Time { return now }, Backups: func(context.Context, desired.Settings) ([]backups.Status, error) {
			return []backups.Status{s.status}, s.err
		}}
		var got condition.MessageID
		if problems := planner.checkBackups(t.Context(), s.cluster, s.Planned); len(problems) > 0 {
			got = problems[0].Reason.MessageID
		}
		if got != c.want {
			t.Errorf("%s: blocked by %q, want %q", name, got, c.want)
		}
	}
}
