// Package explain answers: what is this cluster waiting for, since when, and who can unblock it?
//
// It implements `quorate explain`. Start with [Of], a pure function that turns facts into conditions, the most important
// first. The facts are the plan, the status of the control plane, the nodes being drained and the holder of the lease.
// [Gather] reads them without changing anything, and [Text] prints the result.
package explain

import (
	"time"

	"github.com/quorate/quorate/condition"
)

// A Report is all that a cluster waits for: what keeps it from being what its manifest says, and working.
type Report struct {
	Cluster string                `json:"cluster"`
	At      time.Time             `json:"at"`
	Waiting []condition.Condition `json:"waiting"`
}
