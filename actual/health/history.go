package health

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
)

// This file gives each case of a finding a clock of its own. With one clock for all, the nodes and pods that come and go in a
// large cluster would add up to a problem that never ends.

// A findingID identifies a finding, or one of its cases, from one report to the next.
type findingID struct {
	message condition.MessageID
	about   string
}

func idOf(finding condition.Condition) findingID {
	return findingID{message: finding.MessageID, about: finding.About}
}

// A pastFinding is what a report knew of a finding or a case.
type pastFinding struct {
	// onsets has when each case with this ID began, oldest first.
	onsets                []time.Time
	isReported, isPending bool
}

// since returns the oldest onset, or zero if there is none.
func (s pastFinding) since() time.Time { return cmp.Or(s.onsets...) }

type history map[findingID]pastFinding

func indexHistory(reported, pending []condition.Condition) history {
	all := history{}
	for i, finding := range slices.Concat(reported, pending) {
		isReported := i < len(reported)

		all.add(idOf(finding), isReported)
		for _, one := range finding.ListCases() {
			all.add(findingID{message: finding.MessageID, about: one.About}, isReported, one.Since)
		}
	}
	return all
}

func (all history) add(id findingID, isReported bool, onsets ...time.Time) {
	seen := all[id]
	seen.onsets = append(seen.onsets, onsets...)
	if isReported {
		seen.isReported = true
	} else {
		seen.isPending = true
	}
	all[id] = seen
}

// recordHistory returns what the next assessment must know of this one.
func (a *assessment) recordHistory(findings []condition.Condition) history {
	all := indexHistory(findings, a.pending)
	if a.canReadKubernetes() || a.previous.Expected {
		return all
	}

	// An API that fails every few minutes must not keep a dead worker's clock from running.
	for id, seen := range a.previous.history {
		isHidden := id.message == condition.WorkerDown || id.message == condition.SystemPodFailing
		if _, isKnown := all[id]; isHidden && seen.isReported && !isKnown {
			all[id] = seen
		}
	}
	return all
}

// recall returns what the previous report knew of a finding, or zero.
func (a *assessment) recall(finding condition.Condition) pastFinding {
	return a.previous.history[idOf(finding)]
}

// withSince sets a finding's start time, unless its cases have set it. One that was in the previous report keeps its earlier time.
func (a *assessment) withSince(finding condition.Condition) condition.Condition {
	if len(finding.Cases) > 0 {
		return finding
	}
	return finding.WithSince(cmp.Or(a.recall(finding).since(), finding.Since, a.At))
}

// withCase makes a finding count one node or pod. If that was in the previous report, it keeps its earlier time.
func (a *assessment) withCase(finding condition.Condition, one condition.Case) condition.Condition {
	earlier := a.previous.history[findingID{message: finding.MessageID, about: one.About}]
	if a.isPreviousStored {
		earlier = a.recall(finding)
	}
	one.Since = cmp.Or(earlier.since(), one.Since, a.At)

	finding.Cases = []condition.Case{one}
	return finding.WithSince(one.Since)
}

// withVacancies makes a finding count missing instances or pods, of which there must be at least one. They have no names, so
// each that has arrived since the previous report is taken to have filled the oldest vacancy.
func (a *assessment) withVacancies(finding condition.Condition, missing, arrived int) condition.Condition {
	onsets := a.recall(finding).onsets
	onsets = onsets[min(arrived, len(onsets)):]

	finding.Cases = make([]condition.Case, missing)
	for i := range finding.Cases {
		finding.Cases[i] = condition.Case{About: finding.About, Since: a.At}
		if i < len(onsets) {
			finding.Cases[i].Since = onsets[i]
		}
	}
	return finding.WithSince(finding.Cases[0].Since)
}
