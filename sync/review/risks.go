package review

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// findAddedConfirmations returns the IDs in quorate.dev/confirm that the base branch lacks.
func findAddedConfirmations(before, after []string) []string {
	return slices.DeleteFunc(slices.Clone(after), func(id string) bool { return slices.Contains(before, id) })
}

// confirmationRisks returns the risks of adding a confirmation ID, beyond those of the plan. An ID that matches nothing today is
// not harmless, because it can be computed ahead of its situation. matchesPlan is true if the ID is for a plan with changes that
// the reviewers see.
func confirmationRisks(id string, matchesPlan bool) []diff.Risk {
	action, isID := confirm.ActionOf(id)
	if !isID {
		return nil
	}

	switch action {
	case confirm.Restore, confirm.Overwrite, confirm.SwitchNetwork, confirm.DropKey:
		return []diff.Risk{diff.RiskDestructive, diff.RiskQuorum, diff.RiskRolling}
	case confirm.GiveUpLost, confirm.AcceptData:
		return []diff.Risk{diff.RiskDestructive, diff.RiskQuorum}
	case confirm.AcceptPending, confirm.StrandVolumes, confirm.StrandPods:
		return []diff.Risk{diff.RiskDestructive, diff.RiskRolling}
	case confirm.ReplaceNode:
		return []diff.Risk{diff.RiskQuorum}
	case confirm.FirstPlan, confirm.Preflight, confirm.CorrectDrift, confirm.Retry, confirm.OverrideRules, confirm.ApplyStale:
		if matchesPlan {
			return nil
		}
	}

	// The ID releases a plan that no one can see yet.
	return []diff.Risk{diff.RiskDestructive, diff.RiskQuorum, diff.RiskRolling, diff.RiskInPlace, diff.RiskMetadata}
}

// assessRisks sets what the plan needs approvals for: the difference between the two commits, the live plan if the merge releases
// it, and the confirmations that it adds.
func (plan *clusterPlan) assessRisks(c change, proposal planning.Proposal) {
	counts := map[diff.Risk]int{}
	for _, part := range proposal.Counted() {
		maps.Copy(counts, part.Risks())
	}
	plan.targets = findTargets(proposal.Counted())

	planned := proposal.Live
	requests := slices.Concat(planned.Confirmations.Requests(), []confirm.Request{planned.OverrideRequest()})
	for _, id := range c.addedConfirmations {
		matches := slices.ContainsFunc(requests, func(r confirm.Request) bool { return r.ID == id })
		matchesPlan := matches && planned.Plan.Risk() != diff.RiskNothing
		risks := confirmationRisks(id, matchesPlan)
		if len(risks) == 0 {
			continue
		}

		for _, risk := range risks {
			counts[risk]++
		}
		plan.confirmedRisks = append(plan.confirmedRisks, risks...)
		plan.notes = append(plan.notes, describeConfirmation(id, risks, matches))
	}

	plan.risks = slices.Sorted(maps.Keys(counts))
	slices.Reverse(plan.risks)
}

// findTargets names what the plans destroy, and where they widen access. Neither can be taken back by a revert, so an approval covers
// only the targets that its reviewer could see.
func findTargets(plans []diff.Plan) map[diff.Risk][]string {
	targets := map[diff.Risk][]string{}
	for _, plan := range plans {
		for _, c := range plan.Changes {
			if plan.RiskOf(c) == diff.RiskDestructive {
				targets[diff.RiskDestructive] = append(targets[diff.RiskDestructive], c.Ref.String())
			}
		}
		for _, finding := range plan.Security {
			targets[diff.RiskSecurity] = append(targets[diff.RiskSecurity], shortenText(finding.Path))
		}
	}
	return targets
}

func describeConfirmation(id string, risks []diff.Risk, matches bool) string {
	text := fmt.Sprintf("⚠ This pull request adds the confirmation %s, which has these risks: %s.", shortenText(id), joinRisks(risks))
	if !matches {
		text += " It matches nothing in this plan, but may act after the merge. Remove it, unless the cluster's status asks for it."
	}
	return text
}
