package statustext

import (
	"strings"
	"testing"
)

func TestWrap(t *testing.T) {
	word := func(length int) string { return strings.Repeat("é", length) }

	for _, c := range []struct{ name, prefix, text, want string }{
		{name: "white space is collapsed", text: " a \n b ", want: "a b\n"},
		{name: "a full line", prefix: "  ", text: word(116) + " a", want: "  " + word(116) + " a\n"},
		{name: "one character more", prefix: "  ", text: word(117) + " a", want: "  " + word(117) + "\n    a\n"},
		{name: "a later line has less room", text: word(120) + " " + word(117) + " a", want: word(120) + "\n  " + word(117) + "\n  a\n"},
		{name: "a long word stays whole", text: "a " + word(130) + " b", want: "a\n  " + word(130) + "\n  b\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := wrap(c.prefix, c.text); got != c.want {
				t.Errorf("wrap() = %q, want %q", got, c.want)
			}
		})
	}
}
