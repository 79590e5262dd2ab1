package desired

import (
	"path/filepath"
	"testing"

	"golang.org/x/tools/txtar"
)

// FuzzBuild searches for manifests that decode but cause a panic in a rule, or while the request to kops is built.
func FuzzBuild(f *testing.F) {
	archives, _ := filepath.Glob("testdata/topology/*.txtar")
	for _, file := range archives {
		archive, err := txtar.ParseFile(file)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(archive.Files[0].Data)
	}
	f.Fuzz(func(_ *testing.T, data []byte) {
		BuildChecked("", []File{{"fuzz.yaml", data}}, nil, func(c Cluster, _ bool) (Cluster, []Problem) {
			c.SketchRequest("123456789012")
			return c, nil
		})
	})
}
