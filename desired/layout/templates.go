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

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/internal/filetree"
)

// templateData is a parsed template config with the files that it references. A template config (quorate-template.yaml) names
// the templates, values and snippets that kops toolbox template expands into one cluster's manifests.
type templateData struct {
	input *templates.Input
	// paths are the referenced files and folders, whether they exist or not.
	paths    []string
	problems []kopsspec.Problem
	// digest changes with the name and the content of each file of the input.
	digest []byte

	// config is the hash of the config file, and versions has one element for each of paths. Together they decide whether the
	// scan of the next commit can reuse this result. used counts the entries and bytes that were read.
	config   filetree.Hash
	versions []version
	used     usage
}

func (m manifest) isTemplateConfig() bool { return path.Base(m.path) == templates.ConfigFile }

var templateKind = regexp.MustCompile(`(?m)^kind: *Template\s*$`)

// hasTemplateDocument reports whether data has the content of a template config.
func hasTemplateDocument(data []byte) bool {
	return bytes.Contains(data, []byte("quorate.dev/v1")) && templateKind.Match(data)
}

// Limits on the templates, values and snippets of one cluster. They are per cluster, so that one cluster's references cannot
// fail the others.
const (
	maxInputEntries = 1000
	maxInputBytes   = 4 << 20
)

// A templateReader reads the files that template configs name. They may be anywhere in the repository, also hidden, ignored or
// outside the path that is read.
type templateReader struct {
	source source
	limits limits
	// previous is the result of readAll for the commit that was listed last.
	previous map[string]*templateData
}

// readAll returns the files of each template config among the manifests, by the config's path.
func (r templateReader) readAll(manifests []manifest) (map[string]*templateData, error) {
	templated := map[string]*templateData{}
	var total usage
	for _, config := range manifests {
		if !config.isTemplateConfig() || config.refused != "" {
			continue
		}

		template, err := r.readConfig(config)
		if err != nil {
			return nil, err
		}
		templated[config.path] = template

		total = total.plus(template.used)
		if !total.isWithin(r.limits, searchFactor) {
			return nil, fmt.Errorf("%w: the templates of all clusters together have too many files or bytes", filetree.ErrTooLarge)
		}
	}
	return templated, nil
}

// readConfig reads the files that one template config references. If none has changed since the previous commit that was listed,
// it reuses that result.
func (r templateReader) readConfig(config manifest) (*templateData, error) {
	old := r.previous[config.path]
	sameValidConfig := old != nil && old.config == config.hash && len(old.problems) == 0
	if sameValidConfig && slices.Equal(old.versions, r.findVersions(old.paths)) {
		return old, nil
	}

	input, references, problems := templates.ParseConfig(templates.File{Path: config.path, Data: config.data})
	template := &templateData{input: input, problems: problems, config: config.hash}

	sum := sha256.New()
	for _, ref := range references {
		template.paths = append(template.paths, ref.Path)

		files, err := r.readReference(ref.Path, &template.used)
		if errors.Is(err, filetree.ErrCorrupt) {
			return nil, err
		}
		if err != nil {
			// Any other error is the author's, and fails only this cluster.
			ref.At.Message = err.Error()
			template.problems = append(template.problems, ref.At)
			fmt.Fprintln(sum, err)
			continue
		}

		for _, file := range files {
			fmt.Fprintf(sum, "%x %s\n", sha256.Sum256(file.Data), file.Path)

			// Without its values, a template would fall back on the defaults, which may lack a group.
			if isEmptyInput(file.Data) {
				problem := ref.At
				problem.Message = file.Path + " is empty; restore its content, or add a comment to keep it so, or delete it"
				template.problems = append(template.problems, problem)
			}
		}
		*ref.Into = append(*ref.Into, files...)
	}

	template.digest = sum.Sum(nil)
	template.versions = r.findVersions(template.paths)
	return template, nil
}

// findVersions returns the hash and mode of each path, or the zero value if the path cannot be found.
func (r templateReader) findVersions(paths []string) (versions []version) {
	for _, at := range paths {
		e, _ := r.source.lookup(at)
		versions = append(versions, e.version())
	}
	return versions
}

// readReference reads the file or folder at a path from a template config, and adds the cost to used.
func (r templateReader) readReference(refPath string, used *usage) ([]templates.File, error) {
	used.entries++
	e, err := r.source.lookup(refPath)
	if errors.Is(err, filetree.ErrPathMissing) {
		return nil, fmt.Errorf(
			"%s is not in the repository, or is behind a symbolic link; correct the path, which is relative to this file", refPath)
	}
	if err != nil {
		return nil, err
	}
	return r.readInput(e, used)
}

