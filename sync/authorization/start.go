package authorization

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/rules"
)

// findStart returns a record for a service that has none. Each cluster begins at the commit that was last applied to it. If none has
// had one, this is a first start, which trusts the head.
func (p *Pass) findStart(ctx context.Context) (Record, error) {
	cfg := p.check.cfg
	record := Record{Head: p.head, Entries: map[string]Entry{}}

	atHead, _, err := p.readRules(p.head)
	if err != nil {
		return record, err
	}
	record.Entries[RulesKey] = Entry{Commit: p.head, Identity: atHead.Rules}
	if !atHead.parseRules().HasApprovals() && !p.hadApprovals() {
		return record, nil
	}

	store := atHead.parseRules().StateStore
	units, err := cfg.Service.ReadUnits(p.head, store)
	if err != nil {
		return record, err
	}
	applied, oldest, err := p.listApplied(ctx, units)
	if err != nil {
		return record, err
	}

	// A cluster without approvals may have been applied since the rules were loosened, so the newest commit says nothing about them.
	record.Head = cmp.Or(cfg.LastHead, oldest, p.head)
	if record.Entries[RulesKey], err = p.findRulesUpTo(record.Head, atHead); err != nil {
		return record, err
	}

	for _, name := range listNames(units) {
		entry := Entry{Commit: cmp.Or(applied[name], record.Head)}
		if entry.Identity, err = p.findIdentity(name, entry.Commit, store); err != nil {
			return record, err
		}
		record.Entries[name] = entry
	}
	return record, nil
}

// hadApprovals reports whether an earlier quorate.yaml may have asked for approvals. If none has, a start needs no audit log.
func (p *Pass) hadApprovals() bool {
	hasApprovalsAt := func(commit string) bool {
		book, _, err := p.readRules(commit)
		return err != nil || book.parseRules().HasApprovals()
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

// listApplied returns the commit that was last applied to each cluster that has one, and the oldest of them that the mirror has.
func (p *Pass) listApplied(ctx context.Context, units map[string]manifests.Unit) (applied map[string]string, oldest string, _ error) {
	cfg := p.check.cfg
	applied = map[string]string{}
	for _, name := range listNames(units) {
		commit, err := cfg.Service.LastApplied(ctx, name)
		if err != nil {
			return nil, "", fmt.Errorf("find the commit that was last applied to %s: %w", name, err)
		}
		applied[name] = commit
		if commit == "" || !cfg.History.HasCommit(commit) {
			continue
		}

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

	book, isValid, err := p.readRules(commit)
	if err != nil || isValid {
		return Entry{Commit: commit, Identity: book.Rules}, err
	}

	steps, err := history.ListSteps(gitrepo.Line{}, commit)
	if err != nil && !errors.Is(err, gitrepo.ErrTooLarge) {
		return Entry{}, err
	}
	for _, step := range slices.Backward(steps) {
		if book, isValid, err = p.readRules(step.Commit); err != nil || isValid {
			break
		}
	}
	return Entry{Commit: commit, Identity: book.Rules}, err
}

// lostIdentity stands for manifests that were applied, and that the mirror lacks.
const lostIdentity = "unknown"

// findIdentity returns the identity of a cluster at a commit, or "" if that has no valid manifests of it.
func (p *Pass) findIdentity(name, commit, store string) (string, error) {
	if !p.check.cfg.History.HasCommit(commit) {
		return lostIdentity, nil
	}

	version, _, err := p.readCluster(name, commit, store)
	return version.identity(), err
}

func listNames(units map[string]manifests.Unit) (names []string) {
	for _, unit := range units {
		names = append(names, unit.Names...)
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
