package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// mutantVariable in the environment says which rule is missing.
const mutantVariable = "QUORATE_MUTANT"

// helper stands beside every file that has a switch.
const helper = `package %s

import "os"

var missingRule = os.Getenv("` + mutantVariable + `")

func withoutRule(rule string) bool { return missingRule == rule }
`

// build makes the tests of each package that is played, with all switches, as dir/NAME.test, and beside them the
// programs that scripts run.
func build(ctx context.Context, dir string, all []mutant) error {
	plan, err := overlay(dir, all)
	if err != nil {
		return err
	}
	tests := []string{"test", "-c", "-vet=off", "-tags=integration", "-ldflags=-s -w", "-overlay", plan, "-o", dir + "/"}
	for _, m := range all {
		tests = append(tests, "./"+m.by[0])
	}
	programs := []string{"build", "-ldflags=-s -w", "-overlay", plan, "-o", dir + "/", "./cmd/quorate", "./sim/cmd/quorate-sim"}
	for _, args := range [][]string{tests, programs} {
		if output, err := exec.CommandContext(ctx, "go", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("build the suite: %w\n%s", err, output)
		}
	}
	return nil
}

var packageLine = regexp.MustCompile(`(?m)^package (\w+)$`)

// overlay writes the changed files, and the plan by which the compiler takes them for the ones in the tree. The text of
// each mutant must be in its file once: else the rule was moved, and its mutant has to follow.
func overlay(dir string, all []mutant) (path string, err error) {
	changed, err := changedFiles(all)
	if err != nil {
		return "", err
	}
	replace := map[string]string{}
	for file, text := range changed {
		name := packageLine.FindSubmatch(text)
		if name == nil {
			return "", fmt.Errorf("%s names no package", file)
		}
		for at, content := range map[string][]byte{file: text, filepath.Join(filepath.Dir(file), "missingrule.go"): fmt.Appendf(nil, helper, name[1])} {
			original, err := filepath.Abs(at)
			if err != nil {
				return "", err
			}
			replace[original] = filepath.Join(dir, strings.ReplaceAll(at, "/", "-"))
			if err := os.WriteFile(replace[original], content, 0o600); err != nil {
				return "", err
			}
		}
	}
	plan, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	path = filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, plan, 0o600)
}

// changedFiles are those of the program with the switches of all mutants in them.
func changedFiles(all []mutant) (changed map[string][]byte, err error) {
	changed = map[string][]byte{}
	for _, m := range all {
		for _, e := range m.edits {
			text, known := changed[e.file]
			if !known {
				if text, err = os.ReadFile(e.file); err != nil {
					return nil, err
				}
			}
			if n := bytes.Count(text, []byte(e.old)); n != 1 {
				return nil, fmt.Errorf("%s: %s holds %d times %q", m.name, e.file, n, e.old)
			}
			changed[e.file] = bytes.Replace(text, []byte(e.old), []byte(strings.ReplaceAll(e.by, "MISSING", fmt.Sprintf("withoutRule(%q)", m.name))), 1)
		}
	}
	return changed, nil
}
