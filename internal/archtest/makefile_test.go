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
	testsOfMake  = regexp.MustCompile(`\^Test(?:\(([A-Za-z|]+)\)|([A-Za-z]+))`)
	testFunction = regexp.MustCompile(`(?m)^func Test([A-Za-z0-9_]+)\(`)
)

// TestTheTestsThatMakeNamesAreThere: go is content with a -run that matches nothing, and so is whoever reads "ok".
func TestTheTestsThatMakeNamesAreThere(t *testing.T) {
	makefile, err := os.ReadFile(filepath.Join(root, "hack/test.sh"))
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
	asked := testsOfMake.FindAllStringSubmatch(string(makefile), -1)
	if len(asked) == 0 {
		t.Fatal("hack/test.sh names no test, so this one finds nothing")
	}
	for _, pattern := range asked {
		for name := range strings.SplitSeq(pattern[1]+pattern[2], "|") {
			if !strings.Contains(names.String(), "^"+name) {
				t.Errorf("hack/test.sh asks for Test%s…, and no test is called so", name)
			}
		}
	}
}
