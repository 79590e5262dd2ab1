package filetree

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/printable"
)

// IsSafeName is false for names that Git would not check out, that could forge a log line, or that could be mistaken for
// another name.
func IsSafeName(name string) bool {
	isReserved := name == "." || name == ".." || strings.EqualFold(name, ".git")
	if name == "" || isReserved || !utf8.ValidString(name) {
		return false
	}
	return !strings.ContainsFunc(name, func(c rune) bool { return c == '/' || c == '\\' || !printable.IsPrintable(c) })
}

// QuoteName escapes and shortens an unsafe name for display. Slashes are escaped too, so the result is one path element.
func QuoteName(name string) string {
	const maxLength = 200
	if len(name) > maxLength {
		name = name[:maxLength] + "…"
	}
	return strings.ReplaceAll(strconv.QuoteToASCII(name), "/", `\x2f`)
}

// QuotePath escapes the unsafe elements of a path, and shortens the long ones.
func QuotePath(file string) string {
	const maxNameBytes = 255
	names := strings.Split(file, "/")
	for i, name := range names {
		if !IsSafeName(name) || len(name) > maxNameBytes {
			names[i] = QuoteName(name)
		}
	}
	return strings.Join(names, "/")
}

// IsInFolder reports whether a path is below dir, which is "." for the root.
func IsInFolder(file, dir string) bool { return dir == "." || strings.HasPrefix(file, dir+"/") }
