package sync

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/state"
)

const (
	// A pause is an operator's request, saved in the state store, to stop new changes to a cluster. Pauses are polled as often as
	// Git, within these bounds. Safety does not depend on this poll, because the pause is read again before each step that
	// disrupts the cluster.
	minPausePoll = time.Second
	maxPausePoll = 30 * time.Second
	// pauseTimeout bounds the requests for one cluster.
	pauseTimeout = 10 * time.Second
	// pauseReaders is how many clusters' pauses are read at once.
	pauseReaders = 8
)

// watchPauses polls the pauses of all clusters until ctx ends. When any process pauses or resumes a cluster, it reconciles the
// cluster and writes the event to the audit log. It also collects the records of other commands. It does not need Git.
func (r *repository) watchPauses(ctx context.Context, ctrl *controller) {
	interval := maxPausePoll
	if poll := r.service.cfg.Schedule.Poll; poll > 0 {
		interval = min(max(poll, minPausePoll), maxPausePoll)
	}

	var seen map[string]*pauseVersion
	for {
		seen = r.pollPauses(ctx, ctrl, seen)

		select {
		case <-ctx.Done():
			return
		case <-r.pauseChanged:
		case <-time.After(interval):
		}
	}
}

// pollPauses is one round of [repository.watchPauses]. It takes what the last round found, by cluster, and returns what it finds.
func (r *repository) pollPauses(ctx context.Context, ctrl *controller, seen map[string]*pauseVersion) map[string]*pauseVersion {
	ctx, round := watchdog.Begin(ctx, "pauses")
	defer round.End()

	clusters, commit := ctrl.set.snapshotClusters()
	etags := r.service.listPauses(ctx, clusters)

	var readers errgroup.Group
	readers.SetLimit(pauseReaders)
	next := map[string]*pauseVersion{}
	for name, cluster := range clusters {
		version := seen[name]
		if version == nil {
			version = &pauseVersion{}
		}
		next[name] = version
		if version.handledETag != "" && version.handledETag == etags[name] {
			continue
		}

		readers.Go(func() error {
			version.handledETag = ""
			if handled := r.pollPause(ctx, ctrl, cluster, commit, version); handled {
				version.handledETag = etags[name]
			}
			return nil
		})
	}

	_ = readers.Wait() // no reader returns an error
	return next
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

const (
	// noPauseETag stands for the ETag of a pause document that a listing has shown not to exist.
	noPauseETag = "none"
	// sinceUnknown is the start of a pause that could not be read. It differs from whatever is read next.
	sinceUnknown = "unknown"
)

// minClustersToList is the number of clusters in a state store from which one listing replaces reading each pause document.
const minClustersToList = 5

// listPauses returns the ETag of each cluster's pause document, or noPauseETag if it has no such document. It lists the objects of
// each state store that at least minClustersToList clusters share. Clusters in smaller stores, or in a store that cannot be listed,
// are left out.
func (s *Service) listPauses(ctx context.Context, clusters map[string]desired.Cluster) map[string]string {
	type store struct {
		account access.Account
		url     string
	}
	byStore := map[store][]desired.Cluster{}
	for _, cluster := range clusters {
		key := store{account: s.access.AccountOf(cluster), url: topology.ParentFolder(cluster.ConfigBase)}
		byStore[key] = append(byStore[key], clusterAt(locationOf(cluster)))
	}

	etags := map[string]string{}
	for _, sharing := range byStore {
		if len(sharing) < minClustersToList {
			continue
		}

		listed, err := s.listPausesBeside(ctx, sharing[0])
		if err != nil {
			continue // pollPause reads each of these pauses, and logs the error
		}
		for _, cluster := range sharing {
			etags[cluster.Name] = cmp.Or(listed[cluster.Name], noPauseETag)
		}
	}
	return etags
}

// listPausesBeside returns the ETags of all pause documents in a cluster's state store, by cluster name.
func (s *Service) listPausesBeside(ctx context.Context, cluster desired.Cluster) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, maxPausePoll)
	defer cancel()

	notes, err := s.access.Notes(ctx, cluster)
	if err != nil {
		return nil, err
	}
	return state.ListPauses(ctx, notes)
}

// pollPause reads the pause of one cluster, queues a reconcile if it differs from seen, and updates seen. It also audits new
// events. It returns true if nothing is left to do until the pause changes again.
func (r *repository) pollPause(ctx context.Context, ctrl *controller, cluster desired.Cluster, commit string, seen *pauseVersion) bool {
	s := r.service
	limited, cancel := context.WithTimeout(ctx, pauseTimeout)
	defer cancel()

	store, doc, err := s.readPause(limited, cluster)
	if err != nil {
		// The cluster's reconciles report the error. One more is forced once the pause is readable.
		r.log.Debug("cannot read the pause", "cluster", cluster.Name, "error", err)
		seen.since = sinceUnknown
		return false
	}

	s.board.SetPause(cluster.Name, doc.Pause)
	if !s.holdsLeaderLease() {
		return s.cfg.PlanOnly // any other service may yet become the leader
	}

	var since, lastEvent string
	if doc.Pause != nil {
		since = doc.Pause.Since.String()
	}
	if n := len(doc.Unaudited); n > 0 {
		lastEvent = doc.Unaudited[n-1].ID
	}
	hasNewEvent := lastEvent != "" && lastEvent != seen.lastEvent
	if since != seen.since || hasNewEvent {
		ctrl.enqueueByName(ctx, cluster.Name, schedule.Retry)
	}
	*seen = pauseVersion{since: since, lastEvent: lastEvent}

	if len(doc.Unaudited) == 0 && doc.NewestRecord == "" {
		return true
	}
	if commit == "" {
		return false // an audit record needs a commit
	}
	if err := r.auditPauses(limited, store, cluster.Name, commit, doc.Unaudited); err != nil {
		r.log.Warn("cannot write a pause or resume to the audit log; the next poll tries again", "cluster", cluster.Name, "error", err)
		return false
	}
	if err := r.auditCommands(limited, store, cluster.Name, commit, doc.NewestRecord); err != nil {
		r.log.Warn("cannot write a command's record to the audit log; the next poll tries again", "cluster", cluster.Name, "error", err)
	}

	ctrl.flushAuditLog(ctx)
	return false
}

// readPause returns a cluster's folder of Quorate's state, and the pause document in it.
func (s *Service) readPause(ctx context.Context, cluster desired.Cluster) (*state.Store, state.PauseState, error) {
	store, err := s.access.ClusterStore(ctx, cluster)
	if err != nil {
		return nil, state.PauseState{}, err
	}
	doc, err := store.PauseState(ctx)
	if err != nil {
		return nil, state.PauseState{}, err
	}
	return store, doc, nil
}

// auditPauses moves pause and resume events from the state store to the audit log. It is safe to repeat after an interruption,
// because each record has the ID of its event.
func (r *repository) auditPauses(ctx context.Context, store *state.Store, cluster, commit string, events []state.Event) error {
	for _, event := range events {
		err := r.auditLog.Append(audit.Record{
			ID:      event.ID,
			Cluster: cluster,
			Commit:  commit,
			Author:  event.By,
			Trigger: event.Source,
			Result:  audit.Command,
			Reason:  strings.TrimSpace(event.Action + " " + event.Reason),
			Began:   event.Time,
			Ended:   event.Time,
		})
		if err != nil {
			return fmt.Errorf("append the %s by %s: %w", event.Action, event.By, err)
		}
		r.log.Info("command", "cluster", cluster, "verb", event.Action, "by", event.By, "reason", event.Reason, "source", event.Source)
	}
	return store.MarkAudited(ctx, events)
}
