package gitrepo

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
)

// Unit is what is read together to get a cluster.
//
// One folder or one file per cluster, nested as you like:
//
//   - A folder with a kops Cluster document is a cluster's folder, and all YAML files in it
//     belong together.
//   - Files with other kops documents further down belong to the nearest such folder above
//     them, so instance groups may have a folder of their own.
//   - If several files belong together and each one holds a Cluster, they are one unit each: that
//     is a folder of one-file clusters, and a mistake in one must not stop the others.
//   - kops documents without any Cluster above them are a unit too, so that the author is told.
//   - Hidden files and folders, and files that do not end in .yaml or .yml, belong to no unit. Nor do those
//     that an [IgnoreFile] lists, or that have the [IgnoreMarker].
//   - A folder with a [templates.ConfigFile] is a cluster's folder. The files that it names are no manifests.
type Unit struct {
	Path string // of the folder, or of the file for a one-file cluster, from the repository root
	// TreeHash changes if and only if a file of the unit or of its Template was added, removed, renamed or edited.
	TreeHash string
	Files    []File // sorted by path
	// Refused lists YAML files that belong to the unit and could not be read. A cluster must not
	// be planned from what is left: a missing file looks like deleted instance groups.
	Refused []Refused
	// Template is what further manifests are generated from; nil if the unit has no [templates.ConfigFile].
	Template *templates.Input
	// Problems say why the files are not the whole cluster: a template cannot be read, or another tool generates the manifests.
	Problems []kopsspec.Problem
	// Inputs are the files and folders, other than manifests, whose change may change the unit. See [DependsOn].
	Inputs []string
}

// File is one manifest file.
type File struct {
	Path string // from the repository root
	Data []byte
}

// A SkippedFile is not read as a manifest, and may hold kops documents all the same.
type SkippedFile struct {
	File
	Reason string // why it is not read, as a clause: "it is hidden"
}

// Listing is what a commit or a working copy has below the path.
type Listing struct {
	Units   []Unit    // sorted by path
	Refused []Refused // what could not be read and belongs to no unit
	// Skipped are from anywhere in the repository, sorted by path. They tell a file that was moved or renamed from
	// one that was deleted.
	Skipped []SkippedFile
	// LocalName translates a path of the listing to the name that the user knows; nil for a commit.
	LocalName func(path string) string
}

// maxUnrelated bounds [listingCache.unrelated].
const maxUnrelated = 200_000

