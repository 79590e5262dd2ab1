package review

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/rules"
)

// approvalsContext is the context of the commit status that says whether a pull request has its approvals. Nothing checks
// approvals after the merge, so the branch must require this status.
const approvalsContext = "quorate/approvals"

// postApprovals posts whether the head of a pull request has the approvals that the base branch's rules ask for. It returns an
// error if the Git host could not tell. The status is then not a success.
func (s *Service) postApprovals(ctx context.Context, res reviewResult) error {
	res.approvedBy = nil
	state, why, err := s.judgeApprovals(ctx, res)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		state = commitstatus.Error
		why = condition.Of(condition.ApprovalsUnknown, "why", err)
	}
	if res.impact.baseRules.HasApprovals() {
		why = why.Prefix(s.enforcementWarning(ctx))
	}
	s.postStatuses(ctx, commitstatus.Status{
		Commit:      res.pr.Head,
		Context:     approvalsContext,
		State:       state,
		Description: commitstatus.Describe(why),
		URL:         res.indexURL,
	})
	return err
}

// judgeApprovals returns the state and description of the approvals status.
func (s *Service) judgeApprovals(ctx context.Context, res reviewResult) (commitstatus.State, condition.Condition, error) {
	if why := res.unknownRisk(); why.Code != "" {
		return commitstatus.Pending, why, nil
	}
	required := res.impact.baseRules.RequiredApprovals(res.proposal())
	if len(required) == 0 {
		return commitstatus.Success, noCondition("no approval is needed"), nil
	}
	names, err := host.Approvers(ctx, s.cfg.Host, res.pr)
	if err != nil {
		return "", condition.Condition{}, err
	}
	approvers, hiddenTeam, err := s.findTeams(ctx, names, rules.Teams(required))
	if err != nil {
		return "", condition.Condition{}, err
	}
	missing := rules.CheckApprovals(required, approvers)
	switch {
	case missing.Code == "":
		res.approvedBy = names
		return commitstatus.Success, noCondition("approved by " + strings.Join(names, ", ")), nil
	case hiddenTeam != "": // another approval may not help
		return commitstatus.Pending, condition.Of(condition.TeamHidden, "team", hiddenTeam), nil
	}
	return commitstatus.Pending, missing, nil
}

// hasLostApproval reports whether a review on which the status rests is gone. Gitea does not update the pull request
// when a review is deleted.
func (s *Service) hasLostApproval(ctx context.Context, p *pullState) bool {
	if len(p.approvedBy) == 0 {
		return false
	}
	reviews, err := s.cfg.Host.Reviews(ctx, p.lastSeen.Number)
	if err != nil {
		return true // judging it again reports the error
	}
	for _, name := range p.approvedBy {
		approves := func(r host.Review) bool { return r.Author == name && r.Approved && r.Commit == p.lastSeen.Head }
		if !slices.ContainsFunc(reviews, approves) {
			return true
		}
	}
	return false
}

// unknownRisk returns why the approvals that the pull request needs cannot be determined, or the zero condition if they can.
func (res reviewResult) unknownRisk() condition.Condition {
	if res.impact.baseRulesInvalid {
		return condition.Of(condition.BaseRulesInvalid, "branch", res.pr.Base)
	}
	planState, _ := res.rollUpStatus()
	if res.impact.baseRules.HasApprovals() && planState != commitstatus.Success {
		return condition.Of(condition.RiskUnknown)
	}
	return condition.Condition{}
}

// proposal describes the pull request for the rules. A removed cluster is left out: its plan succeeds only after its deletion,
// which needed approvals of its own.
func (res reviewResult) proposal() rules.Proposal {
	p := rules.Proposal{
		ChangesRules:  res.impact.rulesChanged,
		ChangesOwners: res.impact.ownersChanged,
		Manifests:     res.impact.baseManifests,
		CodeOwners:    res.impact.baseOwners,
	}
	for _, c := range res.impact.changes {
		if c.removed {
			continue
		}
		p.Changes = append(p.Changes, rules.ClusterChange{
			Cluster: c.name,
			Path:    c.want.File,
			Files:   c.files,
			Risks:   res.plans[c.name].risks,
		})
	}
	return p
}

// findTeams returns the users, each with those of the teams that they are in. hiddenTeam is a team that the Git host refused
// to show, if any.
func (s *Service) findTeams(ctx context.Context, users, teams []string) (all []rules.Person, hiddenTeam string, err error) {
	for _, user := range users {
		person := rules.Person{Name: user}
		for _, team := range teams {
			isMember, err := s.cfg.Host.InTeam(ctx, team, user)
			switch {
			case errors.Is(err, host.ErrRefused):
				hiddenTeam = team
			case err != nil:
				return nil, "", err
			case isMember:
				person.Teams = append(person.Teams, team)
			}
		}
		all = append(all, person)
	}
	return all, hiddenTeam, nil
}

// postQueuedApprovals posts the approvals status of a merge group. The queue has admitted its pull requests by their own statuses.
func (s *Service) postQueuedApprovals(ctx context.Context, head string) {
	s.postStatuses(ctx, commitstatus.Status{
		Commit:      head,
		Context:     approvalsContext,
		State:       commitstatus.Success,
		Description: "approvals are checked on each pull request, before it is queued",
	})
}

// enforcementWarning returns a prefix for the approvals status if the branch is not known to require it.
func (s *Service) enforcementWarning(ctx context.Context) string {
	why := CheckEnforcement(ctx, s.cfg.Host, s.cfg.Branch, s.cfg.Shard)
	switch why.Code {
	case "":
		return ""
	case condition.ApprovalsNotEnforced:
		return fmt.Sprintf("(%s does not require this status) ", s.cfg.Branch)
	default:
		return fmt.Sprintf("(%s may not require this status) ", s.cfg.Branch)
	}
}

// CheckEnforcement returns the zero condition if the branch requires the approvals status of the shard, which may be empty.
// Otherwise the condition says that it does not, or why that is unknown.
func CheckEnforcement(ctx context.Context, h host.Host, branch, shard string) condition.Condition {
	if !host.HasPullRequests(h) {
		return condition.Of(condition.ApprovalsNeedHost)
	}
	status := shardContext(approvalsContext, shard)
	required, err := h.RequiresStatus(ctx, branch, status)
	if err != nil {
		return condition.Of(condition.EnforcementUnknown, "branch", branch, "status", status, "why", err)
	}
	if !required {
		return condition.Of(condition.ApprovalsNotEnforced, "branch", branch, "status", status)
	}
	return condition.Condition{}
}

// shardContext returns the context under which a shard posts a status. Those that are about a whole pull request get its name.
func shardContext(context, shard string) string {
	if shard == "" || !slices.Contains([]string{rollUpContext, approvalsContext}, context) {
		return context
	}
	return context + "@" + shard
}
