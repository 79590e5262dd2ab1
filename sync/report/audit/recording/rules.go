package recording

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/rollouts"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/status"
)

// AppendRules appends a record if quorate.yaml has changed since the head that was accepted before. It returns once the Git host has
// named the pull requests of those commits, or is no longer expected to. poll is the least time between two questions.
func (a *Appender) AppendRules(
	ctx context.Context, git *gitrepo.Repo, head gitrepo.Commit, origins *rollouts.Publisher, poll time.Duration,
) {
	readRules := func(commit string) (map[string]manifests.Unit, error) { return readRulesAsUnit(git, commit) }
	before, beforeErr := readRules(head.Previous)
	after, afterErr := readRules(head.Hash)
	if beforeErr == nil && afterErr == nil && before[rules.File].Hash == after[rules.File].Hash {
		return
	}

	reader := changelog.Reader{Repository: git, Units: readRules}
	listed, err := reader.List(changelog.Query{Cluster: status.RepositoryName, Head: head.Hash, Base: head.Previous})
	if err != nil {
		listed.Gap.Reason = err.Error()
	}

	now := time.Now()
	unknown := origins.FindOrigins(ctx, listed.Commits)
	record := audit.Record{
		ID:      "rules-" + head.Previous + "-" + head.Hash,
		Cluster: status.RepositoryName,
		Commit:  head.Hash,
		Result:  audit.Noticed,
		Reason:  rules.File + " has changed",
		Began:   now,
		Ended:   now,
	}
	if err := a.Append(withRange(record, rollouts.CommitRange(listed))); err != nil {
		a.log.Warn("cannot save the audit record of the rules; trying again later", "error", err)
	}

	for len(unknown) > 0 && time.Since(now) < rollouts.MergeIndexTime {
		select {
		case <-ctx.Done():
			return
		case <-time.After(max(poll, time.Since(now)/10)):
		}

		asked := unknown
		unknown = origins.FindOrigins(ctx, asked)
		for _, commit := range asked {
			if changelog.Index(unknown, commit.Hash) < 0 {
				a.AppendOrigin(status.RepositoryName, commit)
			}
		}
	}
}

// readRulesAsUnit returns quorate.yaml as if it had the manifests of a cluster, so that its edits are traced to their authors in the
// same way. A missing file counts as empty.
func readRulesAsUnit(git *gitrepo.Repo, commit string) (map[string]manifests.Unit, error) {
	data, err := git.File(commit, rules.File)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	return map[string]manifests.Unit{rules.File: {
		Names: []string{status.RepositoryName},
		Files: []desired.File{{Name: rules.File, Data: data}},
		Hash:  string(data),
	}}, nil
}
