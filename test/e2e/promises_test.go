package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	promiseTitle   = regexp.MustCompile(`(?m)^- \*\*(.+?)\.\*\*`)
	promiseComment = regexp.MustCompile(`(?m)^# promise: (.+)`)
)

// TestEveryPromiseHasAScript compares the promises of the README with the comments "# promise: TITLE" in the scripts that
// make test-all runs.
func TestEveryPromiseHasAScript(t *testing.T) {
	promises := readPromises(t)
	checked := map[string]bool{}
	for _, file := range listScripts(t, "testdata/presubmit", "testdata/integration", "testdata/gitea") {
		for _, match := range promiseComment.FindAllStringSubmatch(readText(t, file), -1) {
			promise := match[1]
			checked[promise] = true
			if !slices.Contains(promises, promise) {
				t.Errorf("%s: README.md has no promise %q", file, promise)
			}
		}
	}
	for _, promise := range promises {
		if !checked[promise] {
			t.Errorf("no script has the comment %q; put it above the lines that check the promise", "# promise: "+promise)
		}
	}
}

// readPromises returns the titles of the README's promises.
func readPromises(t *testing.T) (titles []string) {
	t.Helper()
	_, below, _ := strings.Cut(readText(t, filepath.Join(repositoryRoot, "README.md")), "\n## What it promises\n")
	section, _, _ := strings.Cut(below, "\n## ")
	for _, match := range promiseTitle.FindAllStringSubmatch(section, -1) {
		titles = append(titles, match[1])
	}
	if len(titles) != strings.Count(section, "\n- ") {
		t.Fatal("README.md: begin every promise with a title in bold")
	}
	return titles
}

func readText(t *testing.T, file string) string {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}
