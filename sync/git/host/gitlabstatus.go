package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	gitlab "gitlab.com/gitlab-org/api/client-go/v2"

	"github.com/quorate/quorate/sync/git/commitstatus"
)

// GitLab makes each status a job of the pipeline that it names, or else of the newest one of its commit and ref, or of a new one:
// https://docs.gitlab.com/ci/ci_cd_for_external_repos/external_commit_statuses/
const (
	// gitLabStatusRef is not a branch, so its pipeline has none of the project's jobs. Otherwise Quorate's pending or failed
	// statuses would delay or fail the project's own pipeline.
	gitLabStatusRef = "quorate/status"
	// minPendingAge limits how often a pending job is replaced, because a pipeline takes only so many jobs.
	minPendingAge = time.Minute
	// maxPipelines bounds the pipelines of one commit that are searched for a status.
	maxPipelines = 1000
)

// gitLabStates maps states to GitLab's, which do not distinguish Error from Failure.
var gitLabStates = map[commitstatus.State]gitlab.BuildStateValue{
	commitstatus.Pending: gitlab.Pending,
	commitstatus.Success: gitlab.Success,
	commitstatus.Failure: gitlab.Failed,
	commitstatus.Error:   gitlab.Failed,
}

// postStatus replaces the status of a commit in a context. A status that names no pipeline goes to that of gitLabStatusRef. If
// GitLab does not know the commit or the pipeline, the error is ErrRejected.
func (h *gitLab) postStatus(ctx context.Context, status commitstatus.Status) error {
	status.Commit = cmp.Or(status.Pipeline.Commit, status.Commit)
	status.Pipeline.Ref = cmp.Or(status.Pipeline.Ref, gitLabStatusRef)
	err := h.replaceStatus(ctx, status)

	// A project that is hidden from the token is not found either, but an operator can change that.
	if failure, ok := errors.AsType[*Error](err); ok && errors.Is(failure, ErrNotFound) {
		missing := strings.ToLower(failure.Detail)
		if strings.Contains(missing, "commit") || strings.Contains(missing, "pipeline") {
			failure.Class = ErrRejected
		}
	}
	return err
}

// replaceStatus posts a status, and finishes the pending jobs that earlier statuses of its context have left.
func (h *gitLab) replaceStatus(ctx context.Context, status commitstatus.Status) error {
	pending, err := h.listPendingJobs(ctx, status)
	if err != nil {
		return err
	}
	if status.State == commitstatus.Pending {
		own := slices.DeleteFunc(pending, func(job *gitlab.CommitStatus) bool { return !isInPipeline(job, status.Pipeline) })
		return h.replacePendingJobs(ctx, status, own)
	}

	job, err := h.setStatus(ctx, status)
	if err != nil {
		return err
	}
	if job == nil {
		return nil
	}

	// If a pipeline has started since the status became pending, the older pipeline would wait for ever.
	older := slices.DeleteFunc(pending, func(other *gitlab.CommitStatus) bool { return other.PipelineID == job.PipelineID })
	return h.finishJobs(ctx, status, older, gitLabStates[status.State])
}

func isInPipeline(job *gitlab.CommitStatus, pipeline commitstatus.Pipeline) bool {
	if pipeline.ID == 0 {
		return job.Ref == pipeline.Ref
	}
	return job.PipelineID == pipeline.ID
}

// replacePendingJobs changes the text of a pending status. GitLab takes a text only with a change of state, so the job is
// canceled and added again. A skipped job would let the pipeline succeed in between.
func (h *gitLab) replacePendingJobs(ctx context.Context, status commitstatus.Status, pending []*gitlab.CommitStatus) error {
	for _, job := range pending {
		if job.Description == status.Description && job.TargetURL == status.URL {
			return nil
		}
		if job.CreatedAt != nil && time.Since(*job.CreatedAt) < minPendingAge {
			return &Error{Class: commitstatus.ErrTooSoon}
		}
	}

	if err := h.finishJobs(ctx, status, pending, gitlab.Canceled); err != nil {
		return err
	}
	_, err := h.setStatus(ctx, status)
	return err
}

func (h *gitLab) listStatuses(ctx context.Context, commit string, page int) ([]shownStatus, int, error) {
	opts := &gitlab.GetCommitStatusesOptions{ListOptions: gitLabOptions(page)}
	items, resp, err := h.client.Commits.GetCommitStatuses(h.path, commit, opts, gitlab.WithContext(withLenientList[gitlab.CommitStatus](ctx)))
	if err != nil {
		return nil, 0, err
	}

	convert := func(job *gitlab.CommitStatus) shownStatus {
		state := commitstatus.State(job.Status)
		if job.Status == string(gitlab.Failed) {
			state = commitstatus.Failure
		}
		return shownStatus{id: job.ID, context: job.Name, state: state}
	}
	return convertAll(items, convert), nextGitLabPage(resp, page, len(items)), nil
}

// listPendingJobs returns the pending jobs for the commit and context of a status. Each pipeline has at most one.
func (h *gitLab) listPendingJobs(ctx context.Context, status commitstatus.Status) ([]*gitlab.CommitStatus, error) {
	ctx = withLenientList[gitlab.CommitStatus](ctx)
	jobs, err := readAllPages(maxPipelines, func(page int) ([]*gitlab.CommitStatus, int, error) {
		opts := &gitlab.GetCommitStatusesOptions{Name: &status.Context, ListOptions: gitLabOptions(page)}
		items, resp, err := h.client.Commits.GetCommitStatuses(h.path, status.Commit, opts, gitlab.WithContext(ctx))
		if err != nil {
			return nil, 0, err
		}
		return withoutNils(items), nextGitLabPage(resp, page, len(items)), nil
	})
	if err != nil {
		return nil, err
	}

	isOther := func(job *gitlab.CommitStatus) bool {
		return job.Name != status.Context || job.Status != string(gitlab.Pending)
	}
	return slices.DeleteFunc(jobs, isOther), nil
}

