package reconcile

import (
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/status"
)

// forecast returns all that a plan waits for. The verdict cannot say that: the rules are not asked during a pause or before a
// confirmation, and a part that is exempt has a verdict of its own.
func (run reconcileRun) forecast(planned planning.Planned) status.Outlook {
	if !hasEffect(planned) {
		return status.Outlook{}
	}

	request := run.describePlan(planned)
	request.Overridden = skipsWaits(planned)
	request.DryRun = true

	verdict := run.Source.EvaluateRules(request)
	if verdict.Answer == rules.Refuse {
		return status.Outlook{} // no wait ends that
	}

	outlook := verdict.Outlook
	if requireConfirmation(run.Source, planned) != nil {
		outlook = outlook.AfterConfirmation()
	}
	if planned.Pause().IsSet() {
		outlook = outlook.AfterPause()
	}

	if !verdict.Overridable {
		return status.Outlook{Outlook: outlook}
	}
	return status.Outlook{Outlook: outlook, Exempt: findExemptPart(planned)}
}

// findExemptPart returns the part of a plan that [reconcileRun.enforceRules] lets go ahead, or "".
func findExemptPart(planned planning.Planned) status.Remedy {
	if _, found := planned.RevertPart(); found {
		return status.RemedyRevert
	}

	_, hasCleanup := planned.RestoreCleanup()
	restoresAlone := planned.Restore.Requested && planned.CanRestoreAlone()
	if hasCleanup || restoresAlone {
		return status.RemedyRestore
	}
	return ""
}
