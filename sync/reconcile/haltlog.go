package reconcile

import (
	"log/slog"
	"sync"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/internal/condition"
)

// A haltLog logs each halt once. It is safe for concurrent use. A process that starts during a halt without a rollback logs that
// halt again.
type haltLog struct {
	// began has, by [haltKey], when the last logged halt without a rollback began.
	began sync.Map
}

type haltKey struct{ cluster, rule string }

// haltRules names the halts that roll nothing back, by the message of their condition.
var haltRules = map[condition.MessageID]string{
	condition.HealthRegressed: "health-regressed",
	condition.RemovalHalted:   "removal-halted",
	condition.EtcdLeaderStuck: "leader-stuck",
	condition.RecordLost:      "record-lost",
}

// record logs the halts of a reconcile that are not logged yet.
func (h *haltLog) record(log *slog.Logger, cluster string, report apply.Report) {
	write := func(halt action.Remediation, version string) {
		log.Warn("halting the rollout",
			"cluster", cluster,
			"group", halt.Group.Name,
			"rule", halt.Rule,
			"instance", halt.Instance,
			"version", version,
			"reason", halt.Reason.String(),
		)
	}

	for _, repair := range report.Repairs {
		if repair.Verb == action.VerbHalt && repair.Acted && repair.Err == nil {
			write(repair.Remediation, repair.Version)
		}
	}

	for _, halt := range report.Halts {
		rule, found := haltRules[halt.Reason.MessageID]
		if !found {
			continue
		}

		since := halt.Reason.Since.Unix() // a stored time can lose its fraction of a second
		if last, _ := h.began.Swap(haltKey{cluster: cluster, rule: rule}, since); last != since {
			write(action.Remediation{Group: halt.Group, Rule: rule, Reason: halt.Reason}, "")
		}
	}
}
