package sync

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/state"
)

// A claimRegistry records the claims of each cluster of the service: the S3 folders, names and AWS resources that its manifests
// use, and that no other cluster may use. It adds two things to the claims in the state stores: conflicts are found between
// clusters in different buckets, and only one of two new clusters can get the same claim.
type claimRegistry struct {
	doc *state.Document

	mu       sync.Mutex
	clusters map[string]desired.Claims
}

// openClaimRegistry loads the saved claims.
func openClaimRegistry(doc *state.Document) (*claimRegistry, error) {
	r := &claimRegistry{doc: doc, clusters: map[string]desired.Claims{}}
	if err := doc.Load(&r.clusters); err != nil {
		return nil, fmt.Errorf("load the claims of clusters: %w", err)
	}
	return r, nil
}

// list returns the claims of all clusters, sorted by cluster name.
func (r *claimRegistry) list() []desired.Claims {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.listLocked()
}

func (r *claimRegistry) listLocked() (all []desired.Claims) {
	for _, name := range slices.Sorted(maps.Keys(r.clusters)) {
		all = append(all, r.clusters[name])
	}
	return all
}

// listUnregistered returns the claims in a cluster's manifests that are not yet reserved for it.
func (r *claimRegistry) listUnregistered(c desired.Cluster) []desired.Claim {
	r.mu.Lock()
	defer r.mu.Unlock()
	return c.Claims().Without(r.clusters[c.Name].Items)
}

// reserve adds the claims in a cluster's manifests to its entry. It fails if another cluster has one of them. It leaves the
// entry's Shares, the exceptions that the annotation quorate.dev/share allows, to recordAccepted.
func (r *claimRegistry) reserve(c desired.Cluster, survey identity.Survey) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := survey.Check(c, r.listLocked()); err != nil {
		return err
	}

	entry := r.clusters[c.Name]
	entry.Cluster = c.Name
	entry.Items = slices.Concat(entry.Items, c.Claims().Without(entry.Items))
	r.clusters[c.Name] = entry
	return r.saveLocked()
}

// saveLocked writes the registry to the service's state. The caller must hold r.mu.
func (r *claimRegistry) saveLocked() error {
	return r.doc.SaveBatched(&r.mu, func() any { return r.clusters })
}

// recordAccepted replaces a cluster's entry with the claims of manifests that were allowed to proceed. That releases whatever
// they no longer claim.
func (r *claimRegistry) recordAccepted(c desired.Cluster) error {
	next := c.Claims()
	r.mu.Lock()
	defer r.mu.Unlock()

	old := r.clusters[c.Name]
	r.clusters[c.Name] = next
	sameItems := len(old.Without(next.Items)) == 0 && len(next.Without(old.Items)) == 0
	if slices.Equal(old.Shares, next.Shares) && sameItems {
		return nil
	}
	return r.saveLocked()
}

// releaseUnmanaged releases the claims of the clusters that are no longer managed.
func (r *claimRegistry) releaseUnmanaged(managed []string) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	sorted := slices.Sorted(slices.Values(managed))
	maps.DeleteFunc(r.clusters, func(name string, _ desired.Claims) bool {
		_, isManaged := slices.BinarySearch(sorted, name)
		return !isManaged
	})
	return r.saveLocked()
}

// reserveClaims reserves the new claims of a cluster, and fails if another cluster has one of them. It must run before the
// cluster is locked, because the lock is written to the state store that the manifests name. It makes no request unless the
// manifests claim something new.
func (r *repository) reserveClaims(ctx context.Context, cluster desired.Cluster) error {
	unregistered := r.claims.listUnregistered(cluster)
	if len(unregistered) == 0 {
		return nil
	}

	survey, err := r.service.surveyClaims(ctx, cluster)
	if err != nil { // the planner repeats the survey, and reports why it fails
		return identity.Survey{New: unregistered}.Check(cluster, r.claims.list())
	}
	return r.claims.reserve(cluster, survey)
}

// surveyClaims reads the state stores to find which of a cluster's claims are new, and which other clusters already have them.
func (s *Service) surveyClaims(ctx context.Context, c desired.Cluster) (identity.Survey, error) {
	planner, err := s.access.Planner(ctx, c)
	if err != nil {
		return identity.Survey{}, err
	}
	return planner.Identity.SurveyClaims(ctx, c)
}

// logUnsavedClaims logs an error from saving the registry. A warning is enough, because the claims are still in memory and in the
// state stores.
func (r *repository) logUnsavedClaims(err error) {
	if err != nil {
		r.log.Warn("cannot save the claims of clusters", "error", err)
	}
}
