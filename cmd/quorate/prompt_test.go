package main

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestEachPromptGetsItsOwnLineOfPipedInput(t *testing.T) {
	opts := applyOptions{cmd: &cobra.Command{}}
	opts.cmd.SetIn(strings.NewReader("no\nyes\n"))
	opts.cmd.SetOut(io.Discard)

	for _, want := range []bool{false, true} {
		if got, err := opts.askForConfirmation(t.Context(), "Apply?"); err != nil || got != want {
			t.Errorf("askForConfirmation() = %t, %v; want %t", got, err, want)
		}
	}
}
