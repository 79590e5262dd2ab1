package review

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
)

// reportPull writes the plan comment, and posts the commit statuses.
func (s *Service) reportPull(ctx context.Context, result reviewResult) error {
	var showErr error
	result.verdict, showErr = s.showAndJudge(ctx, result)
	if showErr == nil {
		result.shownStarts = result.outlineStarts()
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}

	s.postVerdict(ctx, result)
	s.postStatuses(ctx, result.commitStatuses()...)

	if showErr != nil {
		return fmt.Errorf("show the plan: %w", showErr)
	}
	if err := result.verdict.err; err != nil {
		return fmt.Errorf("check the approvals: %w", err)
	}
	return nil
}

// updateComment creates or updates the plan comment. A pull request that has never changed a cluster gets no comment.
func (s *Service) updateComment(ctx context.Context, result reviewResult) error {
	body := result.renderComment()
	if body == result.lastComment || result.impact.alreadyMerged {
		return nil
	}

	// The pull request may have been merged while this plan was made. What was reviewed stays.
	_, isOpen := s.open[result.pr.Number]
	if !isOpen && strings.Contains(result.lastComment, headMark(result.pr.Head)) {
		return nil
	}

	hasNothingToShow := result.impact.isEmpty() && !result.refused.IsSet()
	if hasNothingToShow && result.lastComment == "" {
		// An earlier process may have written a comment, which must not keep showing an old plan.
		ownComments, err := s.cfg.Host.StickyComments(ctx, result.pr.Number)
		if err != nil {
			return err
		}
		if _, hasComment := ownComments[commentName]; !hasComment {
			return nil
		}
	}

	comment := host.StickyComment{Name: commentName, Body: body, FullTextURL: result.indexURL}
	if err := s.cfg.Host.UpsertComment(ctx, result.pr.Number, comment); err != nil {
		return err
	}
	result.lastComment = body
	return nil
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
	if err := s.cfg.Poster.Post(ctx, status); err != nil {
		s.cfg.Log.Warn("status not posted yet", "context", status.Context, "commit", status.Commit, "error", err)
	}
}
