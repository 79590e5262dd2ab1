package signature

import (
	"fmt"

	"github.com/quorate/quorate/sync/state"
)

// An Anchor is the trust anchor of one branch: its last applied commit. It is stored in the service's state rather than in
// the repository, where any user who can push could move it.
type Anchor struct {
	doc *state.Document
	// Commit is the last applied one; empty before the first.
	Commit string `json:"commit"`
	// InForce is true if Commit has a signature policy. It is stored so that losing the commit cannot turn verification off.
	InForce bool `json:"inForce"`
	// Pinned is the commit that an operator named as trusted; naming it again changes nothing.
	Pinned string `json:"pinned,omitempty"`
}

// OpenAnchor reads the anchor from doc. The anchor is empty until a commit has been applied.
func OpenAnchor(doc *state.Document) (*Anchor, error) {
	a := &Anchor{doc: doc}
	if err := doc.Load(a); err != nil {
		return nil, fmt.Errorf("last applied commit: %w; then name a trusted commit", err)
	}
	return a, nil
}

// Pin trusts a commit that an operator named. Naming the same commit again changes nothing.
func (a *Anchor) Pin(commit string) error {
	if commit == "" || commit == a.Pinned {
		return nil
	}
	return a.save(Anchor{Commit: commit, InForce: true, Pinned: commit})
}

// Move records commit as the last applied one, and whether it has a signature policy.
func (a *Anchor) Move(commit string, inForce bool) error {
	if a.Commit == commit && a.InForce == inForce {
		return nil
	}
	return a.save(Anchor{Commit: commit, InForce: inForce, Pinned: a.Pinned})
}

func (a *Anchor) save(next Anchor) error {
	if err := a.doc.Save(next); err != nil {
		return fmt.Errorf("last applied commit: %w", err)
	}
	next.doc = a.doc
	*a = next
	return nil
}
