package sync

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/topology"
)

const (
	// A pause is an operator's request, saved in the state store, to stop new changes to a cluster. Pauses are polled as often as
	// Git, within these bounds. Safety does not depend on this poll, because the pause is read again before each step that
	// disrupts the cluster.
	minPausePoll, maxPausePoll = time.Second, 30 * time.Second
	// pauseTimeout bounds the requests for one cluster.
	pauseTimeout = 10 * time.Second
	// pauseReaders is how many clusters' pauses are read at once.
	pauseReaders = 8
)

// watchPauses polls the pauses of all clusters until ctx ends. When any process pauses or resumes a cluster, it reconciles the
// cluster and writes the event to the audit log. It does not need Git.
func (r *repository) watchPauses(ctx context.Context, ctrl *controller) {
	interval := maxPausePoll
	if poll := r.service.cfg.Schedule.Poll; poll > 0 {
		interval = min(max(poll, minPausePoll), maxPausePoll)
	}

	seen := map[string]*pauseVersion{}
	for {
		ctx, round := watchdog.Begin(ctx, "pauses")
		clusters, commit := ctrl.set.snapshotClusters()

		var readers errgroup.Group
		readers.SetLimit(pauseReaders)
		next := map[string]*pauseVersion{}
		listed := r.service.listPauses(ctx, clusters)
		for name, cluster := range clusters {
			version := seen[name]
			if version == nil {
				version = &pauseVersion{}
			}
			next[name] = version
			if version.handledETag != "" && version.handledETag == listed[name] {
				continue
			}

			readers.Go(func() error {
				version.handledETag = ""
				if r.pollPause(ctx, ctrl, cluster, commit, version) {
					version.handledETag = listed[name]
				}
				return nil
			})
		}

		_ = readers.Wait()
		seen = next
		round.End()

		select {
		case <-ctx.Done():
			return
		case <-r.pauseChanged:
		case <-time.After(interval):
		}
	}
}

// pauseVersion identifies what the last poll found for one cluster.
type pauseVersion struct {
	// since is the start of the pause. lastEvent is the ID of the newest pause or resume not yet in the audit log; it reveals a
	// pause that began and ended between two polls.
	since, lastEvent string
	// handledETag is the S3 ETag of the pause document when it was last read and needed no further action. The document is not
	// read again while the bucket's object list shows this ETag.
	handledETag string
}

// minClustersToList is the number of clusters in a state store from which one listing replaces reading each pause document.
const minClustersToList = 5

// listPauses returns the ETag of each cluster's pause document, or "none" if it has no such document. It lists the objects of
// each state store that at least minClustersToList clusters share. Clusters in smaller stores, or in a store that cannot be listed,
// are left out.
func (s *Service) listPauses(ctx context.Context, clusters map[string]desired.Cluster) map[string]string {
	type store struct {
		account access.Account
		url     string
	}
	byStore := map[store][]desired.Cluster{}
	versions := map[string]string{}
	for _, c := range clusters {
		key := store{s.access.AccountOf(c), topology.ParentFolder(c.ConfigBase)}
		byStore[key] = append(byStore[key], desired.Cluster{Name: c.Name, Region: c.Region, ConfigBase: c.ConfigBase})
	}

	for _, sharing := range byStore {
		if len(sharing) < minClustersToList {
			continue
		}

		limited, cancel := context.WithTimeout(ctx, maxPausePoll)
		var listed map[string]string
		notes, err := s.access.Notes(limited, sharing[0])
		if err == nil {
			listed, err = state.ListPauses(limited, notes)
		}
		cancel()
		if err != nil {
			continue // pollPause reads each of these pauses, and logs the error
		}

		for _, c := range sharing {
			versions[c.Name] = cmp.Or(listed[c.Name], "none")
		}
	}
	return versions
}

