package gitrepo

import (
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/desired/kopsspec"
)

const helmChart = "Chart.yaml"

func isKustomization(name string) bool {
	return name == "kustomization.yaml" || name == "kustomization.yml" || name == "Kustomization"
}

func isGenerator(name string) bool { return name == helmChart || isKustomization(name) }

// A generator is a kustomization or a Helm Chart.yaml: a file that makes a tool generate manifests from other files.
type generator struct {
	file, tool, command string
	// inputs are the files and folders that it reads.
	inputs []string
}

// maxGenerators bounds the generators whose inputs are compared with every cluster's files. maxKustomizationBytes is the size
// of the largest kustomization that is parsed.
const (
	maxGenerators         = 5000
	maxKustomizationBytes = 64 << 10
)

func findGenerators(all []manifest) (found []generator) {
	for _, m := range all {
		if len(found) == maxGenerators {
			break
		}

		dir := path.Dir(m.path)
		switch name := path.Base(m.path); {
		case name == helmChart:
			found = append(found, generator{m.path, "Helm", "helm template", []string{path.Join(dir, "templates")}})
		case isKustomization(name):
			found = append(found, generator{m.path, "Kustomize", "kustomize build", kustomizeInputs(m)})
		}
	}
	return found
}

// kustomizeInputs returns the YAML files among a kustomization's resources. Folders are left out, because each has its own
// kustomization. Syntax errors are left for Kustomize to report.
func kustomizeInputs(m manifest) (inputs []string) {
	var doc struct {
		Resources []string `yaml:"resources"`
	}
	if len(m.data) <= maxKustomizationBytes {
		_ = yaml.Unmarshal(m.data, &doc)
	}
	for _, resource := range doc.Resources {
		if IsYAML(resource) {
			inputs = append(inputs, path.Join(path.Dir(m.path), resource))
		}
	}
	return inputs
}

// refuseGenerated adds an error to each unit (the manifest files of one cluster) with a file that Kustomize or Helm would
// change. Without its overlays or values, the file does not describe the cluster that its author intends.
func refuseGenerated(units []Unit, generators []generator) {
	// A key is a file, a folder (its direct children), or a folder with a trailing slash (everything below it).
	generatorOf := map[string]generator{}
	for _, g := range slices.Backward(generators) {
		generatorOf[g.file] = g
		if g.tool == "Kustomize" {
			generatorOf[path.Dir(g.file)] = g
		}
		for _, input := range g.inputs {
			generatorOf[input] = g
			generatorOf[input+"/"] = g
		}
	}

	for i, unit := range units {
		for _, file := range unit.Files {
			keys := []string{file.Path, path.Dir(file.Path)}
			for dir := path.Dir(file.Path); dir != "."; dir = path.Dir(dir) {
				keys = append(keys, dir+"/")
			}

			if match := slices.IndexFunc(keys, func(key string) bool { return generatorOf[key].file != "" }); match >= 0 {
				g := generatorOf[keys[match]]
				units[i].TreeHash += " " + g.file
				units[i].Problems = append(units[i].Problems, kopsspec.Problem{
					File:     g.file,
					Line:     1,
					Column:   1,
					Severity: kopsspec.Error,
					Message:  g.errorMessage(),
				})
				break
			}
		}
	}
}

func (g generator) errorMessage() string {
	return strings.Join([]string{
		"Quorate does not run " + g.tool + ", and does not read its sources as manifests",
		"commit the rendered files (" + g.command + ") in a folder of their own, and list the sources in " + IgnoreFile,
		"see docs/how-to/use-templates.md",
	}, "; ")
}
