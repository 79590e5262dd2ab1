package restoring

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
)

// Queue verifies the backups of the confirmed restore in state, and adds the restore to the log. The process that holds the lease of
// the cluster then runs it. Queue changes nothing else, so it needs no lease.
//
// It returns a refusal if a backup is unusable. confirmCommit is called last, and an error from it prevents the restore.
func (r Restorer) Queue(
	ctx context.Context, cluster desired.Cluster, state *restore.State, confirmCommit func(context.Context) error,
) (refusal condition.Condition, err error) {
	next := state.Next
	if next.Confirmation == "" {
		return condition.Condition{}, errors.New("the plan has no confirmed restore")
	}

	refusal, err = r.verifyBackups(ctx, &next)
	if err != nil {
		return condition.Condition{}, fmt.Errorf("nothing was changed: cannot verify the backups: %w", err)
	}
	if refusal.Is(condition.RestoreBackupCorrupt) {
		// The refusal must be recorded, or every reconcile would download the backup again.
		state.NewRefusals = map[string]condition.Condition{next.Confirmation: refusal}
	}
	if refusal.IsSet() {
		return refusal, nil
	}

	// The verification may have taken minutes.
	if err := r.checkStillWanted(ctx, cluster, state.Log); err != nil {
		return condition.Condition{}, err
	}
	if err := confirmCommit(ctx); err != nil {
		return condition.Condition{}, err
	}

	next.Phase = restore.Queued
	next.Started = r.Now().Truncate(time.Second) // it is compared with launch times, which are in whole seconds
	err = r.Store.UpdateRestores(ctx, cluster, func(log *restore.Log) error {
		log.Add(next)
		return nil
	})
	if err != nil {
		return condition.Condition{}, fmt.Errorf("queue the restore: %w", err)
	}

	state.Log.Add(next)
	state.Requested = false
	return condition.Condition{}, nil
}

// checkStillWanted returns an error if the cluster is paused, or if another restore has been queued since planned was read.
func (r Restorer) checkStillWanted(ctx context.Context, cluster desired.Cluster, planned restore.Log) error {
	current, err := r.Store.Load(ctx, cluster, r.Identity)
	if err != nil {
		return fmt.Errorf("check whether the cluster is paused: %w", err)
	}

	if why, source := current.JoinPauses(cluster.Policy.Paused); why != "" {
		return condition.Fail(source.Advise(condition.Of(condition.Paused, "why", why, "cluster", cluster.Name), cluster.Name))
	}
	if len(current.Restores.Restores) != len(planned.Restores) {
		return errors.New("nothing was changed: another restore has just started")
	}
	return nil
}

// SaveRefusals records the confirmation IDs that were refused in this reconcile, so that they never become valid.
func (r Restorer) SaveRefusals(ctx context.Context, cluster desired.Cluster, state restore.State) error {
	if len(state.NewRefusals) == 0 {
		return nil
	}

	return r.Store.UpdateRestores(ctx, cluster, func(log *restore.Log) error {
		if log.Refusals == nil {
			log.Refusals = map[string]condition.Condition{}
		}
		maps.Copy(log.Refusals, state.NewRefusals)
		return nil
	})
}
