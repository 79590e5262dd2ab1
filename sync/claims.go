package sync

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/sync/state"
)

// Claims records which of several repositories owns each cluster name. The repository that describes a cluster first owns it
// until it stops describing it. Claims are saved, so that a repository that is unreachable after a restart does not lose its
// clusters to another repository.
type Claims struct {
	doc *state.Document

	mu           sync.Mutex
	byRepository map[string][]string // sorted cluster names
	// wake has a callback for each repository. It is called when the claims of another repository change.
	wake map[string]func()
}

// OpenClaims loads the saved claims, and drops those of repositories that are no longer watched.
func OpenClaims(doc *state.Document, repositories []string) (*Claims, error) {
	c := &Claims{doc: doc, byRepository: map[string][]string{}, wake: map[string]func(){}}
	if err := doc.Load(&c.byRepository); err != nil {
		return nil, fmt.Errorf("claims of clusters: %w", err)
	}
	maps.DeleteFunc(c.byRepository, func(repository string, _ []string) bool { return !slices.Contains(repositories, repository) })
	return c, nil
}

// Claimant is one repository's access to the [Claims]. A nil Claimant, which a service with one repository uses, owns every
// cluster.
type Claimant struct {
	claims      *Claims
	repository  string
	clusters    []string            // the sorted names of the clusters that the repository describes
	otherOwners map[string][]string // other repositories by cluster name, as of the last updateClaims
}

// Claimant registers the named repository. wake is called when the claims of another repository change, so that this repository
// can be polled again. wake must not block.
func (c *Claims) Claimant(repository string, wake func()) *Claimant {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wake[repository] = wake
	return &Claimant{claims: c, repository: repository}
}

// updateClaims claims the clusters that the repository describes, and releases the others. It returns the owners of the clusters
// that it could not claim, by cluster name. With keepExisting nothing is released; that is for a repository with unreadable
// manifests, which may still describe a cluster.
func (c *Claimant) updateClaims(clusters []string, keepExisting bool) (owners map[string][]string, err error) {
	if c == nil {
		return nil, nil
	}
	all := c.claims
	all.mu.Lock()
	defer all.mu.Unlock()
	before := all.byRepository[c.repository]
	c.clusters = slices.Sorted(slices.Values(clusters))
	c.otherOwners = all.findOtherClaimants(c)
	claimed := slices.DeleteFunc(slices.Clone(clusters), func(name string) bool { return len(c.otherOwners[name]) > 0 })
	if keepExisting {
		claimed = append(claimed, before...)
	}
	slices.Sort(claimed)
	claimed = slices.Compact(claimed)
	if !slices.Equal(before, claimed) {
		all.byRepository[c.repository] = claimed
		if err := all.doc.Save(all.byRepository); err != nil {
			all.byRepository[c.repository] = before
			return nil, fmt.Errorf("claims of clusters: %w", err)
		}
		for other, wake := range all.wake {
			if other != c.repository && wake != nil {
				wake()
			}
		}
	}
	return c.otherOwners, nil
}

// hasStaleClaims reports whether another repository has claimed or released one of this repository's clusters since the last call
// of updateClaims.
func (c *Claimant) hasStaleClaims() bool {
	if c == nil {
		return false
	}
	c.claims.mu.Lock()
	defer c.claims.mu.Unlock()
	return !maps.EqualFunc(c.claims.findOtherClaimants(c), c.otherOwners, slices.Equal)
}

// isOwnedElsewhere reports whether another repository owns the cluster. Other branches, tags or commits of this repository, to
// which an operator has pinned clusters, do not count.
func (c *Claimant) isOwnedElsewhere(cluster string) bool {
	if c == nil {
		return false
	}
	c.claims.mu.Lock()
	defer c.claims.mu.Unlock()
	for other, clusters := range c.claims.byRepository {
		isOwnRef := other == c.repository || strings.HasPrefix(other, c.repository+" at ")
		if !isOwnRef && slices.Contains(clusters, cluster) {
			return true
		}
	}
	return false
}

// findOtherClaimants returns the other repositories that have claimed the claimant's clusters, by cluster name. The caller must
// hold c.mu.
func (c *Claims) findOtherClaimants(claimant *Claimant) map[string][]string {
	owners := map[string][]string{}
	for _, other := range slices.Sorted(maps.Keys(c.byRepository)) {
		for _, cluster := range c.byRepository[other] {
			if _, described := slices.BinarySearch(claimant.clusters, cluster); described && other != claimant.repository {
				owners[cluster] = append(owners[cluster], other)
			}
		}
	}
	return owners
}
