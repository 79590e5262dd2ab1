package review

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
)

// approvalsContext is the context of the commit status that says whether a pull request has its approvals. Nothing checks
// approvals after the merge, so the branch must require this status.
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
func CheckEnforcement(ctx context.Context, h host.Host, branch, shard string) condition.Condition {
	if !host.HasPullRequests(h) {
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
