package main

import (
	"encoding/json"
	"io"
	"os"

	"github.com/fatih/color"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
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
