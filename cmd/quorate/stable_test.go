package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/sync/access/findings"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/stabletest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

func TestReleasedCommandsStay(t *testing.T) {
	var names []string
	for _, c := range runnableCommands(rootCommand()) {
		names = append(names, c.CommandPath())
		for _, verb := range c.ValidArgs { // as in quorate rotate add
			names = append(names, c.CommandPath()+" "+verb)
		}
	}
	stabletest.Check(t, stabletest.Command, names)
}

func TestReleasedFlagsStay(t *testing.T) {
	root := rootCommand()
	names := listFlags(root, root.PersistentFlags())
	for _, c := range runnableCommands(root) {
		if c.DisableFlagParsing {
			names = append(names, listSimFlags(t, c)...)
		} else {
			names = append(names, listFlags(c, c.LocalFlags())...)
		}
	}
	stabletest.Check(t, stabletest.Flag, names)
}

// listFlags returns the flags, their shorthands and the choices of --output, each after the command's name.
func listFlags(c *cobra.Command, flags *pflag.FlagSet) (names []string) {
	flags.VisitAll(func(f *pflag.Flag) {
		name := c.CommandPath() + " --" + f.Name
		names = append(names, name)
		if f.Shorthand != "" {
			names = append(names, c.CommandPath()+" -"+f.Shorthand)
		}

		if complete, found := c.GetFlagCompletionFunc(f.Name); found && f.Name == "output" {
			choices, _ := complete(c, nil, "")
			for _, choice := range choices {
				names = append(names, name+" "+choice)
			}
		}
	})
	return names
}

var flagInHelp = regexp.MustCompile(`(?m)^  (?:(-\w),|   ) (--[\w-]+)`)

// listSimFlags returns the flags of a command that quorate-sim implements. That main package cannot be imported.
func listSimFlags(t *testing.T, c *cobra.Command) (names []string) {
	help, err := exec.Command(filepath.Join(testprocess.Quorate(t), simProgram), c.Name(), "--help").Output()
	if err != nil {
		t.Fatal(err)
	}

	for _, match := range flagInHelp.FindAllStringSubmatch(string(help), -1) {
		for _, flag := range match[1:] {
			if flag != "" {
				names = append(names, c.CommandPath()+" "+flag)
			}
		}
	}
	return names
}

func TestReleasedExitCodesStay(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("QUORATE_SERVER", "")
	if err := os.WriteFile("invalid.yaml", []byte("apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nspec: [\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	interrupted, interrupt := context.WithCancel(t.Context())
	interrupt()

	// These need a cluster, an audit log or a signal. The scripts of test/e2e check that the commands return them.
	names := []string{
		fmt.Sprintf("quorate %d after SIGTERM", cli.ExitTerminated),
		fmt.Sprintf("quorate plan %d with changes", exitChanges),
		fmt.Sprintf("quorate history %d if tampering cannot be ruled out", exitUnproven),
		fmt.Sprintf("quorate check %d if healthy", findings.Report{Healthy: true}.ExitCode()),
		fmt.Sprintf("quorate check %d if not healthy", findings.Report{}.ExitCode()),
	}

	names = append(names,
		fmt.Sprintf("quorate %d on success", run(t.Context(), []string{"version"})),
		fmt.Sprintf("quorate %d after SIGINT", run(interrupted, []string{"plan", "invalid.yaml"})),
	)
	for _, c := range runnableCommands(rootCommand()) {
		if !c.DisableFlagParsing { // quorate-sim would replace this process
			args := append(strings.Fields(c.CommandPath())[1:], "--no-such-flag")
			names = append(names, fmt.Sprintf("%s %d if the command line is invalid", c.CommandPath(), run(t.Context(), args)))
		}
	}
	for _, command := range []string{"validate", "render", "plan", "apply", "check", "doctor", "backups"} {
		code := run(t.Context(), []string{command, "invalid.yaml"})
		names = append(names, fmt.Sprintf("quorate %s %d if a manifest is invalid", command, code))
	}
	stabletest.Check(t, stabletest.ExitCode, names)
}

func TestReleasedOutputFieldsStay(t *testing.T) {
	stabletest.Check(t, stabletest.OutputField, slices.Concat(
		stabletest.Fields("quorate check ", reflect.TypeFor[findings.Report](), "json"),
		stabletest.Fields("quorate status ", reflect.TypeFor[status.Status](), "json"),
		stabletest.Fields("quorate history ", reflect.TypeFor[audit.Entry](), "json"),
	))
}
