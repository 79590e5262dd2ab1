package changelog

import (
	"errors"
	"maps"
	"slices"

	"github.com/quorate/quorate/sync/git/gitrepo"
)

// maxMergedVersions bounds the versions of the manifests that are read for one merge.
const maxMergedVersions = 250

// A blame finds the commits that have made the edits of one step, as git blame does for lines. Unlike git blame, it names a merge
// that has dropped a change, and not whoever once wrote the value that has come back.
type blame struct {
	reader  *Reader
	cluster string
	step    step

	// versions has the manifests by commit, and differences how they differ from the step's, by [version.commit].
	versions    map[string]version
	differences map[string][]ManifestEdit
	reads       int
}

func newBlame(reader *Reader, cluster string, s step) *blame {
	return &blame{
		reader:      reader,
		cluster:     cluster,
		step:        s,
		versions:    map[string]version{s.hash: s.after, s.Parent: s.before},
		differences: map[string][]ManifestEdit{},
	}
}

// describe returns the step's commit with the edits. suspects are people who may have made any of them too. An edit whose author is
// not found is omitted, so that it becomes a gap.
func (b *blame) describe(edits []ManifestEdit, suspects []string) (Commit, error) {
	commit := Commit{
		Hash:           b.step.hash,
		Subject:        b.step.Subject,
		Time:           b.step.Time,
		Unreadable:     b.step.after.isUnreadable,
		RemovesCluster: !b.step.after.exists,
	}

	var origins []string
	for _, edit := range edits[:min(len(edits), maxFields)] {
		found, err := b.findOrigins(edit)
		if err != nil && !errors.Is(err, gitrepo.ErrTooLarge) {
			return Commit{}, err
		}
		if len(found) == 0 {
			continue
		}

		origins = appendNew(origins, found...)
		authors := appendNew(slices.Clone(suspects), b.listAuthors(found)...)
		commit.Fields = append(commit.Fields, Field{ManifestEdit: edit, Authors: authors})
	}
	commit.FieldsOmitted = len(edits) - len(commit.Fields)

	if len(origins) == 0 {
		var err error
		if origins, err = b.listTouchingCommits(); err != nil {
			return Commit{}, err
		}
	}
	commit.Authors = b.listAuthors(origins)

	if own := b.step.Commits[commit.Hash]; len(own.Parents) > 1 {
		commit.MergedBy = own.Authors[0]
		commit.Mainline = 1 + slices.Index(own.Parents, b.step.Parent)
		commit.Merged = slices.DeleteFunc(origins, func(hash string) bool { return hash == commit.Hash })
	}
	return commit, nil
}

func (b *blame) listAuthors(commits []string) (authors []string) {
	for _, hash := range commits {
		authors = appendNew(authors, b.step.Commits[hash].Authors...)
	}
	return authors
}

// listTouchingCommits returns who answers for a step without fields: the commits that change the cluster's files, or else the step
// itself. It leaves out the merges, which mostly bring a branch up to date.
func (b *blame) listTouchingCommits() (touching []string, err error) {
	files := b.step.after
	if !files.exists {
		files = b.step.before
	}

	all := slices.Sorted(maps.Keys(b.step.Commits))
	for _, hash := range all[:min(len(all), maxMergedVersions)] {
		parents := b.step.Commits[hash].Parents
		if len(parents) != 1 {
			continue
		}

		touches, err := b.reader.Repository.Differs(parents[0], hash, files.hasFile)
		if err != nil {
			return nil, err
		}
		if touches {
			touching = append(touching, hash)
		}
	}

	if len(touching) == 0 {
		return []string{b.step.hash}, nil
	}
	return touching, nil
}

