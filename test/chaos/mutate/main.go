// Command mutate checks that the tests fail when a safety rule is disabled.
//
// It builds the chaos suite once, with a switch at every rule. It uses go test -overlay, so the source is not modified. For
// each rule it runs the smallest scenario that depends on the rule: first with all rules, which must succeed, and then
// without that rule, which must fail. Run it from the root of the repository. Start with the list in mutants.go.
package main

import (
	"cmp"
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
	"sync"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	only := regexp.MustCompile("")
	flag.TextVar(only, "only", only, "try only mutants whose name matches this regular expression")
	s := suite{out: os.Stdout}
	flag.IntVar(&s.parallel, "parallel", 1, "how many tests run at once")
	// The run without the mutant has the same limit, so a slow host causes an error instead of a falsely detected mutant.
	flag.DurationVar(&s.scriptTimeout, "patience", 45*time.Second, "how long a script waits for what a mutant never does")
	flag.Parse()
	if err := s.run(ctx, only); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// suite runs the test binaries in dir.
type suite struct {
	dir           string
	out           io.Writer
	parallel      int
	scriptTimeout time.Duration
}

func (s suite) run(ctx context.Context, only *regexp.Regexp) (err error) {
	if s.dir, err = os.MkdirTemp("", "quorate-mutants-"); err != nil {
		return err
	}
	defer os.RemoveAll(s.dir) //nolint:errcheck // a temporary directory
	chosen := slices.DeleteFunc(mutants(), func(m mutant) bool { return !only.MatchString(m.name) })
	if len(chosen) == 0 {
		return fmt.Errorf("no mutant matches %s", only)
	}
	if err := build(ctx, s.dir, chosen); err != nil {
		return err
	}
	baselines, errs := map[string]func() error{}, make([]error, len(chosen))
	var running sync.WaitGroup
	slots := make(chan struct{}, max(1, s.parallel))
	for i, m := range chosen {
		test := strings.Join(m.testArgs, " ")
		if baselines[test] == nil {
			baselines[test] = sync.OnceValue(func() error { return s.checkBaseline(ctx, m.testArgs) })
		}
		baseline := baselines[test]
		slots <- struct{}{}
		running.Go(func() {
			errs[i] = s.checkMutant(ctx, m, baseline)
			<-slots
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

// checkBaseline runs a test without any mutant.
func (s suite) checkBaseline(ctx context.Context, testArgs []string) error {
	if failed, text, err := s.runTest(ctx, "", testArgs); err != nil || failed {
		return errors.Join(fmt.Errorf("%s fails without a mutant, too:\n%s", strings.Join(testArgs, " "), text), err)
	}
	return nil
}

// checkMutant returns an error unless the mutant's test fails, and passes without the mutant.
func (s suite) checkMutant(ctx context.Context, m mutant, baseline func() error) error {
	began := time.Now()
	failed, text, err := s.runTest(ctx, m.name, m.testArgs)
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", m.name, err, text)
	}
	if m.hasStandIn() {
		if failed {
			return fmt.Errorf("nothing stands in: %s: %s", m.name, firstViolation(text))
		}
		fmt.Fprintf(s.out, "%-44s %6s  another safeguard stands in\n", m.name, time.Since(began).Round(time.Second))
		return nil
	}
	if !failed {
		fmt.Fprintf(s.out, "%-44s SURVIVED\n", m.name)
		return fmt.Errorf("nobody noticed: %s", m.name)
	}
	fmt.Fprintf(s.out, "%-44s %6s  %s\n", m.name, time.Since(began).Round(time.Second), firstViolation(text))

	// Of a search through histories, only the seed that has caught the mutant needs to be played again.
	if seed := failedSeed.FindStringSubmatch(text); seed != nil && m.testArgs[0] == historyPackage {
		return s.checkBaseline(ctx, slices.Concat(m.testArgs, []string{"-first", seed[1], "-seeds", "1"}))
	}
	return baseline()
}

var failedSeed = regexp.MustCompile(`seed-(\d+): `)

// testTimeout is far longer than any of the tests takes.
const testTimeout = 10 * time.Minute

func (s suite) runTest(ctx context.Context, mutant string, testArgs []string) (failed bool, text string, err error) {
	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	test := exec.CommandContext(ctx, filepath.Join(s.dir, filepath.Base(testArgs[0])+".test"), testArgs[1:]...)
	if testArgs[0] == scriptPackage {
		test.Args = append(test.Args, "-patience", s.scriptTimeout.String())
	}
	test.Dir = testArgs[0]
	test.Env = append(os.Environ(), mutantVariable+"="+mutant, "QUORATE_BINARIES="+s.dir, "QUORATE_TEST_CACHE="+cmp.Or(os.Getenv("QUORATE_TEST_CACHE"), s.dir))
	output, err := test.CombinedOutput()
	if ctx.Err() != nil {
		return false, string(output), fmt.Errorf("%s did not end: %w", strings.Join(testArgs, " "), ctx.Err())
	}
	if _, exited := errors.AsType[*exec.ExitError](err); exited {
		return true, string(output), nil
	}
	return false, string(output), err
}

var violationLine = regexp.MustCompile(`(?m)^.*(?:FAIL: testdata/|is broken at|the plan is wrong|quorum losses|acknowledged writes lost|without a roll's steps|made twice|two hands at once|reached AWS|shown to strangers|webhooks kept out|the gate says|quorum is lost|did not end|did not end as they should).*: .*$`)

// firstViolation returns the first safety violation in the output of a failed test, or else the end of the output.
func firstViolation(text string) string {
	lines := violationLine.FindAllString(text, -1)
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
