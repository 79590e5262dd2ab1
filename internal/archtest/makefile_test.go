package archtest

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	testPatternInScript = regexp.MustCompile(`\^Test(?:\(([A-Za-z|]+)\)|([A-Za-z]+))`)
	testFunction        = regexp.MustCompile(`(?m)^func Test([A-Za-z0-9_]+)\(`)
)

// go test reports "ok" for a -run pattern that matches nothing, so a renamed test would silently stop running.
func TestTestsNamedInTheTestScriptExist(t *testing.T) {
	script, err := os.ReadFile(filepath.Join(root, "hack/test.sh"))
	if err != nil {
		t.Fatal(err)
	}
	var names strings.Builder
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, found := range testFunction.FindAllSubmatch(text, -1) {
			names.WriteString("^" + string(found[1]) + "\n")
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	patterns := testPatternInScript.FindAllStringSubmatch(string(script), -1)
	if len(patterns) == 0 {
		t.Fatal("hack/test.sh names no test: is testPatternInScript out of date?")
	}
	for _, pattern := range patterns {
		for name := range strings.SplitSeq(pattern[1]+pattern[2], "|") {
			if !strings.Contains(names.String(), "^"+name) {
				t.Errorf("hack/test.sh runs Test%s…, but no test has such a name", name)
			}
		}
	}
}
