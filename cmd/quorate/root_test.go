package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/test/framework/testprocess"
)

var update = flag.Bool("update", false, "rewrite the reference of the commands")

// runnableCommands returns the visible leaf commands at or below c. It skips completion, which Cobra documents itself.
func runnableCommands(c *cobra.Command) (all []*cobra.Command) {
	if c.Name() == "completion" {
		return nil
	}
	if !c.HasSubCommands() && !c.Hidden {
		all = append(all, c)
	}
	for _, below := range c.Commands() {
		all = append(all, runnableCommands(below)...)
	}
	return all
}

func TestEveryCommandHasExampleWithValidFlags(t *testing.T) {
	for _, c := range runnableCommands(rootCommand()) {
		for line := range strings.SplitSeq(c.Example, "\n") {
			args, own := strings.CutPrefix(line, "  "+c.CommandPath())
			err := c.ParseFlags(strings.Fields(args))
			if c.DisableFlagParsing {
				err = exec.Command(filepath.Join(testprocess.Quorate(t), simProgram), strings.Fields(c.Name()+args+" --help")...).Run()
			}
			if !own || err != nil {
				t.Errorf("%s: example %q runs another command or has invalid flags: %v", c.CommandPath(), line, err)
			}
		}
	}
}

func TestHelpFitsEightyColumns(t *testing.T) {
	root := rootCommand()
	for _, c := range append(runnableCommands(root), root) {
		for line := range strings.SplitSeq(c.Long, "\n") {
			if example := strings.HasPrefix(line, "  "); !example && utf8.RuneCountInString(line) > 80 {
				t.Errorf("the help of %s has a line longer than 80 columns: %q", c.CommandPath(), line)
			}
		}
	}
}

func TestEveryVisibleFlagOfRunIsListedInAGroup(t *testing.T) {
	run, _, err := rootCommand().Find([]string{"run"})
	if err != nil {
		t.Fatal(err)
	}
	help := run.UsageString()
	run.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		group := groupOfFlag(f)
		_, below, _ := strings.Cut(help, "\n"+string(group)+":\n")
		section, _, _ := strings.Cut(below, "\n\n")
		if group == groupDefault || !strings.Contains(section, "  --"+f.Name+" ") {
			t.Errorf("the help lists --%s in no group: add it with addGroupedFlags, and its group to flagGroups", f.Name)
		}
	})
}

func TestAnUnknownSubcommandFails(t *testing.T) {
	for _, group := range rootCommand().Commands() {
		if !group.HasSubCommands() {
			continue
		}
		for args, want := range map[string]string{group.Name(): "<nil>", group.Name() + " verfy": `unknown command "verfy"`} {
			root := rootCommand()
			root.SetOut(io.Discard)
			root.SetArgs(strings.Fields(args))
			if err := root.Execute(); !strings.HasPrefix(fmt.Sprint(err), want) {
				t.Errorf("quorate %s: %v, want %s", args, err, want)
			}
		}
	}
}

const commandsIntroduction = `# Commands

This page is generated from the help of each command. An invalid command line exits %d, and a command that a signal interrupts exits
%d (SIGINT) or %d (SIGTERM). The flags that several commands take are described once, under [Shared flags](#shared-flags).
`

// A flagDefinition is equal for two commands if their help describes a flag alike.
type flagDefinition struct{ name, usage, defaultValue string }

func definitionOf(f *pflag.Flag) flagDefinition { return flagDefinition{f.Name, f.Usage, f.DefValue} }

// collectSharedFlags returns a command with the flags that several of the commands define alike. Of several definitions with
// one name, it has the most common.
func collectSharedFlags(commands []*cobra.Command) *cobra.Command {
	counts := map[flagDefinition]int{}
	commonest := map[string]*pflag.Flag{}
	for _, c := range commands {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			counts[definitionOf(f)]++
			if other := commonest[f.Name]; other == nil || counts[definitionOf(f)] > counts[definitionOf(other)] {
				commonest[f.Name] = f
			}
		})
	}

	shared := &cobra.Command{}
	for _, f := range commonest {
		if counts[definitionOf(f)] > 1 && !f.Hidden {
			shared.Flags().AddFlag(f)
		}
	}
	return shared
}

// formatCommandSection returns the section of a command, which only names the flags that it shares.
func formatCommandSection(c, shared *cobra.Command) string {
	own := &cobra.Command{}
	var names []string
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		if other := shared.Flags().Lookup(f.Name); other != nil && definitionOf(other) == definitionOf(f) {
			names = append(names, "`--"+f.Name+"`")
		} else {
			own.Flags().AddFlag(f)
		}
	})

	help := fmt.Sprintf("%s\n\nExamples:\n%s\n\n%s", strings.TrimSpace(c.UseLine()+"\n\n"+c.Long), c.Example, formatFlagGroups(own, 120))
	section := fmt.Sprintf("\n## %s\n\n%s.\n\n```text\n%s\n```\n", c.CommandPath(), c.Short, strings.TrimSpace(help))
	if len(names) > 0 {
		section += "\n[Shared flags](#shared-flags): " + strings.Join(names, ", ") + ".\n"
	}
	return section
}

func TestCommandsPageMatchesHelp(t *testing.T) {
	t.Setenv("AWS_REGION", "") // it sets a flag's default, which the help shows
	const file = "../../docs/reference/commands.md"
	root := rootCommand()
	shared := collectSharedFlags(runnableCommands(root))
	var page strings.Builder
	fmt.Fprintf(&page, commandsIntroduction, cli.ExitUsage, cli.ExitInterrupted, cli.ExitTerminated)
	for _, c := range runnableCommands(root) {
		if c.DisableFlagParsing { // quorate-sim defines the flags
			help, err := exec.Command(filepath.Join(testprocess.Quorate(t), "quorate"), c.Name(), "--help").Output()
			if err != nil {
				t.Fatal(err)
			}
			own, _, _ := strings.Cut(string(help), "\nGlobal Flags:")
			fmt.Fprintf(&page, "\n## %s\n\n%s. This runs the program `%s`.\n\n```text\n%s```\n", c.CommandPath(), c.Short, simProgram, own)
			continue
		}
		page.WriteString(formatCommandSection(c, shared))
	}
	fmt.Fprintf(&page, "\n## Shared flags\n\nAll commands take these flags:\n\n```text\n%s```\n\n"+
		"A command takes those of the following flags that its section names:\n\n```text\n%s```\n",
		root.PersistentFlags().FlagUsagesWrapped(120), formatFlagGroups(shared, 120))
	if *update {
		if err := os.WriteFile(file, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	written, err := os.ReadFile(file)
	if diff := cmp.Diff(string(written), page.String()); diff != "" {
		t.Errorf("run go test ./cmd/quorate -run %s -update (%v):\n%s", t.Name(), err, diff)
	}
}
