package drift

import (
	"maps"
	"slices"
	"time"
)

const (
	// corrections is how often in a row the same thing is corrected.
	corrections = 2
	// window is how long ago a correction may be to count as one in a row with the next.
	window = 24 * time.Hour
	// lag is how long AWS may tell the value from before a correction: what is written again within it is
	// the same correction.
	lag = time.Minute
)

// A History is what is remembered of a cluster's drift from one check to the next. Safety does not depend on it: without
// it, drift seems to have begun now, and is corrected as if for the first time.
type History struct {
	// Key stands for the manifests that it is about; see [Key]. New manifests begin a new history.
	Key string `json:"key"`
	// Matched says that AWS was once equal to the manifests, as seen by a service that only plans.
	Matched bool `json:"matched,omitempty"`
	// Seen are the findings of the last check.
	Seen map[string]Occurrence `json:"seen,omitempty"`
	// Corrected says when each thing was corrected, the earliest first.
	Corrected map[string][]time.Time `json:"corrected,omitempty"`
	// Traces are the searches for who made what.
	Traces map[string]Trace `json:"traces,omitempty"`
	// LookupError is why CloudTrail told nothing when it was asked last; empty if it told.
	LookupError string `json:"lookupError,omitempty"`
}

// An Occurrence is what is remembered of a finding.
type Occurrence struct {
	Since time.Time `json:"since"`
	// Recurring stays until the finding is gone: time alone must not begin the fight anew.
	Recurring bool `json:"recurring,omitempty"`
	// Released stays until the finding is gone, too: the correction may take many reconciles.
	Released bool `json:"released,omitempty"`
}

// about says what is remembered of a finding that is seen now.
func (m History) about(finding string, now time.Time) (since time.Time, recurring bool) {
	seen, known := m.Seen[finding]
	if !known {
		seen.Since = now
	}
	recent := 0
	for _, at := range m.Corrected[finding] {
		if now.Sub(at) <= window {
			recent++
		}
	}
	// AWS tells the old value for a moment after the last correction.
	fresh := recent > 0 && now.Sub(m.Corrected[finding][len(m.Corrected[finding])-1]) < lag
	return seen.Since, seen.Recurring || recent >= corrections && !fresh
}

// withFindings is the history after a check: what is no longer there is forgotten, but for how often it was corrected.
func (m History) withFindings(findings []Finding, now time.Time) History {
	seen := map[string]Occurrence{}
	for _, f := range findings {
		seen[f.key()] = Occurrence{Since: f.Since, Recurring: f.Recurring, Released: f.Released}
	}
	corrected := maps.Clone(m.Corrected)
	maps.DeleteFunc(corrected, func(finding string, at []time.Time) bool {
		_, there := seen[finding]
		return !there && now.Sub(slices.MaxFunc(at, time.Time.Compare)) > window
	})
	m.Seen, m.Corrected = seen, corrected
	return m
}

// withCorrections is the history after the findings were corrected.
func (m History) withCorrections(findings []Finding, now time.Time) History {
	corrected := map[string][]time.Time{}
	maps.Copy(corrected, m.Corrected)
	for _, f := range findings {
		before := corrected[f.key()]
		if len(before) > 0 && now.Sub(before[len(before)-1]) < lag {
			continue
		}
		before = append(slices.Clone(before), now)
		corrected[f.key()] = before[max(0, len(before)-corrections):]
	}
	m.Corrected = corrected
	return m
}
