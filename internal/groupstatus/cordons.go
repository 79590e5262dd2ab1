package groupstatus

import (
	"maps"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

// A CordonCopy is the copy of the annotations that tell Quorate's cordon of a node from a user's. Without the first, the node would stay
// cordoned for good. Without the second, Quorate would lift what a user had set.
type CordonCopy struct {
	// Since is when the drain began. Prior has the parts of a cordon that the node had before.
	Since time.Time `json:"since"`
	Prior string    `json:"prior,omitempty"`
}

// Cordons are keyed by instance ID.
type Cordons map[string]CordonCopy

// advance returns the cordons after an observation, in which one that lacks its annotations is zero.
func (saved Cordons) advance(seen Cordons) Cordons {
	next := Cordons{}
	for id, found := range seen {
		copied, isCopied := saved[id]
		switch {
		case isCopied && (found.Since.IsZero() || found.Since.Equal(copied.Since)):
			next[id] = copied
		case !found.Since.IsZero():
			next[id] = found
		}
	}

	if len(next) == 0 {
		return nil
	}
	return next
}

// WithCordon returns a copy in which an instance of a group has a cordon, or none if that is zero.
func (all ByGroup) WithCordon(group topology.Ref, instance string, cordon CordonCopy) ByGroup {
	status := all[group]
	cordons := Cordons{}
	maps.Copy(cordons, status.Cordons)

	cordons[instance] = cordon
	if cordon.Since.IsZero() {
		delete(cordons, instance)
	}
	status.Cordons = cordons
	return all.with(group, status)
}
