package watchers

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/leader"
)

const (
	// Pauses are polled as often as Git, within these bounds.
	minPausePoll = time.Second
	maxPausePoll = 30 * time.Second
	// PauseTimeout bounds the requests for the pause of one cluster.
	PauseTimeout = 10 * time.Second
	// pauseReaders is how many clusters' pauses are read at once.
	pauseReaders = 8
)

// Pauses polls the pauses of all clusters until ctx ends. When any process pauses or resumes a cluster, it reconciles the
// cluster and writes the event to the audit log. It also collects the records of other commands. It does not need Git.
//
// A pause is a request, saved in the state store, to stop new changes to a cluster; see [state.Store.SetPause]. Safety does not
// depend on this watcher, because the pause is read again, and copied, before each step that disrupts the cluster.
func (w *Watchers) Pauses(ctx context.Context) {
	interval := maxPausePoll
	if w.Poll > 0 {
		interval = min(max(w.Poll, minPausePoll), maxPausePoll)
	}

	var seen map[string]*pauseVersion
	for {
		seen = w.pollPauses(ctx, seen)

		select {
		case <-ctx.Done():
			return
		case <-w.PauseChanged:
		case <-time.After(interval):
		}
	}
}

// pollPauses is one round of [Watchers.Pauses]. It takes what the last round found, by cluster, and returns what it finds.
func (w *Watchers) pollPauses(ctx context.Context, seen map[string]*pauseVersion) map[string]*pauseVersion {
	ctx, round := watchdog.Begin(ctx, "pauses")
	defer round.End()

	clusters, commit := w.Fleet.Clusters(), w.Fleet.Commit()
	etags := w.listPauses(ctx, clusters)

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
			if handled := w.pollPause(ctx, cluster, commit, version); handled {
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
	// since is the start of the pause, and whether its record is lost. lastEvent is the ID of the newest pause
	// or resume not yet in the audit log; it reveals a pause that began and ended between two polls.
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
func (w *Watchers) listPauses(ctx context.Context, clusters map[string]desired.Cluster) map[string]string {
	type store struct {
		account access.Account
		url     string
	}
	byStore := map[store][]desired.Cluster{}
	for _, cluster := range clusters {
		key := store{account: w.Access.AccountOf(cluster), url: topology.ParentFolder(cluster.ConfigBase)}
		byStore[key] = append(byStore[key], leader.LocationOf(cluster).ToCluster())
	}

	etags := map[string]string{}
	for _, sharing := range byStore {
		if len(sharing) < minClustersToList {
			continue
		}

		listed, err := w.listPausesBeside(ctx, sharing[0])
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
func (w *Watchers) listPausesBeside(ctx context.Context, cluster desired.Cluster) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, maxPausePoll)
	defer cancel()

	notes, err := w.Access.Notes(ctx, cluster)
	if err != nil {
		return nil, err
	}
	return state.ListPauses(ctx, notes)
}

// pollPause reads the pause of one cluster, queues a reconcile if it differs from seen, and updates seen. It also audits new
// events. It returns true if nothing is left to do until the pause changes again.
func (w *Watchers) pollPause(ctx context.Context, cluster desired.Cluster, commit string, seen *pauseVersion) bool {
	limited, cancel := context.WithTimeout(ctx, PauseTimeout)
	defer cancel()

	store, doc, err := w.readPause(limited, cluster)
	if err != nil {
		// The cluster's reconciles report the error. One more is forced once the pause is readable.
		w.Log.Debug("cannot read the pause", "cluster", cluster.Name, "error", err)
		seen.since = sinceUnknown
		return false
	}

	pause := doc.Current()
	w.Board.SetPause(cluster.Name, pause)
	if !w.Elector.IsLeader() {
		return w.PlanOnly // any other service may yet become the leader
	}

	// The next reconcile may be far off, and the pause must not end with its record meanwhile.
	copyErr := records.CopyPause(limited, store, doc)
	if copyErr != nil {
		w.Log.Debug("cannot copy the pause; the next poll tries again", "cluster", cluster.Name, "error", copyErr)
	}

	var since, lastEvent string
	if pause != nil {
		since = fmt.Sprint(pause.Since, pause.IsLost)
	}
	if n := len(doc.Unaudited); n > 0 {
		lastEvent = doc.Unaudited[n-1].ID
	}
	hasNewEvent := lastEvent != "" && lastEvent != seen.lastEvent
	if since != seen.since || hasNewEvent {
		w.Fleet.Enqueue(ctx, cluster.Name, schedule.Retry)
	}
	*seen = pauseVersion{since: since, lastEvent: lastEvent}

	if len(doc.Unaudited) == 0 && doc.NewestRecord == "" {
		return copyErr == nil
	}
	if commit == "" {
		return false // an audit record needs a commit
	}
	if err := w.Out.Audit.AppendPauses(limited, store, cluster.Name, commit, doc.Unaudited); err != nil {
		w.Log.Warn("cannot write a pause or resume to the audit log; the next poll tries again", "cluster", cluster.Name, "error", err)
		return false
	}
	if err := w.Out.Audit.AppendCommands(limited, store, cluster.Name, commit, doc.NewestRecord); err != nil {
		w.Log.Warn("cannot write a command's record to the audit log; the next poll tries again", "cluster", cluster.Name, "error", err)
	}

	// The command may have confirmed a new history, which no commit would tell the service.
	if w.Board.Status(cluster.Name).SyncReason().Is(condition.HistoryUnrelated) {
		w.Fleet.Enqueue(ctx, cluster.Name, schedule.Retry)
	}

	w.Out.Audit.PushSoon()
	return false
}

// readPause returns a cluster's folder of Quorate's state, and the records of the pause in it.
func (w *Watchers) readPause(ctx context.Context, cluster desired.Cluster) (*state.Store, state.Pauses, error) {
	store, err := w.Access.ClusterStore(ctx, cluster)
	if err != nil {
		return nil, state.Pauses{}, err
	}
	doc, err := store.ReadPauses(ctx)
	return store, doc, err
}
