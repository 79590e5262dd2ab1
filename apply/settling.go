package apply

import (
	"fmt"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// What AWS must settle first comes in four ways, whatever the kind.

func busyWith(what string) condition.Condition {
	return condition.Of(condition.StillBusy, "what", what)
}

func notShown(what string) condition.Condition {
	return condition.Of(condition.NotShownYet, "what", what)
}

func notKnown(what string) condition.Condition {
	return condition.Of(condition.NotKnownEverywhere, "what", what)
}

func usedBy(user string) condition.Condition { return condition.Of(condition.StillInUse, "user", user) }

// idOf is the AWS id behind a reference. Everything that a change needs is made
// before it, so a missing id only needs another observation.
func idOf(ids topology.Bindings, ref topology.Ref) (string, error) {
	if id, ok := ids.ID(ref); ok {
		return id, nil
	}
	return "", condition.Wait(notShown(ref.String()))
}

// allKnown waits for the ids behind references.
func allKnown(ids topology.Bindings, refs []topology.Ref) error {
	for _, ref := range refs {
		if _, err := idOf(ids, ref); err != nil {
			return err
		}
	}
	return nil
}

// settling turns an error that says "not yet" into a [condition.WaitError] with the
// reason: something else must end first, or what was made a moment ago is not
// visible to this call yet.
func settling(err error, reason condition.Condition) error {
	if err != nil && (awsapi.Busy(err) || awsapi.NotFound(err)) {
		return &condition.WaitError{Reason: reason.Suffix(" (AWS says " + awsapi.Code(err) + ")"), Refused: true}
	}
	return err
}

// removed judges the error of a removing call: what is gone already is no error, and
// what is still in use waits.
func removed(err error, reason condition.Condition) error {
	if err != nil && awsapi.NotFound(err) {
		return nil
	}
	return settling(err, reason)
}

// strange is the error for a name that is taken by something without the cluster's
// ownership tag, which is never touched.
func strange(ref topology.Ref, err error) error {
	return fmt.Errorf("something named %s already exists without the cluster's ownership tag; remove it or tag it: %w", ref.Name, err)
}
