// Package cli has the command-line code that quorate and quorate-sim share.
//
// [Main] runs a program and handles signals. [Setup] adds the global flags and their validation.
package cli

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Setup adds --color and --log-level to a root command, and the common flag checks to it and all its subcommands. Call it
// after the last subcommand was added.
func Setup(root *cobra.Command) {
	root.SilenceUsage = true
	root.SilenceErrors = true

	root.PersistentFlags().String("color", "auto", "colour the text output: auto (on a terminal), always, never")
	root.PersistentFlags().String("log-level", "info", "minimum level of the log on standard error: debug, info, warn, error")

	// cobra has no setting for the width of the help.
	wrapped := strings.ReplaceAll(root.UsageTemplate(), "FlagUsages ", "FlagUsagesWrapped 80 ")
	root.SetUsageTemplate(wrapped)

	addCommonChecks(root)
}

// ExitUsage is the exit code for an invalid command line. It is EX_USAGE of sysexits.h, and differs from every result.
const ExitUsage = 64

const startedAnnotation = "started"

// HasStarted reports whether a command has begun its work. Any error before that is about the command line.
func HasStarted(c *cobra.Command) bool { return c.Annotations[startedAnnotation] != "" }

// AddCheck adds a function that validates the command line. All checks run before the command, and their errors are reported
// together.
func AddCheck(c *cobra.Command, check func() error) {
	previous := c.PreRunE
	c.PreRunE = func(c *cobra.Command, args []string) error {
		if previous == nil {
			return check()
		}

		previousErr := previous(c, args)
		return errors.Join(previousErr, check())
	}
}

// AddOutputFlag adds --output, which accepts one of choices. The first choice is the default.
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

// NewLogger returns a logger with the level of --log-level. It writes to standard error, to keep the log out of the command's output.
func NewLogger(c *cobra.Command) (*slog.Logger, error) { return NewLoggerTo(c, c.ErrOrStderr()) }

// NewLoggerTo is like [NewLogger], but writes to w.
func NewLoggerTo(c *cobra.Command, w io.Writer) (*slog.Logger, error) {
	text := c.Flag("log-level").Value.String()
	var level slog.Level
	if err := level.UnmarshalText([]byte(text)); err != nil {
		return nil, fmt.Errorf("--log-level %q: use debug, info, warn or error", text)
	}
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: level})), nil
}

// addCommonChecks validates --color, --log-level and all numeric flags, for c and its subcommands.
func addCommonChecks(c *cobra.Command) {
	// For an unknown subcommand below the root, cobra prints the help and exits 0. Make that an error.
	if c.HasParent() && !c.Runnable() {
		c.Args = cobra.NoArgs
		c.RunE = func(c *cobra.Command, _ []string) error { return c.Help() }
	}

	AddCheck(c, func() error { return checkCommonFlags(c) })

	if run := c.RunE; run != nil {
		c.RunE = func(c *cobra.Command, args []string) error {
			if c.Annotations == nil {
				c.Annotations = map[string]string{}
			}
			c.Annotations[startedAnnotation] = "true"
			return run(c, args)
		}
	}

	for _, subcommand := range c.Commands() {
		addCommonChecks(subcommand)
	}
}

// checkCommonFlags returns all problems with --color, --log-level and the numeric flags that were given.
func checkCommonFlags(c *cobra.Command) error {
	var errs []error
	if when := c.Flag("color").Value.String(); !slices.Contains([]string{"auto", "always", "never"}, when) {
		errs = append(errs, fmt.Errorf("--color %q: use auto, always or never", when))
	}
	if _, err := NewLogger(c); err != nil {
		errs = append(errs, err)
	}

	c.Flags().Visit(func(f *pflag.Flag) {
		if err := checkMinimum(f); err != nil {
			errs = append(errs, err)
		}
	})
	return errors.Join(errs...)
}

const allowsZeroAnnotation = "allows-zero"

// AllowZero lets a numeric flag with a positive default be set to 0. Its usage should say what that means.
func AllowZero(flags *pflag.FlagSet, name string) {
	cobra.CheckErr(flags.SetAnnotation(name, allowsZeroAnnotation, []string{"true"}))
}

// checkMinimum rejects a negative duration or number. It also rejects zero if the default is positive, except after [AllowZero].
func checkMinimum(f *pflag.Flag) error {
	_, allowsZero := f.Annotations[allowsZeroAnnotation]
	value := parseAmount(f, f.Value.String())
	defaultValue := parseAmount(f, f.DefValue)

	switch {
	case value < 0 && (defaultValue == 0 || allowsZero):
		return fmt.Errorf("--%s %s: it cannot be less than 0", f.Name, f.Value)
	case value <= 0 && defaultValue > 0 && !allowsZero:
		return fmt.Errorf("--%s %s: it must be more than 0", f.Name, f.Value)
	}
	return nil
}

// parseAmount returns the value of a numeric or duration flag, and 0 for all others.
func parseAmount(f *pflag.Flag, text string) float64 {
	switch f.Value.Type() {
	case "duration":
		d, _ := time.ParseDuration(text) // pflag has validated the text
		return float64(d)
	case "int", "float64":
		n, _ := strconv.ParseFloat(text, 64)
		return n
	}
	return 0
}
