package gitrepo

import (
	"bytes"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
)

// applyTemplateConfigs makes each template config stand for its cluster, in place of the files that it references. It modifies all.
func applyTemplateConfigs(all []manifest, templated map[string]*templateData) []manifest {
	for i := range all {
		if config := &all[i]; config.isTemplateConfig() {
			config.kinds = documentKinds{kops: true, cluster: true}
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
		if !file.kinds.cluster {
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

		isNestedCluster := file.kinds.cluster && dir != path.Dir(file.path)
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
