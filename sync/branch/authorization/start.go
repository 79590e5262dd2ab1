package authorization

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/rules"
)

// findStart returns a record for a service that has none. Each cluster begins at the commit that was last applied to it, unless its
// state store knows better. If none has had one, this is a first start, which trusts the head for the clusters that do not exist yet.
func (p *Pass) findStart(ctx context.Context) (Record, error) {
	cfg := p.check.cfg
	atHead := *cmp.Or(p.headRules, &Version{})
	record := Record{Head: p.head, Entries: map[string]Entry{RulesKey: {Commit: p.head, Identity: atHead.Rules}}}
	if p.headErr != nil || (!atHead.parseRules().HasApprovals() && !p.hadApprovals()) {
		return record, p.headErr
	}

	store := atHead.parseRules().StateStore
	units, err := cfg.readUnits(cfg.Manifests, p.head, store)
	if err != nil {
		return record, err
	}
	applied, oldest, err := p.listApplied(ctx, listNames(units))
	if err != nil {
		return record, err
	}

	// A cluster without approvals may have been applied since the rules were loosened, so the newest commit says nothing about them.
	record.Head = cmp.Or(cfg.LastHead, oldest, p.head)
	if record.Entries[RulesKey], err = p.findRulesUpTo(record.Head, atHead); err != nil {
		return record, err
	}

	var newest Stored
	for name, commit := range applied {
		entry, err := p.readEntryAt(name, cmp.Or(commit, record.Head), store)
		if err != nil {
			return record, err
		}
		entry.MayExist = entry.MayExist || (commit == "" && cfg.LastHead == "")

		// A store that cannot be read holds only its own cluster, when that is judged.
		if entry.ConfigBase != "" {
			if stored, _ := p.check.load(ctx, entry.locate(name)); stored.Serial > newest.Serial {
				newest = stored
			}
		}

		if cfg.IsCommand {
			entry = Entry{}
		}
		record.Entries[name] = entry
	}

	// Say that a reviewer of the rules has left since. Their edit would fail now, but its verdict is final.
	if newest.Serial != 0 {
		record.Entries[RulesKey] = Entry{Commit: newest.RulesCommit, Identity: newest.Rules}
	}
	return record, nil
}

// hadApprovals reports whether an earlier quorate.yaml may have asked for approvals. If none has, a start needs no audit log.
func (p *Pass) hadApprovals() bool {
	hasApprovalsAt := func(commit string) bool {
		found, err := p.readRules(commit)
		return err != nil || (found != nil && found.parseRules().HasApprovals())
	}

	// An earlier release has applied the rules of its last head.
	if last := p.check.cfg.LastHead; last != "" && p.check.cfg.History.HasCommit(last) {
		return hasApprovalsAt(last)
	}

	steps, err := p.check.cfg.History.ListSteps(gitrepo.Line{}, p.head)
	return err != nil || slices.ContainsFunc(steps, func(step gitrepo.Step) bool {
		return slices.Contains(step.Paths, rules.File) && hasApprovalsAt(step.Commit)
	})
}

// findLastApplied returns the commit that was last applied to a cluster, or "" if none is known.
func (p *Pass) findLastApplied(ctx context.Context, cluster string) (string, error) {
	if commit := p.applied[cluster]; commit != "" {
		return commit, nil
	}
	return p.check.cfg.LastAudited(ctx, cluster)
}

// listApplied returns the commit that was last applied to each cluster, or "" if the mirror has none, and the oldest of them.
func (p *Pass) listApplied(ctx context.Context, names []string) (applied map[string]string, oldest string, _ error) {
	cfg := p.check.cfg
	applied = map[string]string{}
	for _, name := range names {
		commit, err := p.findLastApplied(ctx, name)
		if err != nil {
			return nil, "", fmt.Errorf("find the commit that was last applied to %s: %w", name, err)
		}
		applied[name] = ""
		if commit == "" || !cfg.History.HasCommit(commit) {
			continue
		}
		applied[name] = commit

		isOlder, err := cfg.History.IsDescendant(cmp.Or(oldest, commit), commit)
		if err != nil {
			return nil, "", err
		}
		if isOlder {
			oldest = commit
		}
	}
	return applied, oldest, nil
}

// findRulesUpTo returns the entry for the last valid rules up to a commit. If a force push has dropped it, the head's are all there is.
func (p *Pass) findRulesUpTo(commit string, atHead Version) (Entry, error) {
	history := p.check.cfg.History
	if !history.HasCommit(commit) {
		return Entry{Commit: p.head, Identity: atHead.Rules}, nil
	}

	found, err := p.readRules(commit)
	if err == nil && found == nil {
		var steps []gitrepo.Step
		if steps, err = history.ListSteps(gitrepo.Line{}, commit); errors.Is(err, gitrepo.ErrTooLarge) {
			err = nil
		}
		for i := len(steps) - 1; i >= 0 && found == nil && err == nil; i-- {
			found, err = p.readRules(steps[i].Commit)
		}
	}
	return Entry{Commit: commit, Identity: cmp.Or(found, &Version{}).Rules}, err
}

// findEntry returns the entry for a cluster that the service meets for the first time. Another shard may have applied it.
func (p *Pass) findEntry(ctx context.Context, name string) (Entry, error) {
	unseen := Entry{Commit: p.record.Head, MayExist: true}
	if p.check.cfg.IsCommand {
		unseen.Commit = ""
	}
	if !p.judgedRules.hasApprovals() {
		return unseen, nil
	}

	commit, err := p.findLastApplied(ctx, name)
	if err != nil {
		return Entry{}, fmt.Errorf("find the commit that was last applied to %s: %w", name, err)
	}
	if commit == "" {
		return unseen, nil
	}

	entry, err := p.readEntryAt(name, commit, p.Rules.StateStore)
	if entry.MayExist {
		return unseen, err
	}
	return entry, err
}

// readEntryAt returns the entry for a cluster that is authorized as a commit has it. If the commit is gone, lacks the cluster or deletes
// it, the cluster counts as new, and may exist.
func (p *Pass) readEntryAt(name, commit, store string) (Entry, error) {
	if !p.check.cfg.History.HasCommit(commit) {
		return Entry{Commit: commit, MayExist: true}, nil
	}

	version, err := p.readCluster(name, commit, store)
	if version == nil || (version.Cluster.Policy.Deletion && commit != p.head) {
		return Entry{Commit: commit, MayExist: true}, err
	}
	return Entry{}.withVersion(*version, commit), nil
}
