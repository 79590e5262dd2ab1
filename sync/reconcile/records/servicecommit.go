package records

import (
	"context"
	"fmt"
	"strconv"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
)

// A ServiceCommit is what the state store says of the manifests that a service wants for a cluster. It is zero if no service
// manages the cluster.
type ServiceCommit struct {
	// Managed is also set while the service is down.
	Managed bool
	// Revision has the first commit at which the service found these manifests. It is zero if it never had valid ones.
	desired.Revision
	// Hold is set if the service does not apply a later commit, because that is of another history.
	Hold condition.Condition
	// Pause is the value of quorate.dev/paused in the service's manifests.
	Pause string

	// later is a later commit with the same manifests, or "". After a force push, a clone has only this one.
	later string
	// serial changes whenever other manifests are accepted; see [confirm.Record].
	serial int64
}

// ReadServiceCommit needs neither Git nor a running service. The result stays true while the caller holds the cluster's lease.
func ReadServiceCommit(ctx context.Context, store *state.Store) (ServiceCommit, error) {
	stored, _, err := state.Get[status.Stored](ctx, store, status.StoredFileName)
	if err != nil {
		return ServiceCommit{}, fmt.Errorf("find out whether a service manages the cluster: %w", err)
	}
	if !stored.Status.Service.Manages() {
		return ServiceCommit{}, nil
	}

	settings, _, err := AcceptedSettings(ctx, store)
	if err != nil {
		return ServiceCommit{}, fmt.Errorf("read the service's commit: %w", err)
	}
	return newServiceCommit(stored, settings), nil
}

// newServiceCommit prefers the settings, which are saved before a reconcile changes anything. The status is stored after it, so
// it is behind if the service was killed.
func newServiceCommit(stored status.Stored, settings desired.Settings) ServiceCommit {
	service := ServiceCommit{Managed: true, Revision: settings.Service, Pause: settings.Paused, serial: settings.Confirmations.Serial}
	for _, why := range stored.Status.Conditions {
		if why.Is(condition.HistoryUnrelated) {
			service.Hold = why
		}
	}

	switch {
	case service.Commit == "":
		service.Revision = desired.Revision{Commit: stored.Status.Commit, Digest: stored.Digest}
	case service.Digest == stored.Digest:
		service.later = stored.Status.Commit
	}
	return service
}

// RequestFor returns the confirmation that a command needs before it applies local manifests. It returns false if it needs none.
// inHistory reports whether the manifests' working copy is at a commit, or at one of its descendants.
func (s ServiceCommit) RequestFor(local desired.Cluster, inHistory func(commit string) bool) (confirm.Request, bool) {
	// Without a commit of a service, there is nothing to undo.
	if s.Commit == "" {
		return confirm.Request{}, false
	}

	// The same manifests do what the service does, wherever they come from.
	if local.Digest == s.Digest {
		return confirm.Request{}, false
	}

	// The operator has the service's manifests, so each difference is an edit of their own, committed or not.
	hasLater := s.later != "" && inHistory(s.later)
	if hasLater || inHistory(s.Commit) {
		return confirm.Request{}, false
	}

	// Applying the manifests changes the serial, so the ID cannot undo the commit a second time.
	const effect = "apply manifests that lack the service's commit"
	serial := strconv.FormatInt(s.serial, 10)
	return local.Confirmations().Request(confirm.ApplyStale, effect, s.Commit, local.Digest, serial), true
}

// RequestToPassPause returns the confirmation that a command needs for manifests that lack the service's pause, or false. It is another
// than that for an old clone, whose user may not know of the pause.
func (s ServiceCommit) RequestToPassPause(local desired.Cluster) (confirm.Request, bool) {
	if s.Pause == "" || local.Policy.Paused != "" {
		return confirm.Request{}, false
	}

	const effect = "apply manifests that lack the service's pause"
	return local.Confirmations().Request(confirm.ApplyStale, effect, s.Commit, local.Digest, strconv.FormatInt(s.serial, 10), s.Pause), true
}
