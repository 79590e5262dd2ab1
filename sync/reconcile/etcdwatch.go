package reconcile

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// lastQuorum returns when this process last saw the cluster's etcd with quorum, or the zero time.
func (r *Reconciler) lastQuorum(c desired.Cluster) time.Time {
	value, _ := r.quorumSeen.Load(c.ConfigBase)
	at, _ := value.(time.Time)
	return at
}

// recordQuorum remembers the time if the result shows that etcd main has quorum. It returns etcd's cluster ID, or "" without
// quorum.
func (r *Reconciler) recordQuorum(c desired.Cluster, result Result) string {
	if result.Report.ControlPlane == nil {
		return ""
	}
	id := result.Report.ControlPlane.ClusterID("main")
	if id != "" {
		r.quorumSeen.Store(c.ConfigBase, result.Planned.At)
	}
	return id
}

// watchEtcd saves etcd's outages and cluster ID in the restore log, the cluster's stored record of etcd restores. If the ID has
// changed unexpectedly, data may be lost, so it adds an alert to the result that blocks the plan until a user accepts the data.
func (r *Reconciler) watchEtcd(ctx context.Context, req Request, result *Result) {
	c := req.Cluster
	known := &result.Planned.restore
	sighting := restore.ProbeResult{
		ClusterID:       r.recordQuorum(c, *result),
		At:              result.Planned.At,
		QuorumSeen:      r.lastQuorum(c),
		ConfirmationIDs: c.Policy.Confirm,
	}
	isWritable := req.Lease != nil && !r.cfg.PlanOnly && result.Mode != input.ModePlanOnly
	if !isWritable || result.Report.ControlPlane == nil || !known.loaded {
		return
	}

	sighting.InOutage = result.Report.ControlPlane.FindOutage().IsSet()
	if known.log.Etcd.Observe(sighting) == known.log.Etcd {
		return // nothing to write
	}

	var before restore.Etcd
	err := Planner{Store: r.cfg.Backend.ClusterStore}.updateRestoreLog(ctx, c, func(log *restore.Log) error {
		before = log.Etcd
		if phase := log.Last().Phase; phase != restore.Stopping && phase != restore.Restoring {
			log.Etcd = log.Etcd.Observe(sighting)
		}
		known.log.Etcd = log.Etcd
		return nil
	})
	if err != nil && ctx.Err() == nil {
		r.cfg.Log.Warn("cannot record the state of etcd", "cluster", c.Name, "error", apply.ReasonOf(err).String())
	}
	if err != nil || known.log.Etcd.Alert == before.Alert {
		return
	}

	known.alert, _ = describeAlert(known.log.Etcd, confirm.NewLedger(c.Confirmations(), confirm.Record{}))
	r.cfg.Log.Error("the cluster ID of etcd has changed",
		"cluster", c.Name,
		"from", before.ClusterID,
		"to", sighting.ClusterID,
		"code", known.alert.Code,
	)
	if result.Err == nil {
		result.Decision = requireConfirmation(req.Source, result.Planned)
	}
}

// describeAlert returns the condition for an unexpected change of etcd's data, and adds a request to accept that data to ledger,
// the list of actions that a user can confirm. The condition is zero if there is no alert, or if the request is confirmed.
func describeAlert(etcd restore.Etcd, ledger *confirm.Ledger) (why condition.Condition, accepted bool) {
	alert := etcd.Alert
	if alert.Since.IsZero() {
		return why, false
	}

	request := ledger.Add(
		ledger.Request(confirm.AcceptData, "accept the data that etcd has now", etcd.ClusterID, confirm.TimeFact(alert.Since)),
	)
	switch {
	case request.Confirmed:
		return why, true
	case alert.Mismatches > 0:
		why = condition.Of(condition.RestoreMismatch, "keys", printable.Count(alert.Mismatches, "key"), "confirm", request.Value)
	default:
		ids := condition.Long{Whole: fmt.Sprintf(" from %s to %s", alert.PreviousID, etcd.ClusterID)}
		why = condition.Of(condition.EtcdClusterReplaced, "ids", ids, "confirm", request.Value)
	}
	return why.WithSince(alert.Since), false
}

// resetEtcdRecord clears the alert from the restore log once a user has accepted etcd's new data. It also clears the cluster ID
// if the plan creates a new etcd cluster.
func (w reconcileRun) resetEtcdRecord(ctx context.Context, p Planned) error {
	isNewCluster := p.restore.log.Etcd.ClusterID != "" && createsEtcdCluster(p.Plan)
	if !isNewCluster && !p.restore.alertAccepted {
		return nil
	}

	return w.planner.updateRestoreLog(ctx, w.Cluster, func(log *restore.Log) error {
		if isNewCluster {
			log.Etcd.ClusterID = ""
		}
		if log.Etcd.Alert == p.restore.log.Etcd.Alert {
			log.Etcd.Alert = restore.Alert{}
		}
		return nil
	})
}

// createsEtcdCluster reports whether the plan creates new volumes for all members of etcd main.
func createsEtcdCluster(plan diff.Plan) bool {
	created := slices.DeleteFunc(slices.Clone(plan.Changes), func(c diff.Change) bool {
		v, _ := c.Want.(topology.Volume)
		return c.Effect != diff.Create || v.EtcdCluster != "main"
	})
	return len(created) > 0 && len(created) == len(created[0].Want.(topology.Volume).Members)
}
