package main

import (
	"go/parser"
	"go/token"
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
