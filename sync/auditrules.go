package sync

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/rollouts"
	"github.com/quorate/quorate/sync/rules"
)

// auditRules appends a record if quorate.yaml has changed since the head that was accepted before. It returns once the Git host has
// named the pull requests of those commits, or is no longer expected to.
func (r *repository) auditRules(ctx context.Context, head gitrepo.Commit) {
	before, beforeErr := r.readRulesAsUnit(head.Previous)
	after, afterErr := r.readRulesAsUnit(head.Hash)
	if beforeErr == nil && afterErr == nil && before[rules.File].Hash == after[rules.File].Hash {
		return
	}

	reader := changelog.Reader{Repository: r.git, Units: r.readRulesAsUnit}
	listed, err := reader.List(changelog.Query{Cluster: repositoryName, Head: head.Hash, Base: head.Previous})
	if err != nil {
		listed.Gap.Reason = err.Error()
	}

	now := time.Now()
	unknown := r.findOrigins(ctx, listed.Commits)
	record := audit.Record{
		ID:      "rules-" + head.Previous + "-" + head.Hash,
		Cluster: repositoryName,
		Commit:  head.Hash,
		Result:  audit.Noticed,
		Reason:  rules.File + " has changed",
		Began:   now,
		Ended:   now,
	}
	if err := r.auditLog.Append(withRange(record, rollouts.CommitRange(listed))); err != nil {
		r.log.Warn("cannot save the audit record of the rules; trying again later", "error", err)
	}

	for len(unknown) > 0 && time.Since(now) < mergeIndexTime {
		select {
		case <-ctx.Done():
			return
		case <-time.After(max(r.service.cfg.Schedule.Poll, time.Since(now)/10)):
		}

		asked := unknown
		unknown = r.findOrigins(ctx, asked)
		for _, commit := range asked {
			if changelog.Index(unknown, commit.Hash) < 0 {
				r.rollouts.auditOrigin(repositoryName, commit)
			}
		}
	}
}

// findOrigins fills in the pull requests of the commits. It returns those of which the Git host knows none yet.
func (r *repository) findOrigins(ctx context.Context, commits []changelog.Commit) (unknown []changelog.Commit) {
	if !host.HasPullRequests(r.host) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, postTimeout)
	defer cancel()
	for i := range commits {
		commit := &commits[i]
		commit.HostFailed = r.rollouts.askHost(ctx, commit) != nil
		if commit.HostFailed || commit.PullRequest.Number == 0 {
			unknown = append(unknown, *commit)
		}
	}
	return unknown
}

// readRulesAsUnit returns quorate.yaml as if it had the manifests of a cluster, so that its edits are traced to their authors in the
// same way. A missing file counts as empty.
func (r *repository) readRulesAsUnit(commit string) (map[string]manifests.Unit, error) {
	data, err := r.git.File(commit, rules.File)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	return map[string]manifests.Unit{rules.File: {
		Names: []string{repositoryName},
		Files: []desired.File{{Name: rules.File, Data: data}},
		Hash:  string(data),
	}}, nil
}
