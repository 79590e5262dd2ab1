package explain

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
)

// A Painter colours the important parts; see [Plain].
type Painter func(text string) string

// Plain paints nothing.
func Plain(text string) string { return text }

// Text writes the report as text. Times of another day come with their date.
func Text(w io.Writer, r Report, paint Painter) error {
	b := &strings.Builder{}
	switch n := len(r.Waiting); n {
	case 0:
		fmt.Fprintf(b, "%s waits for nothing: it is as its manifest says, and works\n", r.Cluster)
	case 1:
		fmt.Fprintf(b, "%s waits for one thing\n", r.Cluster)
	default:
		fmt.Fprintf(b, "%s waits for %d things\n", r.Cluster, n)
	}
	for _, waiting := range r.Waiting {
		fmt.Fprintf(b, "\n  %s\n", paint(printable.Line(waiting.String())))
		for _, l := range lines(waiting, r.At) {
			fmt.Fprintf(b, "    %s\n", printable.Keep(l))
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func lines(w condition.Condition, now time.Time) []string {
	var lines []string
	if !w.Since.IsZero() {
		lines = append(lines, fmt.Sprintf("since %s (%s)", clock(w.Since, now), printable.Duration(now.Sub(w.Since))))
	}
	if w.Until.After(now) {
		lines = append(lines, "no action needed before "+clock(w.Until, now))
	}
	who := string(w.Who)
	switch action := w.Remedy(); {
	case action != "":
		who += ": " + action
	case w.Who == condition.Service:
		who += ", by itself"
	}
	return append(lines, "who can unblock it: "+who, "code: "+string(w.Code))
}

// clock is a time of this day, or with its date.
func clock(t, now time.Time) string {
	t, now = t.Local(), now.Local()
	if t.YearDay() == now.YearDay() && t.Year() == now.Year() {
		return t.Format("15:04")
	}
	return t.Format("2006-01-02 15:04")
}
