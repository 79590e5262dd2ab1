package drift

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
)

// Answer is the number of what waits for a decision: 12 hexadecimal digits that stand for each field with both its
// values and when it was first seen; empty if nothing waits that may be put back. quorate.dev/correct-drift
// with the number releases just this, once: what drifts again later, be it the same, has another number.
func (r Report) Answer() string {
	var blocked []string
	for _, f := range r.Findings {
		if f.AwaitsAnswer() {
			blocked = append(blocked, fmt.Sprintf("%s %q %q %d\n", f.key(), f.Have, f.Want, f.Since.Unix()))
		}
	}
	if len(blocked) == 0 || r.Refused {
		return ""
	}
	slices.Sort(blocked)
	return fmt.Sprintf("%.6x", sha256.Sum256([]byte(strings.Join(blocked, ""))))
}

// Answered reports that a user answered one of the findings.
func (r Report) Answered() bool {
	return slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Released })
}

// release is the history after an answer: what waits is put back.
func (m History) release(findings []Finding) History {
	seen := map[string]Occurrence{}
	maps.Copy(seen, m.Seen)
	for _, f := range findings {
		if f.AwaitsAnswer() {
			seen[f.key()] = Occurrence{Since: f.Since, Recurring: f.Recurring, Released: true}
		}
	}
	m.Seen = seen
	return m
}

// released reports that a user answered a finding. A resource that is created again needs its fields set. The instances of a group that are to be made anew come with
// the template that was put back.
func (m History) released(f Finding) bool {
	if m.Seen[f.key()].Released || m.Seen[Finding{Ref: f.Ref}.key()].Released {
		return true
	}
	return f.Path == diff.InstancesField && slices.ContainsFunc([]string{"template", "launchTemplate"}, func(path string) bool {
		return m.Seen[Finding{Ref: f.Ref, Path: path}.key()].Released
	})
}
