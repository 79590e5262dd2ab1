package printable_test

import (
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/printable"
)

// All tests of this package are external. With an internal one, go test would compile most of the product a second time for
// sinks_test.go.

func TestUnprintableCharactersAreRemoved(t *testing.T) {
	for text, want := range map[string]string{
		"clusters/ha.yaml":            "clusters/ha.yaml",
		"Größe – 東京 ✓ €":              "Größe – 東京 ✓ €",
		" a\n\n\tb\r\n":               "a b",
		"\x1b[2J\x1b]0;title\x07gone": "[2J]0;titlegone",
		"a\u202egnp.yaml\u2066":       "agnp.yaml",
		"prod\u200b\u00ad\ufeff":      "prod",
		"a\u2028b\u00a0c":             "a b c",
		"a\xff\x00\u009bb\U000e0041c": "abc",
		"\ufffd":                      "",
	} {
		if got := printable.Line(text); got != want {
			t.Errorf("Line(%q) = %q, want %q", text, got, want)
		}
	}
	if got := printable.StripUnprintable("  two  spaces\n"); got != "  two  spaces" {
		t.Errorf("StripUnprintable = %q, want the spaces kept and the newline removed", got)
	}
}

func TestShortenCutsAtWordBoundary(t *testing.T) {
	for _, c := range []struct {
		text  string
		limit int
		want  string
	}{
		{"short", 5, "short"}, {"one two three", 10, "one two…"}, {"oneword", 4, "one…"}, {"ééééé", 3, "éé…"},
		{"a, b and more", 10, "a, b and…"}, {"x\ny", 3, "x y"},
	} {
		if got := printable.Shorten(c.text, c.limit); got != c.want {
			t.Errorf("Shorten(%q, %d) = %q, want %q", c.text, c.limit, got, c.want)
		}
	}
}

func FuzzLine(f *testing.F) {
	f.Add("a\u202e\nb\x1b[2J\xff", 3)
	f.Fuzz(func(t *testing.T, text string, limit int) {
		limit = 1 + max(limit, -limit, 0)%200
		for _, got := range []string{printable.Line(text), printable.StripUnprintable(text), printable.Shorten(text, limit)} {
			if !utf8.ValidString(got) || strings.ContainsFunc(got, func(c rune) bool { return !unicode.IsPrint(c) }) {
				t.Errorf("%q becomes %q, want valid UTF-8 with only printable characters", text, got)
			}
			if printable.StripUnprintable(got) != got {
				t.Errorf("StripUnprintable changes %q, which is already sanitized", got)
			}
		}
		if got := printable.Shorten(text, limit); utf8.RuneCountInString(got) > limit {
			t.Errorf("%q is longer than %d", got, limit)
		}
	})
}

func TestDurationsCountsAndListsAreFormatted(t *testing.T) {
	for want, got := range map[string]string{
		"0 s":             printable.Duration(-time.Hour),
		"1 min":           printable.Duration(59600 * time.Millisecond),
		"36 h 1 s":        printable.Duration(36*time.Hour + time.Second),
		"2 days 30 min":   printable.Duration(48*time.Hour + 30*time.Minute),
		"40 s":            printable.Age(40 * time.Second),
		"1 h 1 min":       printable.Age(time.Hour + 119*time.Second),
		"2 days":          printable.Age(71 * time.Hour),
		"1 batch":         printable.Count(1, "batch", "batches"),
		"2 batches":       printable.Count(2, "batch", "batches"),
		"0 nodes":         printable.Count(0, "node"),
		"1, 2 and 2 more": printable.JoinFirst([]int{1, 2, 3, 4}, 2, ", "),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
