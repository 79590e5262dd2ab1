package gitrepo

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/format/gitignore"
)

// IgnoreFile is the name of the file that lists what Quorate does not read as manifests in its folder and below, in the syntax
// of .gitignore.
const IgnoreFile = ".quorateignore"

// IgnoreMarker matches the comment that excludes a file from the manifests.
var IgnoreMarker = regexp.MustCompile(`(?m)^#\s*quorate:\s*ignore\s*$`)

// Every pattern is tried on every path below its file, so both their number and their length are bounded.
const (
	maxIgnoreBytes    = 16 << 10
	maxIgnorePatterns = 500
)

// ignoreRules are the patterns that apply in a folder, the outermost first, and a hash of the files that they are from.
type ignoreRules struct {
	patterns []gitignore.Pattern
	hash     plumbing.Hash
}

func (r ignoreRules) matches(e entry) bool {
	return len(r.patterns) > 0 && gitignore.NewMatcher(r.patterns).Match(strings.Split(e.path, "/"), e.mode == filemode.Dir)
}

// readIgnoreRules returns the rules that apply in dir, including those of its parents. entries are the contents of dir, or nil
// if the caller has not listed it.
func (w *walk) readIgnoreRules(dir string, entries []entry) (rules ignoreRules, err error) {
	if known, ok := w.patterns[dir]; ok {
		return known, nil
	}

	var domain []string
	if dir != "." {
		domain = strings.Split(dir, "/")
		if rules, err = w.readIgnoreRules(path.Dir(dir), nil); err != nil {
			return rules, err
		}
		rules.patterns = slices.Clip(rules.patterns) // so that sibling folders do not append to the same array
	}

	text, err := w.readIgnoreFile(dir, entries)
	if err != nil {
		return rules, err
	}
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimRight(line, "\r\n"); strings.TrimSpace(line) != "" && line[0] != '#' {
			rules.patterns = append(rules.patterns, gitignore.ParsePattern(line, domain))
		}
	}
	if len(rules.patterns) > maxIgnorePatterns {
		return rules, fmt.Errorf("%w: more than %d patterns of %s files apply in %s", ErrTooLarge, maxIgnorePatterns, IgnoreFile, dir)
	}

	if len(text) > 0 {
		rules.hash = plumbing.ComputeHash(plumbing.BlobObject, fmt.Appendf(nil, "%s %s\n%s", rules.hash, dir, text))
	}
	w.patterns[dir] = rules
	return rules, nil
}

// readIgnoreFile returns the content of the [IgnoreFile] in dir, or nil if there is none. entries may be nil.
func (w *walk) readIgnoreFile(dir string, entries []entry) ([]byte, error) {
	if entries == nil {
		e, err := w.source.lookup(path.Join(dir, IgnoreFile))
		if err != nil {
			return nil, ignoreUnlessCorrupt(err)
		}
		entries = []entry{e}
	}

	for _, e := range entries {
		if e.name == IgnoreFile && e.isRegular() {
			text, err := w.source.read(e, maxIgnoreBytes)
			if err != nil {
				return nil, fmt.Errorf("read %s: %w", e.path, err)
			}
			return text, nil
		}
	}
	return nil, nil
}
