package topology

import (
	"encoding/json"
	"fmt"
)

// EventRule is an EventBridge rule that sends one type of event to one target.
type EventRule struct {
	// Name is both the AWS name (its cluster part shortened by kops's rule) and the
	// Name tag.
	Name string `json:"name"`
	// Pattern is the event pattern. A pattern that was read from AWS is in the form of [CanonicalPattern]. One that kops
	// generated may be formatted differently, and is written to AWS verbatim so that kops sees no difference either.
	Pattern string `json:"pattern"`
	Enabled bool   `json:"enabled"`
	// Target is the queue that receives the events, or zero if the rule does not target the cluster's queue.
	Target    Ref       `json:"target,omitzero"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (r EventRule) Ref() Ref { return Ref{Kind: KindEventRule, Name: r.Name} }

// CanonicalPattern normalizes the whitespace and key order of an event pattern, so that patterns can be compared as strings. It
// returns an error if the pattern is not a JSON object.
func CanonicalPattern(pattern string) (string, error) {
	var fields map[string]any
	if err := json.Unmarshal([]byte(pattern), &fields); err != nil {
		return "", fmt.Errorf("event pattern is not a JSON object: %w", err)
	}

	canonical, err := json.Marshal(fields)
	if err != nil {
		return "", fmt.Errorf("encode the event pattern: %w", err)
	}
	return string(canonical), nil
}
