package gitrepo

import (
	"path"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/printable"
)

// isSafeName is false for names that Git would not check out, that could forge a log line, or that could be mistaken for
// another name.
func isSafeName(name string) bool {
	isReserved := name == "." || name == ".." || strings.EqualFold(name, ".git")
	if name == "" || isReserved || !utf8.ValidString(name) {
		return false
	}
	return !strings.ContainsFunc(name, func(c rune) bool { return c == '/' || c == '\\' || !printable.IsPrintable(c) })
}

// quoteName escapes and shortens an unsafe name for display. Slashes are escaped too, so the result is one path element.
func quoteName(name string) string {
	const maxLength = 200
	if len(name) > maxLength {
		name = name[:maxLength] + "…"
	}
	return strings.ReplaceAll(strconv.QuoteToASCII(name), "/", `\x2f`)
}

// quotePath escapes the unsafe elements of a path, and shortens the long ones.
func quotePath(file string) string {
	const maxNameBytes = 255
	names := strings.Split(file, "/")
	for i, name := range names {
		if !isSafeName(name) || len(name) > maxNameBytes {
			names[i] = quoteName(name)
		}
	}
	return strings.Join(names, "/")
}

// IsYAML reports whether name ends in .yaml or .yml, ignoring case.
func IsYAML(name string) bool {
	ext := path.Ext(name)
	return strings.EqualFold(ext, ".yaml") || strings.EqualFold(ext, ".yml")
}
