package groupstatus

import (
	"cmp"
	"slices"
	"time"
)

// A BootCanary tracks whether a launch template produces a working node, and how much time it has had for that. It outlives the instances,
// which Auto Scaling or an autoscaler may replace before any of them is late.
type BootCanary struct {
	Revision
	// Version is the newest version of the template. WrittenAt is when the group was first seen with its content.
	Version   string    `json:"version"`
	WrittenAt time.Time `json:"writtenAt"`
	// RetriedAt is when a halt last ended with this version. Older instances say nothing about the new attempt.
	RetriedAt time.Time `json:"retriedAt,omitzero"`

	// Since is when its first instance was launched, or zero.
	Since time.Time `json:"since,omitzero"`
	// Excused is the part of the time since then that does not count, in nanoseconds.
	Excused time.Duration `json:"excused,omitempty"`
	// SuspendedAt is set while the time does not count.
	SuspendedAt time.Time `json:"suspendedAt,omitzero"`
	// Start follows from those three. It is the time from which quorate.dev/ready-within counts, or zero before the first instance.
	Start time.Time `json:"-"`

	// Proven is set once one of its nodes has worked.
	Proven bool `json:"proven,omitempty"`
}

// IsProving reports whether the template has had an instance, and none has worked yet.
func (t BootCanary) IsProving() bool { return !t.Proven && !t.Since.IsZero() }

// usualJoinTime is how long an instance takes at most to join if nothing is wrong. The cluster autoscaler gives up on one after
// 15 minutes by default (--max-node-provision-time).
const usualJoinTime = 5 * time.Minute

// ExceedsJoinTime reports whether the template should have produced a working node by now, and has not.
func (t BootCanary) ExceedsJoinTime(now time.Time) bool {
	return t.IsProving() && now.Sub(t.Start) > usualJoinTime
}

// ReadySince returns the time from which quorate.dev/ready-within counts for an instance with the given launch time. Until the
// template is proven, all its instances share one time limit.
//
// Say the limit is 20 minutes, and the cluster autoscaler replaces each instance that has not joined after 15. With a clock for each
// instance, none would ever be late, and a template that cannot boot would never halt.
func (t BootCanary) ReadySince(launched time.Time) time.Time {
	hasOwnLimit := t.Proven && launched.After(t.Start)
	if t.Start.IsZero() || hasOwnLimit {
		return launched
	}
	return t.Start
}

// isLaunchedIn reports whether the group launches the change that the canary is for. A rollback is another change, even if only its
// labels differ.
func (t BootCanary) isLaunchedIn(seen Observation) bool {
	if t.WrittenAt.IsZero() {
		return false
	}
	return t.hasTemplateOf(seen) || (t.IsSameChange(seen.Launches) && !seen.IsRolledBack)
}

// hasTemplateOf also compares the numbers, because an upgrade of Quorate can change the digest of a version.
func (t BootCanary) hasTemplateOf(seen Observation) bool {
	return t.Template == seen.Launches.Template || t.Version == seen.Version
}

// advance starts the clock with the first instance, and stops it while no instance could prove the template.
func (t BootCanary) advance(seen Observation, now time.Time) BootCanary {
	if !t.hasTemplateOf(seen) {
		t.WrittenAt = now
	}
	t.Template = seen.Launches.Template
	t.Boot = cmp.Or(seen.Launches.Boot, t.Boot)
	t.Version = cmp.Or(seen.Version, t.Version)
	if seen.EndedHalt != (Halt{}) && seen.EndedHalt.Digest == t.Template {
		t.RetriedAt = now
	}

	candidates := ListCandidates(seen.Members, t.Template)
	for _, member := range candidates {
		works := member.Readiness >= Ready
		failedBeforeRetry := member.Launched.Before(t.RetriedAt) && !works
		isFirst := t.Since.IsZero() || member.Launched.Before(t.Since)
		if isFirst && !failedBeforeRetry {
			t.Since = member.Launched
		}
		t.Proven = t.Proven || works
	}
	if t.Since.IsZero() {
		return t
	}

	t.Start = t.Since.Add(t.Excused + now.Sub(cmp.Or(t.SuspendedAt, now)))
	switch {
	case seen.CannotJoin:
		// No node of any template could have worked, so the whole time limit begins again.
		t.Start = now
		t.Excused = now.Sub(t.Since)
		t.SuspendedAt = now
	case seen.IsUnobserved, len(candidates) == 0 && !seen.AwaitsInstance:
		t.SuspendedAt = cmp.Or(t.SuspendedAt, now)
	default:
		t.Excused = t.Start.Sub(t.Since)
		t.SuspendedAt = time.Time{}
	}
	return t
}

// ListCandidates returns the members that can prove the template with this digest.
func ListCandidates(members []Member, template string) []Member {
	return slices.DeleteFunc(slices.Clone(members), func(member Member) bool {
		return member.Template != template || member.IsPredecessor
	})
}
