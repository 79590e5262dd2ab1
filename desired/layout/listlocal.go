package layout

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/go-git/go-git/v5/plumbing/format/gitignore"

	"github.com/quorate/quorate/internal/filetree"
)

// ListLocal returns the manifests in files and folders on disk, committed or not, grouped by cluster. A file given in paths is
// read whatever its name and content. ListLocal also searches for kops documents that are not read as manifests. That search
// covers the working copy that contains a path, without what its .gitignore lists.
// Outside a working copy it covers the given folder, or the files next to the
// given file. rules are the quorate.yaml files, with their paths spelled as the user gave them.
func ListLocal(paths ...string) (listing Listing, rules []File, err error) {
	args, base, err := resolveArguments(paths)
	if err != nil {
		return Listing{}, nil, err
	}

	files := disk{base: base, inRepository: slices.ContainsFunc(args, func(a argument) bool { return a.inRepository })}
	found, rulesFiles, err := files.scan(args)
	if err != nil {
		return Listing{}, nil, err
	}

	inputs := templateReader{source: files, limits: defaultLimits}
	templated, err := inputs.readAll(found.manifests)
	if err != nil {
		return Listing{}, nil, err
	}
	listing = buildListing(found, templated)
	listing.LocalName = func(at string) string { return localName(filepath.Join(base, filepath.FromSlash(at)), args) }

	// Outside a working copy, what lies beside a named file is no part of any repository.
	isStray := func(at string) bool {
		e := entry{name: path.Base(at), file: filepath.Join(base, filepath.FromSlash(at))}
		isInScope := files.inRepository || slices.ContainsFunc(args, func(a argument) bool { return isBelow(e.file, a.resolved) })
		return isInScope && !slices.ContainsFunc(args, func(a argument) bool { return a.isRulesFile(e) })
	}
	if listing.StrayRules, err = findStrayRules(files, found, isStray); err != nil {
		return Listing{}, nil, err
	}

	for _, e := range rulesFiles {
		data, err := os.ReadFile(e.file)
		if err != nil {
			return Listing{}, nil, fmt.Errorf("read the rules: %w", err)
		}
		rules = append(rules, File{Path: listing.LocalName(e.path), Data: data})
	}
	return listing, rules, nil
}

// scan reads the manifests in the arguments, and searches around them. It also returns the files with the repository's rules.
func (d disk) scan(args []argument) (found findings, rulesFiles []entry, err error) {
	scan := newWalk(d, defaultLimits, newListingCache())
	for _, arg := range args {
		scan.isRulesFile = func(e entry) bool {
			if !arg.isRulesFile(e) {
				return false
			}
			scan.visited[e.path] = true
			if e.isRegular() || e.file == arg.resolved {
				rulesFiles = append(rulesFiles, e)
			}
			return true
		}
		if err := d.readArgument(scan, arg); err != nil {
			return findings{}, nil, err
		}
	}

	// The search comes after all reading, because it marks the parents as visited, and one of them may be an argument.
	for _, arg := range args {
		depth := 0
		scan.isIgnored = nil
		if arg.inRepository {
			depth = defaultLimits.depth
			scan.isIgnored = readGitignore(arg.root)
		}
		if err := scan.searchParents(d.relativePath(arg.resolved), d.relativePath(arg.root), depth); err != nil {
			return findings{}, nil, err
		}
	}

	// With several paths, a file that was skipped for one path may have been read for another.
	found = scan.found
	found.skipped = slices.DeleteFunc(found.skipped, func(skipped SkippedFile) bool {
		return slices.ContainsFunc(found.manifests, func(m manifest) bool { return m.path == skipped.Path && m.refused == "" })
	})
	return found, rulesFiles, nil
}

