package host_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
)

func TestFindPipeline(t *testing.T) {
	for _, tc := range []struct {
		name         string
		fork         bool
		headPipeline string
		want         commitstatus.Pipeline
	}{
		{
			name:         "without a pipeline, one is created for the source branch",
			headPipeline: `null`,
			want:         commitstatus.Pipeline{MergeRequest: 7, Ref: "topic"},
		},
		{
			name:         "the pipeline of the head is joined",
			headPipeline: `{"id": 3, "sha": "TIP", "ref": "topic"}`,
			want:         commitstatus.Pipeline{MergeRequest: 7, ID: 3, Ref: "topic", Commit: forgeTip},
		},
		{
			name:         "the pipeline of an earlier head is left alone",
			headPipeline: `{"id": 3, "sha": "old", "ref": "topic"}`,
			want:         commitstatus.Pipeline{MergeRequest: 7, Ref: "topic"},
		},
		{
			name:         "a merged results pipeline is joined on its own commit",
			headPipeline: `{"id": 3, "sha": "merge", "ref": "refs/merge-requests/7/merge"}`,
			want:         commitstatus.Pipeline{MergeRequest: 7, ID: 3, Ref: "refs/merge-requests/7/merge", Commit: "merge"},
		},
		{
			name:         "the merged results pipeline of an earlier head is left alone",
			headPipeline: `{"id": 3, "sha": "stale", "ref": "refs/merge-requests/7/merge"}`,
			want:         commitstatus.Pipeline{MergeRequest: 7, Ref: "topic"},
		},
		{
			name:         "the pipeline of a merge train is joined on its own commit",
			headPipeline: `{"id": 3, "sha": "merge", "ref": "refs/merge-requests/7/train"}`,
			want:         commitstatus.Pipeline{MergeRequest: 7, ID: 3, Ref: "refs/merge-requests/7/train", Commit: "merge"},
		},
		{
			name:         "the merge train of an earlier head is left alone",
			headPipeline: `{"id": 3, "sha": "stale", "ref": "refs/merge-requests/7/train"}`,
			want:         commitstatus.Pipeline{MergeRequest: 7, Ref: "topic"},
		},
		{
			name:         "neither the pipeline in a fork nor the name of its branch is used",
			fork:         true,
			headPipeline: `{"id": 3, "sha": "TIP", "ref": "topic", "project_id": 6}`,
			want:         commitstatus.Pipeline{MergeRequest: 7},
		},
		{
			name:         "a pipeline that runs for a fork in this project is joined",
			fork:         true,
			headPipeline: `{"id": 3, "sha": "TIP", "ref": "refs/merge-requests/7/head", "project_id": 5}`,
			want:         commitstatus.Pipeline{MergeRequest: 7, ID: 3, Ref: "refs/merge-requests/7/head", Commit: forgeTip},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			source := 5
			if tc.fork {
				source = 6
			}
			api := cannedAPI{
				"/commits/merge": `{"parent_ids": ["base", "TIP"]}`,
				"/commits/stale": `{"parent_ids": ["base", "old"]}`,
				"/merge_requests/7": fmt.Sprintf(`{"iid": 7, "sha": "TIP", "source_branch": "topic",
					"source_project_id": %d, "target_project_id": 5, "head_pipeline": %s}`, source, tc.headPipeline),
			}

			find := host.NewPipelineFinder(api.open(t, host.GitLab))
			got, err := find(t.Context(), host.PullRequest{Number: 7, Head: forgeTip, Fork: tc.fork})
			if err != nil {
				t.Fatal(err)
			}
			if got != tc.want {
				t.Errorf("found %+v, want %+v", got, tc.want)
			}
		})
	}
}

func TestAnOldHeadDoesNotGetThePipelineOfTheNewOne(t *testing.T) {
	api := cannedAPI{"/merge_requests/7": `{"iid": 7, "sha": "new", "head_pipeline": {"id": 3, "sha": "new"}}`}
	find := host.NewPipelineFinder(api.open(t, host.GitLab))

	if got, err := find(t.Context(), host.PullRequest{Number: 7, Head: forgeTip}); err == nil {
		t.Errorf("found %+v, want an error", got)
	}
}

func TestGitLabPostsToThePipelineThatAStatusNames(t *testing.T) {
	for _, tc := range []struct {
		name     string
		head     string
		pipeline commitstatus.Pipeline
		wantID   int
		wantRef  string
	}{
		{
			name:    "a status without a pipeline stays out of the project's own",
			head:    forgeTip,
			wantID:  4,
			wantRef: "quorate/status",
		},
		{
			name:     "a pipeline is created for the source branch, although others have the commit",
			head:     forgeTip,
			pipeline: commitstatus.Pipeline{MergeRequest: 7, Ref: "size"},
			wantID:   4,
			wantRef:  "size",
		},
		{
			name:     "a pipeline gets its job, although a newer one has it already",
			head:     forgeTip,
			pipeline: commitstatus.Pipeline{MergeRequest: 7, ID: 2, Ref: "topic", Commit: forgeTip},
			wantID:   2,
			wantRef:  "topic",
		},
		{
			name:     "the status of a head goes to the commit that its pipeline runs on",
			head:     strings.Repeat("b", 40),
			pipeline: commitstatus.Pipeline{MergeRequest: 7, ID: 2, Ref: "topic", Commit: forgeTip},
			wantID:   2,
			wantRef:  "topic",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			g := newFakeGitLab(t)
			h := g.open(t)
			for _, ref := range []string{"main", "topic", "topic"} {
				g.startPipeline(forgeTip, ref)
			}
			s := newStatus(t, g, commitstatus.Pending, "needs an approval")
			s.Pipeline = commitstatus.Pipeline{ID: 3, Ref: "topic"}
			post(t, h, s)

			s.Commit = tc.head
			s.Pipeline = tc.pipeline
			post(t, h, s)

			if len(g.pipelines) < tc.wantID {
				t.Fatal("no pipeline was created")
			}
			if got := g.pipelines[tc.wantID-1].jobs[s.Context]; got.Ref != tc.wantRef {
				t.Errorf("pipeline %d has the job %+v, want one for %s", tc.wantID, got, tc.wantRef)
			}
		})
	}
}

func TestGitLabGivesUpOnADeletedPipeline(t *testing.T) {
	g := newFakeGitLab(t)
	s := newStatus(t, g, commitstatus.Success, "approved")
	s.Pipeline = commitstatus.Pipeline{ID: 9, Ref: "topic"}

	if err := g.open(t).Post(t.Context(), s); !errors.Is(err, commitstatus.ErrRejected) {
		t.Errorf("Post() = %v, want ErrRejected", err)
	}
}
