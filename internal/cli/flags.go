package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// refuse adds what may be wrong with the command line of a command. All of it is told together, before anything begins.
func refuse(c *cobra.Command, wrong func() error) {
	earlier := c.PreRunE
	c.PreRunE = func(c *cobra.Command, args []string) error {
		if earlier == nil {
			return wrong()
		}
		return errors.Join(earlier(c, args), wrong())
	}
}

// refuseAlike adds to a command and all below it what is wrong with any.
func refuseAlike(c *cobra.Command) {
	if c.HasParent() && !c.Runnable() { // below the root, cobra answers an unknown command with help and success
		c.Args, c.RunE = cobra.NoArgs, func(c *cobra.Command, _ []string) error { return c.Help() }
	}
	refuse(c, func() error {
		var wrong error
		if when := c.Flag("color").Value.String(); !slices.Contains([]string{"auto", "always", "never"}, when) {
			wrong = fmt.Errorf("--color %q: use auto, always or never", when)
		}
		_, noLogger := logger(c)
		wrong = errors.Join(wrong, noLogger)
		c.Flags().Visit(func(f *pflag.Flag) { wrong = errors.Join(wrong, tooLittle(f)) })
		return wrong
	})
	for _, below := range c.Commands() {
		refuseAlike(below)
	}
}

// tooLittle refuses lengths of time and numbers below 0, and 0 where something is the default: nothing would succeed, or happen.
func tooLittle(f *pflag.Flag) error {
	switch given := amount(f, f.Value.String()); {
	case given < 0 && amount(f, f.DefValue) == 0:
		return fmt.Errorf("--%s %s: it cannot be less than 0", f.Name, f.Value)
	case given <= 0 && amount(f, f.DefValue) > 0:
		return fmt.Errorf("--%s %s: it must be more than 0", f.Name, f.Value)
	}
	return nil
}

// amount is what a flag says that has a number or a length of time, and 0 for all others.
func amount(f *pflag.Flag, text string) float64 {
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
