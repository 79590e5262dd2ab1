package gitrepo

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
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
	config   plumbing.Hash
	versions []version
	used     usage
}

func (m manifest) isTemplateConfig() bool { return path.Base(m.path) == templates.ConfigFile }

// Limits on the templates, values and snippets of one cluster. They are per cluster, so that one cluster's references cannot
// fail the others.
const (
	maxInputEntries = 1000
	maxInputBytes   = 4 << 20
)

// readTemplates reads the files that each template config names. They may be anywhere in the repository, also hidden, ignored
// or outside the path that is read.
func (w *walk) readTemplates() error {
	for i, m := range w.manifests {
		if !m.isTemplateConfig() {
			continue
		}
		w.manifests[i].kinds = documentKinds{kops: true, cluster: true}
		if m.refused != "" {
			continue
		}

		template, err := w.readTemplateData(m)
		if err != nil {
			return err
		}
		if w.inputs = w.inputs.plus(template.used); !w.inputs.isWithin(w.limits, searchFactor) {
			return fmt.Errorf("%w: the templates of all clusters together have too many files or bytes", ErrTooLarge)
		}

		w.manifests[i].template = template
		w.memo.templated[m.path] = template
	}

	w.manifests = withoutTemplateInputs(w.manifests)
	return nil
}

// readTemplateData reads the files that one template config references. If none has changed since the previous commit that was
// scanned, it reuses that result.
func (w *walk) readTemplateData(config manifest) (*templateData, error) {
	old := w.memo.last.templated[config.path]
	sameValidConfig := old != nil && old.config == config.hash && len(old.problems) == 0
	if sameValidConfig && slices.Equal(old.versions, w.findVersions(old.paths)) {
		return old, nil
	}

	input, references, problems := templates.ParseConfig(templates.File{Path: config.path, Data: config.data})
	template := &templateData{input: input, problems: problems, config: config.hash}
	sum := sha256.New()
	for _, ref := range references {
		template.paths = append(template.paths, ref.Path)
		files, err := w.readReference(ref.Path, &template.used)
		if errors.Is(err, ErrCorrupt) {
			return nil, err
		} else if err != nil {
			ref.At.Message = err.Error()
			template.problems = append(template.problems, ref.At)
			_, _ = fmt.Fprintln(sum, err)
		}

		for _, f := range files {
			_, _ = fmt.Fprintf(sum, "%x %s\n", sha256.Sum256(f.Data), f.Path)
		}
		*ref.Into = append(*ref.Into, files...)
	}

	template.digest = sum.Sum(nil)
	template.versions = w.findVersions(template.paths)
	return template, nil
}

// findVersions returns the hash and mode of each path, or the zero value if the path cannot be found.
func (w *walk) findVersions(paths []string) (versions []version) {
	for _, at := range paths {
		e, _ := w.source.lookup(at)
		versions = append(versions, version{e.hash, e.mode})
	}
	return versions
}

// readReference reads the file or folder at a path from a template config, and adds the cost to used.
func (w *walk) readReference(refPath string, used *usage) ([]templates.File, error) {
	used.entries++
	e, err := w.source.lookup(refPath)
	if errors.Is(err, ErrPathMissing) {
		return nil, fmt.Errorf(
			"%s is not in the repository, or is behind a symbolic link; correct the path, which is relative to this file", refPath)
	} else if err != nil {
		return nil, err
	}
	return w.readInput(e, used)
}

// readInput reads a file, or all files below a folder in the order of their names, as kops does. Hidden ones are skipped.
func (w *walk) readInput(e entry, used *usage) ([]templates.File, error) {
	switch {
	case used.entries > maxInputEntries || used.bytes > maxInputBytes:
		return nil, fmt.Errorf("the templates, values and snippets are more than %d files or %d bytes; name fewer",
			maxInputEntries, maxInputBytes)
	case e.path != "." && !isSafeName(e.name):
		return nil, fmt.Errorf("%s has a name that a file cannot have here; rename it", e.path)
	case e.isRegular():
		data, err := w.readBlob(e)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", e.path, err)
		}
		used.bytes += int64(len(data))
		return []templates.File{{Path: e.path, Data: data}}, nil
	case e.mode != filemode.Dir:
		return nil, fmt.Errorf("%s is a symbolic link or a submodule, which is not followed; name the file itself", e.path)
	}

	entries, err := w.source.list(e)
	if err != nil {
		return nil, err
	}
	used.entries += len(entries)
	slices.SortFunc(entries, func(a, b entry) int { return strings.Compare(a.name, b.name) })

	var files []templates.File
	for _, child := range entries {
		if strings.HasPrefix(child.name, ".") {
			continue
		}
		more, err := w.readInput(child, used)
		if err != nil {
			return nil, err
		}
		files = append(files, more...)
	}
	return files, nil
}

// withoutTemplateInputs removes templates, values and snippets from the manifests. One cluster must not be able to take a
// manifest away from another by referencing it, because its instance groups would be deleted. So a file in a cluster's folder
// is removed only if that cluster references it. A file with a literal cluster name is removed only if the cluster uses it as
// a template.
func withoutTemplateInputs(all []manifest) []manifest {
	uses := findTemplateUses(all)
	clusterDirs := map[string]bool{}
	for _, m := range all {
		if !m.kinds.cluster {
			continue
		}
		if m.isTemplateConfig() || uses[m.path] == nil || hasLiteralClusterName(m.data) {
			clusterDirs[path.Dir(m.path)] = true
		}
	}

	return slices.DeleteFunc(all, func(m manifest) bool {
		if uses[m.path] == nil || m.isTemplateConfig() {
			return false
		}

		for dir := m.path; dir != "."; {
			dir = path.Dir(dir)
			if expanded, own := uses[m.path][dir]; own {
				return expanded || !hasLiteralClusterName(m.data)
			}
			if clusterDirs[dir] && (dir == path.Dir(m.path) || !m.kinds.cluster) {
				return false
			}
		}
		return !hasLiteralClusterName(m.data)
	})
}

// findTemplateUses maps each referenced file to the folders of the clusters that reference it. The value is true for use as a
// template, and false for use as values or a snippet.
func findTemplateUses(all []manifest) map[string]map[string]bool {
	uses := map[string]map[string]bool{}
	for _, m := range all {
		if m.template == nil {
			continue
		}

		in := m.template.input
		dir := path.Dir(m.path)
		for i, f := range slices.Concat(in.Templates, in.Values, in.Snippets) {
			if uses[f.Path] == nil {
				uses[f.Path] = map[string]bool{}
			}
			uses[f.Path][dir] = uses[f.Path][dir] || i < len(in.Templates)
		}
	}
	return uses
}

// hasLiteralClusterName reports whether a kops document in data names its cluster without a template expression.
func hasLiteralClusterName(data []byte) bool {
	isTemplate := bytes.Contains(data, []byte("{{"))
	return slices.ContainsFunc(kopsspec.Identify(data), func(id kopsspec.Identity) bool {
		return !isTemplate || (id.Cluster != "" && !strings.Contains(id.Cluster, "{"))
	})
}

// DependsOn reports whether file is one of inputs or is below one. inputs are the template and ignore files, or their folders,
// that a cluster depends on.
func DependsOn(inputs []string, file string) bool {
	return slices.ContainsFunc(inputs, func(input string) bool { return file == input || isInFolder(file, input) })
}

func isInFolder(file, dir string) bool { return dir == "." || strings.HasPrefix(file, dir+"/") }
