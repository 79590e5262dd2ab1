package restoring

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
)

func TestQuorumIsLostOnlyWithProof(t *testing.T) {
	all := []string{"a", "b", "c"}

	for _, c := range []struct {
		name     string
		running  []string
		seen     health.ControlPlane
		probeErr error
		want     restore.Quorum
	}{
		{name: "a leader", running: all, seen: withEtcd("main", 1, topology.MemberHealthy), want: restore.QuorumKept},
		{name: "the members are down", running: all, seen: withEtcd("main", 0, topology.MemberUnhealthy), want: restore.QuorumLost},
		{name: "the members do not answer", running: all, seen: withEtcd("main", 0, topology.MemberUnknown), want: restore.QuorumUnknown},
		{name: "only events is down", running: all, seen: withEtcd("events", 0, topology.MemberUnhealthy), want: restore.QuorumUnknown},
		{name: "no probe, and a majority runs", running: all[:2], probeErr: errors.New("timeout"), want: restore.QuorumUnknown},
		{name: "no probe, and a minority runs", running: all[:1], probeErr: errors.New("timeout"), want: restore.QuorumLost},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t)
			f.ControlPlane = func(context.Context, desired.Cluster, topology.Bindings, actual.Nodes) (health.ControlPlane, error) {
				return c.seen, c.probeErr
			}

			if got := f.observeQuorum(t.Context(), f.cluster, f.observe(c.running...)); got != c.want {
				t.Errorf("quorum = %v, want %v", got, c.want)
			}
		})
	}
}

// review reviews the request while no instance runs, and returns the IDs that a user may confirm.
func (f *fixture) review(t *testing.T, in ReviewInput, log restore.Log) (restore.State, []confirm.Request) {
	t.Helper()

	in.Cluster = f.cluster
	in.Observed = f.observe()
	in.Confirmations = confirm.NewLedger(f.cluster.Confirmations(), confirm.Record{})
	state := restore.State{Log: log}
	if err := f.Review(t.Context(), in, &state); err != nil {
		t.Fatal(err)
	}
	return state, in.Confirmations.Requests()
}

func TestReview(t *testing.T) {
	finished := restore.Log{Restores: []restore.Restore{{Request: noon.Format(time.RFC3339), Phase: restore.Finished, Started: noon}}}
	alerted := restore.Log{Etcd: restore.Etcd{Alert: restore.Alert{Since: noon, PreviousID: "1"}}}

	type outcome struct{ requested, confirmed, asks, refused, alerts bool }
	for _, c := range []struct {
		name       string
		log        restore.Log
		quorumSeen time.Time
		// givesID sets the ID that was printed a minute ago, and wasRefused records that its backup is corrupt.
		givesID, wasRefused, repeats bool
		want                         outcome
	}{
		{name: "a new request", want: outcome{requested: true, asks: true}},
		{name: "a confirmed request", givesID: true, want: outcome{requested: true, confirmed: true}},
		{name: "quorum since the ID", givesID: true, quorumSeen: now.Add(time.Second), want: outcome{requested: true, asks: true}},
		{name: "a refused ID", givesID: true, wasRefused: true, want: outcome{requested: true, refused: true}},

		{name: "a request that has run", log: finished},
		{name: "it is confirmed anew", log: finished, givesID: true, want: outcome{requested: true, confirmed: true}},
		{name: "the command repeats it", log: finished, repeats: true, want: outcome{requested: true, asks: true}},

		{name: "an alert", log: alerted, want: outcome{requested: true, asks: true, alerts: true}},
		{name: "an alert does not block a restore", log: alerted, givesID: true, want: outcome{requested: true, confirmed: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t)
			_, printed := f.review(t, ReviewInput{}, restore.Log{})
			f.Now = func() time.Time { return now.Add(time.Minute) }

			f.cluster.Policy.Restore.Repeat = c.repeats
			if c.givesID {
				f.cluster.Policy.Confirm = []string{printed[0].ID}
			}
			if c.wasRefused {
				corrupt := condition.Of(condition.RestoreBackupCorrupt, "etcd", "main", "why", "it is empty")
				c.log.Refusals = map[string]condition.Condition{printed[0].ID: corrupt}
			}

			state, _ := f.review(t, ReviewInput{QuorumSeen: c.quorumSeen}, c.log)
			got := outcome{
				requested: state.Requested,
				confirmed: state.Confirmation != "",
				asks:      state.Unconfirmed.IsSet(),
				refused:   state.Refusal.IsSet(),
				alerts:    state.Alert.IsSet(),
			}
			if got != c.want {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}

func TestOnlyAServiceKeepsItsIDFromOneReconcileToTheNext(t *testing.T) {
	for name, byService := range map[string]bool{"a service": true, "a command": false} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			_, first := f.review(t, ReviewInput{ByService: byService}, restore.Log{})
			f.Now = func() time.Time { return now.Add(time.Minute) }
			_, second := f.review(t, ReviewInput{ByService: byService}, restore.Log{})

			if isSame := first[0].ID == second[0].ID; isSame != byService {
				t.Errorf("the IDs are %s and %s, want the same = %t", first[0].ID, second[0].ID, byService)
			}
		})
	}
}
