package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/fatih/color"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/printable"
)

func writeJSON(w io.Writer, v any) error {
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	return encoder.Encode(v)
}

// nonNil returns an empty slice for nil, so that JSON shows [] and not null.
func nonNil[T any](items []T) []T {
	if items == nil {
		return []T{}
	}
	return items
}

// isTerminal reports whether w is a terminal.
func isTerminal(w io.Writer) bool {
	file, ok := w.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// isColorEnabled evaluates --color. With auto, it honors NO_COLOR (https://no-color.org).
func isColorEnabled(cmd *cobra.Command) bool {
	switch cmd.Flag("color").Value.String() {
	case "never":
		return false
	case "auto":
		return isTerminal(cmd.OutOrStdout()) && os.Getenv("NO_COLOR") == ""
	}
	return true
}

// colorize returns text in the given color, or unchanged if color is disabled.
func colorize(cmd *cobra.Command, attribute color.Attribute, text string) string {
	if !isColorEnabled(cmd) {
		return text
	}
	style := color.New(attribute)
	style.EnableColor()
	return style.Sprint(text)
}

var effectColors = map[diff.Effect]color.Attribute{
	diff.Create:  color.FgGreen,
	diff.InPlace: color.FgCyan,
	diff.Roll:    color.FgYellow,
	diff.Replace: color.FgMagenta,
	diff.Delete:  color.FgRed,
	diff.Retire:  color.FgRed,
	diff.Forbid:  color.FgHiRed,
}

// effectPainter returns a function that colors each line of a plan by its kind of change, such as create or delete.
func effectPainter(cmd *cobra.Command) render.Painter {
	return func(effect diff.Effect, text string) string { return colorize(cmd, effectColors[effect], text) }
}

// promptTimeout limits the wait for an answer. Meanwhile this command holds the cluster's lease, so the service cannot make repairs.
const promptTimeout = 5 * time.Minute

// A prompter asks the operator questions. Use one for all questions of a command, because it may have buffered the next answer.
type prompter struct {
	in  *bufio.Reader
	out io.Writer
}

func newPrompter(cmd *cobra.Command) *prompter {
	return &prompter{in: bufio.NewReader(cmd.InOrStdin()), out: cmd.OutOrStdout()}
}

// askForConfirmation prompts, and reports whether the answer is "yes". Ctrl-C counts as no. The end of input is an error, because
// a script that runs this command expects it to apply. So is a timeout.
func (p *prompter) askForConfirmation(ctx context.Context, question string) (bool, error) {
	fmt.Fprint(p.out, question+" Only 'yes' is accepted: ")

	// A read cannot be canceled, so it runs in a goroutine.
	answers := make(chan string, 1)
	go func() {
		defer close(answers)
		if line, _ := p.in.ReadString('\n'); line != "" { // a read error counts as the end of input
			answers <- line
		}
	}()

	select {
	case answer, given := <-answers:
		if !given {
			fmt.Fprintln(p.out)
			return false, errors.New("nothing was changed: there was no answer; --yes applies without asking")
		}
		if strings.TrimSpace(answer) == "yes" {
			return true, nil
		}
	case <-time.After(promptTimeout):
		fmt.Fprintln(p.out)
		return false, fmt.Errorf("nothing was changed: there was no answer within %s; run it again", printable.Duration(promptTimeout))
	case <-ctx.Done():
	}

	fmt.Fprintln(p.out, "Nothing was changed.")
	return false, nil
}
