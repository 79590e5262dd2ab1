package authorization

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/filetree"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/rules"
)

// A point is a version, and where the branch got it.
type point struct {
	Version
	// commit is the first that has it, and parent is the one before.
	commit, parent string
	// merges are those at which the merge that brought it may end: commit, and the next few, because a rebase adds several.
	merges []string
	// isLost is set in place of a version that was authorised, and whose commit a force push has dropped.
	isLost bool
}

// maxRebased is how many commits of one pull request are considered together.
const maxRebased = 10

// listPoints returns the valid versions that the branch has had since one that is authorised, oldest first. The last is wanted, that
// of the head. Commits that change none of the paths are not read. To miss a version only joins two differences into one.
func (p *Pass) listPoints(key string, authorized point, wanted Version, paths []string) ([]point, error) {
	history := p.check.cfg.History
	line, err := history.FindLine(authorized.commit, p.head)
	if err != nil {
		return nil, err
	}

	var steps []gitrepo.Step
	if !line.IsZero() {
		if steps, err = history.ListSteps(line, p.head); err != nil && !errors.Is(err, gitrepo.ErrTooLarge) {
			return nil, err
		}
	}

	// A force push takes back what it drops, and no pull request has approved that.
	if len(steps) > 0 && !line.ReachesBase && steps[0].Parent != "" {
		steps = slices.Insert(steps, 0, gitrepo.Step{Commit: steps[0].Parent, Paths: paths})
	}

	points := []point{authorized}
	for _, step := range steps {
		version, isValid, err := p.readStep(key, step, paths)
		if err != nil {
			return nil, err
		}

		last := &points[len(points)-1]
		if isValid && version.identity() != last.identity() {
			points = append(points, point{Version: version, commit: step.Commit, parent: step.Parent})
			last = &points[len(points)-1]
		}
		if last.parent != "" && len(last.merges) < maxRebased {
			last.merges = append(last.merges, step.Commit)
		}
	}

	if last := points[len(points)-1]; len(points) == 1 || last.identity() != wanted.identity() {
		points = append(points, point{Version: wanted, commit: p.head})
	}
	return points, nil
}

// containsAny reports whether one of the files is, or is below, one of the paths.
func containsAny(paths, files []string) bool {
	return slices.ContainsFunc(files, func(file string) bool {
		return slices.ContainsFunc(paths, func(own string) bool { return own == "." || own == file || strings.HasPrefix(file, own+"/") })
	})
}

// hasCommitsFor reports whether a commit between since and the head is known to have changed one of the paths.
func (p *Pass) hasCommitsFor(paths []string, since string) bool {
	if since == p.head {
		return false
	}
	if files, isListed := p.changed.Load(since); isListed {
		return containsAny(paths, files.([]string))
	}

	var files []string
	history := p.check.cfg.History
	if line, err := history.FindLine(since, p.head); err == nil && line.ReachesBase {
		steps, _ := history.ListSteps(line, p.head) // without them, the caller goes by the two ends
		for _, step := range steps {
			files = append(files, step.Paths...)
		}
	}
	p.changed.Store(since, files)
	return containsAny(paths, files)
}

// readStep returns the version that a commit gives a cluster or the rules. It returns false if it leaves the paths alone.
func (p *Pass) readStep(key string, step gitrepo.Step, paths []string) (_ Version, isValid bool, _ error) {
	switch {
	case !containsAny(paths, step.Paths):
		return Version{}, false, nil
	case key == RulesKey:
		return p.readRules(step.Commit)
	}

	version, isValid, err := p.readCluster(key, step.Commit, p.Rules.StateStore)
	return version, isValid && rulesAt(p.check.cfg.History, p.book.reached, step.Commit).Covers(version.Cluster.File), err
}

// readEntry returns the last authorised version of a cluster.
func (p *Pass) readEntry(name string, entry Entry) (point, error) {
	authorized := point{commit: entry.Commit}
	if entry.Identity == "" {
		return authorized, nil
	}

	var err error
	if p.check.cfg.History.HasCommit(entry.Commit) {
		authorized.Version, _, err = p.readCluster(name, entry.Commit, p.Rules.StateStore)
	}
	authorized.isLost = authorized.Cluster.Name == ""
	return authorized, err
}

func (p *Pass) readCluster(name, commit, store string) (_ Version, isValid bool, _ error) {
	units, err := p.check.cfg.Service.ReadUnits(commit, store)
	if errors.Is(err, filetree.ErrPathMissing) || errors.Is(err, gitrepo.ErrTooLarge) {
		return Version{}, false, nil
	}
	if err != nil {
		return Version{}, false, err
	}

	for _, unit := range units {
		if unit.Retry && slices.Contains(unit.Names, name) {
			return Version{}, false, fmt.Errorf("kops could not be run on the templates of commit %.10s", commit)
		}
	}
	version, isValid := FindCluster(units, name)
	return version, isValid, nil
}

func (p *Pass) readRules(commit string) (_ Version, isValid bool, _ error) {
	data, err := p.check.cfg.History.File(commit, rules.File)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return Version{}, true, nil
	case errors.Is(err, gitrepo.ErrTooLarge):
		return Version{}, false, nil
	case err != nil:
		return Version{}, false, fmt.Errorf("read %s: %w", rules.File, err)
	}

	if _, problems := rules.Read(data); len(problems) > 0 {
		return Version{}, false, nil
	}
	return Version{Rules: string(data)}, true, nil
}

// rulesAt returns those of the authorised rules that were in force at a commit. book has their versions, oldest first.
func rulesAt(history History, book []point, commit string) rules.Rules {
	for _, at := range slices.Backward(book[1:]) {
		if isLater, err := history.IsDescendant(commit, at.commit); isLater || err != nil {
			return at.parseRules()
		}
	}
	return book[0].parseRules()
}

// folderOf returns the folder of a manifest, or a path that matches no file for "".
func folderOf(file string) string {
	if file == "" {
		return ""
	}
	return path.Dir(file)
}
