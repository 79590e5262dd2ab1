package main

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestEachPromptGetsItsOwnLineOfPipedInput(t *testing.T) {
	cmd := &cobra.Command{}
	cmd.SetIn(strings.NewReader("no\nyes\n"))
	cmd.SetOut(io.Discard)
	prompt := newPrompter(cmd)

	for _, want := range []bool{false, true} {
		if got, err := prompt.askForConfirmation(t.Context(), "Apply?"); err != nil || got != want {
			t.Errorf("askForConfirmation() = %t, %v; want %t", got, err, want)
		}
	}
}
