package desired

import "github.com/quorate/quorate/internal/confirm"

const confirmAnnotation = "confirm"

// validateConfirmations accepts any text for quorate.dev/confirm, in which users list the IDs that Quorate printed for risky
// actions. An ID that matches nothing is harmless, and an error would block other changes.
func validateConfirmations(manifest, string) string { return "" }

// Confirmations returns the IDs with which the user has confirmed risky actions, scoped to this cluster's name, region and state
// store.
func (c Cluster) Confirmations() confirm.Scope {
	return confirm.Scope{
		Cluster:         c.Name + " " + c.Region + " " + NormalizeStore(c.ConfigBase),
		ConfirmationIDs: c.Policy.Confirm,
	}
}
