package chaos

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/quorate/quorate/test/chaos/observer"
)

// Figures are the statistics of one or more runs.
type Figures struct {
	observer.Figures
	Runs, Rolls, Growths int
	Halts                int          // rollouts that halted and were resumed
	Faults               map[Kind]int // faults that took effect
	Pairs                int          // runs with a leader and a standby
	Reconciles, Calls    int
	Questions, Proceeded int // requests to the quorum gate, and removals that it allowed
	Wall                 time.Duration
}

// Add adds g to f.
func (f *Figures) Add(g Figures) {
	f.Figures.Add(g.Figures)
	f.Runs += g.Runs
	f.Rolls += g.Rolls
	f.Growths += g.Growths
	f.Halts += g.Halts
	f.Pairs += g.Pairs
	f.Reconciles += g.Reconciles
	f.Calls += g.Calls
	f.Questions += g.Questions
	f.Proceeded += g.Proceeded
	f.Wall += g.Wall
	if f.Faults == nil {
		f.Faults = map[Kind]int{}
	}
	for k, n := range g.Faults {
		f.Faults[k] += n
	}
}

// WriteTable writes the statistics as a text table.
func (f Figures) WriteTable(out io.Writer) error {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	row := func(name string, value any) { fmt.Fprintf(t, "%s\t%v\n", name, value) }
	row("runs", f.Runs)
	row("rolls completed", f.Rolls)
	row("growths completed", f.Growths)
	row("of both, halted and resumed", f.Halts)
	row("with a leader and a standby", f.Pairs)
	total := 0
	for _, k := range kinds {
		total += f.Faults[k]
	}
	row("faults injected", total)
	for _, k := range kinds {
		row("  "+string(k), f.Faults[k])
	}
	row("reconciles", f.Reconciles)
	row("calls to AWS", f.Calls)
	row("instances taken out, each judged", f.Events)
	row("calls that came while the computer was too busy to judge by whom", f.Unjudged)
	row("questions to the gate", fmt.Sprintf("%d, and %d done as it let them", f.Questions, f.Proceeded))
	row("samples of the margin", f.Samples)
	row("fewest voters up", f.Fewest)
	row("operations in histories", fmt.Sprintf("%d, %d of them with an unknown outcome", f.Operations, f.Unknown))
	row("writes acknowledged", f.Writes)
	row("longest write", f.LongestStall.Round(time.Millisecond))
	for _, k := range observer.Kinds {
		row(string(k), f.Broken[k])
	}
	row("wall time of all runs", f.Wall.Round(time.Second))
	return t.Flush()
}
