package render

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/mitchellh/go-wordwrap"
)

// maxLineWidth is how many characters of a line a terminal or a code block shows without scrolling.
const maxLineWidth = 120

// writeWrapped writes text in lines that each begin with the prefix. It does not break a word.
func writeWrapped(b *strings.Builder, prefix, text string) {
	width := uint(maxLineWidth - utf8.RuneCountInString(prefix))
	for line := range strings.SplitSeq(wordwrap.WrapString(text, width), "\n") {
		fmt.Fprintln(b, prefix+line)
	}
}
