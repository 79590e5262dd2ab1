package resource

import (
	"fmt"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// BusyWith is the reason to wait while AWS is still changing something.
func BusyWith(what string) condition.Condition {
	return condition.Of(condition.StillBusy, "what", what)
}

// NotShown is the reason to wait until a read shows what was just created.
func NotShown(what string) condition.Condition {
	return condition.Of(condition.NotShownYet, "what", what)
}

// NotKnown is the reason to wait until a new resource has propagated to other services.
func NotKnown(what string) condition.Condition {
	return condition.Of(condition.NotKnownEverywhere, "what", what)
}

func usedBy(user string) condition.Condition { return condition.Of(condition.StillInUse, "user", user) }

// RequireID returns the AWS id behind a reference. Everything that a change needs is made
// before it, so a missing id only needs another observation.
func RequireID(ids topology.Bindings, ref topology.Ref) (string, error) {
	if id, ok := ids.ID(ref); ok {
		return id, nil
	}
	return "", condition.Wait(NotShown(ref.String()))
}

// allKnown waits for the ids behind references.
func allKnown(ids topology.Bindings, refs []topology.Ref) error {
	for _, ref := range refs {
		if _, err := RequireID(ids, ref); err != nil {
			return err
		}
	}
	return nil
}

// WaitIfBusy turns an error that says "not yet" into a [condition.WaitError] with the
// reason: something else must end first, or what was made a moment ago is not
// visible to this call yet.
func WaitIfBusy(err error, reason condition.Condition) error {
	if err != nil && (awsapi.Busy(err) || awsapi.NotFound(err)) {
		return &condition.WaitError{Reason: reason.Suffix(" (AWS says " + awsapi.Code(err) + ")"), Refused: true}
	}
	return err
}

// IgnoreNotFound judges the error of a removing call: what is gone already is no error, and
// what is still in use waits.
func IgnoreNotFound(err error, reason condition.Condition) error {
	if err != nil && awsapi.NotFound(err) {
		return nil
	}
	return WaitIfBusy(err, reason)
}

// foreignNameError is the error for a name that is taken by something without the cluster's
// ownership tag, which is never touched.
func foreignNameError(ref topology.Ref, err error) error {
	return fmt.Errorf("something named %s already exists without the cluster's ownership tag; remove it or tag it: %w", ref.Name, err)
}
