// Command quorate keeps highly available kops clusters on AWS in sync with a Git repository.
//
// This package has the flags, the output and the exit codes of the commands. Start with root.go, which lists them. Each is in a
// file of its name. They share selection.go, load.go and manifests.go, which find the clusters, flags.go and output.go.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/cli"
)

func main() { os.Exit(cli.Main(run)) }

// Exit codes.
const (
	exitOK      = 0
	exitFailure = 1
	// exitChanges means that a plan has changes, as with terraform plan -detailed-exitcode.
	exitChanges = 2
	// exitInvalid means that a manifest is invalid, or that there is no such cluster. Only the commands whose exit code 1 means
	// that a cluster has a problem use it, such as check.
	exitInvalid = 2
)

// errStopped is returned by a command that was interrupted after it may have changed something.
var errStopped = errors.New("stopped; run the command again to continue")

// A clusterError marks an error as caused by a cluster, and not by the manifests.
type clusterError struct{ error }

func (e clusterError) Unwrap() error { return e.error }

// asClusterError wraps err in a [clusterError]. It returns nil for nil.
func asClusterError(err error) error {
	if err == nil {
		return nil
	}
	return clusterError{error: err}
}

// An exitError ends the command with that exit code, without printing a message.
type exitError int

func (e exitError) Error() string { return fmt.Sprintf("exit %d", int(e)) }

// run executes a command line, prints its error, and returns the exit code.
func run(ctx context.Context, args []string) int {
	root := rootCommand()
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exitOK
	}

	if ctx.Err() != nil { // the signal caused the error
		if !errors.Is(err, errStopped) {
			err = errors.New("interrupted")
		}
		fmt.Fprintln(os.Stderr, "quorate:", err)
		return cli.ExitInterrupted
	}

	code, isReported := errors.AsType[exitError](err)
	if !isReported {
		fmt.Fprintln(os.Stderr, "quorate:", err)
		code = exitFailure
	}

	_, isClusterError := errors.AsType[clusterError](err)
	switch {
	case !cli.HasStarted(cmd):
		return cli.ExitUsage
	case !isClusterError && cmd.Annotations[invalidExitAnnotation] != "":
		return exitInvalid
	}
	return int(code)
}

// An explainedError has a message for the user in place of that of its cause, which is usually an error of the AWS SDK.
type explainedError struct{ cause error }

func (e explainedError) Error() string { return awscall.Explain(e.cause) }

func (e explainedError) Unwrap() error { return e.cause }

// explainAWSError wraps err, which must not be nil, in an [explainedError].
func explainAWSError(err error) error { return explainedError{cause: err} }

// errorWithHint returns an error with the hint, if there is one, on a line of its own.
func errorWithHint(message, hint string) error {
	return errors.New(strings.TrimSpace(message + "\n" + hint))
}

// errProblems exits 1 without a message, for a command that has already printed its problems.
var errProblems = exitError(exitFailure)
