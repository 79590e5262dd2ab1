package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/sync/access"
)

// simProgram is the separate binary with the simulator and the demo, which keeps both out of quorate.
const simProgram = "quorate-sim"

func simCommand() *cobra.Command {
	return delegateToSim(&cobra.Command{
		Use:     "sim",
		Short:   "Serve a simulated AWS region over HTTP",
		Example: "  quorate sim --speed 50 --latency 30ms",
		Long:    "Serve a simulated AWS region whose control-plane nodes run real etcd members.",
	})
}

func demoCommand() *cobra.Command {
	return delegateToSim(&cobra.Command{
		Use:     "demo",
		Short:   "Build, roll and repair a cluster on a simulated AWS region",
		Example: "  quorate demo --exit",
		Long:    "Build a cluster on a simulated AWS region, roll it, and correct drift.",
	})
}

// delegateToSim makes cmd replace this process with the same command of quorate-sim. The process ID stays, so signals
// and exit codes need no forwarding.
func delegateToSim(cmd *cobra.Command) *cobra.Command {
	cmd.Long += fmt.Sprintf(`

This runs the program %s, which must be in the folder of quorate or on
the PATH. To list the flags: quorate %s --help`, simProgram, cmd.Name())
	cmd.DisableFlagParsing = true

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		program, err := findSim()
		if err != nil {
			return err
		}

		// Exec returns only if it fails.
		argv := append([]string{program, cmd.Name()}, args...)
		err = syscall.Exec(program, argv, os.Environ())
		return fmt.Errorf("run %s: %w", program, err)
	}
	return cmd
}

// findSim returns the path of quorate-sim. It prefers the one next to this binary, which is from the same build, to one on the PATH.
func findSim() (string, error) {
	folder, err := access.ProgramDir()
	if err != nil {
		return "", err
	}

	for _, candidate := range []string{filepath.Join(folder, simProgram), simProgram} {
		if program, err := exec.LookPath(candidate); err == nil {
			return program, nil
		}
	}
	return "", fmt.Errorf("%s is neither in %s nor on the PATH; build it with make build, or take it from a release for Linux",
		simProgram, folder)
}
