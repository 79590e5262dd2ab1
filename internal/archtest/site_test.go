package archtest

import (
	"encoding/json"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestEveryPageIsInTheSidebar(t *testing.T) {
	var sections []struct{ Pages []string }
	if err := json.Unmarshal([]byte(readDocsFile(t, ".vitepress/sidebar.json")), &sections); err != nil {
		t.Fatal(err)
	}
	var listed []string
	for _, section := range sections {
		for _, name := range section.Pages {
			listed = append(listed, name+".md")
		}
	}
	slices.Sort(listed)
	if diff := cmp.Diff(globDocs(t, "*/*.md"), listed); diff != "" {
		t.Errorf("the sidebar does not match the pages (-docs +docs/.vitepress/sidebar.json):\n%s", diff)
	}
}

func TestEveryPageIsInAnIndex(t *testing.T) {
	index := readDocsFile(t, "index.md")
	for _, name := range globDocs(t, "*/*.md") {
		if !strings.Contains(index, "]("+name+")") {
			t.Errorf("docs/index.md has no link to %s", name)
		}
	}
}

func globDocs(t *testing.T, pattern string) []string {
	t.Helper()
	names, err := fs.Glob(os.DirFS(root+"/docs"), pattern)
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	return names
}

func readDocsFile(t *testing.T, name string) string {
	t.Helper()
	text, err := fs.ReadFile(os.DirFS(root+"/docs"), name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
