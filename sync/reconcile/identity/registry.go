package identity

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/state"
)

// A Registry records the claims of each cluster of the service: the S3 folders, names and AWS resources that its manifests
// use, and that no other cluster may use. It adds two things to the claims in the state stores: conflicts are found between
// clusters in different buckets, and only one of two new clusters can get the same claim.
type Registry struct {
	doc *state.Document

	mu       sync.Mutex
	clusters map[string]desired.Claims
}

// OpenRegistry loads the saved claims.
func OpenRegistry(doc *state.Document) *Registry {
	r := &Registry{doc: doc, clusters: map[string]desired.Claims{}}
	state.Load(doc, &r.clusters)
	return r
}

// List returns the claims of all clusters, sorted by cluster name.
func (r *Registry) List() []desired.Claims {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.listLocked()
}

func (r *Registry) listLocked() (all []desired.Claims) {
	for _, name := range slices.Sorted(maps.Keys(r.clusters)) {
		all = append(all, r.clusters[name])
	}
	return all
}

// Reserve reserves the new claims of a cluster, and fails if another cluster has one of them. It must run before the cluster is
// locked, because the lock is written to the state store that the manifests name. It calls survey, which reads the state stores, only
// if the manifests claim something new. It leaves the exceptions that the annotation quorate.dev/share allows to RecordAccepted.
func (r *Registry) Reserve(ctx context.Context, c desired.Cluster, survey func(context.Context, desired.Cluster) (Survey, error)) error {
	r.mu.Lock()
	unregistered := c.Claims().Without(r.clusters[c.Name].Items)
	r.mu.Unlock()
	if len(unregistered) == 0 {
		return nil
	}

	found, err := survey(ctx, c)
	if err != nil { // the planner repeats the survey, and reports why it fails
		return Survey{New: unregistered}.Check(c, r.List())
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if err := found.Check(c, r.listLocked()); err != nil {
		return err
	}

	entry := r.clusters[c.Name]
	entry.Cluster = c.Name
	entry.Items = slices.Concat(entry.Items, c.Claims().Without(entry.Items))
	r.clusters[c.Name] = entry
	return r.saveLocked()
}

// saveLocked writes the registry to the service's state. The caller must hold r.mu.
func (r *Registry) saveLocked() error {
	return r.doc.SaveBatched(&r.mu, func() any { return r.clusters })
}

// RecordAccepted replaces a cluster's entry with the claims of manifests that were allowed to proceed. That releases whatever
// they no longer claim.
func (r *Registry) RecordAccepted(c desired.Cluster) error {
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

// ReleaseUnmanaged releases the claims of the clusters that are no longer managed.
func (r *Registry) ReleaseUnmanaged(managed []string) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	sorted := slices.Sorted(slices.Values(managed))
	maps.DeleteFunc(r.clusters, func(name string, _ desired.Claims) bool {
		_, isManaged := slices.BinarySearch(sorted, name)
		return !isManaged
	})
	return r.saveLocked()
}
