package authorization

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/quorate/quorate/internal/filetree"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/rules"
)

// A versionAt is a version, and a commit that has it.
type versionAt struct {
	Version
	commit string
	// isUnknown is set in place of the version of a cluster that exists.
	isUnknown bool
	// isMerged is set if commit has several parents.
	isMerged bool
}

// readVersion returns what a commit says of the walk's cluster or of the rules, or nil if that is not valid.
func (w *walk) readVersion(commit string) (*Version, error) {
	if w.key == RulesKey {
		return w.readRules(commit)
	}

	version, err := w.readCluster(w.key, commit, w.Rules.StateStore)
	if version == nil || !w.rulesAt(commit).Covers(version.Cluster.File) {
		return nil, err
	}
	return version, nil
}

// rulesAt returns those of the cluster's authorized rules that were in force at a commit.
func (w *walk) rulesAt(commit string) rules.Rules {
	for _, at := range slices.Backward(w.authorizedRules[1:]) {
		if isLater, err := w.check.cfg.History.IsDescendant(commit, at.commit); isLater || err != nil {
			return at.parseRules()
		}
	}
	return w.authorizedRules[0].parseRules()
}

// findRulesFor returns the rules that were in force when a merge reached the branch.
//
// Say that approvals are added to the rules, and Ann then runs git pull over a commit of her own, and pushes. Her commit does not
// descend from those rules, but it has reached the branch after them.
func (w *walk) findRulesFor(ctx context.Context, m merge) (rules.Rules, error) {
	for _, at := range slices.Backward(w.authorizedRules[1:]) {
		if isLater, err := w.check.cfg.History.IsDescendant(cmp.Or(m.parent, m.commit), at.commit); isLater || err != nil {
			return at.parseRules(), err
		}
		if !at.isMerged || m.pull != 0 {
			continue
		}
		if number, err := w.askForPull(ctx, at.commit); number == 0 {
			return at.parseRules(), err
		}
	}
	return w.authorizedRules[0].parseRules(), nil
}

// readEntry returns the version that an entry names. It is unknown if neither this process nor the mirror has it.
func (p *Pass) readEntry(name string, entry Entry) (versionAt, error) {
	if entry.Identity == "" {
		return versionAt{commit: entry.Commit}, nil
	}

	if known := p.check.findKnown(name); known.Identity == entry.Identity {
		found := known.readVersionAt(name)
		found.commit = entry.Commit
		return found, nil
	}

	unknown := versionAt{commit: entry.Commit, isUnknown: true}
	if !p.check.cfg.History.HasCommit(entry.Commit) {
		return unknown, nil
	}
	version, err := p.readCluster(name, entry.Commit, p.Rules.StateStore)
	if version == nil || version.identity() != entry.Identity {
		return unknown, err
	}
	return versionAt{Version: *version, commit: entry.Commit}, nil
}

// readUnits reads the manifests of a commit. It expands their templates, and does not ask kops whether it knows their fields.
func (cfg Config) readUnits(reader *manifests.Reader, commit, store string) (map[string]manifests.Unit, error) {
	return reader.AtWith(commit, cmp.Or(store, cfg.StateStore), manifests.Kops{Expand: reader.Expand})
}

// readCluster returns a cluster at a commit, or nil if that has no valid manifests of it. It may have been in another shard's folder.
func (p *Pass) readCluster(name, commit, store string) (*Version, error) {
	cfg := p.check.cfg
	for _, reader := range []*manifests.Reader{cfg.Manifests, cmp.Or(cfg.AllManifests, cfg.Manifests)} {
		units, err := cfg.readUnits(reader, commit, store)
		if err != nil && !errors.Is(err, filetree.ErrPathMissing) && !errors.Is(err, gitrepo.ErrTooLarge) {
			return nil, err
		}

		for _, unit := range units {
			if unit.Retry && slices.Contains(unit.Names, name) {
				return nil, fmt.Errorf("kops could not be run on the templates of commit %.10s", commit)
			}
		}
		if version, isValid := FindCluster(units, name); isValid {
			return &version, nil
		}
		if slices.Contains(listNames(units), name) {
			break
		}
	}
	return nil, nil
}

// readRules returns the rules of a commit, or nil if they are invalid. A commit without the file has the zero version.
func (p *Pass) readRules(commit string) (*Version, error) {
	data, err := p.check.cfg.History.File(commit, rules.File)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return &Version{}, nil
	case errors.Is(err, gitrepo.ErrTooLarge):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("read %s: %w", rules.File, err)
	}

	if _, problems := rules.Read(data); len(problems) > 0 {
		return nil, nil
	}
	return &Version{Rules: string(data)}, nil
}

func listNames(units map[string]manifests.Unit) (names []string) {
	for _, unit := range units {
		names = append(names, unit.Names...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
