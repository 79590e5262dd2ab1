package cli_test

import (
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/cli"
)

func TestANumericFlagHasAMinimum(t *testing.T) {
	for argument, want := range map[string]string{
		"--poll=1s":   "",
		"--poll=0s":   "--poll 0s: it must be more than 0",
		"--poll=-1s":  "--poll -1s: it must be more than 0",
		"--share=0":   "",
		"--share=-1":  "--share -1: it cannot be less than 0",
		"--number=0":  "",
		"--number=-1": "--number -1: it cannot be less than 0",
	} {
		root := &cobra.Command{RunE: func(*cobra.Command, []string) error { return nil }}
		root.Flags().Duration("poll", time.Minute, "interval; 0 is not allowed")
		root.Flags().Int("number", 0, "number")
		root.Flags().Float64("share", 0.5, "share")
		cli.AllowZero(root.Flags(), "share")
		cli.Setup(root)
		root.SetArgs([]string{argument})

		got := ""
		if err := root.Execute(); err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: got the error %q, want %q", argument, got, want)
		}
	}
}
