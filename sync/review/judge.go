package review

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/rules"
)

// permissionsMaxAge is how long a verdict relies on the roles and teams of the reviewers. No event announces their change.
const permissionsMaxAge = 10 * time.Minute

// A verdict says whether a commit has its approvals. The zero value means that the commit has not been judged.
type verdict struct {
	state commitstatus.State
	why   condition.Condition
	// approvers are those who count. It is nil if no approval is needed.
	approvers []string
	// unapproved describes what lacks approvals, such as "a rolling change in prod".
	unapproved string
	// err is why the Git host could not tell. The verdict must then be retried.
	err error
	// reviewed are the pull requests whose reviews can change the verdict, and at is when it was made.
	reviewed []reviewedPull
	at       time.Time
}

// A reviewedPull is a pull request with the latest review of each user.
type reviewedPull struct {
	pr      host.PullRequest
	reviews []host.Review
	// shown is what the reviewers could see.
	shown shownPlan
}

// newReviewedPull adds what was shown to the reviews of a pull request. difference is the digest of what its merge changes.
func (s *Service) newReviewedPull(pr host.PullRequest, difference string, reviews []host.Review) reviewedPull {
	return reviewedPull{pr: pr, reviews: reviews, shown: s.cfg.Shown.find(pr.Number).carryOver(pr, difference)}
}

// unknownVerdict returns the verdict for a commit whose approvals could not be read.
func unknownVerdict(err error) verdict {
	return verdict{
		state: commitstatus.Error,
		why:   condition.Of(condition.ApprovalsUnknown, "why", err),
		err:   err,
	}
}

// judge decides whether a plan has the approvals that the rules of the base branch ask for. pulls are the pull requests that the
// planned commit merges: one, or several in a merge queue.
func (s *Service) judge(ctx context.Context, res reviewResult, pulls []reviewedPull) verdict {
	if why := res.unknownRisk(); why.IsSet() {
		return verdict{state: commitstatus.Pending, why: why}
	}

	required := res.needs()
	if len(required) == 0 {
		return verdict{state: commitstatus.Success, why: noCondition("no approval is needed")}
	}

	approvers, err := s.findApprovers(ctx, pulls)
	if err != nil {
		return unknownVerdict(err)
	}
	unreadable, err := s.addTeams(ctx, approvers, rules.Teams(required))
	if err != nil {
		return unknownVerdict(err)
	}

	result := checkRequirements(required, approvers, unreadable)
	result.approvers = required.ListCounted(approvers)
	result.reviewed = pulls
	result.at = time.Now()
	return result
}

// checkRequirements returns the verdict on what the approvers have left unmet, or a success. unreadable has the error of each team
// that the Git host does not show. Such a team is no obstacle if other reviewers meet the requirement.
func checkRequirements(required rules.Needs, approvers []rules.Approver, unreadable map[string]error) verdict {
	unmet := required.Unmet(approvers)
	for _, team := range rules.Teams(unmet) {
		if err := unreadable[team]; err != nil {
			return verdict{
				state: commitstatus.Error,
				why:   condition.Of(condition.TeamHidden, "team", team),
				err:   err,
			}
		}
	}

	if len(unmet) > 0 {
		return verdict{
			state:      commitstatus.Pending,
			why:        unmet.Check(approvers),
			unapproved: unmet[0].Description,
		}
	}

	return verdict{state: commitstatus.Success, why: noCondition("approved by " + strings.Join(required.ListCounted(approvers), ", "))}
}

