// Command testreport lists the failed tests of a run, each with the command to rerun it.
//
// It runs go test:
//
//	testreport [-summary FILE] [-v] -- [GO TEST FLAGS] PACKAGES [-args TEST FLAGS]
//
// Write go test's flags as -name=value. It exits 1 if a test fails, or if no test ran.
//
// gotestsum 1.13 cannot replace it. If a goroutine panics just after a parallel test has passed, go test attributes the panic to
// that test, and gotestsum discards it with the test's output. It also reports every test that waits in t.Parallel as failed.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
)

// maxLineBytes bounds one event of go test, which can hold a very long line of a test's output.
const maxLineBytes = 16 << 20

func main() {
	summary := flag.String("summary", "", "append the failed tests to this `file` instead of printing them")
	verbose := flag.Bool("v", false, "also print the output of tests that pass")
	flag.Parse()

	if err := run(flag.Args(), *summary, *verbose); err != nil {
		fmt.Fprintln(os.Stderr, "testreport:", err)
		os.Exit(1)
	}
}

// run runs go test with the arguments, and reports on its tests.
func run(args []string, summaryFile string, verbose bool) error {
	// go test requires -C before every other flag.
	chdir, rest := splitChdirFlag(args)
	goArgs := slices.Concat([]string{"test"}, chdir, []string{"-json"}, rest)

	cmd := exec.CommandContext(context.Background(), "go", goArgs...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return fmt.Errorf("open the output of go test: %w", err)
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start go test: %w", err)
	}

	results := newReport(os.Stdout, args, verbose)
	lines := bufio.NewScanner(events)
	lines.Buffer(nil, maxLineBytes)
	for lines.Scan() {
		results.add(lines.Bytes())
	}

	exitErr := cmd.Wait()
	results.printTotals()

	testErr := errors.Join(lines.Err(), exitErr)
	if testErr == nil && results.passed == 0 {
		testErr = errors.New("no test ran")
	}
	if testErr != nil {
		writeErr := writeFailures(results, summaryFile)
		return errors.Join(testErr, writeErr)
	}
	return nil
}

// writeFailures appends the failed tests to a file, or prints them if file is empty.
func writeFailures(results *report, file string) error {
	if file == "" {
		_, err := io.WriteString(os.Stdout, results.describeFailures())
		return err
	}

	out, err := os.OpenFile(file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.WriteString(out, results.describeFailures())
	return errors.Join(err, out.Close())
}
