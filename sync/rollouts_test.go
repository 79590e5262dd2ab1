package sync

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/rollouts"
	"github.com/quorate/quorate/test/framework/statetest"
)

// A lateHost knows the pull request of a commit only once it has indexed the merge.
type lateHost struct {
	host.Host
	isIndexed bool
}

func (h *lateHost) Merged(context.Context, string, string) (host.PullRequest, error) {
	if !h.isIndexed {
		return host.PullRequest{}, host.ErrNotFound
	}
	return host.PullRequest{Number: 7, Author: "bob", Head: "head"}, nil
}

func (*lateHost) Reviews(context.Context, int) ([]host.Review, error) {
	return []host.Review{{Author: "ada", Approved: true, Commit: "head"}}, nil
}

func (*lateHost) Role(context.Context, string) (host.Role, error) { return host.Write, nil }

func TestTheAuditLogAddsAPullRequestThatTheHostNamesLate(t *testing.T) {
	commits := newTwoCommits(t)
	r := commits.follow(t, gitrepo.Config{})

	// The rollout has ended, and is in the audit log without a pull request.
	record := rollouts.Record{ID: "1", Cluster: "ha", State: rollouts.Succeeded, Created: time.Now()}
	record.Commits = []changelog.Commit{{Hash: commits.newer}}
	record.Published.End = true

	doc := statetest.Document(t, filepath.Join(t.TempDir(), "rollouts.json"))
	if err := doc.Save(map[string][]rollouts.Record{"ha": {record}}); err != nil {
		t.Fatal(err)
	}

	late := &lateHost{}
	tracker := rollouts.Open(doc, r.service.log, func(string, []rollouts.Record) {})
	newPublisher := func() *rollouts.Publisher { // a new one asks the host at once
		return &rollouts.Publisher{Tracker: tracker, Host: late, Approvals: r.out.Rollouts.Approvals, AuditLog: r.out.Audit, Log: r.service.log}
	}
	newPublisher().FindPullRequests(t.Context(), record)

	late.isIndexed = true
	record, _ = tracker.Latest("ha")
	newPublisher().FindPullRequests(t.Context(), record)
	if err := r.out.Audit.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}

	archive := must(gitrepo.OpenArchive(commits.url))
	trail := must(audit.Load(must(archive.Notes(audit.Ref))))
	namesAda := func(file []byte) bool { return strings.Contains(string(file), `"approvers":["ada"]`) }
	if !slices.ContainsFunc(slices.Collect(maps.Values(trail.Files)), namesAda) {
		t.Errorf("no record names the approver: %s", trail.Files)
	}
}
