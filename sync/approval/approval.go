// Package approval stores the approvals that users give in pull requests.
//
// Start with [Store]. Its records only affect when a cluster changes; the desired state stays in Git. The subpackages rules and
// promotion decide whether the approvals are sufficient. Pauses are stored per cluster, in sync/state.
package approval

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/state"
)

// maxApprovals is how many approvals are kept, about 1 MB in total. The oldest are dropped first.
const maxApprovals = 2500

// An Approval records that a reviewer approved a pull request's change to one cluster. It is bound to the digest of the
// manifests, so it stays valid after any kind of merge and never applies to other manifests.
type Approval struct {
	Cluster     string `json:"cluster"`
	Manifest    string `json:"manifestDigest"` // desired.Cluster.Digest
	PullRequest int    `json:"pullRequest"`
	Head        string `json:"head"` // commit that was reviewed
	// Plan is the digest of the plan that the reviewer saw. It is empty if they may have seen only the files.
	Plan   string    `json:"planDigest,omitempty"`
	Author string    `json:"author"`
	By     string    `json:"approver"`
	At     time.Time `json:"time"`
	// CoversUnapplied is true if the reviewer was shown the plan and Head has exactly these manifests. The approval then also
	// covers the commits of the base branch that are not applied yet.
	CoversUnapplied bool `json:"coversUnapplied,omitempty"`
}

// document is the stored form of a [Store].
type document struct {
	Approvals []Approval `json:"approvals"`
	// UpgradeSteps has the intermediate Kubernetes versions that the plans of pull requests showed, oldest first.
	UpgradeSteps []reviewedSteps `json:"upgradeSteps,omitempty"`
}

// A Store holds the approvals of one repository. It is safe for concurrent use.
//
// When a method returns nil, its change has been written to the state store. After an error the change is in effect in memory
// only, and calling the method again retries the upload.
type Store struct {
	doc *state.Document

	mu   sync.Mutex
	data document
}

// Open loads a Store from doc. It returns an error if the document is corrupt.
func Open(doc *state.Document) (*Store, error) {
	s := &Store{doc: doc}
	if err := doc.Load(&s.data); err != nil {
		return nil, fmt.Errorf("approvals: %w", err)
	}
	return s, nil
}

// ForManifest lists the approvals of the cluster's manifests with the given digest. The approvers had write access when they
// approved. The caller must check that they still have it.
func (s *Store) ForManifest(cluster, digest string) []Approval {
	return s.filterApprovals(func(a Approval) bool { return a.Cluster == cluster && a.Manifest == digest })
}

// ForPullRequest lists the approvals that were given on a pull request.
func (s *Store) ForPullRequest(number int) []Approval {
	return s.filterApprovals(func(a Approval) bool { return a.PullRequest == number })
}

func (s *Store) filterApprovals(match func(Approval) bool) []Approval {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.data.Approvals), func(a Approval) bool { return !match(a) })
}

// Add stores an approval. It replaces the same reviewer's earlier approval of the same manifests. The exception is an earlier
// approval of the same pull request and head that has CoversUnapplied while the new one does not: that one is kept.
func (s *Store) Add(a Approval) error {
	a.At = a.At.UTC().Round(0) // the form that the time has after it is saved and loaded
	sameReviewerAndManifests := func(old Approval) bool {
		return old.Cluster == a.Cluster && old.Manifest == a.Manifest && strings.EqualFold(old.By, a.By)
	}
	makesRedundant := func(old Approval) bool {
		if old == a {
			return true
		}
		sameHead := old.PullRequest == a.PullRequest && old.Head == a.Head
		coversMore := old.CoversUnapplied && !a.CoversUnapplied
		return sameReviewerAndManifests(old) && sameHead && coversMore
	}
	return s.update(func(d *document) {
		if slices.ContainsFunc(d.Approvals, makesRedundant) {
			return
		}
		d.Approvals = append(slices.DeleteFunc(d.Approvals, sameReviewerAndManifests), a)
		d.Approvals = d.Approvals[max(0, len(d.Approvals)-maxApprovals):]
	})
}

// Remove withdraws an approval.
func (s *Store) Remove(withdrawn Approval) error {
	return s.update(func(d *document) {
		d.Approvals = slices.DeleteFunc(d.Approvals, func(a Approval) bool { return a == withdrawn })
	})
}

// WithUpgradeSteps returns a copy of c with the intermediate Kubernetes versions that reviewers saw in the plan of its manifests.
func (s *Store) WithUpgradeSteps(c desired.Cluster) desired.Cluster {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, reviewed := range s.data.UpgradeSteps {
		if reviewed.Manifest == c.Digest {
			c.ReviewedSteps = reviewed.Steps
		}
	}
	return c
}

// update applies change to the document and uploads the result to the state store.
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