// finishJobs sets each job to a final state. It skips pipelines that have been archived or deleted.
func (h *gitLab) finishJobs(
	ctx context.Context, status commitstatus.Status, jobs []*gitlab.CommitStatus, state gitlab.BuildStateValue,
) error {
	for _, job := range jobs {
		opts := newStatusOptions(status)
		opts.State = state
		opts.Ref = &job.Ref
		opts.PipelineID = &job.PipelineID

		_, _, err := h.client.Commits.SetCommitStatus(h.path, status.Commit, opts, gitlab.WithContext(ctx))
		if errors.Is(err, ErrNotFound) || errors.Is(err, ErrRefused) {
			continue
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// setStatus creates or updates the job for a status. It always names a ref, or GitLab would choose any branch that has the commit.
func (h *gitLab) setStatus(ctx context.Context, status commitstatus.Status) (*gitlab.CommitStatus, error) {
	opts := newStatusOptions(status)
	opts.Ref = &status.Pipeline.Ref
	if status.Pipeline.ID != 0 {
		opts.PipelineID = &status.Pipeline.ID
	}

	job, _, err := h.client.Commits.SetCommitStatus(h.path, status.Commit, opts, gitlab.WithContext(ctx))
	return job, err
}

func newStatusOptions(status commitstatus.Status) *gitlab.SetCommitStatusOptions {
	opts := &gitlab.SetCommitStatusOptions{State: gitLabStates[status.State], Name: &status.Context, Description: &status.Description}
	if status.URL != "" {
		opts.TargetURL = &status.URL
	}
	return opts
}

// A PipelineFinder returns the pipeline that decides whether the head of a merge request may be merged. It fails if the merge
// request has another head by now.
type PipelineFinder func(ctx context.Context, pr PullRequest) (commitstatus.Pipeline, error)

// NewPipelineFinder returns nil unless h is GitLab. On the other hosts, the statuses of a commit decide.
func NewPipelineFinder(h StatusHost) PipelineFinder {
	repo, _ := h.(hostedRepo)
	client, isGitLab := repo.forge.(*gitLab)
	if !isGitLab {
		return nil
	}

	return func(ctx context.Context, pr PullRequest) (commitstatus.Pipeline, error) {
		pipeline, err := client.findPipeline(ctx, pr)
		return pipeline, repo.wrapError(ctx, "find the pipeline of "+repo.describePullRequest(pr.Number), err)
	}
}

// findPipeline follows MergeRequest#diff_head_pipeline in GitLab's source, which "Pipelines must succeed" checks.
func (h *gitLab) findPipeline(ctx context.Context, pr PullRequest) (commitstatus.Pipeline, error) {
	mr, _, err := h.client.MergeRequests.GetMergeRequest(h.path, int64(pr.Number), nil, gitlab.WithContext(ctx))
	if err != nil {
		return commitstatus.Pipeline{}, err
	}
	if mr == nil || mr.SHA != pr.Head {
		return commitstatus.Pipeline{}, &Error{Class: ErrNotFound, Detail: fmt.Sprintf("its head is no longer %.12s", pr.Head)}
	}

	canJoin, err := h.canJoinHeadPipeline(ctx, mr)
	if err != nil {
		return commitstatus.Pipeline{}, err
	}
	if canJoin {
		head := mr.HeadPipeline
		return commitstatus.Pipeline{MergeRequest: pr.Number, ID: head.ID, Ref: head.Ref, Commit: head.SHA}, nil
	}

	// In this project, the name of a fork's branch means another branch, such as main.
	if pr.Fork {
		return commitstatus.Pipeline{MergeRequest: pr.Number}, nil
	}
	return commitstatus.Pipeline{MergeRequest: pr.Number, Ref: mr.SourceBranch}, nil
}

// canJoinHeadPipeline reports whether a merge request has a pipeline in this project for its present head. After a push, GitLab
// keeps naming the previous head's pipeline until there is a new one.
func (h *gitLab) canJoinHeadPipeline(ctx context.Context, mr *gitlab.MergeRequest) (bool, error) {
	pipeline := mr.HeadPipeline
	if pipeline == nil {
		return false, nil
	}

	isFork := mr.SourceProjectID != mr.TargetProjectID
	if isFork && pipeline.ProjectID != mr.TargetProjectID {
		return false, nil
	}
	refs := fmt.Sprintf("refs/merge-requests/%d/", mr.IID)
	if pipeline.Ref != refs+"merge" && pipeline.Ref != refs+"train" {
		return pipeline.SHA == mr.SHA, nil
	}

	// This is the pipeline of merged results or of a merge train. Only the parents of its commit tell which head it is for.
	merge, _, err := h.client.Commits.GetCommit(h.path, pipeline.SHA, nil, gitlab.WithContext(ctx))
	if err != nil {
		return false, err
	}
	return merge != nil && slices.Contains(merge.ParentIDs, mr.SHA), nil
}
