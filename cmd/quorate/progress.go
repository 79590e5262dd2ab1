package main

import (
	"fmt"
	"io"
	"sync"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// progress displays the progress of quorate apply. It prints a line for each finished step and each new reason to wait. On a
// terminal it also draws a bar with the steps of the current reconcile and the reason to wait. It is safe for concurrent use.
type progress struct {
	w io.Writer
	// screen and bar are nil without a terminal.
	screen *mpb.Progress
	bar    *mpb.Bar

	mu                      sync.Mutex
	reconciles, steps, done int
	reason                  string              // the current reason to wait
	lastPrinted             condition.Condition // the last reason that got a line of its own
}

// Widths in columns.
const (
	barWidth       = 24 // without the text on either side
	barMargin      = 4  // kept free, so that the line does not wrap
	minReasonWidth = 10 // with less room, the reason is left out
)

func newProgress(w io.Writer, terminal bool, options ...mpb.ContainerOption) *progress {
	p := &progress{w: w}
	if !terminal {
		return p
	}

	p.screen = mpb.New(append(options, mpb.WithOutput(w))...)
	p.w = p.screen // it redraws the bar below each line
	p.bar = p.screen.AddBar(0,
		mpb.BarRemoveOnComplete(),
		mpb.BarWidth(barWidth),
		mpb.PrependDecorators(decor.Any(p.formatCount)),
		mpb.AppendDecorators(decor.Any(p.formatReason)),
	)
	return p
}

// formatCount returns the text to the left of the bar.
func (p *progress) formatCount(decor.Statistics) string {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.steps == 0 {
		return fmt.Sprintf("reconcile %d: waiting until the cluster is ready", p.reconciles)
	}
	return fmt.Sprintf("reconcile %d: %d of %d done", p.reconciles, p.done, p.steps)
}

// formatReason returns the text to the right of the bar: the reason to wait, shortened to fit the line.
func (p *progress) formatReason(s decor.Statistics) string {
	p.mu.Lock()
	defer p.mu.Unlock()

	available := s.AvailableWidth - barWidth - barMargin
	if p.reason == "" || available < minReasonWidth {
		return ""
	}
	return printable.Shorten(p.reason, available)
}

// update calls change with the lock, prints the line that it returns, if any, and redraws the bar. The bar must be called without
// the lock: it may be waiting for the lock in formatCount or formatReason, which would deadlock.
func (p *progress) update(change func() (line string)) {
	p.mu.Lock()
	line := change()
	steps := max(p.steps, 1)
	done := p.done
	if p.steps == 0 { // nothing is left to do, so show a full bar
		done = 1
	}
	p.mu.Unlock()

	if line != "" {
		fmt.Fprintf(p.w, "  %s\n", line)
	}
	if p.bar != nil {
		p.bar.SetTotal(int64(steps), false)
		p.bar.SetCurrent(int64(done))
	}
}

// startReconcile resets the bar for a reconcile with the given number of steps. It keeps the reason to wait, which usually still
// applies.
func (p *progress) startReconcile(steps int) {
	p.update(func() string {
		p.reconciles++
		p.steps = steps
		p.done = 0
		return ""
	})
}

// recordOutcome shows the outcome of one step.
func (p *progress) recordOutcome(outcome apply.Outcome) {
	p.update(func() string {
		switch outcome.State {
		case apply.Done:
			p.done++
			p.reason = ""
			return fmt.Sprintf("%s %s", outcome.Effect, outcome.Ref)
		case apply.Waiting:
			p.reason = fmt.Sprintf("%s: %s", outcome.Ref, outcome.Reason)
		case apply.Failed: // the command ends with this error
		}
		return ""
	})
}

// recordWait shows why a reconcile could not finish. It prints the reason only if it differs from the last one printed.
func (p *progress) recordWait(why condition.Condition) {
	p.update(func() string {
		p.reason = why.String()
		if !why.IsSet() || why.IsSame(p.lastPrinted) {
			return ""
		}
		p.lastPrinted = why
		return "… " + p.reason // in full, because the bar shows only the beginning
	})
}

// stop removes the bar, so that other output can follow.
func (p *progress) stop() {
	if p.bar != nil {
		p.bar.Abort(true)
		p.screen.Wait()
	}
}

// A logOutput is where a log is written. It can be changed while other goroutines are logging.
type logOutput struct {
	mu sync.Mutex
	w  io.Writer
}

func (l *logOutput) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(line)
}

func (l *logOutput) redirect(w io.Writer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.w = w
}
