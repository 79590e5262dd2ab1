package status

import (
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/internal/condition"
)

// Rotation is what the next step of a key rotation waits for. The zero value is for a cluster without one.
type Rotation struct {
	Wait condition.Condition
	// IsOwed is set if the manifests are not applied without that step. Otherwise Wait is only a notice.
	IsOwed bool
}

// waitsForRotation reports whether nothing is left but a step that the manifests ask for.
func (in Input) waitsForRotation() bool {
	return in.Rotation.IsOwed && in.isPlanDone() && in.Report.State() == apply.Done
}

// isBlockedByRotation reports whether a person must act before that step.
func (in Input) isBlockedByRotation() bool {
	return in.waitsForRotation() && in.Rotation.Wait.NeedsPerson()
}

// listRotationNotices returns the next step, unless that is the status's main condition.
func (in Input) listRotationNotices() []condition.Condition {
	if !in.Rotation.Wait.IsSet() || in.waitsForRotation() {
		return nil
	}
	return []condition.Condition{in.Rotation.Wait}
}
