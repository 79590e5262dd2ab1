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

// mutantVariable is the environment variable that names the rule to disable.
const mutantVariable = "QUORATE_MUTANT"

// helper is the source of a file that is added to every package with a switch.
const helper = `package %s

import "os"

var missingRule = os.Getenv("` + mutantVariable + `")

func withoutRule(rule string) bool { return missingRule == rule }
`

// build compiles the tests of each package that a mutant needs, with all switches, to dir/NAME.test. It also builds the
// programs that the scripts run.
func build(ctx context.Context, dir string, all []mutant) error {
	overlayFile, err := writeOverlay(dir, all)
	if err != nil {
		return err
	}
	tests := []string{"test", "-c", "-vet=off", "-tags=integration,soak", "-ldflags=-s -w", "-overlay", overlayFile, "-o", dir + "/"}
	for _, m := range all {
		tests = append(tests, "./"+m.testArgs[0])
	}
	programs := []string{"build", "-ldflags=-s -w", "-overlay", overlayFile, "-o", dir + "/", "./cmd/quorate", "./sim/cmd/quorate-sim"}
	for _, args := range [][]string{tests, programs} {
		if output, err := exec.CommandContext(ctx, "go", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("build the suite: %w\n%s", err, output)
		}
	}
	return nil
}

var packageLine = regexp.MustCompile(`(?m)^package (\w+)$`)

// writeOverlay writes the changed files and the file for go's -overlay flag, and returns the path of the latter.
func writeOverlay(dir string, all []mutant) (path string, err error) {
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
		for target, content := range map[string][]byte{file: text, filepath.Join(filepath.Dir(file), "missingrule.go"): fmt.Appendf(nil, helper, name[1])} {
			original, err := filepath.Abs(target)
			if err != nil {
				return "", err
			}
			replace[original] = filepath.Join(dir, strings.ReplaceAll(target, "/", "-"))
			if err := os.WriteFile(replace[original], content, 0o600); err != nil {
				return "", err
			}
		}
	}
	data, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	path = filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, data, 0o600)
}

// changedFiles returns the product's source files with the switches of all mutants inserted. The text that an edit replaces
// must occur exactly once. If it does not, the rule has moved and the mutant must be updated.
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
			changed[e.file] = bytes.Replace(text, []byte(e.old), []byte(strings.ReplaceAll(e.replacement, "MISSING", fmt.Sprintf("withoutRule(%q)", m.name))), 1)
		}
	}
	return changed, nil
}
