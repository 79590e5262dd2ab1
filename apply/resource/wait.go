package resource

import (
	"fmt"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// BusyWith returns the condition "AWS is still busy with <what>", which tells the user why a change waits for a later reconcile.
func BusyWith(what string) condition.Condition {
	return condition.Of(condition.StillBusy, "what", what)
}

// NotVisibleYet returns the reason to wait until a new resource is visible in AWS's reads, and to other AWS services.
func NotVisibleYet(what string) condition.Condition {
	return condition.Of(condition.NotShownYet, "what", what)
}

// usedBy returns the reason to wait with a deletion while something else still uses the resource.
func usedBy(user string) condition.Condition { return condition.Of(condition.StillInUse, "user", user) }

// RequireID returns the AWS ID for a reference, or a [condition.WaitError] if it is unknown, so that a later reconcile tries
// again. Quorate creates a resource before those that need it, so the ID appears once AWS lists the resource.
func RequireID(ids topology.Bindings, ref topology.Ref) (string, error) {
	if id, ok := ids.ID(ref); ok {
		return id, nil
	}
	return "", condition.Wait(NotVisibleYet(ref.String()))
}

// requireIDs returns a wait error unless the IDs of all references are known.
func requireIDs(ids topology.Bindings, refs []topology.Ref) error {
	for _, ref := range refs {
		if _, err := RequireID(ids, ref); err != nil {
			return err
		}
	}
	return nil
}

// RequeueIfBusy turns a "busy" or "not found" error from AWS into a [condition.WaitError] with the given reason. Such an error
// means that another operation must finish first, or that a new resource is not visible yet. Other errors are returned
// unchanged.
func RequeueIfBusy(err error, reason condition.Condition) error {
	if awscall.IsResourceBusy(err) || awscall.IsNotFound(err) {
		return &condition.WaitError{Reason: reason.Suffix(" (AWS says " + awscall.Code(err) + ")"), Refused: true}
	}
	return err
}

// IgnoreNotFound interprets the error of a delete call. It returns nil if the resource is already gone, and a wait error with
// the given reason if the resource is busy or in use.
func IgnoreNotFound(err error, reason condition.Condition) error {
	if awscall.IsNotFound(err) {
		return nil
	}
	return RequeueIfBusy(err, reason)
}

// foreignNameError returns the error for a name that is taken by a resource without the cluster's ownership tag. Quorate never
// changes such a resource.
func foreignNameError(ref topology.Ref, err error) error {
	return fmt.Errorf("a resource named %s already exists without the cluster's ownership tag; remove it or tag it: %w", ref.Name, err)
}
