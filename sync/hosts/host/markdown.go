package host

import (
	"regexp"
	"strings"
)

// TruncateMarkdown truncates Markdown to limit bytes at a line boundary. A very long first line is shortened. It closes any open code
// fence or <details> element, and appends note(kept, lines), where kept of all lines remain.
func TruncateMarkdown(body string, limit int, note func(kept, lines int) string) string {
	if len(body) <= limit {
		return body
	}

	lines := strings.SplitAfter(body, "\n")
	if longest := limit / 2; len(lines[0]) > longest {
		lines[0] = strings.ToValidUTF8(lines[0][:longest], "") + "…\n" // better than dropping everything
	}

	// Reserve room for the longest possible note, and for the line breaks around it.
	reserved := len("\n\n\n") + len(note(len(lines), len(lines)))
	var kept, size int
	var open, openAtCut openBlocks
	for i, line := range lines {
		size += len(line)
		open.scanLine(line)
		if size+len(open.closingText())+reserved > limit {
			break
		}
		kept = i + 1
		openAtCut = open
	}

	return strings.Join(lines[:kept], "") + openAtCut.closingText() + "\n\n" + note(kept, len(lines)) + "\n"
}

// openBlocks tracks the code fence and the <details> elements that are open at the end of a line of Markdown.
type openBlocks struct {
	fence   string // the delimiter that opened the current code block, or empty
	details int
}

// codeFence matches the delimiter that opens or closes a code block, which may be indented by up to three spaces.
var codeFence = regexp.MustCompile("^ {0,3}(```+|~~~+)")

// scanLine updates the open blocks for the next line.
func (b *openBlocks) scanLine(line string) {
	if match := codeFence.FindStringSubmatch(line); match != nil {
		delimiter := match[1]
		switch {
		case b.fence == "":
			b.fence = delimiter
		case strings.HasPrefix(delimiter, b.fence) && strings.TrimSpace(line) == delimiter:
			b.fence = ""
		}
		return
	}

	if b.fence == "" {
		opened := strings.Count(line, "<details")
		closed := strings.Count(line, "</details>")
		b.details = max(0, b.details+opened-closed)
	}
}

// closingText returns the Markdown that closes all open blocks.
func (b openBlocks) closingText() string {
	text := ""
	if b.fence != "" {
		text = "\n" + b.fence
	}
	return text + strings.Repeat("\n\n</details>", b.details)
}
