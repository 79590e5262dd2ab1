// Command quorate-sim lets users try Quorate without an AWS account.
//
// It implements quorate sim and quorate demo. It is a separate program, so that quorate contains neither the simulator nor an
// etcd server.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/standalone"
)

// version is set by the linker (see the Makefile).
var version = "development"

func main() {
	// Simulated control-plane nodes re-execute this program to run their etcd members.
	if code, isMember := kopsnode.Main(); isMember {
		os.Exit(code)
	}
	os.Exit(cli.Main(run))
}

func run(ctx context.Context, args []string) int {
	root := &cobra.Command{
		Use: "quorate-sim", Short: "Try Quorate without an AWS account", Version: version,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	root.AddCommand(standalone.Command(), demoCommand())
	cli.Setup(root)
	root.SetArgs(args)
	switch cmd, err := root.ExecuteContextC(ctx); {
	case err == nil:
		return 0
	case ctx.Err() != nil:
		fmt.Fprintln(os.Stderr, "quorate: interrupted")
		return cli.ExitInterrupted
	case !cli.HasStarted(cmd):
		fmt.Fprintln(os.Stderr, "quorate:", err)
		return cli.ExitUsage
	default:
		fmt.Fprintln(os.Stderr, "quorate:", err)
		return 1
	}
}
