package layout

import (
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
)

const helmChart = "Chart.yaml"

func isKustomization(name string) bool {
	return name == "kustomization.yaml" || name == "kustomization.yml" || name == "Kustomization"
}

func isGenerator(name string) bool { return name == helmChart || isKustomization(name) }

// A generator is a kustomization or a Helm Chart.yaml: a file that makes a tool generate manifests from other files.
type generator struct {
	file string
	// tool is the name of the tool, and command renders its manifests.
	tool, command string
	// inputs are the files and folders that it reads.
	inputs []string
}

// maxGenerators bounds the generators whose inputs are compared with every cluster's files.
const maxGenerators = 5000

func findGenerators(all []manifest) (found []generator) {
	for _, file := range all {
		if len(found) == maxGenerators {
			break
		}

		switch name := path.Base(file.path); {
		case name == helmChart:
			found = append(found, generator{
				file:    file.path,
				tool:    "Helm",
				command: "helm template",
				inputs:  []string{path.Join(path.Dir(file.path), "templates")},
			})
		case isKustomization(name):
			found = append(found, generator{
				file:    file.path,
				tool:    "Kustomize",
				command: "kustomize build",
				inputs:  kustomizeInputs(file),
			})
		}
	}
	return found
}

// kustomizeInputs returns the YAML files among a kustomization's resources. Folders are left out, because each has its own
// kustomization.
func kustomizeInputs(kustomization manifest) (inputs []string) {
	for _, resource := range kopsspec.ListKustomizeResources(kustomization.data) {
		if IsYAML(resource) {
			inputs = append(inputs, path.Join(path.Dir(kustomization.path), resource))
		}
	}
	return inputs
}

// refuseGenerated adds an error to each unit (the manifest files of one cluster) with a file that Kustomize or Helm would
// change. Without its overlays or values, the file does not describe the cluster that its author intends.
func refuseGenerated(units []Unit, generators []generator) {
	index := indexGenerators(generators)
	for i := range units {
		unit := &units[i]
		reader, found := index.findReader(unit.Files)
		if !found {
			continue
		}

		unit.TreeHash += " " + reader.file
		unit.Problems = append(unit.Problems, kopsspec.Problem{
			File:     reader.file,
			Line:     1,
			Column:   1,
			Severity: kopsspec.Error,
			Message:  reader.errorMessage(),
		})
	}
}

// A generatorIndex has generators by what they read. A key is a file, a folder (its direct children), or a folder with a trailing
// slash (everything below it).
type generatorIndex map[string]generator

func indexGenerators(generators []generator) generatorIndex {
	index := generatorIndex{}
	for _, g := range slices.Backward(generators) { // of several that read the same path, the first wins
		index[g.file] = g
		if g.tool == "Kustomize" {
			index[path.Dir(g.file)] = g
		}
		for _, input := range g.inputs {
			index[input] = g
			index[input+"/"] = g
		}
	}
	return index
}

// findReader returns a generator that reads one of the files.
func (index generatorIndex) findReader(files []File) (generator, bool) {
	for _, file := range files {
		keys := []string{file.Path, path.Dir(file.Path)}
		for dir := path.Dir(file.Path); dir != "."; dir = path.Dir(dir) {
			keys = append(keys, dir+"/")
		}

		for _, key := range keys {
			if reader, found := index[key]; found {
				return reader, true
			}
		}
	}
	return generator{}, false
}

func (g generator) errorMessage() string {
	return strings.Join([]string{
		"Quorate does not run " + g.tool + ", and does not read its sources as manifests",
		"commit the rendered files (" + g.command + ") in a folder of their own, and list the sources in " + IgnoreFile,
		"see https://github.com/quorate/quorate/blob/main/docs/how-to/use-templates.md",
	}, "; ")
}
