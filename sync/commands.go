package sync

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/report/web"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/watchers"
)

// newPauseHandler returns the handler of the UI's pause or resume button. change is [state.Store.SetPause] or
// [state.Store.Resume]. It returns nil for a plan-only service.
func (s *Service) newPauseHandler(
	change func(*state.Store, context.Context, state.Request) (*state.Pause, error),
) web.PauseFunc {
	if s.cfg.PlanOnly {
		return nil
	}

	return func(ctx context.Context, name string, request state.Request) (*state.Pause, error) {
		t, cluster := s.findCluster(name)
		if t == nil {
			return nil, fmt.Errorf("this service has no valid manifest of %s; run quorate pause or quorate resume with --state-store", name)
		}

		ctx, cancel := context.WithTimeout(ctx, watchers.PauseTimeout)
		defer cancel()
		store, err := s.access.ClusterStore(ctx, cluster)
		if err != nil {
			return nil, fmt.Errorf("open the state store of %s: %w", name, err)
		}
		previous, err := change(store, ctx, request)
		if err != nil {
			return nil, err
		}

		if pause, err := store.Pause(ctx); err == nil { // after an error, the next poll updates the UI
			s.board.SetPause(name, pause)
		}
		s.onCommand(name)
		return previous, nil
	}
}

// onCommand is called after this process has carried out a user's command for a cluster. It schedules a reconcile, and polls the
// pauses immediately.
func (s *Service) onCommand(cluster string) {
	t, _ := s.findCluster(cluster)
	if t == nil {
		return
	}

	t.schedule.RequeueSoon(cluster)
	select {
	case t.pauseChanged <- struct{}{}:
	default: // a poll is already due
	}
}

// findCluster returns the running term and the named cluster. The term is nil if this service does not manage the cluster.
func (s *Service) findCluster(name string) (*term, desired.Cluster) {
	t := s.term.Load()
	if t == nil {
		return nil, desired.Cluster{}
	}
	cluster, found := t.fleet.Clusters()[name]
	if !found {
		return nil, desired.Cluster{}
	}
	return t, cluster
}

// RequestCheck polls the repository and reconciles the cluster immediately. by names the requesting user, for the log.
func (s *Service) RequestCheck(cluster, by string) {
	s.log.Info("a check was asked for", "cluster", cluster, "by", by)
	t := s.term.Load()
	if t == nil {
		return
	}
	t.schedule.Wake()
	t.fleet.Wake(cluster)
}
