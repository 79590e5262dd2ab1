package layout

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/go-git/go-git/v5/plumbing/format/gitignore"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/filetree"
)

// IgnoreFile is the name of the file that lists what Quorate does not read as manifests in its folder and below, in the syntax
// of .gitignore.
const IgnoreFile = ".quorateignore"

var ignoreMarker = regexp.MustCompile(`(?m)(^|\r)#\s*quorate:\s*ignore\s*($|\r)`)

// HasIgnoreMarker reports whether a text has the comment that excludes its file from the manifests.
func HasIgnoreMarker(text []byte) bool {
	// bytes.Contains spares most files the slower regular expression.
	return bytes.Contains(text, []byte("quorate:")) && ignoreMarker.Match(text)
}

// Every pattern is tried on every path below its file, so both their number and their length are bounded.
const (
	maxIgnoreBytes    = 16 << 10
	maxIgnorePatterns = 500
)

// ignoreRules are the patterns that apply in a folder, the outermost first, and a hash of the files that they are from.
type ignoreRules struct {
	patterns []gitignore.Pattern
	hash     [sha256.Size]byte
}

func (r ignoreRules) matches(e entry) bool {
	if len(r.patterns) == 0 {
		return false
	}
	isDir := e.mode == filetree.Dir
	return gitignore.NewMatcher(r.patterns).Match(strings.Split(e.path, "/"), isDir)
}

// loadIgnoreRules returns the rules that apply in a folder that has not been listed, including those of its parents.
func loadIgnoreRules(files source, dir string) (ignoreRules, error) {
	var inherited ignoreRules
	if dir != "." {
		var err error
		inherited, err = loadIgnoreRules(files, path.Dir(dir))
		if err != nil {
			return ignoreRules{}, err
		}
	}

	file, err := files.lookup(path.Join(dir, IgnoreFile))
	if errors.Is(err, filetree.ErrCorrupt) {
		return ignoreRules{}, err
	}
	if err != nil {
		return inherited, nil //nolint:nilerr // most folders have no ignore file, and a parent on disk may be another user's
	}
	return inherited.extend(files, dir, []entry{file})
}

// extend returns the rules that apply in dir, given that r applies in its parent. entries are the contents of dir.
func (r ignoreRules) extend(files source, dir string, entries []entry) (ignoreRules, error) {
	i := slices.IndexFunc(entries, func(e entry) bool { return e.name == IgnoreFile && e.isRegular() })
	if i < 0 {
		return r, nil
	}
	text, err := files.read(entries[i], maxIgnoreBytes)
	if err != nil {
		return ignoreRules{}, fmt.Errorf("read %s: %w", entries[i].path, err)
	}
	if len(text) == 0 {
		return r, nil
	}

	patterns := slices.Concat(r.patterns, parseIgnorePatterns(string(kopsspec.Text(text)), dir))
	if len(patterns) > maxIgnorePatterns {
		return ignoreRules{}, fmt.Errorf("%w: more than %d patterns of %s files apply in %s", filetree.ErrTooLarge, maxIgnorePatterns, IgnoreFile, dir)
	}

	hashed := fmt.Appendf(nil, "%x %s\n%s", r.hash, dir, text)
	return ignoreRules{patterns: patterns, hash: sha256.Sum256(hashed)}, nil
}

// parseIgnorePatterns returns the patterns of the [IgnoreFile] in dir.
func parseIgnorePatterns(text, dir string) []gitignore.Pattern {
	var domain []string
	if dir != "." {
		domain = strings.Split(dir, "/")
	}

	var patterns []gitignore.Pattern
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\r\n")
		if strings.TrimSpace(line) == "" || strings.HasPrefix(line, "#") {
			continue
		}
		patterns = append(patterns, gitignore.ParsePattern(line, domain))
	}
	return patterns
}
