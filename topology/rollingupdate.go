package topology

import (
	"cmp"
	"slices"
	"time"
)

// A RollingUpdate is the pace at which the instances of a group are replaced: rollingUpdate of the
// manifest with kops's defaults filled in, and the annotations for what kops does not ask. It is no fact of AWS, so no resource holds it.
type RollingUpdate struct {
	// MaxSurge is how many instances may run beyond the group's size meanwhile.
	MaxSurge Count `json:"maxSurge,omitzero"`
	// MaxUnavailable is how many may be missing from it.
	MaxUnavailable Count `json:"maxUnavailable,omitzero"`
	// SurgeOnly is drainAndTerminate: false. Instances are detached and nothing more; their owner ends
	// them.
	SurgeOnly bool `json:"surgeOnly,omitzero"`
	// Unmanaged lets pods go that no controller would make again elsewhere.
	Unmanaged bool `json:"unmanaged,omitzero"`
	// CloudOnly lets workers be terminated undrained if there is no access to Kubernetes.
	CloudOnly bool `json:"cloudOnly,omitzero"`
	// ForceAfter is how long an instance may be drained before the pods that are left on it are deleted
	// without asking their budgets, and nothing more is waited for. Zero is never.
	ForceAfter time.Duration `json:"forceAfter,omitzero"`
	// RollAt are moments, sorted: once one has come, the instances launched before it are replaced.
	RollAt []time.Time `json:"rollAt,omitzero"`
	// MaxAge is how old an instance may become before it is replaced. Zero is as old as it likes.
	MaxAge time.Duration `json:"maxAge,omitzero"`
	// ReadyWithin is how long an instance made anew may take until it does its part of the work; a roll halts
	// after that. Zero is [DefaultReadyWithin].
	ReadyWithin time.Duration `json:"readyWithin,omitzero"`
	// AllowDowntime lets the instance of the only control-plane node be replaced: the API and etcd are away meanwhile.
	AllowDowntime bool `json:"allowDowntime,omitzero"`
	// SnapshotMaxAge is how old a snapshot of etcd may be when a control-plane node goes. Zero is [DefaultSnapshotMaxAge].
	SnapshotMaxAge time.Duration `json:"snapshotMaxAge,omitzero"`
	// ParallelGroups is how many worker groups of the cluster may roll at once. Zero is one.
	ParallelGroups int `json:"parallelGroups,omitzero"`
	// IgnoreHealth names the workloads, instances, addons and checks of the cluster whose failure stops no rollout.
	IgnoreHealth []string `json:"ignoreHealth,omitempty"`
}

// DefaultReadyWithin is how long kops waits for a cluster to validate (--validation-timeout).
const DefaultReadyWithin = 15 * time.Minute

// DefaultSnapshotMaxAge is about what the roll of one zone takes, so that each zone has a snapshot of its own.
const DefaultSnapshotMaxAge = 30 * time.Minute

// Relaxes reports whether the settings let a roll or a repair of a group of that size do anything that the earlier ones did
// not. Any other ReadyWithin does: a shorter one ends instances sooner, and a longer one delays a halt.
func (u RollingUpdate) Relaxes(earlier RollingUpdate, size int) bool {
	sooner := func(is, was time.Duration) bool { return is > 0 && (was == 0 || is < was) }
	_, missing := u.Pace(size)
	_, missed := earlier.Pace(size)
	return u.AllowDowntime && !earlier.AllowDowntime || u.Unmanaged && !earlier.Unmanaged || earlier.SurgeOnly && !u.SurgeOnly ||
		u.CloudOnly && !earlier.CloudOnly || missing > missed || sooner(u.ForceAfter, earlier.ForceAfter) || sooner(u.MaxAge, earlier.MaxAge) ||
		u.RecoveryLimit() != earlier.RecoveryLimit() || u.ParallelGroups > max(1, earlier.ParallelGroups) ||
		slices.ContainsFunc(u.IgnoreHealth, func(id string) bool { return !slices.Contains(earlier.IgnoreHealth, id) }) ||
		cmp.Or(u.SnapshotMaxAge, DefaultSnapshotMaxAge) > cmp.Or(earlier.SnapshotMaxAge, DefaultSnapshotMaxAge) ||
		slices.ContainsFunc(u.RollAt, func(at time.Time) bool { return !slices.ContainsFunc(earlier.RollAt, at.Equal) })
}

// RecoveryLimit is how long an instance made anew may take to become ready; what happens then is the business of repair.
func (u RollingUpdate) RecoveryLimit() time.Duration {
	return cmp.Or(u.ReadyWithin, DefaultReadyWithin)
}

// Count is a number of instances, or a share of a group's in percent.
type Count struct {
	N       int  `json:"n,omitzero"`
	Percent bool `json:"percent,omitzero"`
}

// Up is the count for a group of that size, rounded up, as kops does for a surge.
func (c Count) Up(size int) int {
	if !c.Percent {
		return c.N
	}
	return (c.N*size + 99) / 100
}

// Down is the count for a group of that size, rounded down, as kops does for instances that may be
// missing.
func (c Count) Down(size int) int {
	if !c.Percent {
		return c.N
	}
	return c.N * size / 100
}

// Pace is what the settings mean for a group of that size. One of the two is at least 1, for otherwise
// nothing could move.
func (u RollingUpdate) Pace(size int) (surge, unavailable int) {
	surge, unavailable = u.MaxSurge.Up(size), u.MaxUnavailable.Down(size)
	if surge == 0 && unavailable == 0 {
		unavailable = 1
	}
	return surge, unavailable
}
