package archtest

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// A componentGraph maps each component to the components that it imports.
type componentGraph map[string][]string

// componentOf returns the component that a package belongs to: its top-level directory, or its first two directories below
// cmd and sync. It returns "" for shared libraries, packaging, test suites and development tools.
func componentOf(pkg string) string {
	parts := strings.Split(pkg, "/")
	switch parts[0] {
	case "internal", "charts", "examples", "hack", "test":
		return ""
	case "cmd", "sync":
		return strings.Join(parts[:min(2, len(parts))], "/")
	}
	return parts[0]
}

// componentDependencies builds the graph of components from the imports of all packages.
func componentDependencies(imports map[string][]string) componentGraph {
	graph := componentGraph{}
	for pkg, paths := range imports {
		component := componentOf(pkg)
		if component == "" {
			continue
		}
		dependencies := graph[component]
		for _, path := range paths {
			imported, inModule := strings.CutPrefix(path, module)
			if !inModule {
				continue
			}
			if other := componentOf(imported); other != "" && other != component && !slices.Contains(dependencies, other) {
				dependencies = append(dependencies, other)
			}
		}
		graph[component] = dependencies // a component without dependencies needs an entry too
	}
	return graph
}

// computeLayers returns the layer of each component: 0 if it has no dependencies, and otherwise one more than its highest
// dependency. It omits the components that are part of a cycle or depend on one.
func computeLayers(graph componentGraph) map[string]int {
	layers := map[string]int{}
	hasNoLayer := func(component string) bool {
		_, known := layers[component]
		return !known
	}
	for changed := true; changed; {
		changed = false
		for component, dependencies := range graph {
			if !hasNoLayer(component) || slices.ContainsFunc(dependencies, hasNoLayer) {
				continue
			}
			layer := 0
			for _, dependency := range dependencies {
				layer = max(layer, layers[dependency]+1)
			}
			layers[component] = layer
			changed = true
		}
	}
	return layers
}

func TestComponentsHaveNoDependencyCycle(t *testing.T) {
	graph := componentDependencies(packageImports(t))
	layers := computeLayers(graph)
	for _, component := range slices.Sorted(maps.Keys(graph)) {
		if _, known := layers[component]; !known {
			t.Errorf("component %s is part of a dependency cycle, or depends on one: it imports %s", component, strings.Join(graph[component], ", "))
		}
	}
}

func TestADependencyCycleIsDetected(t *testing.T) {
	if layers := computeLayers(componentGraph{"a": {"b"}, "b": {"a"}, "c": nil}); len(layers) != 1 {
		t.Errorf("layers = %v, want only c", layers)
	}
}
