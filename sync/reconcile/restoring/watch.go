package restoring

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sync/reconcile/records"
)

// A Watcher follows the outages and the cluster ID of etcd from one reconcile to the next. It is safe for concurrent use.
type Watcher struct {
	Store records.Store
	Log   *slog.Logger

	// quorumSeen has the time at which etcd was last seen with quorum, by configBase.
	quorumSeen sync.Map
}

// LastQuorum returns when this process last saw the cluster's etcd with quorum, or the zero time.
func (w *Watcher) LastQuorum(cluster desired.Cluster) time.Time {
	value, _ := w.quorumSeen.Load(cluster.ConfigBase)
	at, _ := value.(time.Time)
	return at
}

// Observe remembers the time if etcd main has quorum, and returns the probe for [Watcher.Record]. It writes nothing.
func (w *Watcher) Observe(cluster desired.Cluster, seen health.ControlPlane, at time.Time) restore.ProbeResult {
	clusterID := seen.ClusterID("main")
	if clusterID != "" {
		w.quorumSeen.Store(cluster.ConfigBase, at)
	}

	return restore.ProbeResult{
		ClusterID:       clusterID,
		At:              at,
		InOutage:        seen.FindOutage().IsSet(),
		QuorumSeen:      w.LastQuorum(cluster),
		ConfirmationIDs: cluster.Policy.Confirm,
	}
}

// Record saves a probe in the restore log, and logs a failure to do so. If etcd's cluster ID has changed unexpectedly, data may be
// lost. Record then sets state.Alert, and returns true.
func (w *Watcher) Record(ctx context.Context, cluster desired.Cluster, probe restore.ProbeResult, state *restore.State) (alerted bool) {
	if !state.Loaded || state.Log.Etcd.Observe(probe) == state.Log.Etcd {
		return false
	}

	var before restore.Etcd
	err := w.Store.UpdateRestores(ctx, cluster, func(log *restore.Log) error {
		before = log.Etcd

		// A restore that has started causes an outage and a new cluster ID on purpose.
		if phase := log.Last().Phase; phase != restore.Stopping && phase != restore.Restoring {
			log.Etcd = log.Etcd.Observe(probe)
		}
		state.Log.Etcd = log.Etcd
		return nil
	})
	if err != nil {
		if ctx.Err() == nil {
			w.Log.Warn("cannot record the state of etcd", "cluster", cluster.Name, "error", apply.ReasonOf(err).String())
		}
		return false
	}
	if state.Log.Etcd.Alert == before.Alert {
		return false
	}

	ledger := confirm.NewLedger(cluster.Confirmations(), confirm.Record{})
	state.Alert, _ = state.Log.Etcd.ReviewAlert(ledger)
	w.Log.Error("the cluster ID of etcd has changed",
		"cluster", cluster.Name,
		"from", before.ClusterID,
		"to", probe.ClusterID,
		"code", state.Alert.Code,
	)
	return true
}

// ResetEtcd clears the alert from the restore log once a user has accepted etcd's new data. It also clears the cluster ID if the plan,
// which is about to be applied, creates a new etcd cluster.
func (r Restorer) ResetEtcd(ctx context.Context, cluster desired.Cluster, state restore.State, plan diff.Plan) error {
	isNewCluster := state.Log.Etcd.ClusterID != "" && restore.CreatesEtcdCluster(plan)
	if !isNewCluster && !state.AlertAccepted {
		return nil
	}

	return r.Store.UpdateRestores(ctx, cluster, func(log *restore.Log) error {
		if isNewCluster {
			log.Etcd.ClusterID = ""
		}

		// The user has not seen an alert that was raised after the plan.
		if log.Etcd.Alert == state.Log.Etcd.Alert {
			log.Etcd.Alert = restore.Alert{}
		}
		return nil
	})
}
