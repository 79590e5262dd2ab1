package authorization

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/sync/rules"
)

// listRulesNeeds returns the approvals that the rules in force ask for a difference between two versions of the rules.
func listRulesNeeds(inForce rules.Rules, from, to Version) rules.Needs {
	if len(ListEdits(from, to)) == 0 {
		return nil
	}
	return inForce.RequiredApprovals(rules.Proposal{ChangesRules: true})
}

// listClusterNeeds returns [Query.Needs] and [Query.MayNeed] for a difference between two versions of a cluster. assess runs kops on
// them, and is called only if their risks matter.
func listClusterNeeds(inForce rules.Rules, from versionAt, to Version, assess func() (Assessment, error)) (needs, mayNeed rules.Needs, _ error) {
	before, after := from.Cluster, to.Cluster
	if from.isUnknown {
		return inForce.RequiredApprovals(rules.Proposal{Unknown: []string{after.Name}}), nil, nil
	}
	if len(ListEdits(from.Version, to)) == 0 {
		return nil, nil, nil
	}

	require := func(change rules.ClusterChange) rules.Needs {
		change.Cluster, change.Path = after.Name, after.File
		proposal := rules.Proposal{Changes: []rules.ClusterChange{change}}
		if before.Name != "" {
			proposal.Manifests = map[string]string{after.Name: before.File}
		}
		return inForce.RequiredApprovals(proposal)
	}

	everyRisk := slices.DeleteFunc(diff.Risks(), func(risk diff.Risk) bool { return risk == diff.RiskNothing })
	atMost := require(rules.ClusterChange{Risks: everyRisk})
	addsConfirmation := len(lists.Subtract(after.Policy.Confirm, before.Policy.Confirm)) > 0
	onlyPauses := before.SpecDigest == after.SpecDigest && before.File == after.File && !addsConfirmation
	if len(atMost) == 0 || onlyPauses {
		return nil, nil, nil
	}

	assessed, err := assess()
	if err != nil {
		return nil, nil, err
	}
	if assessed.DependsOnAWS {
		mayNeed = atMost
	}
	return require(assessed.ClusterChange), mayNeed, nil
}
