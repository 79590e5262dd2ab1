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
	// documentName matches a string such as "pause.json", "/lease.json" or "head-%.6x.json".
	documentName = regexp.MustCompile(`"/?([a-z]+(?:-[a-z]+)*)(?:-%[.\w]+)?\.json"`)
	fixtureCheck = regexp.MustCompile(`formattest\.Check\(t, "([a-z-]+)\.json"`)
)

func TestEveryStoredDocumentHasAFixture(t *testing.T) {
	namedIn := map[string]string{}
	isChecked := map[string]bool{
		"doctor": true, // is empty, and never read
		"leader": true, // is a lease
	}

	// Only the packages in sync can reach the store.
	err := filepath.WalkDir(filepath.Join(root, "sync"), func(file string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(file) != ".go" {
			return err
		}

		source, err := os.ReadFile(file)
		if err != nil {
			return err
		}

		for _, match := range fixtureCheck.FindAllSubmatch(source, -1) {
			isChecked[string(match[1])] = true
		}
		if !strings.HasSuffix(file, "_test.go") {
			for _, match := range documentName.FindAllSubmatch(source, -1) {
				namedIn[string(match[1])] = file
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if namedIn["pause"] == "" {
		t.Fatal("the search does not find pause.json")
	}

	for name, file := range namedIn {
		if !isChecked[name] {
			t.Errorf("%s stores %s.json, which has no fixture; add it to that package's TestStoredFormats", file, name)
		}
	}
}
