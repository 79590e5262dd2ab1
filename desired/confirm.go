package desired

import (
	"github.com/quorate/quorate/internal/confirm"
)

const confirmAnnotation = "confirm"

// replacedAnnotations are the former annotations that quorate.dev/confirm replaces. Each value tells the user where to find the
// ID to write instead.
var replacedAnnotations = map[string]string{
	"confirm-plan":       "copy the ID that quorate plan prints for the first plan",
	"override-preflight": "copy the ID that quorate plan prints when the preflight refuses it",
	"switch-network":     "copy the ID that quorate plan prints for the switch",
	"lost":               "copy the ID that quorate plan prints for the lost resources",
	"correct-drift":      "copy the ID from the drift status or from quorate plan",
	"resume":             "copy the ID from the status of the halted rollout",
}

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
