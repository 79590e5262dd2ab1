package restoring

import (
	"log/slog"
	"testing"

	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

func TestWatcherAlertsIfTheClusterIDChangesWithoutARestore(t *testing.T) {
	for _, c := range []struct {
		name      string
		seenID    uint64
		phase     restore.Phase
		isUnread  bool
		wantID    string
		wantAlert bool
	}{
		{name: "the same ID", seenID: 1, phase: restore.Finished, wantID: "1"},
		{name: "no quorum", phase: restore.Finished, wantID: "1"},
		{name: "another ID", seenID: 2, phase: restore.Finished, wantID: "2", wantAlert: true},
		{name: "a restore is only queued", seenID: 2, phase: restore.Queued, wantID: "2", wantAlert: true},
		{name: "a restore is stopping the nodes", seenID: 2, phase: restore.Stopping, wantID: "1"},
		{name: "a restore is running", seenID: 2, phase: restore.Restoring, wantID: "1"},
		{name: "the log was not read", seenID: 2, phase: restore.Finished, isUnread: true, wantID: "1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t)
			log := restore.Log{Restores: []restore.Restore{{Phase: c.phase}}, Etcd: restore.Etcd{ClusterID: "1"}}
			f.saveLog(t, log)

			watcher := Watcher{Store: f.Store, Log: slog.New(slog.DiscardHandler)}
			probe := watcher.Observe(f.cluster, withEtcd("main", c.seenID, topology.MemberUnknown), now)
			if sawQuorum := !watcher.LastQuorum(f.cluster).IsZero(); sawQuorum != (c.seenID != 0) {
				t.Errorf("LastQuorum() = %v after the cluster ID %d", watcher.LastQuorum(f.cluster), c.seenID)
			}

			state := restore.State{Log: log, Loaded: !c.isUnread}
			if alerted := watcher.Record(t.Context(), f.cluster, probe, &state); alerted != c.wantAlert || state.Alert.IsSet() != c.wantAlert {
				t.Errorf("Record() = %t with the alert %q, want %t", alerted, state.Alert, c.wantAlert)
			}
			if got := f.loadLog(t).Etcd.ClusterID; got != c.wantID {
				t.Errorf("stored cluster ID = %q, want %q", got, c.wantID)
			}
		})
	}
}

func TestResetEtcd(t *testing.T) {
	planned := restore.Etcd{ClusterID: "2", Alert: restore.Alert{Since: noon, PreviousID: "1"}}
	newer := restore.Etcd{ClusterID: "3", Alert: restore.Alert{Since: now, PreviousID: "2"}}

	for _, c := range []struct {
		name         string
		accepted     bool
		newVolumes   []string
		stored, want restore.Etcd
	}{
		{name: "the alert is not accepted", stored: planned, want: planned},
		{name: "it is accepted", accepted: true, stored: planned, want: restore.Etcd{ClusterID: "2"}},
		{name: "a newer one is stored", accepted: true, stored: newer, want: newer},
		{name: "one member is created", newVolumes: []string{"a"}, stored: planned, want: planned},
		{name: "all members are created", newVolumes: []string{"a", "b", "c"}, stored: planned},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t)
			f.saveLog(t, restore.Log{Etcd: c.stored})

			var plan diff.Plan
			for _, zone := range c.newVolumes {
				plan.Changes = append(plan.Changes, diff.Change{Effect: diff.Create, Want: newVolume("main", zone)})
			}

			state := restore.State{Log: restore.Log{Etcd: planned}, AlertAccepted: c.accepted}
			if err := f.ResetEtcd(t.Context(), f.cluster, state, plan); err != nil {
				t.Fatal(err)
			}
			if got := f.loadLog(t).Etcd; got != c.want {
				t.Errorf("stored %+v, want %+v", got, c.want)
			}
		})
	}
}
