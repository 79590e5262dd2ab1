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
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/rules"
)

// approvalsContext is the context of the commit status that says whether a pull request has its approvals. A branch that
// requires it gets no merge that package authorization would have to hold.
const approvalsContext = "quorate/approvals"

// showAndJudge writes the plan comment, and returns the verdict on the pull request. The error says that the comment could not be
// written. There is a verdict all the same, in which approvals count only for what an earlier comment has shown.
func (s *Service) showAndJudge(ctx context.Context, res reviewResult) (_ verdict, commentErr error) {
	// A plan that fails for a moment leaves the record as it is, and so voids no approval.
	if why := res.unknownRisk(); why.IsSet() {
		return verdict{state: commitstatus.Pending, why: why}, s.updateComment(ctx, res)
	}

	// The reviews are read first, so that an approval of the new comment is never taken for an older one.
	var reviews []host.Review
	var reviewsErr error
	subjects := res.subjects()
	if len(subjects) > 0 {
		reviews, reviewsErr = s.cfg.Host.Reviews(ctx, res.pr.Number)
	}
	commentErr = s.updateComment(ctx, res)

	pull := s.newReviewedPull(res.pr, res.impact.difference, reviews)
	pull.shown = pull.shown.withEdits(res.impact.edits)
	if reviewsErr == nil && commentErr == nil {
		pull.shown = pull.shown.withSubjects(subjects, reviews)
	}

	judged := s.judge(ctx, res, []reviewedPull{pull})
	if reviewsErr != nil && len(judged.reviewed) > 0 {
		judged = unknownVerdict(reviewsErr)
	}

	// Without its record, a success could not be withdrawn when the pull request is closed.
	pull.shown.Approvers = judged.approvers
	if err := s.cfg.Shown.save(res.pr.Number, pull.shown); err != nil && res.impact.baseRules.HasApprovals() {
		judged = unknownVerdict(err)
	}
	return judged, commentErr
}

// postVerdict posts the approvals status. A status belongs to a commit, so a head that several pull requests share gets the
// strictest of their verdicts.
func (s *Service) postVerdict(ctx context.Context, res reviewResult) {
	strictest := res.verdict.orPending()

	res.sharedWith = s.findPullsWithSameHead(res.pr)
	for _, number := range res.sharedWith {
		other := s.currentVerdict(number).orPending()
		if severity(other.state) > severity(strictest.state) {
			strictest.state = other.state
			strictest.why = other.why.Prefix(fmt.Sprintf("#%d has the same commit: ", number))
		}
	}

	if res.impact.baseRules.HasApprovals() {
		strictest.why = strictest.why.Prefix(s.enforcementWarning(ctx))
	}
	s.postStatuses(ctx, commitstatus.Status{
		Commit:      res.pr.Head,
		Context:     approvalsContext,
		State:       strictest.state,
		Description: commitstatus.Describe(strictest.why),
		URL:         res.indexURL,
	})
}

// findPullsWithSameHead returns the sorted numbers of the other open pull requests whose head is that of pr, which may be a merge
// group.
func (s *Service) findPullsWithSameHead(pr host.PullRequest) []int {
	var numbers []int
	for _, other := range s.open {
		if other.Head == pr.Head && other.HeadRef != pr.HeadRef {
			numbers = append(numbers, other.Number)
		}
	}

	slices.Sort(numbers)
	return numbers
}

// currentVerdict returns the verdict on an open pull request, or the zero value if its head or base has moved since.
func (s *Service) currentVerdict(number int) verdict {
	pull := s.pulls[number]
	if pull.hasMoved(s.open[number]) {
		return verdict{}
	}
	return pull.verdict
}

// orPending returns a pending verdict in place of the zero value.
func (v verdict) orPending() verdict {
	if v.state == "" {
		return verdict{state: commitstatus.Pending, why: condition.Of(condition.RiskUnknown)}
	}
	return v
}

// enforcementWarning returns a prefix for the approvals status if the branch is not known to require it.
func (s *Service) enforcementWarning(ctx context.Context) string {
	why := CheckEnforcement(ctx, s.cfg.Host, s.cfg.Branch, s.cfg.Shard)
	if !why.IsSet() {
		return ""
	}

	if why.Is(condition.ApprovalsNotEnforced) {
		return fmt.Sprintf("(%s does not require this status) ", s.cfg.Branch)
	}
	return fmt.Sprintf("(%s may not require this status) ", s.cfg.Branch)
}

// CheckEnforcement returns the zero condition if the branch requires the approvals status of the shard, which may be empty.
// Otherwise the condition says that it does not, or why that is unknown.
func CheckEnforcement(ctx context.Context, gitHost host.StatusHost, branch, shard string) condition.Condition {
	h := host.API(gitHost)
	if h == nil {
		return condition.Of(condition.ApprovalsNeedHost)
	}

	status := scopeContext(approvalsContext, branch, shard)
	required, err := h.RequiresStatus(ctx, branch, status)
	if err != nil {
		return condition.Of(condition.EnforcementUnknown, "branch", branch, "status", status, "why", err)
	}
	if !required {
		return condition.Of(condition.ApprovalsNotEnforced, "branch", branch, "status", status)
	}
	return condition.Condition{}
}

// scopeContext returns the context under which a service posts a status, such as "quorate:dev/approvals@east". Those that a branch
// can require name the branch, unless it is main, and the shard. So no service can post the status of another.
//
// The branch is not a suffix, because a pattern such as quorate/approvals* in the protection of main would match that.
func scopeContext(name, branch, shard string) string {
	if name != rollUpContext && name != approvalsContext {
		return name
	}

	if branch != "main" {
		name = strings.Replace(name, "/", ":"+branch+"/", 1)
	}
	if shard != "" {
		name += "@" + shard
	}
	return name
}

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

	approvers, err := findApprovers(ctx, s.cfg.Host, pulls)
	if err != nil {
		return unknownVerdict(err)
	}
	unreadable, err := addTeams(ctx, s.cfg.Host, approvers, rules.Teams(required))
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
func findApprovers(ctx context.Context, gitHost host.Host, pulls []reviewedPull) ([]rules.Approver, error) {
	byName := map[string]rules.Approver{}
	for _, pull := range pulls {
		for _, review := range pull.reviews {
			if !review.Approved {
				continue
			}

			objection, err := host.CheckApproval(ctx, gitHost, pull.pr, pull.shown.carryToHead(review))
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
func addTeams(ctx context.Context, gitHost host.Host, approvers []rules.Approver, teams []string) (map[string]error, error) {
	unreadable := map[string]error{}
	for _, team := range teams {
		members, err := gitHost.TeamMembers(ctx, team)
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
		if res.impact.baseline[c.name].IsUnknown {
			p.Unknown = append(p.Unknown, c.name)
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
