package reconcile

import (
	"log/slog"
	"sync"

	"github.com/quorate/quorate/apply"
)

// A haltLog logs each halt once. It is safe for concurrent use. A process that starts during a halt without a rollback logs that
// halt again.
type haltLog struct {
	// began has, by [haltKey], when the last logged halt without a rollback began.
	began sync.Map
}

type haltKey struct{ cluster, rule string }

// record logs the halts of a reconcile that are not logged yet.
func (h *haltLog) record(log *slog.Logger, cluster string, halts []apply.Halt) {
	for _, halt := range halts {
		if !halt.Since.IsZero() {
			since := halt.Since.Unix() // a stored time can lose its fraction of a second
			if last, _ := h.began.Swap(haltKey{cluster: cluster, rule: halt.Rule}, since); last == since {
				continue
			}
		}

		log.Warn("halting the rollout",
			"cluster", cluster,
			"group", halt.Group.Name,
			"rule", halt.Rule,
			"instance", halt.Instance,
			"version", halt.Version,
			"reason", halt.Reason.String(),
		)
	}
}
