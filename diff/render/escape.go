package render

import (
	"strings"

	"github.com/quorate/quorate/internal/printable"
)

// proseEscapes makes text from a manifest or from AWS inert in a table cell: it must not end the cell, start a link or an HTML
// element, or mention a user or an issue. Backslashes are escaped because they would cancel the escape that follows them, and
// ampersands because an HTML entity can stand for any character.
var proseEscapes = strings.NewReplacer(
	`\`, `\\`,
	"*", `\*`,
	"~", `\~`,
	"$", `\$`,
	"|", `\|`,
	"\n", " ",
	"\r", " ",
	"&", "&amp;",
	"<", "&lt;",
	"[", `\[`,
	"@", "@\u200b",
	"#", "#\u200b",
	"://", ":\u200b//",
	"`", "'",
)

// EscapeProse escapes text for use in a line of Markdown, including a table cell.
func EscapeProse(text string) string { return proseEscapes.Replace(printable.Line(text)) }

// codeEscapes escapes pipes. It also separates a backslash from a pipe that follows it, because that pair would end the table
// cell.
var codeEscapes = strings.NewReplacer(`\|`, `\ \|`, "|", `\|`, "\n", " ", "\r", " ", "`", "'")

// EscapeCode escapes text for use inside a Markdown code span, including one in a table cell.
func EscapeCode(text string) string { return codeEscapes.Replace(printable.StripUnprintable(text)) }

func codeSpan(text string) string { return "`" + EscapeCode(text) + "`" }
