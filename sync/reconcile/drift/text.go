package drift

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
)

// Word is a report as the state of a commit status.
type Word string

// The words.
const (
	None     Word = "success"
	Asks     Word = "pending"
	Drifted  Word = "failure"
	Troubled Word = "error"
)

// Say gives the report as a state and one line, which names what drifted but not the cluster.
func (r Report) Say(cluster string, now time.Time) (Word, string) {
	word, what := r.summary()
	if r.Doubt != "" {
		return Troubled, r.Doubt
	}
	if word == None {
		return None, "no drift, checked " + now.UTC().Format("2006-01-02 15:04")
	}
	var names []string
	for _, f := range r.telling() {
		names = append(names, f.name(cluster))
	}
	since := r.Oldest().UTC().Format("01-02 15:04")
	if doers := r.doers(); len(doers) > 0 {
		since += " by " + strings.Join(doers, ", ")
	}
	if answer := r.Answer(); answer != "" {
		since += " (answer " + answer + ")"
	}
	return word, fmt.Sprintf("%s since %s: %s", what, since, strings.Join(names, ", "))
}

// Oldest is when the first of the findings was first seen; zero if there is none.
func (r Report) Oldest() time.Time {
	if len(r.Findings) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(r.Findings, func(a, b Finding) int { return a.Since.Compare(b.Since) }).Since
}

// summary is the worst of what there is: what will not be corrected before what is about to be.
func (r Report) summary() (Word, string) {
	count := map[desired.DriftMode]int{}
	fought := 0
	for _, f := range r.Findings {
		count[f.Mode]++
		if f.Fought && f.Blocked() {
			fought++
		}
	}
	switch {
	case len(r.Findings) == 0:
		return None, ""
	case r.Refused:
		return Drifted, "cannot be corrected, drifted"
	case fought > 0:
		return Drifted, fmt.Sprintf("%d returned after %d corrections and need your decision,", fought, corrections)
	case count[desired.ReportDrift] > 0:
		return Drifted, fmt.Sprintf("%d drifted", len(r.Findings))
	case count[desired.AskDrift] > 0:
		return Asks, fmt.Sprintf("%d drifted, asks before correcting,", len(r.Findings))
	}
	return Asks, fmt.Sprintf("correcting %d, drifted", len(r.Findings))
}

// telling are the findings with those first that need action.
func (r Report) telling() []Finding {
	rank := func(f Finding) int { return slices.Index([]bool{f.Fought, f.Blocked(), true}, true) }
	return slices.SortedStableFunc(slices.Values(r.Findings), func(a, b Finding) int { return rank(a) - rank(b) })
}

// name is the field as users know it, short enough for a status.
func (f Finding) name(cluster string) string {
	ref := string(f.Ref.Kind) + "/" + strings.TrimSuffix(f.Ref.Name, "."+cluster)
	if f.Path == "" {
		return ref + " is " + f.Have
	}
	return ref + " " + f.Path
}

// Sentence tells all of a finding on one line, for logs and pages.
func (f Finding) Sentence() string {
	text := f.Ref.String()
	if f.Path != "" {
		text += " " + f.Path
	}
	text += fmt.Sprintf(": is %s, applied was %s, since %s", cmp.Or(f.Have, "nothing"), cmp.Or(f.Want, "nothing"), f.Since.UTC().Format(time.RFC3339))
	if f.Event != nil {
		text += ", " + f.Event.String()
	}
	return text
}
