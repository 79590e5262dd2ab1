package review

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/status"
)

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
func (s *Service) Observe(cluster string, r reconcile.Result) {
	s.mu.Lock()
	last := s.observations[cluster]
	s.mu.Unlock()
	next := observation{aws: last.aws, at: last.at, blockers: digestBlockers(r)}
	switch {
	case isMakingProgress(r.Status):
		next.aws = digestChanging
		next.at = time.Time{}
	case r.Err != nil:
		return // a failed reconcile says nothing about the cluster
	case next.aws == "" || next.aws == digestChanging || !r.Planned.At.Equal(last.at):
		next.aws = digestAWSState(r.Planned)
		next.at = r.Planned.At
	}
	s.mu.Lock()
	s.observations[cluster] = next
	s.mu.Unlock()
	// A reconcile observes AWS before it acts, so the digests do not reflect a change that it has just completed.
	completedChange := r.Report.Acted() && !r.Status.Operation.InFlight
	if next.aws != last.aws || next.blockers != last.blockers || completedChange {
		s.MarkClusterChanged(cluster)
	}
}

// isMakingProgress reports whether a plan is being applied, and will end by itself. A repair or a wait for a person can last
// for days.
func isMakingProgress(s status.Status) bool {
	return s.Sync == status.Progressing && s.Operation.Kind != "" && s.Operation.Kind != status.Repair
}

// digestBlockers returns a digest of what blocks changes to the cluster, and of node readiness. It uses only the codes of
// conditions, because their messages contain times and counts.
func digestBlockers(r reconcile.Result) [sha256.Size]byte {
	text := fmt.Appendln(nil, len(r.Planned.Blockers))
	text = fmt.Appendln(text, r.Hold.Code, r.Planned.ReportedDrift().Code)
	if seen := r.Report.ControlPlane; seen != nil {
		for _, node := range seen.Nodes {
			text = fmt.Appendln(text, node.Group, node.Ready())
		}
	}
	return sha256.Sum256(text)
}

// Forget drops the observation of a cluster that is no longer managed.
func (s *Service) Forget(cluster string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.observations, cluster)
}

// MarkClusterChanged records that a cluster has changed in AWS, so that its pull request plans are redone. If the cluster has no such plans,
// the Git host is not polled.
func (s *Service) MarkClusterChanged(cluster string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, watched := s.clusterChangedAt[cluster]; watched {
		s.clusterChangedAt[cluster] = time.Now()
		s.queue.Add(pollItem)
	}
}

// watchCluster starts recording when a cluster changes in AWS. It must be called before the cluster is planned.
func (s *Service) watchCluster(cluster string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, watched := s.clusterChangedAt[cluster]; !watched {
		s.clusterChangedAt[cluster] = time.Time{}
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
	for _, p := range pulls {
		for _, c := range p.impact.changes {
			touched[c.name] = true
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.clusterChangedAt, func(cluster string, _ time.Time) bool { return !touched[cluster] })
}