// Units lists the cluster manifests of a commit below a folder (or in one file) of the
// repository; "" is its root. It only reads the mirror, and only what differs from the commit that was listed last.
// Listings share the data of their files, which must not be modified. Its errors wrap ErrPathMissing,
// ErrTooLarge or ErrCorrupt; after the last one the next Head repairs the mirror.
func (r *Repo) Units(commit, dir string) (Listing, error) {
	return reading(r, fmt.Sprintf("list clusters of commit %.12s", commit), func() (Listing, error) {
		c, err := object.GetCommit(r.store, plumbing.NewHash(commit))
		if err != nil {
			return Listing{}, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		if r.listed.unrelated == nil || len(r.listed.unrelated) > maxUnrelated {
			r.listed.unrelated = map[plumbing.Hash]bool{}
		}
		return listTree(newCommitTree(r.store, c.TreeHash), dir, r.cfg.Limits, &r.listed)
	})
}

// listTree updates the cache if it succeeds.
func listTree(tree commitTree, dir string, limits Limits, cache *listingCache) (Listing, error) {
	w := newWalk(tree, limits)
	w.cache, w.previous = *cache, cache.root.indexChildren()
	w.isRules = func(e entry) bool { return e.path == rulesFile }
	top, err := tree.find(path.Clean("./" + path.Clean("/"+dir)))
	if err == nil {
		// The folders above it are not visited, so the key cannot have their ignore files.
		err = w.visitOnce(top, visitKey{}, func() error { w.current.volatile = true; return w.read(top, 0) })
	}
	if err == nil {
		err = w.searchAround(top.path, ".", limits.Depth)
	}
	if err != nil {
		return Listing{}, err
	}
	listing, err := w.listing()
	if err == nil {
		cache.root = w.current
		cache.templated = w.templated
	}
	return listing, err
}

// group applies the rule written at Unit.
func group(all []manifest, refused []Refused, skipped []SkippedFile) Listing {
	out := Listing{Refused: refused, Skipped: skipped}
	clusterDirs := map[string]bool{}
	for _, m := range all {
		if m.content.cluster {
			clusterDirs[path.Dir(m.path)] = true
		}
	}
	units := map[string][]manifest{}
	for _, m := range all {
		switch dir, ok := home(m, clusterDirs); {
		case ok && (dir != "." || !m.leadsOut): // at the root, links and submodules mostly are other tools'
			units[dir] = append(units[dir], m)
		case m.refused != "":
			out.Refused = append(out.Refused, Refused{m.path, m.refused})
		case mentionsKops(m.data):
			out.Skipped = append(out.Skipped, SkippedFile{File{m.path, m.data}, "it has no apiVersion: kops.k8s.io/v1alpha2 in UTF-8"})
		}
	}
	slices.SortFunc(out.Skipped, func(a, b SkippedFile) int { return cmp.Compare(a.Path, b.Path) })
	out.Skipped = slices.CompactFunc(out.Skipped, func(a, b SkippedFile) bool { return a.Path == b.Path })
	for dir, files := range units {
		out.Units = append(out.Units, split(dir, files)...)
	}
	slices.SortFunc(out.Units, func(a, b Unit) int { return cmp.Compare(a.Path, b.Path) })
	return out
}

// home is the folder whose unit the file belongs to, if any.
func home(m manifest, clusterDirs map[string]bool) (string, bool) {
	dir := path.Dir(m.path)
	if clusterDirs[dir] {
		return dir, true
	}
	// A file that could not be read may well hold instance groups.
	if !m.content.kops && m.refused == "" && !m.named {
		return "", false
	}
	for up := dir; up != "."; {
		up = path.Dir(up)
		if clusterDirs[up] {
			return up, true
		}
	}
	return dir, m.refused == "" || m.named
}

// split makes one unit of the files, or one of each if every file is a cluster of its own.
func split(dir string, files []manifest) []Unit {
	alone := func(m manifest) bool { return m.content.cluster && !m.isTemplateConfig() }
	if len(files) == 1 || slices.ContainsFunc(files, func(m manifest) bool { return !alone(m) }) {
		return []Unit{newUnit(dir, files)}
	}
	var units []Unit
	for _, m := range files {
		units = append(units, newUnit(m.path, []manifest{m}))
	}
	return units
}

func newUnit(at string, files []manifest) Unit {
	slices.SortFunc(files, func(a, b manifest) int { return cmp.Compare(a.path, b.path) })
	u := Unit{Path: at}
	sum := sha256.New()
	for _, m := range files {
		_, _ = fmt.Fprintf(sum, "%s %s\n", m.hash, m.path) // a hash takes all; names hold no newline
		if m.refused != "" {
			u.Refused = append(u.Refused, Refused{m.path, m.refused})
			continue
		}
		if t := m.templated; t != nil {
			u.Template = t.input
			u.Problems = slices.Clone(t.problems)
			u.Inputs = slices.Clone(t.paths)
			sum.Write(t.digest)
			continue
		}
		u.Files = append(u.Files, File{m.path, m.data})
	}
	for dir := path.Join(at, IgnoreFile); dir != "."; {
		dir = path.Dir(dir)
		u.Inputs = append(u.Inputs, path.Join(dir, IgnoreFile))
	}
	u.TreeHash = hex.EncodeToString(sum.Sum(nil))
	return u
}

// content says which kops documents a text holds.
type content struct{ kops, cluster bool }

var (
	separator   = regexp.MustCompile(`(?m)^---`)
	comment     = regexp.MustCompile(`(?m)^\s*#.*$`)
	kopsVersion = regexp.MustCompile(`(^|[\s{,"'])apiVersion["']?\s*:\s*["']?kops[./]`)
	clusterKind = regexp.MustCompile(`(^|[\s{,"'])kind["']?\s*:\s*["']?Cluster["']?\s*([,}#\n\r]|$)`)
)

// contents checks the text without decoding it, so that a file with a syntax error still
// reaches the decoder, which can say where the error is.
func contents(data []byte) content {
	var c content
	if !bytes.Contains(data, []byte("kops")) {
		return c
	}
	for doc := range strings.SplitSeq(separator.ReplaceAllString(strings.TrimPrefix(string(data), "\ufeff"), "\x00"), "\x00") {
		doc = comment.ReplaceAllString(doc, "")
		if !kopsVersion.MatchString(doc) {
			continue
		}
		c.kops = true
		c.cluster = c.cluster || clusterKind.MatchString(doc)
	}
	return c
}
