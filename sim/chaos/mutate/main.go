// Command mutate answers: would the chaos suite notice if a rule were missing?
//
// It builds the suite once, with a switch at every rule (go test -overlay; the source stays as it is). For each rule it
// plays the smallest scene in which that rule decides: first with all rules, which has to end well, and then without
// this one. A rule that can go unnoticed is an error. Run it from the root of the repository. Start with the list in
// mutants.go.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	only := regexp.MustCompile("")
	flag.TextVar(only, "only", only, "try only mutants whose name matches this regular expression")
	flag.Parse()
	if err := run(ctx, os.Stdout, only); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out io.Writer, only *regexp.Regexp) error {
	dir, err := os.MkdirTemp("", "quorate-mutants-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a temporary folder
	all := mutants()
	if err := build(ctx, dir, all, only); err != nil {
		return err
	}
	s := suite{dir: dir, out: out, sound: map[string]bool{}}
	var survivors []string
	for _, m := range all {
		if !only.MatchString(m.name) {
			continue
		}
		noticed, err := s.try(ctx, m)
		if err != nil {
			return err
		}
		if !noticed {
			survivors = append(survivors, m.name)
		}
	}
	if len(survivors) > 0 {
		return fmt.Errorf("nobody noticed: %s", strings.Join(survivors, ", "))
	}
	return nil
}

// suite is the programs that play.
type suite struct {
	dir   string
	out   io.Writer
	sound map[string]bool // what ended well with all rules in force
}

// try plays what a mutant is to be noticed by.
func (s suite) try(ctx context.Context, m mutant) (noticed bool, err error) {
	stage := strings.Join(m.by, " ")
	if !s.sound[stage] {
		if red, text, err := s.play(ctx, "", m.by); err != nil || red {
			return false, fmt.Errorf("with all rules in force, %s does not end well: %w\n%s", stage, err, text)
		}
		s.sound[stage] = true
	}
	began := time.Now()
	red, text, err := s.play(ctx, m.name, m.by)
	if err != nil {
		return false, fmt.Errorf("%s: %w\n%s", m.name, err, text)
	}
	by := "nobody"
	if red {
		by = reason(text)
	}
	fmt.Fprintf(s.out, "%-44s %6s  %s\n", m.name, time.Since(began).Round(time.Second), by)
	return red, nil
}

// playLimit is far above what anything that is played here takes.
const playLimit = 10 * time.Minute

// scriptPatience is how long a script waits for what a mutant never does. The run without the mutant has the same limit, so
// a computer that is too slow for it gives an error, not a mutant that seems to be caught.
const scriptPatience = 45 * time.Second

func (s suite) play(ctx context.Context, mutant string, by []string) (red bool, text string, err error) {
	ctx, cancel := context.WithTimeout(ctx, playLimit)
	defer cancel()
	test := exec.CommandContext(ctx, filepath.Join(s.dir, filepath.Base(by[0])+".test"), by[1:]...)
	if by[0] == scriptPackage {
		test.Args = append(test.Args, "-patience", scriptPatience.String())
	}
	test.Dir = by[0]
	test.Env = append(os.Environ(), mutantVariable+"="+mutant, "QUORATE_BINARIES="+s.dir)
	output, err := test.CombinedOutput()
	if ctx.Err() != nil {
		return false, string(output), fmt.Errorf("%s did not end: %w", strings.Join(by, " "), ctx.Err())
	}
	if _, ended := errors.AsType[*exec.ExitError](err); ended {
		return true, string(output), nil
	}
	return false, string(output), err
}

var verdict = regexp.MustCompile(`(?m)^.*(?:quorum losses|acknowledged writes lost|without a roll's steps|made twice|two hands at once|reached AWS|shown to strangers|webhooks kept out|the gate says|quorum is lost|did not end|did not end as they should).*: .*$`)

// reason is the first broken promise in the report of a red run.
func reason(text string) string {
	lines := verdict.FindAllString(text, -1)
	i := slices.IndexFunc(lines, func(line string) bool { return strings.TrimSpace(line) != "" })
	if i < 0 {
		return strings.TrimSpace(text[max(0, len(text)-200):])
	}
	_, line, found := strings.Cut(lines[i], ".go:")
	if !found {
		line = lines[i]
	}
	if line = strings.TrimSpace(line); len(line) > 200 {
		line = line[:200]
	}
	return line
}
