package sync

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/util/workqueue"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/clock"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/sync/state/leader"
)

// awaitLeadership blocks until this service leads or the leader cannot be determined. It returns nil if ctx ends first.
func (s *Service) awaitLeadership(ctx context.Context, t *term) *leader.Term {
	return s.elector.Await(ctx, leader.Candidacy{
		Source:    t.sourceID(),
		Locations: t.findStateStores,
		Check:     t.selfCheck(t.newClusterPoll()),
		OnCheck:   s.judgeReadiness,
	})
}

// newClusterPoll returns a function that reads the clusters of the head. While Git is down, it returns those that it has read before
// beside the error. It is not safe for concurrent use.
func (t *term) newClusterPoll() func(context.Context) ([]desired.Cluster, error) {
	var known []desired.Cluster
	return func(ctx context.Context) ([]desired.Cluster, error) {
		clusters, err := t.branch.PeekClusters(ctx)
		if err != nil {
			return known, err
		}
		known = clusters
		return clusters, nil
	}
}

// The names in the results of [term.selfCheck]. The last two are followed by the name of a cluster.
const (
	checkCache      = "the cache folder"
	checkRepository = "the repository"
	checkAWS        = "AWS for "
	checkKops       = "kops for "
)

// selfCheck returns a check of everything that a leader needs: the state directory, the repository, and each cluster's AWS account and
// kops. poll contacts the repository, and must return the known clusters even with an error.
func (t *term) selfCheck(poll func(context.Context) ([]desired.Cluster, error)) leader.Check {
	s := t.service
	return func(ctx context.Context) map[string]error {
		results := map[string]error{}
		testFile := filepath.Join(s.cfg.StateDir, "writable")
		results[checkCache] = durable.WriteCache(s.cfg.StateDir, testFile, []byte("ok\n"))

		clusters, err := poll(ctx)
		results[checkRepository] = err

		reached := s.access.Probe(ctx, clusters)
		for _, cluster := range clusters {
			results[checkAWS+cluster.Name] = reached[cluster.Name]
			if reached[cluster.Name] == nil {
				results[checkKops+cluster.Name] = s.access.CheckKops(ctx, cluster)
			}
		}

		// Without kops, clusters that are written as templates cannot even be listed.
		if err == nil && len(clusters) == 0 {
			results[checkKops+"a new cluster"] = s.access.CheckKops(ctx, desired.Cluster{})
		}
		return results
	}
}

// judgeReadiness makes this replica ready if it could lead. excused names the checks that fail whoever leads, so that one broken
// cluster stops no upgrade. A replica must have read Git itself: during an outage, the leader's failure says nothing about its token.
func (s *Service) judgeReadiness(results map[string]error, excused []string) {
	if s.health.WasReady() {
		return
	}

	for _, name := range slices.Sorted(maps.Keys(results)) {
		isOwn := name == checkCache || name == checkRepository
		if results[name] != nil && (isOwn || !slices.Contains(excused, name)) {
			s.log.Warn("this replica is not ready", "check", name, "error", awscall.Explain(results[name]))
			s.health.SetUnready(name + " cannot be used; the log says why")
			return
		}
	}
	s.health.SetUnready("")
}

// maxReadinessPause is the longest pause between two checks of a service that is not ready.
const maxReadinessPause = 30 * time.Second

// awaitReadiness repeats the checks of a service that is no standby, until it is ready or ctx ends. It has no leader to compare with.
// So it excuses the clusters that fail if another one works, because their fault is then hardly in its own settings.
func (t *term) awaitReadiness(ctx context.Context) {
	check := t.selfCheck(t.newClusterPoll())
	backoff := workqueue.NewTypedItemExponentialFailureRateLimiter[struct{}](time.Second, maxReadinessPause)
	for !t.service.health.WasReady() {
		results := check(ctx)
		if ctx.Err() != nil {
			return
		}

		var excused []string
		for name, err := range results {
			if strings.HasPrefix(name, checkKops) && err == nil {
				excused = slices.Collect(maps.Keys(results))
			}
		}

		t.service.judgeReadiness(results, excused)
		if !t.service.health.WasReady() && !clock.Sleep(ctx, backoff.When(struct{}{})) {
			return
		}
	}
}

// pollAsLeader tests for the leader's self-check that the Git remote answers, and returns the managed clusters even if
// it does not.
func (t *term) pollAsLeader(ctx context.Context) ([]desired.Cluster, error) {
	_, err := t.git.Peek(ctx)
	return slices.Collect(maps.Values(t.fleet.Clusters())), err
}

// findStateStores returns the state stores of all clusters, by URL. If Git is down or no manifests are valid, it tries in turn
// the locally cached list of clusters, the configured [Config.StateStore] and earlier commits. It returns what it has found even
// with an error from Git.
func (t *term) findStateStores(ctx context.Context) (map[string]leader.Location, error) {
	found := map[string]leader.Location{}
	add := func(location leader.Location) { found[location.Store()] = location }

	clusters, gitErr := t.branch.PeekClusters(ctx)
	for _, cluster := range clusters {
		add(leader.LocationOf(cluster))
	}
	if len(found) > 0 {
		return found, nil
	}

	for _, entry := range t.fleet.Inventory() {
		add(leader.LocationOf(entry.Cluster))
	}
	if len(found) > 0 {
		return found, gitErr
	}

	if store := strings.TrimSuffix(t.service.cfg.StateStore, "/"); store != "" {
		add(leader.Location{
			Region:     cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), "us-east-1"),
			ConfigBase: store + "/any", // the state store is the parent folder, so any cluster name will do
		})
		return found, gitErr
	}

	if gitErr != nil {
		return found, gitErr
	}

	earlier, err := t.branch.FindLastValidClusters(ctx)
	if err != nil { // the head was read, so Git does not count as down
		t.service.log.Warn("cannot search earlier commits for state stores", "error", err)
	}
	for _, cluster := range earlier {
		add(leader.LocationOf(cluster))
	}
	return found, nil
}

// showStandby shows in the health probes, the metrics and the UI that this service does not lead. reason says why it could not
// take over. It is empty if another service is known to lead, and the standby's own checks decide.
func (s *Service) showStandby(reason string) {
	if reason != "" {
		s.health.SetUnready("standby: " + reason)
	}
	s.metrics.SetLeader(false)
	s.board.SetStandby(true)
}

// showLeading shows in the metrics and the UI that this service leads.
func (s *Service) showLeading(t *term) {
	s.metrics.SetLeader(true)
	s.board.SetStandby(false)
	s.metrics.SetSpool(t.out.Statuses)
}
