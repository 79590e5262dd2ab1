package main

import (
	gobuild "go/build"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Building the suite with all switches takes minutes. This test quickly checks that every edit still applies and parses.
func TestEveryMutantAppliesToTheSource(t *testing.T) {
	t.Chdir("../../..")
	changed, err := changedFiles(mutants())
	if err != nil {
		t.Fatal(err)
	}
	for file, text := range changed {
		if _, err := parser.ParseFile(token.NewFileSet(), file, text, 0); err != nil {
			t.Error(err)
		}
	}
}

func TestMakeTestRunsTheTestOfEveryPresubmitMutant(t *testing.T) {
	t.Chdir("../../..")
	for _, m := range presubmitMutants() {
		dir := m.testArgs[0]
		name := strings.Trim(m.testArgs[2], "^$")
		if !strings.Contains(readUntaggedTests(t, dir), "\nfunc "+name+"(") {
			t.Errorf("%s: %s has no %s in a file without a build tag", m.name, dir, name)
		}
	}
}

// readUntaggedTests returns the source of the test files in dir that need no build tag.
func readUntaggedTests(t *testing.T, dir string) string {
	t.Helper()
	pkg, err := gobuild.ImportDir(dir, 0)
	if err != nil {
		t.Fatal(err)
	}
	var source strings.Builder
	for _, file := range slices.Concat(pkg.TestGoFiles, pkg.XTestGoFiles) {
		data, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil {
			t.Fatal(err)
		}
		source.Write(data)
	}
	return source.String()
}
