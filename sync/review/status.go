package review

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/rules"
)

// rollUpContext is the context of the roll-up, the commit status that summarizes the whole pull request. A cluster's status has
// the context rollUpContext/NAME.
const rollUpContext = "quorate/plan"

// A reviewResult holds everything needed to render the commit statuses and the comment of one pull request.
type reviewResult struct {
	*pullState
	pr host.PullRequest
	// blocked is the reason why a pull request from a fork is not planned. It is zero otherwise.
	blocked condition.Condition
	// at is the time of the review, and clusters are the states of all clusters then. The comment forecasts the start from both.
	at       time.Time
	clusters []rules.ClusterState
	// indexURL links to the pages of all plans. It is empty if there are none.
	indexURL string
}

// commitStatuses returns the statuses for the head commit: one for each cluster, and the roll-up.
func (res reviewResult) commitStatuses() []commitstatus.Status {
	var all []commitstatus.Status
	add := func(context string, state commitstatus.State, why condition.Condition, link string) {
		all = append(all, commitstatus.Status{
			Commit:      res.pr.Head,
			Context:     context,
			State:       state,
			Description: commitstatus.Describe(why),
			URL:         link,
		})
	}

	for _, name := range res.impact.invalidClusters {
		add(rollUpContext+"/"+name, commitstatus.Failure, condition.Of(condition.ClusterNotPlanned), "")
	}
	if len(res.impact.conflicts) > 0 { // an earlier plan of the same head may have succeeded
		for _, c := range res.impact.changes {
			add(rollUpContext+"/"+c.name, commitstatus.Failure, res.refused, "")
		}
	}
	for _, plan := range res.sortedPlans() {
		add(rollUpContext+"/"+plan.name, plan.state, plan.why, plan.url)
	}

	state, why := res.rollUpStatus()
	add(rollUpContext, state, why, res.indexURL)
	return all
}

func (res reviewResult) sortedPlans() []clusterPlan {
	return slices.SortedFunc(maps.Values(res.plans), func(a, b clusterPlan) int { return strings.Compare(a.name, b.name) })
}

// rollUpStatus returns the state and description of the status for the whole pull request. It is a success only if every changed
// cluster has a plan that can be applied, or if no cluster changes.
func (res reviewResult) rollUpStatus() (commitstatus.State, condition.Condition) {
	problems := res.impact.errorProblems()
	switch {
	case res.refused.IsSet():
		return commitstatus.Failure, res.refused
	case len(problems) > 0:
		return commitstatus.Failure, condition.Of(condition.ManifestInvalid, "why", desired.SummarizeProblems(problems))
	case res.blocked.IsSet():
		return commitstatus.Pending, res.blocked
	}

	state := commitstatus.Success
	why := noCondition(res.successText())
	for _, plan := range res.sortedPlans() {
		if severity(plan.state) > severity(state) {
			state = plan.state
			why = plan.why.Prefix(plan.name + ": ")
		}
	}
	return state, why
}

// noCondition wraps plain text as a condition without a code, for the description of a successful status.
func noCondition(text string) condition.Condition { return condition.Condition{Before: text} }

// statesBySeverity are the commit states from the best to the worst.
var statesBySeverity = []commitstatus.State{commitstatus.Success, commitstatus.Pending, commitstatus.Failure, commitstatus.Error}

// severity ranks a commit state: the worse it is, the higher.
func severity(state commitstatus.State) int {
	return slices.Index(statesBySeverity, state)
}

// successText returns the description of a successful roll-up status.
func (res reviewResult) successText() string {
	switch len(res.plans) {
	case 0:
		if res.impact.rulesChanged {
			return rules.File + " is valid" + res.impact.summarizeRuleChanges()
		}
		return "no cluster is touched"
	case 1:
		plan := res.sortedPlans()[0]
		return plan.name + ": " + plan.why.String()
	}

	riskiest := slices.MaxFunc(res.sortedPlans(), func(a, b clusterPlan) int {
		return cmp.Compare(a.highestRisk(), b.highestRisk())
	})
	return fmt.Sprintf("%d clusters are planned; the riskiest is %s: %s", len(res.plans), riskiest.name, riskiest.why)
}

// summarizeRuleChanges returns a clause for the roll-up status that says how many clusters get different rules.
func (impact pullImpact) summarizeRuleChanges() string {
	clusters := 0
	for _, c := range impact.ruleChanges {
		clusters += len(c.Clusters)
	}

	switch {
	case len(impact.ruleChanges) == 0:
		return ", and means the same as before"
	case clusters == 0:
		return ", and changes the global rules"
	case clusters == 1:
		return ", and changes the rules of one cluster"
	}
	return fmt.Sprintf(", and changes the rules of %d clusters", clusters)
}

// postLoadError reports that a pull request could not be read. Otherwise its author would wait without a reason, and a success
// from before the base moved would stand.
func (s *Service) postLoadError(ctx context.Context, pr host.PullRequest, err error) {
	// The base may have moved because this very pull request was merged.
	if ctx.Err() != nil || errors.Is(err, errMoved) {
		return
	}

	for _, name := range []string{approvalsContext, rollUpContext} {
		s.postStatuses(ctx, commitstatus.Status{
			Commit:      pr.Head,
			Context:     name,
			State:       commitstatus.Error,
			Description: commitstatus.Describe(noCondition("cannot read the pull request, and will retry: " + err.Error())),
		})
	}
}

// postTimeout limits the time to post one commit status.
const postTimeout = 10 * time.Second

// postStatuses posts the statuses of a pull request or a merge group to where they decide about its merge.
func (s *Service) postStatuses(ctx context.Context, statuses ...commitstatus.Status) {
	var scoped []commitstatus.Status
	for _, status := range statuses {
		status.Context = scopeContext(status.Context, s.cfg.Branch, s.cfg.Shard)
		scoped = append(scoped, status)
	}

	if s.cfg.FindPipeline != nil {
		s.pipelines.setStatuses(ctx, scoped, s.open)
		return
	}
	for _, status := range scoped {
		s.postMergeCheck(ctx, status)
	}
}

// postMergeCheck posts one status, even during shutdown. It only logs a failure, because the poster retries it.
func (s *Service) postMergeCheck(ctx context.Context, status commitstatus.Status) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), postTimeout)
	defer cancel()

	status.MergeCheck = true
	if err := s.cfg.Statuses.Post(ctx, status); err != nil {
		s.cfg.Log.Warn("status not posted yet", "context", status.Context, "commit", status.Commit, "error", err)
	}
}
