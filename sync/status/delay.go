package status

import (
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
)

// maxRequeueDelay is half the time for which the service keeps a cluster's lease between two reconciles.
const maxRequeueDelay = time.Minute

// briefWaits normally end within seconds.
var briefWaits = []condition.MessageID{
	condition.ConnectionsDraining, condition.ContentUnknown, condition.DrainEnding, condition.InstanceDraining,
	condition.LeaseHeld, condition.LeftToNext, condition.NotShownYet,
}

// RequeueDelay returns the time until the next reconcile of a cluster with work in progress. Every reconcile reads all of the
// cluster's resources, so a wait that takes long is checked less often. With the default of 5 s for shortest, the delay is:
//
//   - 5 s if nothing is awaited, or something that takes seconds;
//   - 10 s for instances and health, as kops rolling-update waits between two successful validations;
//   - 30 s while the first new node of a group bakes, as kops waits after a failed validation;
//   - 1 min if only a person can end the wait.
//
// After a list of many pods it waits for longer, up to 30 s.
func (s Status) RequeueDelay(shortest time.Duration) time.Duration {
	endsByItself := func(c condition.Condition) bool { return !c.Who.IsPerson() }
	delay := 2 * shortest
	switch why := s.SyncReason(); {
	case s.Sync == Blocked && !slices.ContainsFunc(s.Conditions, endsByItself):
		delay = 12 * shortest
	case why.Is(condition.CanaryBaking):
		delay = 6 * shortest
	case !why.IsSet(), why.Is(briefWaits...):
		delay = shortest
	}

	rest := min(s.Reconcile.Rest, 6*shortest)
	return max(shortest, rest, min(delay, maxRequeueDelay))
}
