// Package cli answers: what do the command lines of quorate and quorate-sim have in common?
//
// [Main] runs a program until it ends or is interrupted, and [Setup] gives it the global flags and their checks.
package cli

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Setup adds --color and --log-level to a root command, and the checks that all flags share to every command below it.
// Call it after the last command was added.
func Setup(root *cobra.Command) {
	root.SilenceUsage = true
	root.SilenceErrors = true
	root.PersistentFlags().String("color", "auto", "colour the text output: auto (on a terminal), always, never")
	root.PersistentFlags().String("log-level", "info", "minimum level of the log on standard error: debug, info, warn, error")
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), "FlagUsages ", "FlagUsagesWrapped 80 "))
	addCommonChecks(root)
}

// AddCheck adds a check of the command line. All checks run before the command, and their errors are reported together.
func AddCheck(c *cobra.Command, check func() error) {
	earlier := c.PreRunE
	c.PreRunE = func(c *cobra.Command, args []string) error {
		if earlier == nil {
			return check()
		}
		return errors.Join(earlier(c, args), check())
	}
}

// AddOutputFlag adds --output. The first choice is the default.
func AddOutputFlag(c *cobra.Command, value *string, choices ...string) {
	c.Flags().StringVarP(value, "output", "o", choices[0], "how to print: "+strings.Join(choices, ", "))
	complete := cobra.FixedCompletions(choices, cobra.ShellCompDirectiveNoFileComp)
	cobra.CheckErr(c.RegisterFlagCompletionFunc("output", complete))
	AddCheck(c, func() error {
		if slices.Contains(choices, *value) {
			return nil
		}
		return fmt.Errorf("--output %q: use one of %s", *value, strings.Join(choices, ", "))
	})
}

// NewLogger logs at --log-level to standard error, so that the output of a command stays clean.
func NewLogger(c *cobra.Command) (*slog.Logger, error) {
	text := c.Flag("log-level").Value.String()
	var level slog.Level
	if err := level.UnmarshalText([]byte(text)); err != nil {
		return nil, fmt.Errorf("--log-level %q: use debug, info, warn or error", text)
	}
	return slog.New(slog.NewTextHandler(c.ErrOrStderr(), &slog.HandlerOptions{Level: level})), nil
}

func addCommonChecks(c *cobra.Command) {
	if c.HasParent() && !c.Runnable() { // below the root, cobra answers an unknown command with help and success
		c.Args, c.RunE = cobra.NoArgs, func(c *cobra.Command, _ []string) error { return c.Help() }
	}
	AddCheck(c, func() error {
		var errs error
		if when := c.Flag("color").Value.String(); !slices.Contains([]string{"auto", "always", "never"}, when) {
			errs = fmt.Errorf("--color %q: use auto, always or never", when)
		}
		_, badLevel := NewLogger(c)
		errs = errors.Join(errs, badLevel)
		c.Flags().Visit(func(f *pflag.Flag) { errs = errors.Join(errs, checkMinimum(f)) })
		return errs
	})
	for _, below := range c.Commands() {
		addCommonChecks(below)
	}
}

// checkMinimum rejects negative durations and numbers, and zero where the default is positive and the usage gives it no meaning.
func checkMinimum(f *pflag.Flag) error {
	allowsZero := strings.Contains(f.Usage, "; 0 ")
	switch given := parseAmount(f, f.Value.String()); {
	case given < 0 && (parseAmount(f, f.DefValue) == 0 || allowsZero):
		return fmt.Errorf("--%s %s: it cannot be less than 0", f.Name, f.Value)
	case given <= 0 && parseAmount(f, f.DefValue) > 0 && !allowsZero:
		return fmt.Errorf("--%s %s: it must be more than 0", f.Name, f.Value)
	}
	return nil
}

// parseAmount returns the value of a numeric or duration flag, and 0 for all others.
func parseAmount(f *pflag.Flag, text string) float64 {
	switch f.Value.Type() {
	case "duration":
		d, _ := time.ParseDuration(text) // the flag has parsed it
		return float64(d)
	case "int", "float64":
		n, _ := strconv.ParseFloat(text, 64)
		return n
	}
	return 0
}
