package kopskeyset

import (
	"maps"
	"slices"
)

// A Step is one of the three edits of a keyset that rotate it. Every node must have one before the next is made.
type Step string

// The steps.
const (
	Add      Step = "add"      // trust a new key pair
	Promote  Step = "promote"  // sign with it
	Distrust Step = "distrust" // stop trusting the older ones
)

// Steps are the steps in their order.
var Steps = []Step{Add, Promote, Distrust}

// A Request is a value of quorate.dev/rotate-keys. The zero value asks for nothing.
type Request struct {
	// Value has the keysets sorted, so that another spelling is no new request.
	Value string
	// Keysets is empty for all keysets.
	Keysets []string
}

// Covers reports whether the request is for the keyset.
func (r Request) Covers(name string) bool {
	return r.Value != "" && (len(r.Keysets) == 0 || slices.Contains(r.Keysets, name))
}

// A Write is one step for some keysets.
type Write struct {
	Step Step `json:"step"`
	// From has the [State.Version] of each keyset, by name. One with another version is left alone, so repeating a write does no harm.
	From map[string]string `json:"from"`
}

// NewWrite returns the write that takes the keysets a step further.
func NewWrite(step Step, keysets []State) Write {
	write := Write{Step: step, From: map[string]string{}}
	for _, keyset := range keysets {
		write.From[keyset.Name] = keyset.Version()
	}
	return write
}

// IsSet reports whether there is anything to write.
func (w Write) IsSet() bool { return len(w.From) > 0 }

// Keysets returns the names of the keysets, sorted.
func (w Write) Keysets() []string { return slices.Sorted(maps.Keys(w.From)) }

// A Record is what the keysets cannot say about a rotation. If it is lost, a rotation that has begun waits for its confirmations as
// before, and the value that the manifests have starts none.
type Record struct {
	// Seen has every [Request.Value] that has been accepted.
	Seen []string `json:"seen,omitempty"`
	// Request is the one whose rotation is unfinished. Retires has the ID of the newest key that it replaces, by keyset. The ID is
	// empty until the keyset is known.
	Request string            `json:"request,omitempty"`
	Retires map[string]string `json:"retires,omitempty"`
	// Writing is saved before the first keyset of a step is written.
	Writing Write `json:"writing,omitzero"`
}
