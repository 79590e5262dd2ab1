package statustext

import (
	"strings"

	"github.com/mitchellh/go-wordwrap"
)

// wrap returns the text after a prefix of spaces, in lines of at most maxWidth characters. It does not break a word.
func wrap(prefix, text string) string {
	text = strings.Join(strings.Fields(text), " ")
	first, rest, continues := strings.Cut(wordwrap.WrapString(text, uint(maxWidth-len(prefix))), "\n")
	if !continues {
		return prefix + first + "\n"
	}

	// The other lines are indented further, so less of the text fits into each.
	deeper := prefix + indent
	rest = wordwrap.WrapString(strings.ReplaceAll(rest, "\n", " "), uint(maxWidth-len(deeper)))
	return prefix + first + "\n" + deeper + strings.ReplaceAll(rest, "\n", "\n"+deeper) + "\n"
}
