package sync

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/topology"
)

const (
	// Pauses are polled as often as Git, within these bounds. A disruption does not depend on that: it reads the pause
	// itself.
	minPausePoll, maxPausePoll = time.Second, 30 * time.Second
	// pauseTimeout bounds the requests for one cluster, and pauseReaders the clusters that are read at once.
	pauseTimeout = 10 * time.Second
	pauseReaders = 8
)

// watchPauses reconciles a cluster when any process pauses or resumes it, and audits that. It does not need Git.
func (r *repository) watchPauses(ctx context.Context, c *controller) {
	interval := maxPausePoll
	if poll := r.service.cfg.Schedule.Poll; poll > 0 {
		interval = min(max(poll, minPausePoll), maxPausePoll)
	}
	seen := map[string]*pauseVersion{}
	for {
		clusters, commit := c.snapshot()
		var readers errgroup.Group
		readers.SetLimit(pauseReaders)
		next := map[string]*pauseVersion{}
		listed := r.listPauses(ctx, clusters)
		for name, cluster := range clusters {
			version := seen[name]
			if version == nil {
				version = &pauseVersion{}
			}
			next[name] = version
			if version.handled != "" && version.handled == listed[name] {
				continue
			}
			readers.Go(func() error {
				if version.handled = ""; r.pollPause(ctx, c, cluster, commit, version) {
					version.handled = listed[name]
				}
				return nil
			})
		}
		_ = readers.Wait()
		seen = next
		select {
		case <-ctx.Done():
			return
		case <-r.pauseChanged:
		case <-time.After(interval):
		}
	}
}

// pauseVersion identifies what a poll found. The event reveals a pause that began and ended between two polls.
type pauseVersion struct {
	since, lastEvent string
	// handled is the version that was listed when the pause was last read and left nothing to do.
	handled string
}

// listPauses returns the versions of the pauses by cluster, with one listing for each state store that many clusters share. It
// leaves out the others, and those of a store that cannot be listed.
func (r *repository) listPauses(ctx context.Context, clusters map[string]desired.Cluster) map[string]string {
	type store struct {
		account access.Account
		url     string
	}
	byStore := map[store][]desired.Cluster{}
	versions := map[string]string{}
	for _, c := range clusters {
		key := store{r.service.access.AccountOf(c), topology.Beside(c.ConfigBase)}
		byStore[key] = append(byStore[key], desired.Cluster{Name: c.Name, Region: c.Region, ConfigBase: c.ConfigBase})
	}
	for _, sharing := range byStore {
		if len(sharing) < minFleet {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, maxPausePoll)
		var listed map[string]string
		notes, err := r.service.access.Notes(limited, sharing[0])
		if err == nil {
			listed, err = state.ListPauses(limited, notes)
		}
		if cancel(); err != nil {
			continue // each pause is read, and that reports the error
		}
		for _, c := range sharing {
			versions[c.Name] = cmp.Or(listed[c.Name], "none")
		}
	}
	return versions
}

// pollPause reads the pause of one cluster, and updates seen. It reports whether nothing is left to do until the pause changes.
func (r *repository) pollPause(ctx context.Context, c *controller, cluster desired.Cluster, commit string, seen *pauseVersion) bool {
	s := r.service
	limited, cancel := context.WithTimeout(ctx, pauseTimeout)
	defer cancel()
	store, err := s.access.ClusterStore(limited, cluster)
	var doc state.PauseState
	if err == nil {
		doc, err = store.PauseState(limited)
	}
	if err != nil {
		r.log.Debug("cannot read the pause", "cluster", cluster.Name, "error", err) // its reconciles report that
		seen.since = "unknown"                                                      // so that they are retried as soon as it can be read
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
	if since != seen.since || lastEvent != "" && lastEvent != seen.lastEvent {
		c.start(ctx, cluster.Name, schedule.Retry)
	}
	*seen = pauseVersion{since: since, lastEvent: lastEvent}
	if len(doc.Unaudited) == 0 || commit == "" { // a record belongs to a commit
		return len(doc.Unaudited) == 0
	}
	if err := r.auditPauses(limited, store, cluster.Name, commit, doc.Unaudited); err != nil {
		r.log.Warn("a pause or resume is not audited yet", "cluster", cluster.Name, "error", err)
		return false
	}
	c.flushAuditLog(ctx)
	return false
}

// auditPauses moves events to the audit log. If it is interrupted it can be repeated, for a record has its event's ID.
func (r *repository) auditPauses(ctx context.Context, store *state.Store, cluster, commit string, events []state.Event) error {
	for _, e := range events {
		err := r.auditLog.Append(audit.Record{
			ID: e.ID, Cluster: cluster, Commit: commit, PullRequest: e.PullRequest, Author: e.By, Trigger: e.Source,
			Result: audit.Command, Reason: strings.TrimSpace(e.Action + " " + e.Reason), Began: e.Time, Ended: e.Time,
		})
		if err != nil {
			return err
		}
		r.log.Info("command", "cluster", cluster, "verb", e.Action, "by", e.By, "reason", e.Reason, "source", e.Source)
	}
	return store.MarkAudited(ctx, events)
}

// snapshot returns the clusters by name, and the commit that counts; empty if there is none yet.
func (s *controller) snapshot() (clusters map[string]desired.Cluster, commit string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	clusters = map[string]desired.Cluster{}
	for name, m := range s.clusters {
		clusters[name] = m.want
	}
	return clusters, s.head.Hash
}

// clusters are those that the ref's controller reconciles now.
func (r *repository) clusters() map[string]desired.Cluster {
	c := r.controller.Load()
	if c == nil {
		return nil
	}
	clusters, _ := c.snapshot()
	return clusters
}

// findCluster returns a nil ref if this service does not reconcile the cluster.
func (s *Service) findCluster(name string) (*repository, desired.Cluster) {
	if repos := s.repos.Load(); repos != nil {
		for _, r := range *repos {
			for _, ref := range r.refs() {
				if cluster, found := ref.clusters()[name]; found {
					return ref, cluster
				}
			}
		}
	}
	return nil, desired.Cluster{}
}

// clusterStore prefers the manifests that the service has accepted to those of the branch's head.
func (s *Service) clusterStore(ctx context.Context, c desired.Cluster) (*state.Store, error) {
	if ref, accepted := s.findCluster(c.Name); ref != nil {
		c = accepted
	}
	return s.access.ClusterStore(ctx, c)
}

// onCommand acts at once on a command that this process has carried out.
func (s *Service) onCommand(cluster string) {
	if ref, _ := s.findCluster(cluster); ref != nil {
		ref.schedule.Waits(cluster, 0)
		select {
		case ref.pauseChanged <- struct{}{}:
		default:
		}
	}
}

// pauseButton makes the handler of a button in the UI from [state.Store.SetPause] or [state.Store.Resume]; nil for a
// plan-only service.
func (s *Service) pauseButton(change func(*state.Store, context.Context, state.Request) (*state.Pause, error)) func(context.Context, string, state.Request) error {
	if s.cfg.PlanOnly {
		return nil
	}
	return func(ctx context.Context, name string, request state.Request) error {
		ref, cluster := s.findCluster(name)
		if ref == nil {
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
		if pause, err := store.Pause(ctx); err == nil { // else the next poll shows it
			s.board.SetPause(name, pause)
		}
		s.onCommand(name)
		return nil
	}
}
