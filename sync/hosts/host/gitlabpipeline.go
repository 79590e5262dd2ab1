package host

import (
	"context"
	"fmt"
	"slices"

	gitlab "gitlab.com/gitlab-org/api/client-go/v2"

	"github.com/quorate/quorate/sync/hosts/commitstatus"
)

// A PipelineFinder returns the pipeline that decides whether the head of a merge request may be merged. It fails if the merge
// request has another head by now.
type PipelineFinder func(ctx context.Context, pr PullRequest) (commitstatus.Pipeline, error)

// NewPipelineFinder returns nil unless h is GitLab. On the other hosts, the statuses of a commit decide.
func NewPipelineFinder(h Host) PipelineFinder {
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
	if pipeline.Ref != fmt.Sprintf("refs/merge-requests/%d/merge", mr.IID) {
		return pipeline.SHA == mr.SHA, nil
	}

	// This is a merged results pipeline. Only the parents of its commit tell which head it is for.
	merge, _, err := h.client.Commits.GetCommit(h.path, pipeline.SHA, nil, gitlab.WithContext(ctx))
	if err != nil {
		return false, err
	}
	return merge != nil && slices.Contains(merge.ParentIDs, mr.SHA), nil
}
