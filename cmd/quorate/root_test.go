package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
)

// runnable are the commands at or below c that help lists and that do something.
func runnable(c *cobra.Command) (all []*cobra.Command) {
	if c.Runnable() && !c.Hidden {
		all = append(all, c)
	}
	for _, below := range c.Commands() {
		all = append(all, runnable(below)...)
	}
	return all
}

func TestEveryCommandHasAnExampleWithFlagsThatItKnows(t *testing.T) {
	for _, c := range runnable(rootCommand()) {
		for line := range strings.SplitSeq(c.Example, "\n") {
			args, own := strings.CutPrefix(line, "  "+c.CommandPath())
			if err := c.ParseFlags(strings.Fields(args)); !own || err != nil {
				t.Errorf("%s has the example %q: %v", c.CommandPath(), line, err)
			}
		}
	}
}

func TestThePageOfCommandsIsTheirHelp(t *testing.T) {
	t.Setenv("AWS_REGION", "") // the default of a flag
	const file = "../../docs/commands.md"
	root := rootCommand()
	var page strings.Builder
	fmt.Fprintf(&page, "# Commands\n\n`make golden` writes this page from `quorate --help`. A command that a signal interrupts exits 130 (SIGINT) or 143 (SIGTERM).\n"+
		"All commands take these flags:\n\n```text\n%s```\n", root.PersistentFlags().FlagUsagesWrapped(120))
	for _, c := range runnable(root) {
		fmt.Fprintf(&page, "\n## %s\n\n%s.\n\n```text\n%s\n\nExamples:\n%s\n\nFlags:\n%s```\n",
			c.CommandPath(), c.Short, strings.TrimSpace(c.UseLine()+"\n\n"+c.Long), c.Example, c.LocalFlags().FlagUsagesWrapped(120))
	}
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
