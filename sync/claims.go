package sync

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/sync/state"
)

// Claims says which of several repositories owns which cluster name: the one that described it first, until it stops
// describing it. Claims are saved, so that a repository that cannot be
// reached after a restart does not lose its clusters to one that can.
type Claims struct {
	doc *state.Document

	mu sync.Mutex
	of map[string][]string // clusters by repository, sorted
	// wake is called when another repository's claims change.
	wake map[string]func()
}

// OpenClaims reads what was claimed before by those repositories that are still watched.
func OpenClaims(doc *state.Document, repositories []string) (*Claims, error) {
	c := &Claims{doc: doc, of: map[string][]string{}, wake: map[string]func(){}}
	if err := doc.Load(&c.of); err != nil {
		return nil, fmt.Errorf("claims of clusters: %w", err)
	}
	maps.DeleteFunc(c.of, func(repository string, _ []string) bool { return !slices.Contains(repositories, repository) })
	return c, nil
}

// Claimant is one repository among the Claims; nil has no rivals.
type Claimant struct {
	claims     *Claims
	repository string
	described  []string            // sorted
	rivals     map[string][]string // as of the last claim
}

// Claimant is the repository of that name; wake is called, and must not wait, when a check of it is due
// because a rival came or went.
func (c *Claims) Claimant(repository string, wake func()) *Claimant {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wake[repository] = wake
	return &Claimant{claims: c, repository: repository}
}

// claim says which clusters the repository describes, and returns the owners of those that it does not get. Nothing is
// given up while keep is set, as some of what the repository holds cannot be read.
func (c *Claimant) claim(clusters []string, keep bool) (rivals map[string][]string, err error) {
	if c == nil {
		return nil, nil
	}
	all := c.claims
	all.mu.Lock()
	defer all.mu.Unlock()
	before := all.of[c.repository]
	c.described = slices.Sorted(slices.Values(clusters))
	c.rivals = all.findOtherClaimants(c)
	now := slices.DeleteFunc(slices.Clone(clusters), func(name string) bool { return len(c.rivals[name]) > 0 })
	if keep {
		now = append(now, before...)
	}
	slices.Sort(now)
	now = slices.Compact(now)
	if !slices.Equal(before, now) {
		all.of[c.repository] = now
		if err := all.doc.Save(all.of); err != nil {
			all.of[c.repository] = before
			return nil, fmt.Errorf("claims of clusters: %w", err)
		}
		for other, wake := range all.wake {
			if other != c.repository && wake != nil {
				wake()
			}
		}
	}
	return c.rivals, nil
}

// disputed reports that a rival came or went since the last claim.
func (c *Claimant) disputed() bool {
	if c == nil {
		return false
	}
	c.claims.mu.Lock()
	defer c.claims.mu.Unlock()
	return !maps.EqualFunc(c.claims.findOtherClaimants(c), c.rivals, slices.Equal)
}

// isTaken reports that another repository owns the cluster.
func (c *Claimant) isTaken(cluster string) bool {
	if c == nil {
		return false
	}
	c.claims.mu.Lock()
	defer c.claims.mu.Unlock()
	for other, clusters := range c.claims.of {
		if other != c.repository && !strings.HasPrefix(other, c.repository+" at ") && slices.Contains(clusters, cluster) { // not one of its own pins
			return true
		}
	}
	return false
}

func (c *Claims) findOtherClaimants(of *Claimant) map[string][]string {
	rivals := map[string][]string{}
	for _, other := range slices.Sorted(maps.Keys(c.of)) {
		for _, cluster := range c.of[other] {
			if _, described := slices.BinarySearch(of.described, cluster); described && other != of.repository {
				rivals[cluster] = append(rivals[cluster], other)
			}
		}
	}
	return rivals
}
