package sync

import (
	"context"
	"os/exec"
	"strings"
	"testing"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/state/leader"
	"github.com/quorate/quorate/sync/state/lease"
)

// twoCommits is a repository whose branch main is at newer. The tag v1 and the branch reset are at its parent, older.
type twoCommits struct{ url, older, newer string }

func newTwoCommits(t *testing.T) twoCommits {
	t.Helper()
	origin := newLargeRepository(t, 1, 0)
	git := func(args ...string) string {
		cmd := exec.CommandContext(t.Context(), "git", args...)
		cmd.Dir = origin.dir
		return strings.TrimSpace(string(must(cmd.Output())))
	}
	git("tag", "v1", "main")
	git("branch", "reset", "main")
	origin.changeCluster("main")
	return twoCommits{
		url:   origin.dir,
		older: git("rev-parse", "v1"),
		newer: git("rev-parse", "main"),
	}
}

// follow opens a term of a new service, and fetches the ref that it follows.
func (c twoCommits) follow(t *testing.T, ref gitrepo.Config) *term {
	t.Helper()
	ref.URL = c.url
	r := openRealTerm(t, Config{Repository: RepositoryConfig{Git: ref}})
	must(r.git.Head(t.Context()))
	return r
}

func TestAnOlderCommitNeverUndoesANewerOne(t *testing.T) {
	commits := newTwoCommits(t)
	older, newer := commits.older, commits.newer
	main, reset, tag := gitrepo.Config{}, gitrepo.Config{Branch: "reset"}, gitrepo.Config{Tag: "v1"}
	byOther := func(commit string) lease.Claim { return lease.Claim{Commit: commit, Source: "another source"} }
	byReplica := lease.Claim{Commit: newer, Source: commits.follow(t, reset).sourceID()}
	byOperator := lease.Claim{Commit: "digest of the manifests"}
	for name, c := range map[string]struct {
		before  []lease.Claim // the earlier holders of the lease
		follows gitrepo.Config
		commit  string
		want    condition.MessageID
	}{
		"a newer commit takes over":              {[]lease.Claim{byOther(older)}, main, newer, ""},
		"a service that has not polled waits":    {[]lease.Claim{byOther(newer)}, main, older, condition.CommitOvertaken},
		"a forgotten service is refused":         {[]lease.Claim{byOther(newer)}, tag, older, condition.ServiceConflict},
		"also after an operator has applied":     {[]lease.Claim{byOther(newer), byOperator}, tag, older, condition.ServiceConflict},
		"it may still repair":                    {[]lease.Claim{byOther(newer)}, tag, "", ""},
		"it applies once the lease is deleted":   {nil, tag, older, ""},
		"a reset of the same branch is followed": {[]lease.Claim{byReplica}, reset, older, ""},
	} {
		t.Run(name, func(t *testing.T) {
			stateBucket(t)
			cluster := exampleCluster(t)
			r := commits.follow(t, c.follows)
			for _, claim := range c.before {
				held := must(r.service.access.AcquireLease(t.Context(), cluster, claim))
				if err := held.Release(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			leadership := r.service.elector.Await(t.Context(), leader.Candidacy{
				Source: r.sourceID(),
				Locations: func(context.Context) (map[string]leader.Location, error) {
					return map[string]leader.Location{leader.LocationOf(cluster).Store(): leader.LocationOf(cluster)}, nil
				},
			})
			defer leadership.End(t.Context())

			var got condition.MessageID
			if held, err := r.leases.Acquire(t.Context(), cluster, c.commit); err != nil {
				got = apply.ReasonOf(err).MessageID
			} else {
				defer held.Release(t.Context())
			}
			if got != c.want {
				t.Errorf("Acquire() fails with %q, want %q", got, c.want)
			}
		})
	}
}