// findApprovers returns the users who have approved any of the pull requests, sorted by name.
func (s *Service) findApprovers(ctx context.Context, pulls []reviewedPull) ([]rules.Approver, error) {
	byName := map[string]rules.Approver{}
	for _, pull := range pulls {
		for _, review := range pull.reviews {
			if !review.Approved {
				continue
			}

			objection, err := host.CheckApproval(ctx, s.cfg.Host, pull.pr, pull.shown.carryToHead(review))
			if err != nil {
				return nil, fmt.Errorf("find who approved #%d: %w", pull.pr.Number, err)
			}

			// In a merge queue, the author of one pull request can be a reviewer of another.
			approver, isKnown := byName[review.Author]
			if objection == "" {
				approver = rules.Approver{Name: review.Author, Saw: append(approver.Saw, pull.shown.seenBy(review)...)}
			} else if !isKnown {
				approver = rules.Approver{Name: review.Author, Objection: objection}
			}
			byName[review.Author] = approver
		}
	}

	return slices.SortedFunc(maps.Values(byName), func(a, b rules.Approver) int { return strings.Compare(a.Name, b.Name) }), nil
}

// addTeams gives each approver those of the teams that they are in. It returns the error of each team that the Git host does not
// know or does not show.
func (s *Service) addTeams(ctx context.Context, approvers []rules.Approver, teams []string) (map[string]error, error) {
	unreadable := map[string]error{}
	for _, team := range teams {
		members, err := s.cfg.Host.TeamMembers(ctx, team)
		if errors.Is(err, host.ErrRefused) || errors.Is(err, host.ErrNotFound) {
			unreadable[team] = err
			continue
		}
		if err != nil {
			return nil, err
		}

		for i, approver := range approvers {
			if slices.Contains(members, approver.Name) {
				approvers[i].Teams = append(approver.Teams, team)
			}
		}
	}
	return unreadable, nil
}

// isOutdated reports whether a verdict may no longer hold. It reads the reviews, because the hosts do not update a pull request's
// timestamp for every review that is submitted, dismissed or deleted.
func (s *Service) isOutdated(ctx context.Context, v verdict) bool {
	return slices.ContainsFunc(v.reviewed, func(pull reviewedPull) bool {
		if _, isOpen := s.open[pull.pr.Number]; !isOpen {
			return false
		}

		permissionsMayHaveChanged := time.Since(v.at) >= permissionsMaxAge
		if len(pull.reviews) > 0 && permissionsMayHaveChanged {
			return true
		}

		reviews, err := s.cfg.Host.Reviews(ctx, pull.pr.Number)
		if err != nil {
			return true // judging it again reports the error
		}
		return !slices.EqualFunc(reviews, pull.reviews, host.Review.Equal)
	})
}

// unknownRisk returns why the approvals that the pull request needs cannot be determined, or the zero condition if they can.
func (res reviewResult) unknownRisk() condition.Condition {
	if res.impact.baseRulesInvalid {
		return condition.Of(condition.BaseRulesInvalid, "branch", res.pr.Base)
	}

	// Once invalid rules are merged, every pull request is blocked, even if none needed an approval before.
	needsPlan := res.impact.baseRules.HasApprovals() || res.impact.rulesChanged
	planState, _ := res.rollUpStatus()
	if needsPlan && planState != commitstatus.Success {
		return condition.Of(condition.RiskUnknown)
	}
	return condition.Condition{}
}

// needs returns the approvals that the pull request needs. It is complete only if [reviewResult.unknownRisk] is zero.
func (res reviewResult) needs() rules.Needs {
	return res.impact.baseRules.RequiredApprovals(res.proposal())
}

// subjects returns what reviewers can approve in the plan. There is nothing if the rules ask for no approvals.
func (res reviewResult) subjects() []rules.Subject {
	if !res.impact.baseRules.HasApprovals() {
		return nil
	}
	return res.impact.baseRules.Subjects(res.proposal())
}

// proposal describes the pull request for the rules. A removed cluster is left out: its plan succeeds only after its deletion,
// which needed approvals of its own.
func (res reviewResult) proposal() rules.Proposal {
	p := rules.Proposal{
		ChangesRules: res.impact.rulesChanged,
		Manifests:    res.impact.baseManifests,
	}

	for _, c := range res.impact.changes {
		if c.removed {
			continue
		}
		p.Changes = append(p.Changes, rules.ClusterChange{
			Cluster: c.name,
			Path:    c.want.File,
			Risks:   res.plans[c.name].risks,
			Targets: res.plans[c.name].targets,
		})
	}
	return p
}
