package drift

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/backstop"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

const (
	// maxCorrections is how often the same field is corrected within a day. After that, its drift is only reported.
	maxCorrections = 2
	// readLag is how long AWS may still return the old value after a correction. Corrections within this time count as one.
	readLag = time.Minute
)

// A History is a cluster's drift state, kept from one plan to the next. With an empty History, every difference is new drift.
type History struct {
	// Serial is a version number that increases whenever the findings (the drifted fields and resources) or the manifests change.
	// It is a time in Unix seconds. Manifests is the digest of the manifests.
	Serial    int64  `json:"serial,omitempty"`
	Manifests string `json:"manifests,omitempty"`
	// Seen are the findings of the last check.
	Seen map[string]Occurrence `json:"seen,omitempty"`
	// Corrected has the times at which each finding was corrected, oldest first.
	Corrected map[string][]time.Time `json:"corrected,omitempty"`
	// CountedInRollout lists the findings that have been corrected during the rollout in progress.
	CountedInRollout []string `json:"countedInRollout,omitempty"`
	// Traces are the CloudTrail searches for the findings' causes.
	Traces map[string]Trace `json:"traces,omitempty"`
	// LookupError is the error of the last CloudTrail lookup, or "" if it succeeded.
	LookupError string  `json:"lookupError,omitempty"`
	Applied     Applied `json:"applied,omitzero"`
	// Command is what quorate apply has last applied over a service's manifests, for as long as AWS may have some of it.
	Command Snapshot `json:"command,omitzero"`
}

// An Occurrence is the stored state of a finding.
type Occurrence struct {
	Since time.Time `json:"since"`
	// Recurring is set if the drift returned after repeated corrections. It stays set until the finding is gone, so that Quorate
	// does not start fighting the other actor again later.
	Recurring bool `json:"recurring,omitempty"`
	// Serial is the history's version number from before the finding was recorded. The ID with which a user confirms the
	// correction is derived from it. Unlike Since, it is the same for quorate plan, which may see the finding first, and for the
	// service that records it.
	Serial int64 `json:"serial,omitempty"`
	// Value is a hash of the value in AWS. When it changes, Serial is updated too, so that an earlier confirmation ID stays
	// invalid even if the earlier value returns.
	Value string `json:"value,omitempty"`
}

// findOccurrence returns the state to store for a finding that is observed now.
func (h History) findOccurrence(f Finding, now time.Time) Occurrence {
	finding := f.key()
	seen, known := h.Seen[finding]
	if !known {
		seen.Since = now
	}
	if value := f.hashValue(); value != seen.Value {
		seen.Value = value
		seen.Serial = h.Serial
	}

	if !h.countsCorrectionOf(f) {
		return seen
	}

	corrections := h.Corrected[finding]
	recent := 0
	for _, at := range corrections {
		if now.Sub(at) <= backstop.ResetAfter {
			recent++
		}
	}

	// AWS may still return the old value shortly after the last correction.
	justCorrected := recent > 0 && now.Sub(corrections[len(corrections)-1]) < readLag
	seen.Recurring = seen.Recurring || (recent >= maxCorrections && !justCorrected)
	return seen
}

// countsCorrectionOf reports whether correcting the finding now would count towards [maxCorrections].
func (h History) countsCorrectionOf(f Finding) bool {
	if f.counting == countOncePerRollout {
		return !slices.Contains(h.CountedInRollout, f.key())
	}
	return f.counting == countEach
}

// isRepeatedCorrection reports whether correcting the finding now is no new correction: it does not count, or AWS may only have
// returned the value from before the last one.
func (h History) isRepeatedCorrection(f Finding, now time.Time) bool {
	before := h.Corrected[f.key()]
	isStaleRead := len(before) > 0 && now.Sub(before[len(before)-1]) < readLag
	return isStaleRead || !h.countsCorrectionOf(f)
}

// withFindings returns the history with the findings of a new check. It forgets findings that are gone, but keeps their recent
// corrections.
func (h History) withFindings(findings []Finding, now time.Time) History {
	seen := map[string]Occurrence{}
	for _, f := range findings {
		seen[f.key()] = f.Occurrence
	}

	corrected := maps.Clone(h.Corrected)
	maps.DeleteFunc(corrected, func(finding string, at []time.Time) bool {
		_, exists := seen[finding]
		return !exists && now.Sub(slices.MaxFunc(at, time.Time.Compare)) > backstop.ResetAfter
	})

	if !maps.Equal(h.Seen, seen) {
		h = h.withNextSerial(now)
	}
	h.Seen = seen
	h.Corrected = corrected
	return h
}

func (h History) withNextSerial(now time.Time) History {
	h.Serial = max(now.Unix(), h.Serial+1)
	return h
}

// withCorrections returns the history with a correction recorded for each finding whose correction counts.
func (h History) withCorrections(findings []Finding, now time.Time) History {
	corrected := map[string][]time.Time{}
	maps.Copy(corrected, h.Corrected)
	for _, f := range findings {
		if h.isRepeatedCorrection(f, now) {
			continue
		}

		times := append(slices.Clone(corrected[f.key()]), now)
		corrected[f.key()] = times[max(0, len(times)-maxCorrections):]
	}

	h.Corrected = corrected
	return h
}

// withCountedInRollout returns the history with findings that have been corrected during the rollout in progress.
func (h History) withCountedInRollout(findings []Finding) History {
	h.CountedInRollout = slices.Clone(h.CountedInRollout)
	for _, f := range findings {
		if !slices.Contains(h.CountedInRollout, f.key()) {
			h.CountedInRollout = append(h.CountedInRollout, f.key())
		}
	}
	return h
}

// A counting says which corrections of a finding count towards [maxCorrections].
type counting int

const (
	countEach counting = iota
	countOncePerRollout
	countNone
)

// chooseCounting returns how the corrections of a finding of the change are counted. The finding must have its risk.
func chooseCounting(change diff.Change, finding Finding) counting {
	// The AWS cloud controller adds a rule of this kind for each Network Load Balancer, and revokes kops's together with its own.
	// Any node that joins or leaves can cause that, and no operator can prevent it.
	rule, isRule := change.Want.(topology.SecurityGroupRule)
	if isRule && change.Effect == diff.Create && allowsPathMTUDiscovery(rule) {
		return countNone
	}

	// A correction that replaces nodes would keep its own rollout going, and so would never reach the limit.
	decidesLaunches := finding.Ref.Kind == topology.KindLaunchTemplate || finding.part == diff.TemplatePart
	if finding.Risk > diff.RiskInPlace || decidesLaunches {
		return countEach
	}

	// A controller that reacts to new nodes makes the same change for each of them.
	return countOncePerRollout
}

// allowsPathMTUDiscovery reports whether the rule admits only the ICMP message "fragmentation needed".
func allowsPathMTUDiscovery(rule topology.SecurityGroupRule) bool {
	const destinationUnreachable, fragmentationNeeded = 3, 4
	isInboundICMP := rule.Direction == topology.Ingress && rule.Protocol == "icmp"
	return isInboundICMP && rule.FromPort == destinationUnreachable && rule.ToPort == fragmentationNeeded
}
