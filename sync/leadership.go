package sync

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/sync/leader"
)

// awaitLeadership blocks until this service leads or the leader cannot be determined. It returns nil if ctx ends first.
func (s *Service) awaitLeadership(ctx context.Context, repo *repository) *leader.Term {
	// While Git is down, a standby keeps checking AWS for the clusters that it has read before.
	var known []desired.Cluster
	poll := func(ctx context.Context) ([]desired.Cluster, error) {
		clusters, err := repo.checkout.trustedClusters(ctx)
		if err != nil {
			return known, err
		}
		known = clusters
		return clusters, nil
	}

	return s.elector.Await(ctx, leader.Candidacy{
		Source:    repo.checkout.sourceID(),
		Locations: repo.findStateStores,
		Check:     repo.selfCheck(poll),
	})
}

// selfCheck returns a check of everything that a leader needs: the state directory, kops, the repository and AWS. poll contacts
// the repository, and must return the known clusters even with an error.
func (r *repository) selfCheck(poll func(context.Context) ([]desired.Cluster, error)) leader.Check {
	s := r.service
	return func(ctx context.Context) map[string]error {
		results := map[string]error{}
		testFile := filepath.Join(s.cfg.StateDir, "writable")
		results["the state directory"] = durable.WriteCache(s.cfg.StateDir, testFile, []byte("ok\n"))
		_, results["kops"] = s.access.Renderer()

		clusters, err := poll(ctx)
		results["repository "+r.git.String()+" "+r.Git.DescribeRef()] = err
		for cluster, err := range s.access.Probe(ctx, clusters) {
			results["AWS for "+cluster] = err
		}
		return results
	}
}

// pollAsLeader tests for the leader's self-check that the Git remote answers, and returns the managed clusters even if
// it does not.
func (r *repository) pollAsLeader(ctx context.Context) ([]desired.Cluster, error) {
	_, err := r.git.Peek(ctx)
	return slices.Collect(maps.Values(r.managedClusters())), err
}

// isActive reports whether this service may poll Git and monitor the clusters.
func (s *Service) isActive(ctx context.Context) bool {
	if s.cfg.PlanOnly {
		return ctx.Err() == nil
	}
	return s.elector.IsActive(ctx)
}

// holdsLeaderLease reports whether this service is the elected leader. It is not if it only plans, or if the leader is unknown.
func (s *Service) holdsLeaderLease() bool {
	_, err := s.elector.Lease()
	return err == nil
}

// findStateStores returns the state stores of all clusters, by URL. If Git is down or no manifests are valid, it tries in turn
// the locally cached list of clusters, the configured [Config.StateStore] and earlier commits. It returns what it has found even
// with an error from Git.
func (r *repository) findStateStores(ctx context.Context) (map[string]leader.Location, error) {
	found := map[string]leader.Location{}
	add := func(location leader.Location) { found[location.Store()] = location }

	clusters, gitErr := r.checkout.trustedClusters(ctx)
	for _, cluster := range clusters {
		add(locationOf(cluster))
	}
	if len(found) > 0 {
		return found, nil
	}

	var inventory map[string]inventoryEntry
	_ = r.inventory.Load(&inventory) // it is a cache
	for _, entry := range inventory {
		add(entry.Location)
	}
	if len(found) > 0 {
		return found, gitErr
	}

	if store := strings.TrimSuffix(r.service.cfg.StateStore, "/"); store != "" {
		add(leader.Location{
			Region:     cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), "us-east-1"),
			ConfigBase: store + "/any", // the state store is the parent folder, so any cluster name will do
		})
		return found, gitErr
	}

	if gitErr != nil {
		return found, gitErr
	}

	earlier, err := r.checkout.lastReadableClusters(ctx)
	if err != nil { // the head was read, so Git does not count as down
		r.log.Warn("cannot search earlier commits for state stores", "error", err)
	}
	for _, cluster := range earlier {
		add(locationOf(cluster))
	}
	return found, nil
}
