package topology

import (
	"cmp"
	"slices"
	"time"
)

// A RollingUpdate controls how the instances of a group are replaced. It combines the manifest's rollingUpdate field, with
// kops's defaults filled in, and Quorate's annotations. These settings do not exist in AWS, so they are not part of any
// resource.
type RollingUpdate struct {
	// MaxSurge is how many instances may run above the group's size during the update.
	MaxSurge Count `json:"maxSurge,omitzero"`
	// MaxUnavailable is how many instances may be unavailable during the update.
	MaxUnavailable Count `json:"maxUnavailable,omitzero"`
	// SlowStart is set for a group of workers whose manifests set neither. MaxSurge is then only the first batch.
	SlowStart bool `json:"slowStart,omitzero"`
	// Held corresponds to drainAndTerminate: false: outdated instances are not replaced. Stored settings have it as surgeOnly.
	Held bool `json:"surgeOnly,omitzero"`

	// Unmanaged allows a drain to evict pods that no controller would recreate.
	Unmanaged bool `json:"unmanaged,omitzero"`
	// CloudOnly lets workers be terminated undrained if there is no access to Kubernetes.
	CloudOnly bool `json:"cloudOnly,omitzero"`
	// ForceAfter is the drain timeout. After it, the remaining pods are deleted regardless of their disruption budgets, and the
	// drain stops waiting. Zero means no timeout.
	ForceAfter time.Duration `json:"forceAfter,omitzero"`

	// RollAt is a sorted list of times. Once a time is reached, the instances launched before it are replaced.
	RollAt []time.Time `json:"rollAt,omitzero"`
	// FollowImage replaces the instances whenever a newer image is published.
	FollowImage bool `json:"followImage,omitzero"`
	// MaxAge is the age at which an instance is replaced. Zero means no limit.
	MaxAge time.Duration `json:"maxAge,omitzero"`

	// ReadyWithin is how long a new instance may take to become ready before Quorate stops replacing instances (a halt). Zero
	// means [DefaultReadyWithin].
	ReadyWithin time.Duration `json:"readyWithin,omitzero"`
	// AllowDowntime allows replacing the only control-plane node, although the API and etcd are down in the meantime.
	AllowDowntime bool `json:"allowDowntime,omitzero"`
	// SnapshotMaxAge is the maximum age of the etcd snapshot when a control-plane node is taken out of service. Zero means
	// [DefaultSnapshotMaxAge].
	SnapshotMaxAge time.Duration `json:"snapshotMaxAge,omitzero"`
	// ParallelGroups is how many worker groups of the cluster may roll at once. Zero means one.
	ParallelGroups int `json:"parallelGroups,omitzero"`
	// IgnoreHealth lists the workloads, instances, addons and checks whose failure does not halt a rollout.
	IgnoreHealth []string `json:"ignoreHealth,omitempty"`
}

// DefaultReadyWithin is how long kops waits for a cluster to validate (--validation-timeout).
const DefaultReadyWithin = 15 * time.Minute

// DefaultSnapshotMaxAge is roughly the time it takes to roll one zone, so that each zone gets a fresh snapshot.
const DefaultSnapshotMaxAge = 30 * time.Minute

// Relaxes reports whether u is more permissive than earlier in any respect, for replacing the instances of a group of the given
// size. Examples are more unavailable instances, a shorter drain timeout, or a new time in RollAt.
func (u RollingUpdate) Relaxes(earlier RollingUpdate, size int) bool {
	_, unavailable := u.SurgeAndUnavailable(size)
	_, earlierUnavailable := earlier.SurgeAndUnavailable(size)
	isNewlyIgnored := func(id string) bool { return !slices.Contains(earlier.IgnoreHealth, id) }
	isNewRollTime := func(at time.Time) bool { return !slices.ContainsFunc(earlier.RollAt, at.Equal) }

	replacesSooner := (earlier.Held && !u.Held) ||
		(u.FollowImage && !earlier.FollowImage) ||
		isShorterLimit(u.MaxAge, earlier.MaxAge) ||
		slices.ContainsFunc(u.RollAt, isNewRollTime)

	disruptsMore := (u.AllowDowntime && !earlier.AllowDowntime) ||
		unavailable > earlierUnavailable ||
		u.ParallelGroups > max(1, earlier.ParallelGroups)

	drainsLessCarefully := (u.Unmanaged && !earlier.Unmanaged) ||
		(u.CloudOnly && !earlier.CloudOnly) ||
		isShorterLimit(u.ForceAfter, earlier.ForceAfter)

	// Any change of the recovery limit counts: a shorter one terminates instances sooner, and a longer one delays a halt.
	checksLess := u.RecoveryLimit() != earlier.RecoveryLimit() ||
		slices.ContainsFunc(u.IgnoreHealth, isNewlyIgnored) ||
		cmp.Or(u.SnapshotMaxAge, DefaultSnapshotMaxAge) > cmp.Or(earlier.SnapshotMaxAge, DefaultSnapshotMaxAge)

	return replacesSooner || disruptsMore || drainsLessCarefully || checksLess
}

// isShorterLimit reports whether limit is shorter than earlier. Zero means no limit.
func isShorterLimit(limit, earlier time.Duration) bool {
	return limit > 0 && (earlier == 0 || limit < earlier)
}

// RecoveryLimit returns how long an instance may take to become ready before Quorate treats it as failed: ReadyWithin, or
// [DefaultReadyWithin] if that is not set.
func (u RollingUpdate) RecoveryLimit() time.Duration {
	return cmp.Or(u.ReadyWithin, DefaultReadyWithin)
}

// progressMargin lets a more specific time limit report its cause before the progress deadline does. It is also the default
// deregistration delay of a target group, and the timeout of kops's termination hook.
const progressMargin = 5 * time.Minute

// ProgressDeadline returns how long work on the group may go without progress: 20 minutes, unless ReadyWithin is set.
func (u RollingUpdate) ProgressDeadline() time.Duration { return u.RecoveryLimit() + progressMargin }

// Count is a number of instances, or a percentage of the group's size.
type Count struct {
	N       int  `json:"n,omitzero"`
	Percent bool `json:"percent,omitzero"`
}

// RoundUp returns the number of instances for a group of the given size. It rounds a percentage up, as kops does for maxSurge.
func (c Count) RoundUp(size int) int {
	if !c.Percent {
		return c.N
	}
	return (c.N*size + 99) / 100
}

// RoundDown returns the number of instances for a group of the given size. It rounds a percentage down, as kops does for
// maxUnavailable.
func (c Count) RoundDown(size int) int {
	if !c.Percent {
		return c.N
	}
	return c.N * size / 100
}

// SurgeAndUnavailable returns MaxSurge and MaxUnavailable as numbers of instances for a group of the given size. If both are
// zero, unavailable is 1 so that the update can make progress.
func (u RollingUpdate) SurgeAndUnavailable(size int) (surge, unavailable int) {
	surge = u.MaxSurge.RoundUp(size)
	unavailable = u.MaxUnavailable.RoundDown(size)
	if surge == 0 && unavailable == 0 {
		unavailable = 1
	}
	return surge, unavailable
}