// readInput reads a file, or all files below a folder in the order of their names, as kops does. Hidden ones are skipped.
func (r templateReader) readInput(e entry, used *usage) ([]templates.File, error) {
	switch {
	case used.entries > maxInputEntries || used.bytes > maxInputBytes:
		return nil, fmt.Errorf("the templates, values and snippets are more than %d files or %d bytes; name fewer",
			maxInputEntries, maxInputBytes)
	case e.path != "." && !filetree.IsSafeName(e.name):
		return nil, fmt.Errorf("%s has a name that a file cannot have here; rename it", e.path)
	case e.isRegular():
		data, err := r.source.readShared(e, r.limits.fileBytes)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", e.path, err)
		}
		text := kopsspec.Text(data)
		used.bytes += int64(max(len(data), len(text)))
		return []templates.File{{Path: e.path, Data: text}}, nil
	case e.mode != filetree.Dir:
		return nil, fmt.Errorf("%s is a symbolic link or a submodule, which is not followed; name the file itself", e.path)
	}

	entries, err := r.source.list(e)
	if err != nil {
		return nil, err
	}
	used.entries += len(entries)
	slices.SortFunc(entries, func(a, b entry) int { return strings.Compare(a.name, b.name) })

	var files []templates.File
	for _, child := range entries {
		if child.isHidden() {
			continue
		}
		more, err := r.readInput(child, used)
		if err != nil {
			return nil, err
		}
		files = append(files, more...)
	}
	return files, nil
}

// DependsOn reports whether file is one of inputs or is below one. inputs are the template and ignore files, or their folders,
// that a cluster depends on.
func DependsOn(inputs []string, file string) bool {
	return slices.ContainsFunc(inputs, func(input string) bool { return file == input || filetree.IsInFolder(file, input) })
}

// applyTemplateConfigs makes each template config stand for its cluster, in place of the files that it references. It modifies all.
func applyTemplateConfigs(all []manifest, templated map[string]*templateData) []manifest {
	for i := range all {
		if config := &all[i]; config.isTemplateConfig() {
			config.kinds = kopsspec.Kinds{Kops: true, Cluster: true}
			config.template = templated[config.path]
		}
	}
	return withoutTemplateInputs(all)
}

// withoutTemplateInputs removes templates, values and snippets from the manifests. One cluster must not be able to take a
// manifest away from another by referencing it, because its instance groups would be deleted. So a file in a cluster's folder
// is removed only if that cluster references it. A file with a literal cluster name is removed only if the cluster uses it as
// a template.
func withoutTemplateInputs(all []manifest) []manifest {
	uses := findTemplateUses(all)
	clusterDirs := map[string]bool{}
	for _, file := range all {
		if !file.kinds.Cluster {
			continue
		}
		if file.isTemplateConfig() || uses[file.path] == nil || hasLiteralClusterName(file.data) {
			clusterDirs[path.Dir(file.path)] = true
		}
	}

	return slices.DeleteFunc(all, func(file manifest) bool { return isOnlyTemplateInput(file, uses[file.path], clusterDirs) })
}

// isOnlyTemplateInput reports whether a file is an input of templates, and no cluster's manifest. The nearest cluster above it that
// references or owns it decides.
func isOnlyTemplateInput(file manifest, uses usesByCluster, clusterDirs map[string]bool) bool {
	if uses == nil || file.isTemplateConfig() {
		return false
	}

	for _, dir := range foldersAbove(file.path) {
		if use, isReferenced := uses[dir]; isReferenced {
			return use == usedAsTemplate || !hasLiteralClusterName(file.data)
		}

		isNestedCluster := file.kinds.Cluster && dir != path.Dir(file.path)
		if clusterDirs[dir] && !isNestedCluster {
			return false
		}
	}
	return !hasLiteralClusterName(file.data)
}

// A templateUse is what a template config references a file as.
type templateUse int

const (
	usedAsValuesOrSnippet templateUse = iota
	usedAsTemplate
)

// usesByCluster has the uses of one file, by the folder of the cluster that references it.
type usesByCluster map[string]templateUse

// findTemplateUses returns the uses of each referenced file, by its path. A file that a cluster uses in both ways is a template.
func findTemplateUses(all []manifest) map[string]usesByCluster {
	uses := map[string]usesByCluster{}
	record := func(dir string, files []templates.File, use templateUse) {
		for _, file := range files {
			if uses[file.Path] == nil {
				uses[file.Path] = usesByCluster{}
			}
			if uses[file.Path][dir] != usedAsTemplate {
				uses[file.Path][dir] = use
			}
		}
	}

	for _, config := range all {
		if config.template == nil {
			continue
		}

		input := config.template.input
		dir := path.Dir(config.path)
		record(dir, input.Templates, usedAsTemplate)
		record(dir, input.Values, usedAsValuesOrSnippet)
		record(dir, input.Snippets, usedAsValuesOrSnippet)
	}
	return uses
}

// hasLiteralClusterName reports whether a kops document in data names its cluster without a template expression.
func hasLiteralClusterName(data []byte) bool {
	isTemplate := bytes.Contains(data, []byte("{{"))
	return slices.ContainsFunc(kopsspec.Identify(data), func(id kopsspec.Identity) bool {
		isLiteral := id.Cluster != "" && !strings.Contains(id.Cluster, "{")
		return !isTemplate || isLiteral
	})
}
