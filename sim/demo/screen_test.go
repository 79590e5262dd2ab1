package demo

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

func TestOutputFitsTerminalWidth(t *testing.T) {
	var out strings.Builder
	s := screen{out: &out, live: true, began: time.Now()}
	long := strings.Repeat("a reason that goes on ", 12)
	s.printHeading(long)
	s.logf("%s", long)
	s.showWaiting(long)
	s.showWaiting(long)
	s.printList([]string{strings.Repeat("x", 200)})
	for line := range strings.SplitSeq(out.String(), "\n") {
		line = strings.ReplaceAll(line, cursorUp, "")
		for shown := range strings.SplitSeq(line, eraseLine) {
			if n := utf8.RuneCountInString(shown); n > columns {
				t.Errorf("a line has %d columns, want it to fit the terminal: %s", n, shown)
			}
		}
	}
}

// visibleText returns what a terminal shows after the output.
func visibleText(output string) string {
	lines := []string{""}
	for output != "" {
		last := len(lines) - 1
		switch {
		case strings.HasPrefix(output, eraseLine):
			lines[last] = ""
			output = output[len(eraseLine):]
		case strings.HasPrefix(output, cursorUp):
			lines = lines[:last]
			output = output[len(cursorUp):]
		case output[0] == '\n':
			lines = append(lines, "")
			output = output[1:]
		default:
			lines[last] += output[:1]
			output = output[1:]
		}
	}
	return strings.Join(lines, "\n")
}

func TestNoSentenceIsCutOff(t *testing.T) {
	const sentence = "Replaces: 3 control-plane nodes (one zone at a time), then 3 workers. Takes about 18 min."
	for name, show := range map[string]func(*screen){
		"a heading":     func(s *screen) { s.printHeading(sentence) },
		"a message":     func(s *screen) { s.logf("%s", sentence) },
		"a list":        func(s *screen) { s.printList([]string{sentence}) },
		"a wait reason": func(s *screen) { s.showWaiting(sentence) },
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			show(&screen{out: &out, live: true, began: time.Now()})

			shown := visibleText(out.String())
			if !strings.HasSuffix(printable.Line(shown), sentence) {
				t.Errorf("the terminal shows\n%s\nwant all of %q", shown, sentence)
			}
		})
	}
}

func TestWaitReasonIsOverwrittenAndShownOnlyOnATerminal(t *testing.T) {
	for _, live := range []bool{true, false} {
		var out strings.Builder
		s := screen{out: &out, live: live, began: time.Now()}
		s.logf("begun")
		s.showWaiting(strings.Repeat("for one ", 30))
		s.showWaiting(strings.Repeat("for another ", 10))
		s.logf("done")
		text := visibleText(out.String())
		if strings.Contains(text, "for ") || !strings.Contains(text, "begun") || !strings.Contains(text, "done") || strings.Contains(out.String(), "for one") != live {
			t.Errorf("live = %v: output = %q, want wait reasons only on a terminal, and overwritten by the last message", live, out.String())
		}
	}
}

func TestSummarizePlan(t *testing.T) {
	group := func(zone string) topology.AutoScalingGroup {
		return topology.AutoScalingGroup{Name: "master-" + zone, Zones: []string{zone}, Role: topology.ControlPlane}
	}
	var p render.Plan
	for _, zone := range []string{"a", "b", "c"} {
		g := group(zone)
		p.Lines = append(p.Lines,
			render.Line{Change: diff.Change{Ref: topology.Ref{Kind: "subnet", Name: zone}, Effect: diff.Create}},
			render.Line{Change: diff.Change{Ref: topology.Ref{Kind: "launch-template", Name: zone}, Effect: diff.InPlace, Fields: []diff.FieldChange{{Path: "instanceType", Have: "t3", Want: "m5"}}}},
			render.Line{Change: diff.Change{Ref: g.Ref(), Effect: diff.Roll, Want: g, Old: []diff.OldInstance{{}}, Fields: []diff.FieldChange{{Path: "template", Have: "1", Want: "2"}}}})
		p.Rollout.Stages = append(p.Rollout.Stages, render.Stage{Zones: []string{zone}, Margins: []render.Margin{
			{Etcd: "events", Voters: 3, Before: 3, During: 2, After: 3}, {Etcd: "main", Voters: 3, Before: 3, During: 2, After: 3},
		}})
	}
	want := `Replaces: 3 control-plane nodes (one zone at a time).
Availability: etcd stays at 2 of 3 members or better. No API downtime is expected.
1. roll a: etcd has 3, then 2, then 3 of 3 members
2. roll b: etcd has 3, then 2, then 3 of 3 members
3. roll c: etcd has 3, then 2, then 3 of 3 members`
	if got := strings.Join(summarizePlan(p), "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
