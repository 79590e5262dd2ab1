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
	formatCheck  = regexp.MustCompile(`formattest\.Check(?:InSession)?\(t, "([a-z-]+)\.json"`)
	// listedKey matches a line in a list of keys.
	listedKey = regexp.MustCompile(`(?m)^([a-z-]+)\.json `)
)

func TestEveryStoredDocumentIsChecked(t *testing.T) {
	namedIn := map[string]string{}
	isChecked := map[string]bool{
		"doctor": true, // is empty, and never read
		"leader": true, // is a lease

		"drift-resources": true, // is checked in internal/topology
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

		for _, match := range formatCheck.FindAllSubmatch(source, -1) {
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
			t.Errorf("%s stores %s.json, whose format is not checked; add it to that package's TestStoredFormats", file, name)
		}
	}

	// Earlier releases have left this cache in state stores. If it were read, write access to it would decide what nodes boot.
	if file := namedIn["rendering"]; file != "" {
		t.Errorf("%s uses rendering.json; choose another name", file)
	}
	isChecked["rendering"] = true

	lists, err := filepath.Glob(filepath.Join(root, "internal/format/testdata/keys/*.txt"))
	if err != nil || len(lists) == 0 {
		t.Fatalf("no lists of keys: %v", err)
	}
	for _, list := range lists {
		text, err := os.ReadFile(list)
		if err != nil {
			t.Fatal(err)
		}

		for _, match := range listedKey.FindAllSubmatch(text, -1) {
			if name := string(match[1]); !isChecked[name] {
				t.Fatalf("a release has stored %s.json, and no TestStoredFormats checks it any more", name)
			}
		}
	}
}
