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

// A generator is the file by which Kustomize or Helm makes manifests of other files.
type generator struct {
	file, tool, command string
	// inputs are the files and folders that it reads.
	inputs []string
}

// maxGenerators bounds the inputs that are compared with every unit; maxKustomizationBytes bounds what is parsed to find them.
const (
	maxGenerators         = 5000
	maxKustomizationBytes = 64 << 10
)

func findGenerators(all []manifest) (found []generator) {
	for _, m := range all {
		switch dir, name := path.Dir(m.path), path.Base(m.path); {
		case len(found) == maxGenerators:
		case name == helmChart:
			found = append(found, generator{m.path, "Helm", "helm template", []string{path.Join(dir, "templates")}})
		case isKustomization(name):
			found = append(found, generator{m.path, "Kustomize", "kustomize build", kustomizeInputs(m)})
		}
	}
	return found
}

// kustomizeInputs are the files that a kustomization takes manifests from. A folder among its resources has a kustomization of
// its own. Syntax errors are for Kustomize to report.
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

// refuseGenerated gives an error to each unit with a file that Kustomize or Helm would change: without its overlays or values
// the file describes another cluster than its author means.
func refuseGenerated(units []Unit, generators []generator) {
	// A folder stands for the files in it, and with a slash at its end for all below it.
	readers := map[string]generator{}
	for _, g := range slices.Backward(generators) {
		readers[g.file] = g
		if g.tool == "Kustomize" {
			readers[path.Dir(g.file)] = g
		}
		for _, input := range g.inputs {
			readers[input], readers[input+"/"] = g, g
		}
	}
	for i, u := range units {
		for _, f := range u.Files {
			places := []string{f.Path, path.Dir(f.Path)}
			for dir := path.Dir(f.Path); dir != "."; dir = path.Dir(dir) {
				places = append(places, dir+"/")
			}
			if at := slices.IndexFunc(places, func(place string) bool { return readers[place].file != "" }); at >= 0 {
				g := readers[places[at]]
				units[i].TreeHash += " " + g.file
				units[i].Problems = append(units[i].Problems, kopsspec.Problem{File: g.file, Line: 1, Column: 1, Severity: kopsspec.Error, Message: g.explain()})
				break
			}
		}
	}
}

func (g generator) explain() string {
	return strings.Join([]string{
		"Quorate does not run " + g.tool + ", and does not read its sources as manifests",
		"commit the rendered files (" + g.command + ") in a folder of their own, and list the sources in " + IgnoreFile,
		"see docs/how-to/use-templates.md",
	}, "; ")
}
