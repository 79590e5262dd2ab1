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
	if diff := cmp.Diff(listSitePages(t), listed); diff != "" {
		t.Errorf("the sidebar does not match the pages (-docs +docs/.vitepress/sidebar.json):\n%s", diff)
	}
}

func TestEveryPageIsInAnIndex(t *testing.T) {
	index := readDocsFile(t, "index.md")
	for _, name := range listSitePages(t) {
		if !strings.Contains(index, "]("+name+")") {
			t.Errorf("docs/index.md has no link to %s", name)
		}
	}
}

// listSitePages returns the sorted paths of the pages in the site's navigation. That leaves out those that only forward the
// links of an earlier release.
func listSitePages(t *testing.T) []string {
	t.Helper()
	return slices.DeleteFunc(globDocs(t, "*/*.md"), func(name string) bool {
		return strings.Contains(readDocsFile(t, name), "\nThis page has moved to ")
	})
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