// readGitignore returns a matcher for the .gitignore in the root of a working copy. Searching build output, such as node_modules,
// would take seconds.
func readGitignore(root string) func(entry) bool {
	text, _ := os.ReadFile(filepath.Join(root, ".gitignore")) // without it, everything is searched

	var patterns []gitignore.Pattern
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			patterns = append(patterns, gitignore.ParsePattern(line, nil))
		}
	}

	matcher := gitignore.NewMatcher(patterns)
	return func(e entry) bool {
		relative, err := filepath.Rel(root, e.file)
		return err == nil && matcher.Match(strings.Split(filepath.ToSlash(relative), "/"), e.mode == filetree.Dir)
	}
}

// readArgument adds the manifests in a folder or file that the user named to a walk. A file is marked as explicit, so that it
// counts as a manifest whatever it contains.
func (d disk) readArgument(scan *walk, arg argument) error {
	named := entry{
		name: filepath.Base(arg.resolved),
		path: d.relativePath(arg.resolved),
		mode: filetree.Dir,
		file: arg.resolved,
	}
	if arg.isDir {
		return scan.readFrom(named)
	}

	if !scan.visited[named.path] && !scan.isRulesFile(named) {
		if err := scan.readFile(named); err != nil {
			return err
		}
	}

	for i, found := range scan.found.manifests {
		if found.path == named.path {
			scan.found.manifests[i].isExplicit = true
		}
	}
	return nil
}

// argument is a path that the user gave.
type argument struct {
	given    string
	resolved string // absolute, without links
	isDir    bool
	// root is the root of the working copy if inRepository is set. Otherwise it is the given folder, or the folder of the
	// given file.
	root         string
	inRepository bool
}

// isRulesFile reports whether e is the quorate.yaml with the repository's rules. In a working copy it must be at the root.
func (a argument) isRulesFile(e entry) bool {
	if e.name != rulesFile {
		return false
	}
	return !a.inRepository || filepath.Dir(e.file) == a.root
}

// resolveArguments resolves each path and finds its root. base is the deepest folder that contains all the roots.
func resolveArguments(paths []string) (args []argument, base string, err error) {
	for _, given := range paths {
		info, err := os.Stat(given)
		if err != nil {
			return nil, "", err
		}
		arg := argument{given: given, isDir: info.IsDir()}
		if arg.resolved, err = filepath.Abs(given); err != nil {
			return nil, "", fmt.Errorf("resolve %s: %w", given, err)
		}
		if resolved, err := filepath.EvalSymlinks(arg.resolved); err == nil { // a pipe, as in <(…), resolves to nothing
			arg.resolved = resolved
		}

		arg.root = arg.resolved
		if !arg.isDir {
			arg.root = filepath.Dir(arg.resolved)
		}
		if root, ok := FindWorkingCopy(arg.root); ok {
			arg.root = root
			arg.inRepository = true
		}

		if base == "" {
			base = arg.root
		}
		for !isBelow(arg.root, base) && filepath.Dir(base) != base {
			base = filepath.Dir(base)
		}
		args = append(args, arg)
	}
	return args, base, nil
}

// FindWorkingCopy returns the root of the Git working copy that an absolute path is in.
func FindWorkingCopy(dir string) (string, bool) {
	for ; !hasGitDir(dir); dir = filepath.Dir(dir) {
		if filepath.Dir(dir) == dir {
			return "", false
		}
	}
	return dir, true
}

func hasGitDir(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, ".git"))
	return err == nil
}

// isBelow reports whether file is dir or is inside it.
func isBelow(file, dir string) bool {
	relative, err := filepath.Rel(dir, file)
	return err == nil && filepath.IsLocal(relative)
}

// localName spells an absolute path as the user did, or else relative to the first argument.
func localName(file string, args []argument) string {
	arg := args[0]
	if i := slices.IndexFunc(args, func(a argument) bool { return isBelow(file, a.resolved) }); i >= 0 {
		arg = args[i]
	}

	relative, err := filepath.Rel(arg.resolved, file)
	if err != nil {
		return file
	}
	return filepath.Join(arg.given, relative)
}
