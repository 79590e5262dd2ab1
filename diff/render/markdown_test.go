package render

import (
	"regexp"
	"strings"
	"testing"
)

func TestUntrustedTextIsEscapedForMarkdown(t *testing.T) {
	for _, input := range []string{
		"a | b", `a \| b`, `a \\| b`, "<img src=x>", "[x](https://evil.example)", `\[x](https://evil.example)`,
		"@ada", "&#64;ada", "&lt;b>", "acme/clusters#1", "https://evil.example", "``` \n# Title\n", "\r\n> quote",
	} {
		got := EscapeProse(input)
		if strings.ContainsAny(got, "\r\n<`") || regexp.MustCompile(`@\w|#\w|://|&#|&lt;b>`).MatchString(got) {
			t.Errorf("EscapeProse(%q) = %q, want no line breaks, HTML, backticks, mentions or autolinks", input, got)
		}
		for _, text := range []string{got, EscapeCode(input)} {
			if strings.ContainsAny(text, "\n`") || hasUnescaped(text, '|') {
				t.Errorf("%q is escaped as %q, want no newline, backtick or unescaped pipe", input, text)
			}
		}
		if hasUnescaped(got, '[') {
			t.Errorf("EscapeProse(%q) = %q, want no unescaped [ that could start a link", input, got)
		}
	}
}

// hasUnescaped reports whether text contains mark unescaped. As in a Markdown table cell, a backslash escapes the next character.
func hasUnescaped(text string, mark byte) bool {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case mark:
			return true
		}
	}
	return false
}
