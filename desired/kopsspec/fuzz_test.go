package kopsspec

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/tools/txtar"
)

// FuzzDecode searches for input that makes the decoder panic, hang, or report an impossible position.
func FuzzDecode(f *testing.F) {
	archives, _ := filepath.Glob("testdata/decode/*.txtar")
	for _, file := range archives {
		archive, err := txtar.ParseFile(file)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(archive.Files[0].Data)
	}
	whole, err := os.ReadFile("testdata/three-documents.yaml")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(whole)
	f.Add(clusterWithSpec("addons: &a [{manifest: x}]", "hooks: *a", "fileAssets: [*a, *a]"))
	f.Add(clusterWithSpec("topology: &t", "  <<: *t"))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, problems := Decode("fuzz.yaml", data)
		lines := 2 + countLines(data) // an unexpected end of file is reported after the last line
		for _, p := range problems {
			if p.Line < 1 || p.Line > lines || p.Column < 1 || p.Message == "" {
				t.Errorf("problem has no message, or no valid position within %d lines: %+v", lines, p)
			}
		}
		sorted := slices.Clone(problems)
		if SortProblems(sorted); !slices.Equal(sorted, problems) {
			t.Error("problems are not sorted")
		}
	})
}

// countLines counts line breaks of every kind that YAML recognizes.
func countLines(data []byte) int {
	n := 0
	for _, r := range string(data) {
		switch r {
		case '\n', '\r', '\u0085', '\u2028', '\u2029':
			n++
		}
	}
	return n
}
