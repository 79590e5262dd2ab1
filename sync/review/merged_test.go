package review

import (
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/report/rollouts"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/statetest"
)

// commentHost is a Git host that records the comments that the service writes.
type commentHost struct {
	host.Host
	written []string
}

func (h *commentHost) StickyComments(context.Context, int) (map[string]host.Comment, error) {
	body := "### the reviewed plan\n"
	if len(h.written) > 0 {
		body = h.written[len(h.written)-1]
	}
	return map[string]host.Comment{commentName: {Body: "<!-- quorate:plan -->\n" + body}}, nil
}

func (h *commentHost) UpsertComment(_ context.Context, _ int, c host.StickyComment) error {
	h.written = append(h.written, c.Body)
	return nil
}

// serviceWithRollouts returns a Service whose rollout tracker has the given records.
func serviceWithRollouts(t *testing.T, h host.Host, records ...rollouts.Record) *progressCommenter {
	t.Helper()
	doc, log := statetest.Document(t, filepath.Join(t.TempDir(), "rollouts.json")), slog.New(slog.DiscardHandler)
	if err := doc.Save(map[string][]rollouts.Record{"a.example.com": records}); err != nil {
		t.Fatal(err)
	}
	tracker := rollouts.Open(doc, log, func(string, []rollouts.Record) {})
	cfg := Config{Host: h, Log: log, Rollouts: knownOrigins{tracker}, Board: hostileBoard{}}
	return &progressCommenter{written: map[int]mergedComment{}, cfg: cfg}
}

// knownOrigins has records whose pull requests are all known.
type knownOrigins struct{ *rollouts.Tracker }

func (knownOrigins) FindPullRequests(context.Context, rollouts.Record) {}

// hostileBoard says that each cluster is paused, for a reason that has markup.
type hostileBoard struct{}

func (hostileBoard) Status(cluster string) status.Status {
	why := condition.Of(condition.Paused, "cluster", cluster, "why", "<img src=x> @all [a](https://evil.example)\n# title")
	return status.Status{Name: cluster, Health: health.Report{State: health.Healthy}, Sync: status.Paused, Conditions: []condition.Condition{why}}
}

func TestTheResultWaitsForAReviewThatWouldOverwriteIt(t *testing.T) {
	h := &commentHost{}
	record := rollouts.Record{ID: "1", Cluster: "a.example.com", State: rollouts.Succeeded, Ended: time.Now()}
	record.Commits = []changelog.Commit{{Hash: "a", PullRequest: changelog.PullRequest{Number: 7}}}
	record.Published.Origin = true
	s := serviceWithRollouts(t, h, record)

	s.followMerged(t.Context(), func(int) bool { return true })
	if len(h.written) != 0 {
		t.Fatalf("the comment was written during the review: %q", h.written)
	}

	s.followMerged(t.Context(), func(int) bool { return false })
	if len(h.written) != 1 {
		t.Fatalf("the comment was written %d times after the review, want once", len(h.written))
	}
}

func TestTheCommentKeepsThePlanAndAddsTheStatusAndThenTheResult(t *testing.T) {
	h := &commentHost{}
	record := rollouts.Record{ID: "1", Cluster: "a.example.com", State: rollouts.InProgress}
	record.Commits = []changelog.Commit{{Hash: "a", PullRequest: changelog.PullRequest{Number: 7}}}
	record.Published.Origin = true
	s := serviceWithRollouts(t, h, record)

	for range 3 {
		s.followMerged(t.Context(), func(int) bool { return false })
	}
	s.cfg.Rollouts.Modify(record, func(r *rollouts.Record) { r.State, r.Ended = rollouts.Succeeded, time.Now() })
	for range 3 {
		clear(s.written) // as after a restart
		s.followMerged(t.Context(), func(int) bool { return false })
	}

	if len(h.written) != 2 {
		t.Fatalf("the comment was written %d times, want twice: %q", len(h.written), h.written)
	}
	wantContains(t, "during the rollout", h.written[0], "### the reviewed plan", "a.example.com is Healthy and Paused", "next: run quorate resume")
	wantContains(t, "after it", h.written[1], "### the reviewed plan\n"+mergedHeading+"- a.example.com: applied at ")
	for _, markup := range []string{"<img", " @all", " [a](", "\n# "} {
		if strings.Contains(h.written[0], markup) {
			t.Errorf("%q is not escaped:\n%s", markup, h.written[0])
		}
	}
}

func TestWhatBecameOfAMergedPullRequest(t *testing.T) {
	for name, c := range map[string]struct {
		record       rollouts.Record
		supersededBy string
		want         string
	}{
		"a rollout that waits shows the status": {record: rollouts.Record{State: rollouts.Waiting}, want: "is Healthy and Paused"},
		"a halt has its reason and its remedy": {
			record: rollouts.Record{Commit: "6d1e607ed0", State: rollouts.Halted, Ended: time.Now(), Reason: rollouts.Reason{Message: "no node joined", Remedy: "revert"}},
			want:   "no node joined (commit 6d1e607); next: revert",
		},
		"a commit that others overtake does not show their status": {
			record: rollouts.Record{State: rollouts.Continued, Ended: time.Now(), Postponed: []string{"own"}},
			want:   "waits while other commits are applied",
		},
		"a reverted commit is not applied with its rollout": {
			record:       rollouts.Record{State: rollouts.Succeeded, Ended: time.Now()},
			supersededBy: "0123456789ab",
			want:         "superseded by commit 0123456789",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c.record.Commits = []changelog.Commit{{Hash: "own", SupersededBy: c.supersededBy, PullRequest: changelog.PullRequest{Number: 7}}}

			wantContains(t, "the line", serviceWithRollouts(t, &commentHost{}).describeCluster(c.record, 7), c.want)
		})
	}
}

func TestAClusterStaysInTheCommentAfterItsRecordIsDropped(t *testing.T) {
	merged := rollouts.CommitRange{Commits: []changelog.Commit{{Hash: "a", PullRequest: changelog.PullRequest{Number: 7}}}}
	staging := rollouts.Record{Cluster: "staging", State: rollouts.Succeeded, Ended: time.Now(), CommitRange: merged}
	waiting := rollouts.Record{Cluster: "prod", State: rollouts.Waiting, CommitRange: merged}
	succeeded := rollouts.Record{Cluster: "prod", State: rollouts.Succeeded, Ended: time.Now(), CommitRange: merged}

	h := &commentHost{}
	s := serviceWithRollouts(t, h)
	for _, records := range [][]rollouts.Record{{waiting, staging}, {succeeded}} {
		if err := s.updateProgress(t.Context(), 7, records); err != nil {
			t.Fatal(err)
		}
	}

	wantContains(t, "the last comment", h.written[len(h.written)-1], "prod: applied", "staging: applied")
}
