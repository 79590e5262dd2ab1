// Command quorate answers: which commands does an operator have, and what do they print?
//
// It keeps highly available Kubernetes clusters on AWS equal to what a Git repository says. Start with root.go, which
// lists the commands; each has a file of its name.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/quorate/quorate/internal/cli"
)

func main() { os.Exit(cli.Main(run)) }

// Exit codes. CI knows 2 as "there are changes" from other planners.
const (
	codeDone    = 0
	codeError   = 1
	codeChanges = 2
	// codeUsage is of commands whose 1 says something of a cluster.
	codeUsage = 2
)

// errStopped is what an interrupted command says that has changed something.
var errStopped = errors.New("stopped; run the command again to continue")

// A clusterError is about a cluster, and not about the command line or the files that it names.
type clusterError struct{ error }

func (e clusterError) Unwrap() error { return e.error }

func ofCluster(err error) error {
	if err == nil {
		return nil
	}
	return clusterError{err}
}

// An exitError ends the command with that code, and nothing more to say.
type exitError int

func (e exitError) Error() string { return fmt.Sprintf("exit %d", int(e)) }

func run(ctx context.Context, args []string) int {
	root := rootCommand()
	root.SetArgs(args)
	c, err := root.ExecuteContextC(ctx)
	if err == nil {
		return codeDone
	}
	if ctx.Err() != nil { // whatever went wrong did so for that
		if !errors.Is(err, errStopped) {
			err = errors.New("interrupted")
		}
		fmt.Fprintln(os.Stderr, "quorate:", err)
		return cli.ExitInterrupted
	}
	code, told := errors.AsType[exitError](err)
	if !told {
		fmt.Fprintln(os.Stderr, "quorate:", err)
		code = codeError
	}
	if _, ofCluster := errors.AsType[clusterError](err); !ofCluster && c.Annotations[judges] != "" {
		return codeUsage
	}
	return int(code)
}
