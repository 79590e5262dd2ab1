package observer

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Kind is a type of safety violation.
type Kind string

// The violations that randomized runs check for, in the order in which the statistics show them.
const (
	QuorumLost        Kind = "quorum losses"
	WriteLost         Kind = "acknowledged writes lost"
	UnsafeDisruption  Kind = "healthy instances ended without a roll's steps"
	DuplicateResource Kind = "resources made twice"
	LeaseViolation    Kind = "changes by two hands at once"
	Unfinished        Kind = "runs that did not end as they should"
)

// The violations that only scenarios check for. The statistics do not show them.
const (
	Forbidden       Kind = "refused changes that reached AWS"
	Leaked          Kind = "secrets shown to strangers"
	WebhookRejected Kind = "signed webhooks kept out"
)

// Kinds lists the violations that randomized runs check for.
var Kinds = []Kind{QuorumLost, WriteLost, UnsafeDisruption, DuplicateResource, LeaseViolation, Unfinished}

// A Finding is one safety violation.
type Finding struct {
	Kind Kind
	At   time.Duration // since the start of the run
	Text string
}

func (f Finding) String() string {
	return fmt.Sprintf("%8s  %s: %s", f.At.Round(time.Millisecond), f.Kind, f.Text)
}

func (w *Watch) addFinding(k Kind, format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.addFindingLocked(k, format, args...)
}

func (w *Watch) addFindingLocked(k Kind, format string, args ...any) {
	if w.Broken == nil {
		w.Broken = map[Kind]int{}
	}
	w.Broken[k]++
	w.findings = append(w.findings, Finding{k, time.Since(w.began), fmt.Sprintf(format, args...)})
}

// Figures are the statistics of one or more runs.
type Figures struct {
	Broken     map[Kind]int
	Events     int // disruptive calls that were checked
	Unjudged   int // calls whose lease check was inconclusive, because the host had stalled
	Samples    int // of the quorum margin
	Fewest     Margins
	Operations int // reads and writes that were checked for linearizability
	Unknown    int // those of them with an unknown outcome
	Writes     int // acknowledged
	// LongestStall is the duration of the slowest write.
	LongestStall time.Duration
}

// Add adds g to f.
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
			f.Fewest.record(etcd, voters, up)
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

// Margins holds the lowest number of running voters, by etcd cluster and by total number of voters.
type Margins map[string]map[int]int

func (m Margins) record(etcd string, voters, up int) {
	if m[etcd] == nil {
		m[etcd] = map[int]int{}
	}
	if least, known := m[etcd][voters]; !known || up < least {
		m[etcd][voters] = up
	}
}

// String formats the margins, as in "main 1 of 1, 2 of 3".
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
