package demo

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/mitchellh/go-wordwrap"

	"github.com/quorate/quorate/internal/printable"
)

const (
	// columns is the default width of a terminal.
	columns = 80
	// margin is the width of the column for the elapsed time. Continuation lines are indented by it.
	margin = 8
)

// screen prints the demo's output in lines that fit a terminal. On a terminal, the last line shows the current wait reason, and
// is overwritten by later output. Its methods are safe for concurrent use.
type screen struct {
	out   io.Writer
	live  bool
	began time.Time

	mu      sync.Mutex
	waiting bool // the last line is a wait reason
}

// printHeading prints the title of a step of the demo.
func (s *screen) printHeading(title string) {
	s.print("\n" + wrap("── ", title))
}

// logf prints a message with the elapsed time.
func (s *screen) logf(format string, args ...any) {
	s.print(wrap(s.formatElapsed(), fmt.Sprintf(format, args...)))
}

// printList prints indented lines below the last message.
func (s *screen) printList(lines []string) {
	for _, line := range lines {
		s.print(strings.Repeat(" ", margin+2) + printable.Shorten(line, columns-margin-2))
	}
}

// showWaiting shows the current wait reason, if the output is a terminal.
func (s *screen) showWaiting(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.live && reason != "" {
		fmt.Fprint(s.out, eraseLine, s.formatElapsed(), "… ", printable.Shorten(reason, columns-margin-3))
		s.waiting = true
	}
}

// eraseLine clears the line that the cursor is on (ECMA-48, erase in line).
const eraseLine = "\r\x1b[K"

func (s *screen) print(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting {
		fmt.Fprint(s.out, eraseLine)
		s.waiting = false
	}
	fmt.Fprintln(s.out, text)
}

func (s *screen) formatElapsed() string {
	return fmt.Sprintf("%5.0fs  ", time.Since(s.began).Seconds())
}

// wrap wraps text at word boundaries. The first line starts with prefix, and the other lines are indented to match.
func wrap(prefix, text string) string {
	indent := len([]rune(prefix))
	text = wordwrap.WrapString(text, uint(columns-indent))
	return prefix + strings.ReplaceAll(text, "\n", "\n"+strings.Repeat(" ", indent))
}
