package layout

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path"
	"slices"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
)

// Unit is a set of files that are read together to describe a cluster.
//
// A repository has one folder or one file per cluster, nested to any depth:
//
//   - A folder with a kops Cluster document is a cluster's folder. All YAML files in it form one unit.
//   - Files with other kops documents in subfolders belong to the nearest cluster folder above them, so instance groups may
//     have their own folder.
//   - If every file of a unit contains a Cluster, each file is its own unit, so that a mistake in one does not block the
//     others.
//   - kops documents without a Cluster above them also form a unit, so that the author gets an error.
//   - An empty YAML file is an error of the unit that it may have belonged to, or forms one if it may have had a Cluster.
//   - Hidden files and folders, and files that do not end in .yaml or .yml, belong to no unit. Nor do files that a
//     .quorateignore lists or that have the comment "# quorate: ignore".
//   - A folder with a quorate-template.yaml is a cluster's folder. The files that it names are not manifests.
type Unit struct {
	Path string // of the folder, or of the file for a one-file cluster, from the repository root
	// TreeHash changes if and only if a file of the unit or of its Template was added, removed, renamed or edited.
	TreeHash string
	Files    []File // sorted by path
	// Refused lists the unit's YAML files that could not be read. A cluster must not be planned from the remaining files: the
	// plan would delete the instance groups of the missing ones.
	Refused []UnreadablePath

	// Template has the files from which kops toolbox template generates manifests. It is nil if the unit has no
	// quorate-template.yaml.
	Template *templates.Input
	// Problems say why the files are not the whole cluster: a template cannot be read, or another tool generates the manifests.
	Problems []kopsspec.Problem
	// Inputs are the files and folders, other than manifests, whose change may change the unit: templates, values, snippets
	// and .quorateignore files.
	Inputs []string
}

// File is one manifest file.
type File struct {
	Path string // from the repository root
	// Data is the [kopsspec.Text] of a manifest, so whatever compares, prints or edits it need not know its encoding.
	Data []byte
}

// A SkippedFile is a file that may contain kops documents but is not read as a manifest.
type SkippedFile struct {
	File
	Reason string // why it is not read, as a clause: "it is hidden"
}

// UnreadablePath is a file or folder that could not be read, with the reason.
type UnreadablePath struct {
	Path   string // from the root of the repository, safe to print
	Reason string
	// MayBeManifest is set in [Listing.Refused] for what has kops documents, and for YAML of which that is unknown.
	MayBeManifest bool
}

func (r UnreadablePath) String() string { return r.Path + ": " + r.Reason }

// Listing is the result of scanning a commit or a working copy for manifests.
type Listing struct {
	Units   []Unit           // sorted by path
	Refused []UnreadablePath // what could not be read and belongs to no unit
	// Skipped files come from anywhere in the repository, sorted by path. They distinguish a manifest that was moved or
	// renamed from one that was deleted.
	Skipped []SkippedFile
	// StrayRules has an error for each file with rules that the service would not obey. No cluster may be changed while there is one.
	StrayRules []kopsspec.Problem
	// LocalName translates a path of the listing to the name that the user knows; nil for a commit.
	LocalName func(path string) string
}

// buildListing groups the manifests that a walk has found by cluster. templated has the files of each template config, by its
// path. A unit whose files are sources for Helm or Kustomize gets an error.
func buildListing(found findings, templated map[string]*templateData) Listing {
	manifests := applyTemplateConfigs(found.manifests, templated)
	generators := findGenerators(manifests)

	listing := groupIntoUnits(manifests, found.refused, found.skipped)
	refuseGenerated(listing.Units, generators)

	// Without any unit, nothing else would tell the user why.
	if len(listing.Units) == 0 && len(generators) > 0 {
		first := generators[0]
		listing.Refused = append(listing.Refused, UnreadablePath{Path: first.file, Reason: first.errorMessage()})
	}
	return listing
}

