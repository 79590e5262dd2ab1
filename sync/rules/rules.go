package rules

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/pathpattern"
)

// File is the name of the rules file at the root of the repository.
const File = "quorate.yaml"

// Rules are the content of quorate.yaml. The zero value lets everything proceed.
type Rules struct {
	// Environments are in file order. A cluster belongs to the first one whose Paths match its manifest.
	Environments []Environment

	// MaxConcurrent limits how many clusters may change at the same time, across all environments. Zero means no limit.
	MaxConcurrent int
	// MaxConcurrentQuorum limits how many of those changes may stop, add or remove etcd members. Zero means no limit.
	MaxConcurrentQuorum int

	// StateStore is the default for manifests without configBase. It has the form s3://BUCKET, like kops's --state.
	StateStore string
	// Adopt names the existing clusters outside the repository that a pull request may add and plan.
	Adopt []string
}

// An Environment is a set of clusters that share the same rules.
type Environment struct {
	Name string
	// Paths are patterns for manifest paths, relative to the repository root. ** matches any number of folders.
	Paths []string

	// After names the environments that get a change first. All of their clusters must have the change, and must have been
	// healthy with it for Soak.
	After []string
	Soak  time.Duration
	// TimeZone is nil if the environment has none.
	TimeZone *time.Location
	// Windows are the times at which a change may begin. Without any, a change may begin at any time.
	Windows []Window
	// Overrun says what happens to a change that is in progress when a window closes.
	Overrun Overrun
	Freezes []Freeze

	// Approvals are the approval rules. A pull request must satisfy every one that applies to one of its risks.
	Approvals []Approval
	// Destroy is the largest percentage of a cluster's resources that one change may remove. Zero means no limit. It does not
	// apply to the deletion of a whole cluster by annotation.
	Destroy int
	// MaxConcurrent limits how many clusters of the environment may change at the same time. Zero means no limit.
	MaxConcurrent int
	Health        HealthChecks
}

// Overrun says what happens to a change that is in progress when its window closes.
type Overrun string

// The values of [Overrun]. With either one, an availability zone whose control-plane node was taken out of service is restored
// first.
const (
	// StopAtSafePoint starts no further step until the next window.
	StopAtSafePoint Overrun = "stop"
	// Finish completes the change outside the window.
	Finish Overrun = "finish"
)

// An Approval is a rule that requires reviewers to approve changes with certain risks.
type Approval struct {
	// Risks are the kinds of change, such as destructive or quorum-affecting, that the rule applies to.
	Risks []diff.Risk
	// Count is how many distinct reviewers must approve. The author does not count.
	Count int
	// From lists whose approval counts: user names, and teams as org/team. If it is empty, any reviewer counts.
	From []string
}

// EnvironmentFor returns the environment of the manifest at path. If none matches, it returns the zero Environment, which has no rules.
func (r Rules) EnvironmentFor(path string) Environment {
	for _, e := range r.Environments {
		if slices.ContainsFunc(e.Paths, func(pattern string) bool { return pathpattern.Match(pattern, path) }) {
			return e
		}
	}
	return Environment{}
}

// A Window is a weekly period in which changes may begin. It follows the wall clock in Zone. When daylight saving time starts or
// ends, a window is therefore shorter if the clock skips part of it, and opens twice if the clock repeats part of it.
type Window struct {
	Days []time.Weekday
	// From and To are minutes since midnight. If To is not after From, the window ends on the next day. Days lists the days on
	// which the window opens.
	From, To int
	Zone     *time.Location
}

func (w Window) isOpen(t time.Time) bool {
	t = t.In(w.Zone)
	minute := t.Hour()*60 + t.Minute()
	openedToday := slices.Contains(w.Days, t.Weekday()) && w.From <= minute
	if w.From < w.To {
		return openedToday && minute < w.To
	}

	// The window spans midnight.
	yesterday := (t.Weekday() + 6) % 7
	openedYesterday := slices.Contains(w.Days, yesterday)
	return openedToday || (openedYesterday && minute < w.To)
}

// isAnyOpen reports whether any of the windows is open at t. It is always true for an empty list.
func isAnyOpen(windows []Window, t time.Time) bool {
	return len(windows) == 0 || slices.ContainsFunc(windows, func(w Window) bool { return w.isOpen(t) })
}

// nextOpening returns the first minute after t at which a window is open. Windows repeat weekly, so it searches eight days and
// returns the zero time if it finds none.
func nextOpening(windows []Window, t time.Time) time.Time {
	start := t.Truncate(time.Minute)
	end := start.AddDate(0, 0, 8)
	for at := start.Add(time.Minute); !at.After(end); at = at.Add(time.Minute) {
		if isAnyOpen(windows, at) {
			return at.In(windows[0].Zone)
		}
	}
	return time.Time{}
}

// A Freeze is a period in which no change may begin.
type Freeze struct {
	From, To time.Time // To is exclusive
	Reason   string
}

func (f Freeze) isActive(t time.Time) bool { return !t.Before(f.From) && t.Before(f.To) }

// Covers reports whether the manifest at path is in an environment, or the rules have none.
func (r Rules) Covers(path string) bool {
	return len(r.Environments) == 0 || r.EnvironmentFor(path).Name != ""
}

// FindUncovered returns an error for each cluster that is in no environment. With a typo in paths, it would have no window, no freeze
// and no approvals. manifests maps each cluster name to the path of its manifest.
func (r Rules) FindUncovered(manifests map[string]string) (problems []desired.Problem) {
	for _, name := range slices.Sorted(maps.Keys(manifests)) {
		if path := manifests[name]; !r.Covers(path) {
			problems = append(problems, desired.Problem{
				File:     File,
				Line:     1,
				Column:   1,
				Severity: desired.Error,
				Message: fmt.Sprintf(`%s is in no environment, because no paths match %s; correct them, or end with an environment for paths: ["**"]`,
					name, path),
			})
		}
	}
	return problems
}
