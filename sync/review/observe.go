package review

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/sync/reconcile"
)

// An observation is what a reconcile saw of the things that the plan of a pull request depends on.
type observation struct {
	// aws is a digest of the resources and instances as they were read at the time at.
	aws string
	at  time.Time
	// blockers is a digest of what a change would wait for.
	blockers [sha256.Size]byte
}

// changing replaces the digest of AWS while a plan is carried out: each step would otherwise have all plans made again.
const changing = "changing"

// Observe takes the result of every reconcile. If it differs from the cluster's previous one, the plans of that cluster are made again.
func (s *Service) Observe(cluster string, r reconcile.Result) {
	s.mu.Lock()
	last := s.observations[cluster]
	s.mu.Unlock()
	next := observation{aws: last.aws, at: last.at, blockers: digestBlockers(r)}
	switch {
	case r.Report.Acted() || r.Mode.Proceeds() && r.Status.Operation.InFlight:
		next.aws = changing
		next.at = time.Time{}
	case r.Err != nil:
		return // it says nothing about the cluster
	case next.aws == "" || next.aws == changing || !r.Planned.At.Equal(last.at):
		next.aws = observed(r.Planned)
		next.at = r.Planned.At
	}
	s.mu.Lock()
	s.observations[cluster] = next
	s.mu.Unlock()
	// A reconcile that acts saw AWS as it was before.
	if next.aws != last.aws || next.blockers != last.blockers || r.Report.Acted() && !r.Status.Operation.InFlight {
		s.Moved(cluster)
	}
}

// digestBlockers takes only the codes of conditions, whose texts have times and counts.
func digestBlockers(r reconcile.Result) [sha256.Size]byte {
	text := fmt.Appendln(nil, len(r.Planned.Blockers))
	text = fmt.Appendln(text, r.Hold.Code, r.Planned.ReportedDrift().Code)
	if status := r.Report.Status; status != nil {
		for _, node := range status.Nodes {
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

// Moved says that a cluster has changed in AWS: plans of it are made again. If there are none, the Git host is not polled.
func (s *Service) Moved(cluster string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, watched := s.moved[cluster]; watched {
		s.moved[cluster] = time.Now()
		s.schedule.Wake("")
	}
}

// watchCluster must be called before a cluster is planned.
func (s *Service) watchCluster(cluster string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, watched := s.moved[cluster]; !watched {
		s.moved[cluster] = time.Time{}
	}
}

// unwatchClusters forgets those that no open pull request or merge group touches. It needs the turn.
func (s *Service) unwatchClusters() {
	pulls := slices.Collect(maps.Values(s.pulls))
	for _, group := range s.mergeGroups {
		if group.planned != nil {
			pulls = append(pulls, group.planned)
		}
	}
	touched := map[string]bool{}
	for _, p := range pulls {
		for _, c := range p.touched.changes {
			touched[c.name] = true
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.moved, func(cluster string, _ time.Time) bool { return !touched[cluster] })
}
