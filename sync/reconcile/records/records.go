// Package records reads and writes what one reconcile of a cluster stores for the next.
//
// A [Store] gives access to the accepted settings, the restore log, the records of the latest rollout, and that of the watch.
// Packages drift, identity and lease store their own records.
package records

import (
	"cmp"
	"context"
	"fmt"

	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/state"
)

// The names of the documents in a cluster's folder.
const (
	settingsDocument = identity.SettingsDocument
	restoreDocument  = "restore.json"
	rolloutDocument  = "rollout.json"
	watchDocument    = "watch.json"
)

// A Store opens the folder in which Quorate keeps the records of a cluster.
type Store func(context.Context, desired.Cluster) (*state.Store, error)

// Stored is what every reconcile reads first.
type Stored struct {
	// Accepted are the settings of the last manifests that were allowed to proceed. They have no name if there were none.
	Accepted desired.Settings
	// Pauses say whether a user has run quorate pause.
	Pauses   state.Pauses
	Restores restore.Log
}

// JoinPauses joins the reasons from quorate pause and from the annotation. The reason is "" if the cluster is not paused.
func (s Stored) JoinPauses(annotation string) (reason string, source condition.PauseSource) {
	pause := s.Pauses.Current()
	switch {
	case pause == nil:
		return annotation, condition.PausedByAnnotation
	case annotation == "":
		return pause.String(), condition.PausedByOperator
	}
	return pause.String() + "; quorate.dev/paused: " + annotation, condition.PausedByBoth
}

// Load reads the cluster's accepted settings, its restore log and its pause. Beside an error, it still returns what it could
// read, because the settings say how to reach the cluster, and a repair needs no more.
//
// Unless checker is nil, Load fails if the manifests use a store, name or resource that belongs to another cluster. The caller must
// then read nothing else from the stores that they name.
func (open Store) Load(ctx context.Context, cluster desired.Cluster, checker *identity.Checker) (Stored, error) {
	if cluster.ConfigBase == "" {
		return Stored{}, nil // planning reports a missing configBase later
	}

	store, err := open(ctx, cluster)
	if err != nil {
		return Stored{}, fmt.Errorf("open the state store: %w", err)
	}

	var stored Stored
	var settings storedSettings
	var pause state.PauseState
	var settingsErr, restoresErr, pauseErr error
	readSettings := func() error {
		settings, _, settingsErr = state.Get[storedSettings](ctx, store, settingsDocument)
		stored.Accepted = settings.Settings

		// Accepted manifests have already been checked for conflicts.
		if settingsErr == nil && checker != nil && stored.Accepted.Digest != cluster.Digest {
			settingsErr = checker.CheckClaims(ctx, cluster)
		}
		return nil
	}
	readRestores := func() error {
		stored.Restores, _, restoresErr = state.Get[restore.Log](ctx, store, restoreDocument)
		return nil
	}
	readPause := func() error {
		pause, pauseErr = store.PauseState(ctx)
		return nil
	}
	panicErr := awsapi.RunConcurrently(readSettings, readRestores, readPause)
	stored.Pauses, pauseErr = settings.Join(pause, pauseErr)

	// Only one error is returned, because they usually share a cause. Damage comes last, because it alone does not stop repairs.
	var damage error
	for _, err := range []error{settingsErr, restoresErr, pauseErr, panicErr} {
		if err != nil && !format.IsDamaged(err) {
			return Stored{Accepted: stored.Accepted}, err
		}
		damage = cmp.Or(damage, err)
	}
	return stored, damage
}

// AcceptedSettings reads the settings of the last manifests that were allowed to proceed. found is false if Quorate has never
// reconciled the cluster.
func AcceptedSettings(ctx context.Context, store *state.Store) (settings desired.Settings, found bool, err error) {
	settings, _, err = state.Get[desired.Settings](ctx, store, settingsDocument)
	return settings, settings.Name != "", err // the document may have only the copy of a pause
}

// UpdateSettings changes the cluster's accepted settings. change must be idempotent, as for [state.Update].
func (open Store) UpdateSettings(ctx context.Context, cluster desired.Cluster, change func(*desired.Settings)) error {
	return update(ctx, open, cluster, settingsDocument, func(stored *storedSettings) error {
		change(&stored.Settings)
		return nil
	})
}

// PublishAddons stores the copies of Cilium's addon that the role that plans still lacks.
func (open Store) PublishAddons(ctx context.Context, cluster desired.Cluster) error {
	for name, addon := range cluster.UnpublishedAddons {
		store, err := open(ctx, cluster)
		if err != nil {
			return fmt.Errorf("open the state store: %w", err)
		}
		if err := state.Put(ctx, store, name, addon); err != nil {
			return fmt.Errorf("write %s: %w", name, err)
		}
	}
	return nil
}

// LoadRestores reads the cluster's restore log.
func (open Store) LoadRestores(ctx context.Context, cluster desired.Cluster) (restore.Log, error) {
	return load[restore.Log](ctx, open, cluster, restoreDocument)
}

// UpdateRestores changes the cluster's restore log. change must be idempotent, as for [state.Update].
func (open Store) UpdateRestores(ctx context.Context, cluster desired.Cluster, change func(*restore.Log) error) error {
	if err := update(ctx, open, cluster, restoreDocument, change); err != nil {
		return fmt.Errorf("update %s: %w", restoreDocument, err)
	}
	return nil
}

// load returns the zero value if the document does not exist.
func load[T any](ctx context.Context, open Store, cluster desired.Cluster, document string) (T, error) {
	store, err := open(ctx, cluster)
	if err != nil {
		var zero T
		return zero, fmt.Errorf("open the state store: %w", err)
	}

	value, _, err := state.Get[T](ctx, store, document)
	return value, err
}

func update[T any](ctx context.Context, open Store, cluster desired.Cluster, document string, change func(*T) error) error {
	store, err := open(ctx, cluster)
	if err != nil {
		return fmt.Errorf("open the state store: %w", err)
	}
	return state.Update(ctx, store, document, change)
}
