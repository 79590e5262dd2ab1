// Package approval answers: which changes have users approved or asked for in pull requests?
//
// A [Store] holds approvals and requested rolling updates. They say when a cluster changes; what it is stays in Git.
// The packages below decide whether the approvals are enough. Pauses are per cluster, in sync/state.
package approval

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/topology"
)

// maxApprovals are kept, the newest; they take about 1 MB.
const maxApprovals = 2500

// An Approval is a reviewer's consent to what a pull request makes of one cluster. It is bound to the manifests by
// their digest, so that it counts for the same manifests after any kind of merge, and for nothing else.
type Approval struct {
	Cluster     string `json:"cluster"`
	Manifest    string `json:"manifestDigest"` // desired.Cluster.Digest
	PullRequest int    `json:"pullRequest"`
	Head        string `json:"head"` // commit that was reviewed
	// Plan is the digest of the plan that the reviewer saw; empty if they may have seen only files.
	Plan   string    `json:"planDigest,omitempty"`
	Author string    `json:"author"`
	By     string    `json:"approver"`
	At     time.Time `json:"time"`
	// Comment is the ID of the comment that gave it; zero for a review in the Git host's own way.
	Comment int64 `json:"comment,omitempty"`
	// CoversUnapplied says that the reviewer was shown the plan, and that Head has exactly these manifests. The approval then also
	// covers the commits of the base branch that are not applied yet.
	CoversUnapplied bool `json:"coversUnapplied,omitempty"`
}

type document struct {
	Approvals []Approval `json:"approvals"`
	// Rollouts is by cluster and instance group: instances launched before that time are replaced.
	Rollouts map[string]map[string]time.Time `json:"rollouts"`
	// UpgradeSteps and Upgrades are oldest first.
	UpgradeSteps []reviewedSteps      `json:"upgradeSteps,omitempty"`
	Upgrades     []UpgradePullRequest `json:"upgradePullRequests,omitempty"`
}

// A Store holds the approvals of one repository. A change is in the state store when its method returns nil; after an
// error it is in effect, and calling the method again retries the upload. It is safe for concurrent use.
type Store struct {
	doc *state.Document

	mu   sync.Mutex
	data document
}

// Open fails if the document is damaged.
func Open(doc *state.Document) (*Store, error) {
	s := &Store{doc: doc, data: document{Rollouts: map[string]map[string]time.Time{}}}
	if err := doc.Load(&s.data); err != nil {
		return nil, fmt.Errorf("approvals: %w", err)
	}
	return s, nil
}

// ForManifest lists the approvals of a cluster's manifests, by digest. The approvers could write when they gave them;
// the caller checks whether they still can.
func (s *Store) ForManifest(cluster, digest string) []Approval {
	return s.list(func(a Approval) bool { return a.Cluster == cluster && a.Manifest == digest })
}

// ForPullRequest lists the approvals that were given on a pull request.
func (s *Store) ForPullRequest(number int) []Approval {
	return s.list(func(a Approval) bool { return a.PullRequest == number })
}

func (s *Store) list(match func(Approval) bool) []Approval {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.data.Approvals), func(a Approval) bool { return !match(a) })
}

// Add replaces the same reviewer's earlier approval of the same manifests, unless that one covers more on the same pull request.
func (s *Store) Add(a Approval) error {
	a.At = a.At.UTC().Round(0) // as it is read back
	return s.update(func(d *document) {
		same := func(b Approval) bool {
			return b.Cluster == a.Cluster && b.Manifest == a.Manifest && strings.EqualFold(b.By, a.By)
		}
		if slices.ContainsFunc(d.Approvals, func(b Approval) bool {
			return b == a || same(b) && b.PullRequest == a.PullRequest && b.Head == a.Head && b.CoversUnapplied && !a.CoversUnapplied
		}) {
			return
		}
		d.Approvals = append(slices.DeleteFunc(d.Approvals, same), a)
		d.Approvals = d.Approvals[max(0, len(d.Approvals)-maxApprovals):]
	})
}

// Remove withdraws an approval.
func (s *Store) Remove(withdrawn Approval) error {
	return s.update(func(d *document) {
		d.Approvals = slices.DeleteFunc(d.Approvals, func(a Approval) bool { return a == withdrawn })
	})
}

// RequestRollout has the instances of a group replaced that were launched before the given time.
func (s *Store) RequestRollout(cluster, group string, before time.Time) error {
	return s.update(func(d *document) {
		if d.Rollouts[cluster] == nil {
			d.Rollouts[cluster] = map[string]time.Time{}
		}
		if before.After(d.Rollouts[cluster][group]) {
			d.Rollouts[cluster][group] = before
		}
	})
}

// WithRollouts returns the cluster with the rolling updates that were requested for it, and the upgrade steps that were reviewed.
func (s *Store) WithRollouts(c desired.Cluster) desired.Cluster {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, reviewed := range s.data.UpgradeSteps {
		if reviewed.Manifest == c.Digest {
			c.ReviewedSteps = reviewed.Steps
		}
	}
	c.Rolling = maps.Clone(c.Rolling)
	for group, at := range s.data.Rollouts[c.Name] {
		if ref, ok := FindGroup(c, group); ok {
			limits := c.Rolling[ref]
			limits.RollAt = slices.SortedFunc(slices.Values(append(slices.Clone(limits.RollAt), at)), time.Time.Compare)
			c.Rolling[ref] = limits
		}
	}
	return c
}

// FindGroup finds an instance group by its name in the manifest.
func FindGroup(c desired.Cluster, name string) (topology.Ref, bool) {
	for group := range c.Rolling {
		if short, ours := strings.CutSuffix(group.Name, "."+c.Name); ours && (short == name || short == name+".masters") {
			return group, true
		}
	}
	return topology.Ref{}, false
}

func (s *Store) update(change func(*document)) error {
	s.mu.Lock()
	change(&s.data)
	err := s.doc.Save(s.data)
	s.mu.Unlock()
	if err = errors.Join(err, s.doc.Flush()); err != nil {
		return fmt.Errorf("approvals: %w", err)
	}
	return nil
}
