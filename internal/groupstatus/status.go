// Package groupstatus keeps for each Auto Scaling group what a Kubernetes object has in its status: how far its attempt at a change
// has come, and whether that has halted.
//
// [Advance] runs once in each reconcile, in every mode. The package imports no client. See docs/development/design.md#halts-and-rollbacks.
package groupstatus

import (
	"cmp"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

// A Status is what Quorate knows of a group beyond its observation. It is stored as JSON, and is zero for a group at rest.
type Status struct {
	// Tags has the halt, the rollback point, the surge and the count of repairs, in the form in which they are published on the group.
	Tags topology.Tags `json:"tags,omitempty"`
	// LostAt is when the attempt was found without its record. It is zero again once a user has confirmed or reverted the attempt.
	LostAt time.Time `json:"lostAt,omitzero"`
	// Protections and Cordons are those that Quorate has set, and not yet lifted.
	Protections Protections `json:"protections,omitzero"`
	Cordons     Cordons     `json:"cordons,omitempty"`

	// BootCanary is that of the template which the group launches. It is zero outside an attempt.
	BootCanary BootCanary `json:"trial,omitzero"`
	// Interrupted is the canary of an unproven template that the manifests still ask for, but that is no longer being tried.
	Interrupted BootCanary `json:"interrupted,omitzero"`
}

// IsZero reports whether there is nothing to store.
func (s Status) IsZero() bool {
	hasCanary := s.BootCanary != BootCanary{} || s.Interrupted != BootCanary{}
	return len(s.Tags)+len(s.Cordons) == 0 && s.LostAt.IsZero() && s.Protections.IsZero() && !hasCanary
}

// A Revision identifies the content of a launch template.
type Revision struct {
	// Template is the [topology.LaunchTemplate.Digest].
	Template string `json:"template,omitempty"`
	// Boot leaves out the tags and labels that change in place. It is empty if the boot files were not read.
	Boot string `json:"boot,omitempty"`
}

// IsSameChange reports whether two revisions differ at most in tags and labels.
func (r Revision) IsSameChange(other Revision) bool {
	return r.Template == other.Template || (r.Boot != "" && r.Boot == other.Boot)
}

// Readiness says how well an instance works. Each level includes those below it.
type Readiness int

// The levels.
const (
	// NotReady is an instance without a Ready node, or a new one on which a node-critical pod fails.
	NotReady Readiness = iota
	// Ready is one that works in this observation. That proves its template, because an autoscaler may remove it at any time.
	Ready
	// Validated is one that has stayed so for several observations, or that predates the rollout.
	Validated
)

// A Disposition says what the plan does with an instance.
type Disposition int

// The dispositions.
const (
	Keep Disposition = iota
	// Replace is for an old instance, and Remove for one that a group which shrinks or is deleted has too many.
	Replace
	Remove
	// ReplaceMembers is for any other instance of a group whose etcd members are being replaced. It may be their successor.
	ReplaceMembers
)

// IsOld reports whether the plan lists the instance among those that go.
func (f Disposition) IsOld() bool { return f == Replace || f == Remove }

// A Machine is the status of one instance.
type Machine struct {
	Readiness Readiness
	// HasFailed is set if it has had no Ready node for quorate.dev/ready-within.
	HasFailed bool

	// IsUnvalidated is set for a new instance until it has been healthy several times in a row. Only then does it count as capacity.
	IsUnvalidated bool
	// IsWatched is set if it is unvalidated, or has failed since.
	IsWatched bool
	// RunsFailingPod is set if a pod that a drain would move crashes on it.
	RunsFailingPod bool
}

// IsLate reports whether something that has not worked since the given time has used up its quorate.dev/ready-within.
func IsLate(since time.Time, limit time.Duration, now time.Time) bool { return now.Sub(since) >= limit }

// A Member is an active instance of a group.
type Member struct {
	// Template is the digest of its launch template.
	Template  string
	Launched  time.Time
	Readiness Readiness
	// IsPredecessor is set if it is replaced although it has the desired template, as under quorate.dev/roll-at.
	IsPredecessor bool
}

// An Observation is what one reconcile has seen of a group.
type Observation struct {
	// Marks are those on the group.
	Marks Marks
	// Launches is the template that the group launches. Version is its number, or "" if the group could not be read.
	Launches Revision
	Version  string
	// IsRolledBack is set if Quorate's rollback has written that version.
	IsRolledBack bool

	// Desired is the desired capacity.
	Desired int
	Members []Member
	// Protected has those that are protected, by whomever. Shrinks is set if the plan removes some for good.
	Protected Protections
	Shrinks   bool
	// Cordons has a zero entry for a node that may have Quorate's cordon without its annotations.
	Cordons Cordons
	// AwaitsInstance is set if the group is short of an instance, or has given up a node for one.
	AwaitsInstance bool
	// CannotJoin is set while something other than its template keeps a new node from working. IsUnobserved is set if that is unknown.
	CannotJoin, IsUnobserved bool

	// EndedHalt is the halt that a commit or a confirmation ends in this reconcile, or zero.
	EndedHalt Halt
	// IsRecordLost is set if the state store has no record of the cluster's rollouts.
	IsRecordLost bool
	// NeedsRecord is set while the group is in an attempt that is not reverted, fixed or confirmed.
	NeedsRecord bool
}

// Advance returns the status of a group after an observation. want is zero if the manifests are unknown.
func Advance(previous Status, seen Observation, want Revision, now time.Time) Status {
	next := previous
	next.Protections = previous.Protections.advance(seen)
	next.Cordons = previous.Cordons.advance(seen.Cordons)

	// Without the record, nothing says what was healthy before the attempt, or what it has cost. Only the tags are left.
	if seen.IsRecordLost {
		next = Status{Tags: selectPublished(seen.Marks.Tags()), LostAt: now}
	}

	// kops deletes the tags, so they are published again, unless the operator has finished the attempt with kops.
	if wasRolledWithKops(ParseMarks(next.Tags), seen, want) {
		next.Tags = nil
	}

	if surge := findLatestSurge(previous, seen); surge != "" {
		next.Tags = next.Tags.With(topology.Tags{topology.TagSurge: surge})
	}

	// A halt for a failure needs its own confirmation, which covers the lost record too.
	isPublished := len(next.ListUnpublished(seen.Marks)) == 0
	if seen.Marks.IsHalted || (isPublished && !seen.NeedsRecord) {
		next.LostAt = time.Time{}
	}

	// A time limit belongs to a change. Another client's template only stops its clock.
	inAttempt := seen.Marks.RolledFrom.IsSet()
	continues := inAttempt && next.BootCanary.isLaunchedIn(seen)
	if !continues && next.BootCanary.IsProving() && next.Interrupted == (BootCanary{}) {
		next.Interrupted = next.BootCanary
		next.Interrupted.SuspendedAt = cmp.Or(next.BootCanary.SuspendedAt, now)
	}

	// Only a change to what is being tried, or the end of a halt, starts it again.
	isSuperseded := want != Revision{} && !next.Interrupted.IsSameChange(want)
	if isSuperseded || seen.EndedHalt != (Halt{}) {
		next.Interrupted = BootCanary{}
	}

	switch {
	case !inAttempt:
		next.BootCanary = BootCanary{}
		return next
	case !continues && next.Interrupted.isLaunchedIn(seen):
		next.BootCanary, next.Interrupted = next.Interrupted, BootCanary{}
		next.BootCanary.WrittenAt = now
	case !continues, seen.EndedHalt != (Halt{}):
		next.BootCanary = BootCanary{WrittenAt: now}
	}

	next.BootCanary = next.BootCanary.advance(seen, now)
	return next
}