// pollPause reads the pause of one cluster, queues a reconcile if it differs from seen, and updates seen. It also audits new
// events. It returns true if nothing is left to do until the pause changes again.
func (r *repository) pollPause(ctx context.Context, ctrl *controller, cluster desired.Cluster, commit string, seen *pauseVersion) bool {
	s := r.service
	limited, cancel := context.WithTimeout(ctx, pauseTimeout)
	defer cancel()

	store, err := s.access.ClusterStore(limited, cluster)
	var doc state.PauseState
	if err == nil {
		doc, err = store.PauseState(limited)
	}
	if err != nil {
		r.log.Debug("cannot read the pause", "cluster", cluster.Name, "error", err) // the cluster's reconciles report it
		seen.since = "unknown"                                                      // forces a reconcile once the pause is readable
		return false
	}

	s.board.SetPause(cluster.Name, doc.Pause)
	if _, err := s.elector.Lease(); err != nil { // plan-only, or the leader is unknown
		return s.cfg.PlanOnly
	}

	var since, lastEvent string
	if doc.Pause != nil {
		since = doc.Pause.Since.String()
	}
	if n := len(doc.Unaudited); n > 0 {
		lastEvent = doc.Unaudited[n-1].ID
	}
	if since != seen.since || (lastEvent != "" && lastEvent != seen.lastEvent) {
		ctrl.enqueueByName(ctx, cluster.Name, schedule.Retry)
	}
	*seen = pauseVersion{since: since, lastEvent: lastEvent}

	if len(doc.Unaudited) == 0 || commit == "" { // an audit record needs a commit
		return len(doc.Unaudited) == 0
	}
	if err := r.auditPauses(limited, store, cluster.Name, commit, doc.Unaudited); err != nil {
		r.log.Warn("a pause or resume is not audited yet", "cluster", cluster.Name, "error", err)
		return false
	}
	ctrl.flushAuditLog(ctx)
	return false
}

// auditPauses moves pause and resume events from the state store to the audit log. It is safe to repeat after an interruption,
// because each record has the ID of its event.
func (r *repository) auditPauses(ctx context.Context, store *state.Store, cluster, commit string, events []state.Event) error {
	for _, e := range events {
		err := r.auditLog.Append(audit.Record{
			ID:      e.ID,
			Cluster: cluster,
			Commit:  commit,
			Author:  e.By,
			Trigger: e.Source,
			Result:  audit.Command,
			Reason:  strings.TrimSpace(e.Action + " " + e.Reason),
			Began:   e.Time,
			Ended:   e.Time,
		})
		if err != nil {
			return err
		}
		r.log.Info("command", "cluster", cluster, "verb", e.Action, "by", e.By, "reason", e.Reason, "source", e.Source)
	}
	return store.MarkAudited(ctx, events)
}

// managedClusters returns the clusters that the controller reconciles, by name. It returns nil before the controller runs.
func (r *repository) managedClusters() map[string]desired.Cluster {
	c := r.controller.Load()
	if c == nil {
		return nil
	}
	clusters, _ := c.set.snapshotClusters()
	return clusters
}

// findCluster returns the running repository and the named cluster. The repository is nil if this service does not manage the
// cluster.
func (s *Service) findCluster(name string) (*repository, desired.Cluster) {
	repo := s.repo.Load()
	if repo == nil {
		return nil, desired.Cluster{}
	}
	cluster, found := repo.managedClusters()[name]
	if !found {
		return nil, desired.Cluster{}
	}
	return repo, cluster
}

// onCommand is called after this process has carried out a user's command for a cluster. It schedules a reconcile, and polls the
// pauses immediately.
func (s *Service) onCommand(cluster string) {
	if repo, _ := s.findCluster(cluster); repo != nil {
		repo.schedule.RequeueSoon(cluster)
		select {
		case repo.pauseChanged <- struct{}{}:
		default:
		}
	}
}

// newPauseHandler returns the handler of the UI's pause or resume button. change is [state.Store.SetPause] or
// [state.Store.Resume]. It returns nil for a plan-only service.
func (s *Service) newPauseHandler(
	change func(*state.Store, context.Context, state.Request) (*state.Pause, error),
) func(context.Context, string, state.Request) error {
	if s.cfg.PlanOnly {
		return nil
	}

	return func(ctx context.Context, name string, request state.Request) error {
		repo, cluster := s.findCluster(name)
		if repo == nil {
			return fmt.Errorf("this service has no valid manifest of %s; use quorate pause or quorate resume", name)
		}

		ctx, cancel := context.WithTimeout(ctx, pauseTimeout)
		defer cancel()
		store, err := s.access.ClusterStore(ctx, cluster)
		if err != nil {
			return err
		}
		if _, err := change(store, ctx, request); err != nil {
			return err
		}

		if pause, err := store.Pause(ctx); err == nil { // after an error, the next poll updates the UI
			s.board.SetPause(name, pause)
		}
		s.onCommand(name)
		return nil
	}
}
