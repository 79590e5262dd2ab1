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
	// margin holds the time since the beginning, and what belongs to the same sentence is below it.
	margin = 8
)

// screen is where the story is told, in lines that fit a terminal. What is waited for stands on one line at the foot,
// and is written over; without a terminal it is left out. Its methods may be called from several goroutines.
type screen struct {
	out   io.Writer
	live  bool
	began time.Time

	mu      sync.Mutex
	waiting bool // the last line is what is waited for
}

// chapter begins a part of the story.
func (s *screen) chapter(title string) {
	s.print("\n" + wrap("── ", title))
}

// tell says a sentence, and when.
func (s *screen) tell(format string, args ...any) {
	s.print(wrap(s.clock(), fmt.Sprintf(format, args...)))
}

// list puts lines below the sentence that was told last.
func (s *screen) list(lines []string) {
	for _, line := range lines {
		s.print(strings.Repeat(" ", margin+2) + printable.Shorten(line, columns-margin-2))
	}
}

// wait says what is waited for now.
func (s *screen) wait(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.live && reason != "" {
		fmt.Fprint(s.out, erase, s.clock(), "… ", printable.Shorten(reason, columns-margin-3))
		s.waiting = true
	}
}

// erase takes the line away that the cursor is on (ECMA-48, erase in line).
const erase = "\r\x1b[K"

func (s *screen) print(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting {
		fmt.Fprint(s.out, erase)
		s.waiting = false
	}
	fmt.Fprintln(s.out, text)
}

func (s *screen) clock() string { return fmt.Sprintf("%5.0fs  ", time.Since(s.began).Seconds()) }

// wrap breaks a text between words, and puts what follows below its beginning.
func wrap(first, text string) string {
	indent := len([]rune(first))
	text = wordwrap.WrapString(text, uint(columns-indent))
	return first + strings.ReplaceAll(text, "\n", "\n"+strings.Repeat(" ", indent))
}
