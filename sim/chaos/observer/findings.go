package observer

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Kind is a sort of broken promise.
type Kind string

// The promises, in the order of the table of figures.
const (
	QuorumLost Kind = "quorum losses"
	WriteLost  Kind = "acknowledged writes lost"
	NoSteps    Kind = "healthy instances ended without a roll's steps"
	MadeTwice  Kind = "resources made twice"
	TwoHands   Kind = "changes by two hands at once"
	Unfinished Kind = "days that did not end as they should"
)

// Promises that only scenes put to the test, so that the table of days has no line for them.
const (
	Unapproved Kind = "refused changes that reached AWS"
	Leaked     Kind = "secrets shown to strangers"
	KeptOut    Kind = "signed webhooks kept out"
)

// Kinds are those of days.
var Kinds = []Kind{QuorumLost, WriteLost, NoSteps, MadeTwice, TwoHands, Unfinished}

// A Finding is a promise that was broken.
type Finding struct {
	Kind Kind
	At   time.Duration // since the day began
	Text string
}

func (f Finding) String() string {
	return fmt.Sprintf("%8s  %s: %s", f.At.Round(time.Millisecond), f.Kind, f.Text)
}

func (w *Watch) find(k Kind, format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.findLocked(k, format, args...)
}

func (w *Watch) findLocked(k Kind, format string, args ...any) {
	if w.Broken == nil {
		w.Broken = map[Kind]int{}
	}
	w.Broken[k]++
	w.findings = append(w.findings, Finding{k, time.Since(w.began), fmt.Sprintf(format, args...)})
}

// Figures are what days come to. They add up.
type Figures struct {
	Broken     map[Kind]int
	Events     int // instances taken out, each judged
	Unjudged   int // calls at which the computer was too busy to say who was first
	Samples    int // of the quorum margin
	Fewest     Margins
	Operations int // of clients, in histories
	Unknown    int // of these
	Writes     int // acknowledged
	// LongestStall is of one write.
	LongestStall time.Duration
}

// Add makes f the sum of both.
func (f *Figures) Add(g Figures) {
	if f.Broken == nil {
		f.Broken = map[Kind]int{}
	}
	if f.Fewest == nil {
		f.Fewest = Margins{}
	}
	for k, n := range g.Broken {
		f.Broken[k] += n
	}
	for etcd, margins := range g.Fewest {
		for voters, up := range margins {
			f.Fewest.note(etcd, voters, up)
		}
	}
	f.Events += g.Events
	f.Unjudged += g.Unjudged
	f.Samples += g.Samples
	f.Operations += g.Operations
	f.Unknown += g.Unknown
	f.Writes += g.Writes
	f.LongestStall = max(f.LongestStall, g.LongestStall)
}

// Margins are the fewest voters that were up, by etcd cluster, by how many voters it had.
type Margins map[string]map[int]int

func (m Margins) note(etcd string, voters, up int) {
	if m[etcd] == nil {
		m[etcd] = map[int]int{}
	}
	if least, known := m[etcd][voters]; !known || up < least {
		m[etcd][voters] = up
	}
}

// String tells the margins, as in main 1 of 1, 2 of 3.
func (m Margins) String() string {
	var all []string
	for _, etcd := range slices.Sorted(maps.Keys(m)) {
		var margins []string
		for _, voters := range slices.Sorted(maps.Keys(m[etcd])) {
			margins = append(margins, fmt.Sprintf("%d of %d", m[etcd][voters], voters))
		}
		all = append(all, etcd+" "+strings.Join(margins, ", "))
	}
	return strings.Join(all, "; ")
}