// groupIntoUnits groups manifests by the rules documented at [Unit].
func groupIntoUnits(all []manifest, refused []UnreadablePath, skipped []SkippedFile) Listing {
	listing := Listing{Refused: refused, Skipped: skipped}
	clusterDirs := map[string]bool{}
	kopsDirs := map[string]bool{}
	clusterParents := map[string]bool{}
	for _, file := range all {
		if file.kinds.Kops {
			kopsDirs[path.Dir(file.path)] = true
		}
		if file.kinds.Cluster {
			clusterDirs[path.Dir(file.path)] = true
			clusterParents[path.Dir(path.Dir(file.path))] = true
		}
	}

	filesByDir := map[string][]manifest{}
	for _, file := range all {
		dir := chooseUnitDir(file.path, clusterDirs)
		switch {
		case belongsToUnit(file, dir, clusterDirs, kopsDirs), file.isEmpty && mayHaveHadCluster(file.path, clusterParents):
			filesByDir[dir] = append(filesByDir[dir], file)
		case file.refused != "":
			unreadable := UnreadablePath{Path: file.path, Reason: file.refused, MayBeManifest: file.mayBeManifest}
			listing.Refused = append(listing.Refused, unreadable)
		case kopsspec.MentionsKops(file.data):
			listing.Skipped = append(listing.Skipped, SkippedFile{File: File{Path: file.path, Data: file.data}, Reason: reasonNotKops})
		}
	}

	slices.SortFunc(listing.Skipped, func(a, b SkippedFile) int { return cmp.Compare(a.Path, b.Path) })
	listing.Skipped = slices.CompactFunc(listing.Skipped, func(a, b SkippedFile) bool { return a.Path == b.Path })

	for dir, files := range filesByDir {
		listing.Units = append(listing.Units, splitIntoUnits(dir, files)...)
	}
	slices.SortFunc(listing.Units, func(a, b Unit) int { return cmp.Compare(a.Path, b.Path) })
	return listing
}

// chooseUnitDir returns the folder of the only unit that a file can belong to: the nearest cluster folder that contains it, or else
// its own folder.
func chooseUnitDir(file string, clusterDirs map[string]bool) string {
	for _, dir := range foldersAbove(file) {
		if clusterDirs[dir] {
			return dir
		}
	}
	return path.Dir(file)
}

// belongsToUnit reports whether a file is part of the unit in dir, the folder that [chooseUnitDir] has chosen. clusterDirs are the
// folders with a Cluster, and kopsDirs those with any kops document.
func belongsToUnit(file manifest, dir string, clusterDirs, kopsDirs map[string]bool) bool {
	switch {
	case file.isExternal && dir == ".":
		return false // most links and submodules at the root are for other tools
	case file.isExplicit:
		return true
	case clusterDirs[path.Dir(file.path)]:
		return true // all YAML beside a Cluster is part of it
	case (file.mayBeManifest || file.isEmpty) && kopsDirs[dir]:
		return true // it may be the Cluster that the documents beside it lack
	case file.refused != "":
		return clusterDirs[dir] // below a Cluster, an unreadable file may well hold instance groups
	default:
		return file.kinds.Kops
	}
}

// splitIntoUnits returns one unit for all files, or one unit per file if there are several and each contains a Cluster.
func splitIntoUnits(dir string, files []manifest) []Unit {
	needsOthers := func(m manifest) bool { return !m.kinds.Cluster || m.isTemplateConfig() }
	if len(files) == 1 || slices.ContainsFunc(files, needsOthers) {
		return []Unit{newUnit(dir, files)}
	}

	var units []Unit
	for _, m := range files {
		units = append(units, newUnit(m.path, []manifest{m}))
	}
	return units
}

// newUnit builds the unit for a set of files, including its hash and the paths of the template and ignore files that it
// depends on.
func newUnit(unitPath string, files []manifest) Unit {
	slices.SortFunc(files, func(a, b manifest) int { return cmp.Compare(a.path, b.path) })
	unit := Unit{Path: unitPath}

	sum := sha256.New()
	for _, file := range files {
		_, _ = fmt.Fprintf(sum, "%s %s\n", file.hash, file.path) // writing to a hash cannot fail; paths contain no newline
		if file.refused != "" {
			unit.Refused = append(unit.Refused, UnreadablePath{Path: file.path, Reason: file.refused})
			fmt.Fprintln(sum, "unreadable") // a symbolic link can have the same blob as the file that it replaces
			continue
		}
		if template := file.template; template != nil {
			unit.Template = template.input
			unit.Problems = slices.Clone(template.problems)
			unit.Inputs = slices.Clone(template.paths)
			sum.Write(template.digest)
			continue
		}
		unit.Files = append(unit.Files, File{Path: file.path, Data: file.data})
	}

	unit.Inputs = append(unit.Inputs, ignoreFilesAbove(unitPath)...)
	unit.TreeHash = hex.EncodeToString(sum.Sum(nil))
	return unit
}

// ignoreFilesAbove returns the paths at which an ignore file would apply to a unit: in its folder, and in each one above.
func ignoreFilesAbove(unitPath string) []string {
	var files []string
	for _, dir := range foldersAbove(path.Join(unitPath, IgnoreFile)) {
		files = append(files, path.Join(dir, IgnoreFile))
	}
	return files
}

// foldersAbove returns the folders that contain a file, from its own to the root.
func foldersAbove(file string) []string {
	var dirs []string
	for dir := file; dir != "."; {
		dir = path.Dir(dir)
		dirs = append(dirs, dir)
	}
	return dirs
}
