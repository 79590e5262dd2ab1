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

// A History is what is remembered of a cluster from one plan to the next. Without it, every difference is drift that began now.
type History struct {
	// Serial changes with the findings and with the manifests, whose digest is Manifests. It is a time in Unix seconds.
	Serial    int64  `json:"serial,omitempty"`
	Manifests string `json:"manifests,omitempty"`
	// Seen are the findings of the last check.
	Seen map[string]Occurrence `json:"seen,omitempty"`
	// Corrected says when each thing was corrected, the earliest first.
	Corrected map[string][]time.Time `json:"corrected,omitempty"`
	// Traces are the searches for who made what.
	Traces map[string]Trace `json:"traces,omitempty"`
	// LookupError is why CloudTrail told nothing when it was asked last; empty if it told.
	LookupError string  `json:"lookupError,omitempty"`
	Applied     Applied `json:"applied,omitzero"`
}

// An Occurrence is what is remembered of a finding.
type Occurrence struct {
	Since time.Time `json:"since"`
	// Recurring stays until the finding is gone: time alone must not begin the fight anew.
	Recurring bool `json:"recurring,omitempty"`
	// Serial is that of the history before the finding was recorded. It stands for the beginning in a confirmation's ID: unlike
	// Since, it is the same for a plan that sees the finding first and for the service that records it.
	Serial int64 `json:"serial,omitempty"`
	// Value is a hash of what AWS has. Another value gets another serial, so that a value that returns revives no ID.
	Value string `json:"value,omitempty"`
}

// findOccurrence says what is remembered of a finding that is seen now.
func (m History) findOccurrence(f Finding, now time.Time) Occurrence {
	finding := f.key()
	seen, known := m.Seen[finding]
	if !known {
		seen.Since = now
	}
	if value := f.hashValue(); value != seen.Value {
		seen.Value = value
		seen.Serial = m.Serial
	}
	recent := 0
	for _, at := range m.Corrected[finding] {
		if now.Sub(at) <= window {
			recent++
		}
	}
	// AWS tells the old value for a moment after the last correction.
	fresh := recent > 0 && now.Sub(m.Corrected[finding][len(m.Corrected[finding])-1]) < lag
	seen.Recurring = seen.Recurring || recent >= corrections && !fresh
	return seen
}

// withFindings is the history after a check: what is no longer there is forgotten, but for how often it was corrected.
func (m History) withFindings(findings []Finding, now time.Time) History {
	seen := map[string]Occurrence{}
	for _, f := range findings {
		seen[f.key()] = f.Occurrence
	}
	corrected := maps.Clone(m.Corrected)
	maps.DeleteFunc(corrected, func(finding string, at []time.Time) bool {
		_, there := seen[finding]
		return !there && now.Sub(slices.MaxFunc(at, time.Time.Compare)) > window
	})
	if !maps.Equal(m.Seen, seen) {
		m = m.withNextSerial(now)
	}
	m.Seen = seen
	m.Corrected = corrected
	return m
}

func (m History) withNextSerial(now time.Time) History {
	m.Serial = max(now.Unix(), m.Serial+1)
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
