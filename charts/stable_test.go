package charts

import (
	"os"
	"slices"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/test/framework/stabletest"
)

func TestReleasedValuesStay(t *testing.T) {
	text, err := os.ReadFile("quorate/values.yaml")
	if err != nil {
		t.Fatal(err)
	}

	var values yaml.Node
	if err := yaml.Unmarshal(text, &values); err != nil {
		t.Fatal(err)
	}
	stabletest.Check(t, stabletest.ChartValue, listValuePaths("", values.Content[0]))
}

// listValuePaths returns the paths of all keys below a mapping, such as web.signIn.issuer.
func listValuePaths(prefix string, node *yaml.Node) (paths []string) {
	if node.Kind != yaml.MappingNode {
		return nil
	}

	for pair := range slices.Chunk(node.Content, 2) {
		path := prefix + pair[0].Value
		paths = append(paths, path)
		paths = append(paths, listValuePaths(path+".", pair[1])...)
	}
	return paths
}
