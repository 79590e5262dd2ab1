package main

import (
	"fmt"
	"io"
	"sync"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
)

// progress shows reconciles while they go on: a line for each step done and for each new reason to wait, and at the foot
// of a terminal a bar with how many steps of this reconcile are done, and what is waited for. Its methods may be called
// from several goroutines at once.
type progress struct {
	w io.Writer
	// screen and bar are nil without a terminal.
	screen *mpb.Progress
	bar    *mpb.Bar

	mu                      sync.Mutex
	reconciles, steps, done int
	reason                  string              // of now
	told                    condition.Condition // last
}

// barWidth is that of the bar itself; the words beside it share the rest of the line.
const barWidth = 24

func newProgress(w io.Writer, terminal bool, options ...mpb.ContainerOption) *progress {
	p := &progress{w: w}
	if terminal {
		p.screen = mpb.New(append(options, mpb.WithOutput(w))...)
		p.w = p.screen // which draws the bar anew below each line
		p.bar = p.screen.AddBar(0, mpb.BarRemoveOnComplete(), mpb.BarWidth(barWidth),
			mpb.PrependDecorators(decor.Any(p.count)), mpb.AppendDecorators(decor.Any(p.why)))
	}
	return p
}

func (p *progress) count(decor.Statistics) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.steps == 0 {
		return fmt.Sprintf("reconcile %d: all made, coming up", p.reconciles)
	}
	return fmt.Sprintf("reconcile %d: %d of %d done", p.reconciles, p.done, p.steps)
}

// why is cut to what the line has left.
func (p *progress) why(s decor.Statistics) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	room := s.AvailableWidth - barWidth - 4
	if p.reason == "" || room < 10 {
		return ""
	}
	return printable.Shorten(p.reason, room)
}

// change changes the numbers, and shows them and the line that there is to tell. The bar may be asking for its words at
// the same time, and answers to nothing until it has them: never call it under the lock.
func (p *progress) change(change func() (line string)) {
	p.mu.Lock()
	line := change()
	steps := max(p.steps, 1)
	done := p.done
	if p.steps == 0 { // all is done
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

// reconcile begins the next reconcile, which has so many steps. It keeps the reason until there is a new one: most that
// wait go on waiting.
func (p *progress) reconcile(steps int) {
	p.change(func() string {
		p.reconciles = p.reconciles + 1
		p.steps = steps
		p.done = 0
		return ""
	})
}

// outcome is the end of one step.
func (p *progress) outcome(o apply.Outcome) {
	p.change(func() string {
		switch o.State {
		case apply.Done:
			p.done = p.done + 1
			p.reason = ""
			return fmt.Sprintf("%s %s", o.Effect, o.Ref)
		case apply.Waiting:
			p.reason = fmt.Sprintf("%s: %s", o.Ref, o.Reason)
		case apply.Failed:
		}
		return ""
	})
}

// waits is the end of a reconcile that could not finish, and why.
func (p *progress) waits(why condition.Condition) {
	p.change(func() string {
		p.reason = why.String()
		if why.Code == "" || why.Same(p.told) {
			return ""
		}
		p.told = why
		return "… " + p.reason // whole, for the bar has room for its beginning only
	})
}

// end leaves the screen to others.
func (p *progress) end() {
	if p.bar != nil {
		p.bar.Abort(true)
		p.screen.Wait()
	}
}
