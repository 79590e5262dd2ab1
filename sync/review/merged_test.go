package review

import (
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sim/statetest"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/view/rollouts"
)

// commentHost is a Git host that records the comments that the service writes.
type commentHost struct {
	host.Host
	written []string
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
	return &progressCommenter{written: map[int]writtenProgress{}, cfg: Config{Host: h, Log: log, Rollouts: Rollouts{Tracker: tracker, FindPullRequests: func(context.Context, rollouts.Record) {}}}}
}

func TestTheProgressCommentIsWrittenOnlyWhenItChanges(t *testing.T) {
	h := &commentHost{}
	record := rollouts.Record{
		ID: "1", Cluster: "a.example.com", State: rollouts.InProgress, Instances: 2,
		Change: "<img src=x> @all [a](https://evil.example)\n# title",
	}
	record.Commits = []changelog.Commit{{Hash: "a", PullRequest: changelog.PullRequest{Number: 7}}}
	record.Published.Origin = true
	s := serviceWithRollouts(t, h, record)
	for range 3 {
		s.followMerged(t.Context())
	}
	s.cfg.Rollouts.Tracker.Modify(record, func(r *rollouts.Record) { r.State, r.Replaced, r.Ended = rollouts.Succeeded, 2, time.Now() })
	for range 3 {
		s.followMerged(t.Context())
		clear(s.written) // as after a restart
	}
	if len(h.written) != 2 || !strings.Contains(h.written[0], "0 of 2 instances") || !strings.Contains(h.written[1], "rollout succeeded") {
		t.Fatalf("unexpected comments were written: %q", h.written)
	}
	for _, markup := range []string{"<img", "@all", "[a]", "://", "\n# "} {
		if strings.Contains(h.written[0], markup) {
			t.Errorf("%q is not escaped:\n%s", markup, h.written[0])
		}
	}
}

func TestAClusterStaysInTheCommentAfterItsRecordIsDropped(t *testing.T) {
	merged := rollouts.CommitRange{Commits: []changelog.Commit{{Hash: "a", PullRequest: changelog.PullRequest{Number: 7}}}}
	staging := rollouts.Record{Cluster: "staging", State: rollouts.Succeeded, CommitRange: merged}
	waiting := rollouts.Record{Cluster: "prod", State: rollouts.Waiting, CommitRange: merged}
	succeeded := rollouts.Record{Cluster: "prod", State: rollouts.Succeeded, CommitRange: merged}

	h := &commentHost{}
	s := serviceWithRollouts(t, h)
	for _, records := range [][]rollouts.Record{{waiting, staging}, {succeeded}} {
		if err := s.updateProgress(t.Context(), 7, records); err != nil {
			t.Fatal(err)
		}
	}

	wantContains(t, "the last comment", h.written[len(h.written)-1], "prod: rollout succeeded", "staging: rollout succeeded")
}