// findOrigins returns the commit that has made an edit, and the unreadable ones right before it, which may have done so instead.
// It returns none if that commit is older than the range.
func (b *blame) findOrigins(edit ManifestEdit) ([]string, error) {
	if isMerge := len(b.step.Commits[b.step.hash].Parents) > 1; !isMerge {
		return []string{b.step.hash}, nil
	}

	origin, err := b.follow(edit, b.step.hash, map[string]bool{})
	if err != nil {
		return nil, err
	}
	if origin == "" {
		return nil, nil
	}

	origins := []string{origin}
	for hash := origin; len(b.step.Commits[hash].Parents) > 0; {
		hash = b.step.Commits[hash].Parents[0]
		if _, isMerged := b.step.Commits[hash]; !isMerged || !b.versions[hash].isUnreadable {
			break
		}
		origins = slices.Insert(origins, 0, hash)
	}
	return origins, nil
}

// follow goes back from a commit that has the result of an edit, to the one that has made it. It returns "" if that is not among
// the commits of the step.
func (b *blame) follow(edit ManifestEdit, hash string, visited map[string]bool) (string, error) {
	commit, isMerged := b.step.Commits[hash]
	if !isMerged || visited[hash] {
		return "", nil
	}
	visited[hash] = true

	var having, lacking []string
	for _, parent := range commit.Parents {
		has, err := b.hasResult(edit, parent, hash)
		if err != nil {
			return "", err
		}
		if has {
			having = append(having, parent)
		} else {
			lacking = append(lacking, parent)
		}
	}
	if len(having) == 0 {
		return hash, nil
	}

	if len(lacking) > 0 {
		isOld, err := b.hadResultWhenParting(edit, having[0], lacking[0], hash)
		if err != nil {
			return "", err
		}
		if isOld {
			return hash, nil // only the other side has changed the field, so Git by itself would have taken that
		}
	}

	for _, parent := range having {
		if origin, err := b.follow(edit, parent, visited); err != nil || origin != "" {
			return origin, err
		}
	}
	return "", nil
}

// hadResultWhenParting reports whether the common ancestors of two parents of a merge all have the result of an edit.
func (b *blame) hadResultWhenParting(edit ManifestEdit, one, other, merge string) (bool, error) {
	bases, err := b.reader.Repository.MergeBases(one, other)
	if errors.Is(err, gitrepo.ErrUnrelated) {
		return false, nil
	}
	if err != nil {
		return false, err
	}

	for _, base := range bases {
		if has, err := b.hasResult(edit, base, merge); err != nil || !has {
			return false, err
		}
	}
	return true, nil
}

// hasResult reports whether a commit has the field of an edit as the step leaves it. A merged commit without readable manifests
// counts as its first parent does. later is a descendant that has been read.
func (b *blame) hasResult(edit ManifestEdit, hash, later string) (bool, error) {
	current, err := b.readVersion(hash, later)
	if err != nil {
		return false, err
	}

	if !current.isReadable() {
		parents := b.step.Commits[hash].Parents
		if len(parents) == 0 {
			return false, nil
		}
		return b.hasResult(edit, parents[0], hash)
	}

	differences, isKnown := b.differences[current.commit]
	if !isKnown {
		differences = ListEdits(current.objects, b.step.after.objects)
		b.differences[current.commit] = differences
	}
	return !slices.ContainsFunc(differences, edit.IsAffectedBy), nil
}

// readVersion returns the manifests of a commit. If its files are those of the later commit, it shares that one's version.
func (b *blame) readVersion(hash, later string) (version, error) {
	if known, isKnown := b.versions[hash]; isKnown {
		return known, nil
	}

	current := b.versions[later]
	differs, err := b.reader.Repository.Differs(hash, later, current.hasFile)
	if err != nil {
		return version{}, err
	}

	if differs {
		if b.reads++; b.reads > maxMergedVersions {
			return version{}, gitrepo.ErrTooLarge
		}
		if current, err = b.reader.readVersion(hash, b.cluster, current.path); err != nil {
			return version{}, err
		}
	}
	b.versions[hash] = current
	return current, nil
}
