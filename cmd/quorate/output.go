package main

import (
	"encoding/json"
	"io"
	"os"

	"github.com/fatih/color"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/render"
)

func writeJSON(w io.Writer, v any) error {
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	return encoder.Encode(v)
}

// terminal reports whether the command writes to a person's screen.
func terminal(c *cobra.Command) bool {
	file, ok := c.OutOrStdout().(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// ink colours a text, if the output is to have colours. NO_COLOR is honoured (https://no-color.org).
func ink(c *cobra.Command, a color.Attribute, text string) string {
	if when := c.Flag("color").Value.String(); when == "never" || when == "auto" && (!terminal(c) || os.Getenv("NO_COLOR") != "") {
		return text
	}
	pen := color.New(a)
	pen.EnableColor()
	return pen.Sprint(text)
}

var colors = map[diff.Effect]color.Attribute{
	diff.Create: color.FgGreen, diff.InPlace: color.FgCyan, diff.Roll: color.FgYellow,
	diff.Replace: color.FgMagenta, diff.Delete: color.FgRed, diff.Retire: color.FgRed, diff.Forbid: color.FgHiRed,
}

// painter colours effects.
func painter(c *cobra.Command) render.Painter {
	return func(effect diff.Effect, text string) string { return ink(c, colors[effect], text) }
}
