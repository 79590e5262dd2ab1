package review

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/status"
)

// A ClusterWatch notices when a cluster changes in a way that makes the plans of pull requests stale.
type ClusterWatch struct {
	onChange func()

	mu sync.Mutex
	// clusterChangedAt has an entry for each cluster that an open pull request has a plan for. The value is when the cluster was
	// last seen to change in AWS.
	clusterChangedAt map[string]time.Time
	// observations holds the observation from each cluster's last reconcile.
	observations map[string]observation
}

// changedSince reports whether a watched cluster was seen to change after the given time.
func (w *ClusterWatch) changedSince(cluster string, since time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.clusterChangedAt[cluster].After(since)
}

// An observation summarizes the cluster state that pull request plans depend on, as one reconcile saw it.
type observation struct {
	// aws is a digest of the cluster's resources and instances, and at is when they were read.
	aws string
	at  time.Time
	// blockers is a digest of what would delay a change to the cluster, such as nodes that are not ready.
	blockers [sha256.Size]byte
}

// digestChanging replaces the AWS digest while a plan is being applied. Otherwise every step would cause all pull requests to be
// planned again.
const digestChanging = "changing"

// Observe must be called with the result of every reconcile. If the cluster has changed since its previous reconcile, the pull
// requests that change it are planned again.
func (w *ClusterWatch) Observe(cluster string, result reconcile.Result) {
	// The lock is not held while the digests are computed, because every cluster's reconcile comes through here.
	w.mu.Lock()
	last := w.observations[cluster]
	w.mu.Unlock()

	next := observation{aws: last.aws, at: last.at, blockers: digestBlockers(result)}
	hasDigest := last.aws != "" && last.aws != digestChanging
	switch {
	case isMakingProgress(result.Status):
		next.aws = digestChanging
		next.at = time.Time{}
	case result.Err != nil:
		return // a failed reconcile says nothing about the cluster
	case !hasDigest || !result.Planned.At.Equal(last.at):
		next.aws = digestAWSState(result.Planned)
		next.at = result.Planned.At
	}

	w.mu.Lock()
	w.observations[cluster] = next
	w.mu.Unlock()

	// A reconcile observes AWS before it acts, so the digests do not reflect a change that it has just completed.
	completedChange := result.Report.Acted() && !result.Status.Operation.InFlight
	if next.aws != last.aws || next.blockers != last.blockers || completedChange {
		w.MarkClusterChanged(cluster)
	}
}

// isMakingProgress reports whether a plan is being applied, and will end by itself. A repair or a wait for a person can last
// for days.
func isMakingProgress(s status.Status) bool {
	return s.Sync == status.Progressing && s.Operation.Kind != "" && s.Operation.Kind != status.Repair
}

// digestBlockers returns a digest of what blocks changes to the cluster, and of node readiness. It uses only the codes of
// conditions, because their messages contain times and counts.
func digestBlockers(result reconcile.Result) [sha256.Size]byte {
	text := fmt.Appendln(nil, len(result.Planned.Blockers))
	text = fmt.Appendln(text, result.Blocker.MessageID, result.Planned.ReportedDrift().MessageID)
	if seen := result.Report.ControlPlane; seen != nil {
		for _, node := range seen.Nodes {
			text = fmt.Appendln(text, node.Group, node.Ready())
		}
	}
	return sha256.Sum256(text)
}

// Forget drops the observation of a cluster that is no longer managed.
func (w *ClusterWatch) Forget(cluster string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.observations, cluster)
}

// MarkClusterChanged records that a cluster has changed in AWS, so that its pull request plans are redone. If the cluster has no
// such plans, the Git host is not polled.
func (w *ClusterWatch) MarkClusterChanged(cluster string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, watched := w.clusterChangedAt[cluster]; watched {
		w.clusterChangedAt[cluster] = time.Now()
		w.onChange()
	}
}

// watchCluster starts recording when a cluster changes in AWS. It must be called before the cluster is planned.
func (w *ClusterWatch) watchCluster(cluster string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, watched := w.clusterChangedAt[cluster]; !watched {
		w.clusterChangedAt[cluster] = time.Time{}
	}
}

// unwatchClusters stops watching the clusters that no open pull request or merge group changes. The caller holds s.workLock.
func (s *Service) unwatchClusters() {
	pulls := slices.Collect(maps.Values(s.pulls))
	for _, group := range s.mergeGroups {
		if group.planned != nil {
			pulls = append(pulls, group.planned)
		}
	}

	touched := map[string]bool{}
	for _, pull := range pulls {
		for _, c := range pull.impact.changes {
			touched[c.name] = true
		}
	}
	s.Clusters.watchOnly(touched)
}

// watchOnly stops watching all clusters but the touched ones.
func (w *ClusterWatch) watchOnly(touched map[string]bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.clusterChangedAt, func(cluster string, _ time.Time) bool { return !touched[cluster] })
}
