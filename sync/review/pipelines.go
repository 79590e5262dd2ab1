package review

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
)

// A pipelineFollower keeps the statuses of each GitLab merge request in the pipeline that decides about its merge. Its author can
// replace that pipeline at any time by running a new one, which has none of the statuses. It is not safe for concurrent use.
type pipelineFollower struct {
	find host.PipelineFinder
	// post must drop duplicates.
	post func(context.Context, commitstatus.Status)

	wanted map[string]statusesByContext // by commit
	checks map[int]pipelineCheck        // by the number of the merge request
}

type statusesByContext map[string]commitstatus.Status

// A pipelineCheck is the last search for the pipeline of a merge request.
type pipelineCheck struct {
	// head and updated are those of the merge request at that time.
	head    string
	updated time.Time

	// pipeline is the last one that was found for head, even if err is set. posted is what it was given.
	pipeline commitstatus.Pipeline
	posted   statusesByContext
	err      error
}

// isDue reports whether the pipeline must be searched for again.
func (c pipelineCheck) isDue(pr host.PullRequest, wanted statusesByContext) bool {
	if len(wanted) == 0 {
		return false
	}

	hasChanged := c.head != pr.Head || !c.updated.Equal(pr.Updated) || !maps.Equal(c.posted, wanted)
	if hasChanged || c.err != nil {
		return true
	}

	// The list of merge requests does not show a new pipeline. One that lacks only successes allows nothing that it should not, so
	// only a merge request that is held back is worth a request at each poll.
	for _, status := range wanted {
		if status.State != commitstatus.Success {
			return true
		}
	}
	return false
}

// setStatuses posts statuses to the pipeline of each open merge request that has their commit as its head.
func (f *pipelineFollower) setStatuses(ctx context.Context, statuses []commitstatus.Status, open map[int]host.PullRequest) {
	commits := map[string]bool{}
	for _, status := range statuses {
		if f.wanted[status.Commit] == nil {
			f.wanted[status.Commit] = statusesByContext{}
		}
		f.wanted[status.Commit][status.Context] = status
		commits[status.Commit] = true
	}

	for _, pr := range open {
		if commits[pr.Head] {
			f.followPipeline(ctx, pr)
		}
	}
}

// followPipelines gives each new pipeline the statuses of its merge request.
func (f *pipelineFollower) followPipelines(ctx context.Context, open map[int]host.PullRequest) {
	for _, pr := range open {
		f.followPipeline(ctx, pr)
	}
}

func (f *pipelineFollower) followPipeline(ctx context.Context, pr host.PullRequest) {
	wanted := f.wanted[pr.Head]
	last := f.checks[pr.Number]
	if !last.isDue(pr, wanted) {
		return
	}

	// If the search fails, the last known pipeline is still updated, so that it keeps no success that has ceased to be true.
	pipeline, err := f.find(ctx, pr)
	if err != nil && last.head == pr.Head {
		pipeline = last.pipeline
	}
	f.checks[pr.Number] = pipelineCheck{
		head:     pr.Head,
		updated:  pr.Updated,
		pipeline: pipeline,
		posted:   maps.Clone(wanted),
		err:      err,
	}
	if pipeline == (commitstatus.Pipeline{}) {
		return
	}

	// Successes go last, or a pipeline without other jobs would succeed in between.
	worstFirst := func(a, b commitstatus.Status) int {
		return cmp.Or(cmp.Compare(severity(b.State), severity(a.State)), cmp.Compare(a.Context, b.Context))
	}
	for _, status := range slices.SortedFunc(maps.Values(wanted), worstFirst) {
		status.Pipeline = pipeline
		f.post(ctx, status)
	}
}

// keepOnly forgets all commits but the given heads.
func (f *pipelineFollower) keepOnly(heads map[string]bool) {
	maps.DeleteFunc(f.wanted, func(commit string, _ statusesByContext) bool { return !heads[commit] })
	maps.DeleteFunc(f.checks, func(_ int, check pipelineCheck) bool { return !heads[check.head] })
}
