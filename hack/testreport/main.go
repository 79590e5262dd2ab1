// Command testreport lists the failed tests of a run, each with the command to rerun it.
//
// It runs go test:
//
//	testreport [-summary FILE] [-v] -- [GO TEST FLAGS] PACKAGES [-args TEST FLAGS]
//
// Write go test's flags as -name=value. It exits 1 if a test fails, or if no test ran.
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

func main() {
	summary := flag.String("summary", "", "append the failed tests to this `file` instead of printing them")
	verbose := flag.Bool("v", false, "also print the output of tests that pass")
	flag.Parse()
	if err := run(flag.Args(), *summary, *verbose); err != nil {
		fmt.Fprintln(os.Stderr, "testreport:", err)
		os.Exit(1)
	}
}

func run(args []string, summaryFile string, verbose bool) error {
	// go test requires -C before every other flag.
	flags := slices.Insert(slices.Clone(args), countChdirFlags(args), "-json")
	cmd := exec.CommandContext(context.Background(), "go", append([]string{"test"}, flags...)...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	r := newReport(os.Stdout, args, verbose)
	lines := bufio.NewScanner(events)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		r.add(lines.Bytes())
	}
	testErr := errors.Join(lines.Err(), cmd.Wait())
	r.printTotals()
	if testErr == nil && r.passed == 0 {
		testErr = errors.New("no test ran")
	}
	if testErr != nil {
		return errors.Join(testErr, writeFailures(r, summaryFile))
	}
	return nil
}

func writeFailures(r *report, file string) error {
	if file == "" {
		_, err := io.WriteString(os.Stdout, r.describeFailures())
		return err
	}
	out, err := os.OpenFile(file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.WriteString(out, r.describeFailures())
	return errors.Join(err, out.Close())
}
