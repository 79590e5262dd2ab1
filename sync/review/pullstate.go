package review

import (
	"reflect"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/rules"
)

// pullState is the cached state of a pull request as of its last review.
type pullState struct {
	lastSeen host.PullRequest
	impact   pullImpact
	// refused is the reason why the pull request cannot be planned at all, such as a merge conflict.
	refused condition.Condition
	plans   map[string]clusterPlan // by cluster name

	// lastComment is the body of the plan comment as this process last wrote it.
	lastComment string
	// shownStarts outlines what that comment says of when the plans start.
	shownStarts []string

	// verdict is this pull request's own. sharedWith are the others that had the same head when it was posted.
	verdict    verdict
	sharedWith []int
	// permittedHead is the head commit of a fork that a reviewer has asked to plan.
	permittedHead string
	// needsRecheck is true if the last review found the pull request changed. It is then checked once more, because the Git
	// host's timestamps have a resolution of one second and could hide a second update.
	needsRecheck bool
	// settled is true if the last review ended without a failure, so that the statuses and the comment show this state.
	settled bool
}

// hasMoved reports whether the head or the base of the pull request has changed. It is true for a new pull request, whose p is
// nil.
func (p *pullState) hasMoved(pr host.PullRequest) bool {
	return p == nil || p.lastSeen.Head != pr.Head || p.lastSeen.BaseCommit != pr.BaseCommit
}

// hasSameImpact reports whether two loads of one head, on different commits of the base, have the same to report.
func (p *pullState) hasSameImpact(other *pullState) bool {
	a, b := p.impact, other.impact

	hasSameInputs := func(one, other change) bool { return one.currentInputs() == other.currentInputs() }
	sameFiles := a.filesDigest == b.filesDigest && slices.EqualFunc(a.changes, b.changes, hasSameInputs)
	sameRules := a.baseRulesText == b.baseRulesText && a.baseRulesInvalid == b.baseRulesInvalid
	sameProblems := p.refused.String() == other.refused.String() && reflect.DeepEqual(a.problems, b.problems)
	// A change of the rules also affects the clusters that the base has gained.
	sameRuleChanges := reflect.DeepEqual(a.ruleChanges, b.ruleChanges)

	return sameFiles && sameRules && sameProblems && sameRuleChanges
}

// mayHaveUpdates reports whether there may be comments to read or to write, even if the plans are still current.
func (p *pullState) mayHaveUpdates(pr host.PullRequest, clusters []rules.ClusterState) bool {
	if p.needsRecheck || !p.lastSeen.Updated.Equal(pr.Updated) {
		return true
	}

	// A window, a freeze or another cluster's change may have begun or ended.
	current := reviewResult{pullState: p, pr: pr, at: time.Now(), clusters: clusters}
	return !slices.Equal(current.outlineStarts(), p.shownStarts)
}

// needsRetry reports whether the last review had a failure that a retry might fix without any change to the pull request.
func (p *pullState) needsRetry() bool {
	for _, plan := range p.plans {
		if plan.retry {
			return true
		}
	}
	return p.impact.retry
}

// isFullyPlanned reports whether every changed cluster has a plan for its current files.
func (p *pullState) isFullyPlanned() bool {
	for _, c := range p.impact.changes {
		if p.plans[c.name].inputs.filesHash != c.filesHash {
			return false
		}
	}
	return true
}
