package sync

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/state"
)

// A claimRegistry has the claims of all clusters of the service. It adds two things to what the state stores say: clusters in
// different buckets know of each other, and of two new clusters with the same claim only one gets it.
type claimRegistry struct {
	doc *state.Document

	mu       sync.Mutex
	clusters map[string]registeredClaims
}

type registeredClaims struct {
	desired.Claims
	// Ref is the title of the repository or pin that manages the cluster.
	Ref string `json:"ref"`
}

// openClaimRegistry forgets the clusters of refs that are no longer watched.
func openClaimRegistry(doc *state.Document, refs []string) (*claimRegistry, error) {
	r := &claimRegistry{doc: doc, clusters: map[string]registeredClaims{}}
	if err := doc.Load(&r.clusters); err != nil {
		return nil, fmt.Errorf("claims of clusters: %w", err)
	}
	maps.DeleteFunc(r.clusters, func(_ string, c registeredClaims) bool { return !slices.Contains(refs, c.Ref) })
	return r, nil
}

func (r *claimRegistry) list() []desired.Claims {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.listLocked()
}

func (r *claimRegistry) listLocked() (all []desired.Claims) {
	for _, name := range slices.Sorted(maps.Keys(r.clusters)) {
		all = append(all, r.clusters[name].Claims)
	}
	return all
}

// listUnregistered are the claims of a cluster that it has not reserved.
func (r *claimRegistry) listUnregistered(c desired.Cluster) []desired.Claim {
	r.mu.Lock()
	defer r.mu.Unlock()
	return c.Claims().Without(r.clusters[c.Name].Items)
}

// reserve adds the claims of a cluster to those that it has, unless one is taken. What it shares changes only with accept.
func (r *claimRegistry) reserve(ref string, c desired.Cluster, survey identity.Survey) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := survey.Check(c, r.listLocked()); err != nil {
		return err
	}
	entry := r.clusters[c.Name]
	entry.Cluster, entry.Ref, entry.Items = c.Name, ref, slices.Concat(entry.Items, c.Claims().Without(entry.Items))
	r.clusters[c.Name] = entry
	return r.save()
}

// save needs the lock.
func (r *claimRegistry) save() error {
	return r.doc.SaveBatched(&r.mu, func() any { return r.clusters })
}

// accept records manifests that were allowed to proceed, and so frees what they no longer claim.
func (r *claimRegistry) accept(ref string, c desired.Cluster) error {
	claims := c.Claims()
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.clusters[c.Name]
	next := registeredClaims{claims, ref}
	r.clusters[c.Name] = next
	if old.Ref == ref && slices.Equal(old.Shares, next.Shares) && len(old.Without(next.Items))+len(next.Without(old.Items)) == 0 {
		return nil
	}
	return r.save()
}

// retain frees the claims of the clusters that a ref no longer manages.
func (r *claimRegistry) retain(ref string, managed []string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	sorted := slices.Sorted(slices.Values(managed))
	maps.DeleteFunc(r.clusters, func(name string, c registeredClaims) bool {
		_, isManaged := slices.BinarySearch(sorted, name)
		return c.Ref == ref && !isManaged
	})
	return r.save()
}

// reserveClaims runs before the lease is taken, because the lease is written to the store that the manifests name. It makes no
// request unless they claim something new.
func (r *repository) reserveClaims(ctx context.Context, c desired.Cluster) error {
	unregistered := r.claims.listUnregistered(c)
	if len(unregistered) == 0 {
		return nil
	}
	survey, err := r.service.surveyClaims(ctx, c)
	if err != nil { // the planner repeats the survey, and reports why it fails
		return identity.Survey{New: unregistered}.Check(c, r.claims.list())
	}
	return r.claims.reserve(r.title(), c, survey)
}

func (s *Service) surveyClaims(ctx context.Context, c desired.Cluster) (identity.Survey, error) {
	planner, err := s.access.Planner(ctx, c)
	if err != nil {
		return identity.Survey{}, err
	}
	return planner.Identity.SurveyClaims(ctx, c)
}

// logUnsavedClaims only warns: the claims are still in memory, and in the state stores.
func (r *repository) logUnsavedClaims(err error) {
	if err != nil {
		r.log.Warn("cannot save the claims of clusters", "error", err)
	}
}

// ownerUnit is the path of the manifests from which a cluster was last accepted; empty if it never was.
func (r *repository) ownerUnit(cluster string) string {
	for _, ref := range r.refs() {
		if c := ref.controller.Load(); c != nil {
			if unit := c.ownerUnit(cluster); unit != "" {
				return unit
			}
		}
	}
	return ""
}

// checkManaged refuses to plan, for a pull request, a cluster that exists and that the repository does not manage: the plan
// would show its settings. described says that the base branch has the cluster, or lists it under adopt.
func (r *repository) checkManaged(ctx context.Context, provider *access.Provider, c desired.Cluster, described bool) error {
	foreign := condition.Fail(condition.Of(condition.ClusterNotManaged, "cluster", c.Name))
	if r.claimant.isTaken(c.Name) {
		return foreign
	}
	if described || r.isAcceptedAt(c) {
		return nil
	}
	exists, err := provider.ClusterExists(ctx, c)
	if err == nil && !exists {
		exists, err = hasResources(ctx, provider, c)
	}
	if exists {
		return foreign
	}
	return err
}

// isAcceptedAt reports a managed cluster also while its merged manifests cannot be read.
func (r *repository) isAcceptedAt(c desired.Cluster) bool {
	return slices.ContainsFunc(r.refs(), func(ref *repository) bool {
		s := ref.controller.Load()
		if s == nil {
			return false
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.inventory[c.Name].Location == locationOf(c)
	})
}

// hasResources reports whether the region has anything with the tags of the cluster, which may be kept in another state store.
func hasResources(ctx context.Context, provider *access.Provider, c desired.Cluster) (bool, error) {
	planner, err := provider.Planner(ctx, c)
	if err != nil {
		return false, err
	}
	found, err := planner.Observe(ctx, reconcile.ScopeOf(desired.Cluster{Name: c.Name, Region: c.Region}))
	return found.Topology.Len()+len(found.Instances) > 0, err
}
