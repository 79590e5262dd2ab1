//go:build integration

package fleet

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/tabwriter"
	"time"
)

var (
	clusterCounts = flag.String("clusters", "", "sizes of the fleets, separated by spaces; by default those that each benchmark's goal names")
	interval      = flag.Duration("interval", 0, "time between two checks in the check benchmark; by default long enough for the start to end first")
	parallel      = flag.Int("parallel", 0, "the service's --parallel; 0 for its default")
	rateLimit     = flag.Float64("rate-limit", 0.5, "the service's share of AWS's rates, 0 for no limiter")
	details       = flag.Bool("details", false, "also print the most frequent calls")
	profiles      = flag.String("profiles", "", "absolute path of a directory for CPU and heap profiles of the service's process")
	trace         = flag.Bool("events", false, "print each event of the service's process")
	hours         = flag.Int("hours", 24, "length of the day benchmark")
)

// BenchmarkFleet prints a table for each benchmark, with a column for each size of the fleet. Run it with make bench.
func BenchmarkFleet(b *testing.B) {
	for _, bench := range []struct {
		name, sizes string
		run         func(b *testing.B, clusters int, out *column)
	}{
		{"plan", "1 10 100", benchmarkPlan},
		{"check", "1 10 100", benchmarkCheck},
		{"rollouts", "100", benchmarkRollouts},
		{"day", "100", benchmarkDay},
		{"interfaces", "3 30", benchmarkInterfaces},
	} {
		b.Run(bench.name, func(b *testing.B) {
			var columns []*column
			for size := range strings.FieldsSeq(cmp.Or(*clusterCounts, bench.sizes)) {
				clusters, err := strconv.Atoi(size)
				check(b, err)
				b.Run(size, func(b *testing.B) {
					out := &column{}
					out.add("clusters", "%d", clusters)
					columns = append(columns, out)
					bench.run(b, clusters, out)
				})
			}
			printTable(bench.name, columns)
		})
	}
}

// A column holds the results for one fleet size.
type column struct {
	Labels []string
	Values map[string]string
}

func (c *column) add(label, format string, values ...any) {
	if c.Values == nil {
		c.Values = map[string]string{}
	}
	c.Labels, c.Values[label] = append(c.Labels, label), fmt.Sprintf(format, values...)
	if *details {
		fmt.Printf("  %s: %s\n", label, c.Values[label])
	}
}

func printTable(title string, columns []*column) {
	if len(columns) == 0 {
		return
	}
	fmt.Printf("\n%s\n", title)
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 3, ' ', 0)
	for _, label := range slices.MaxFunc(columns, func(a, b *column) int { return len(a.Labels) - len(b.Labels) }).Labels {
		fmt.Fprint(w, "  ", label)
		for _, c := range columns {
			fmt.Fprint(w, "\t", cmp.Or(c.Values[label], "-"))
		}
		fmt.Fprintln(w)
	}
	w.Flush()
	fmt.Println()
}

// printCalls prints the most frequent calls if -details is set. It divides each count by per.
func printCalls(title string, calls Calls, per int) {
	if !*details {
		return
	}
	const shown = 25
	operations := slices.SortedFunc(maps.Keys(calls), func(a, b string) int { return cmp.Or(calls[b]-calls[a], cmp.Compare(a, b)) })
	fmt.Printf("  %s:\n", title)
	for _, operation := range operations[:min(shown, len(operations))] {
		fmt.Printf("    %8.2f  %s\n", float64(calls[operation])/float64(per), operation)
	}
}

func mebibytes(bytes int64) float64 { return float64(bytes) / (1 << 20) }

// startTimeout returns a timeout that is far longer than the service needs to start, even under AWS's rate limits.
func startTimeout(clusters int) time.Duration {
	return 2*time.Minute + time.Duration(clusters)*10*time.Second
}

// measure returns the service's resource usage while work runs. The CPU time covers only that period.
func (p *process) measure(profile string, work func()) usage {
	if profile = filepath.Join(*profiles, profile); *profiles == "" {
		profile = ""
	} else {
		check(p.t, os.MkdirAll(*profiles, 0o755))
	}
	before := p.send(command{StartProfile: profile})
	work()
	used := p.send(command{StopProfile: profile})
	used.CPU -= before.CPU
	return used
}

// The goals for up to 100 clusters in one account. Drift must also be found within defaultInterval.
const (
	maxPushDelay = 3 * time.Second
	maxRSS       = 1 << 30 // bytes
)

// benchmarkCheck runs in real time, under AWS's rate limits, and fails if a goal is missed. After the start it watches three checks:
// one that finds nothing, one that finds every kind of drift, and one during which commits are pushed. To save time, they follow
// each other more closely than by default, which only adds load.
func benchmarkCheck(b *testing.B, clusters int, out *column) {
	every := cmp.Or(*interval, 30*time.Second+time.Duration(clusters)*3500*time.Millisecond).Round(time.Second)
	template, began := LoadTemplate(b), time.Now()
	f := template.Generate(b, clusters)
	f.Region.EnforceRateLimits()
	out.add("generating the fleet, s", "%.1f", time.Since(began).Seconds())

	began = time.Now()
	p := f.startProcess(settings{Interval: every, Parallel: *parallel, RateLimit: *rateLimit})
	start := p.measure(fmt.Sprint("start-", clusters), func() { p.AwaitConverged(startTimeout(clusters), f.Names...) })
	calls := f.TakeCalls()
	out.add("start: until all are adopted, s", "%.1f", time.Since(began).Seconds())
	out.add("start: calls per cluster", "%.1f", float64(calls.Total())/float64(clusters))
	out.add("start: CPU, s", "%.1f", start.CPU.Seconds())
	out.add("start: peak RSS, MiB", "%.0f", mebibytes(start.RSS))
	out.add("start: peak open files", "%d", start.Files)
	printCalls("calls per cluster at the start", calls, clusters)

	if time.Since(began) > every {
		b.Log("the start overlapped the first check, which distorts the figures of the checks; raise -interval")
	}
	var unhealthy int
	used := p.measure(fmt.Sprint("check-", clusters), func() {
		unhealthy = p.awaitChecks(1, every)
		began = time.Now()
		unhealthy += p.awaitChecks(clusters-1, every)
	})
	calls = f.TakeCalls()
	out.add("check: interval, s", "%.0f", every.Seconds())
	out.add("check: from the first cluster to the last, s", "%.1f", time.Since(began).Seconds())
	out.add("check: calls per cluster", "%.1f", float64(calls.Total())/float64(clusters))
	out.add("check: CPU for all clusters, s", "%.2f", used.CPU.Seconds())
	out.add("check: peak open files", "%d", used.Files)
	out.add("check: peak goroutines", "%d", used.Goroutines)
	out.add("check: not converged and healthy", "%d of %d", unhealthy, clusters)
	printCalls("calls per cluster and check", calls, clusters)

	reportDrift(b, measureDrift(f, p.Events, checkTimeout), out)
	drifting := p.send(command{})
	pushing := measurePushes(f, p, every, out)

	peak := max(start.RSS, used.RSS, drifting.RSS, pushing.RSS)
	out.add("throttled calls", "%d", f.Region.ThrottledCalls())
	out.add("peak RSS, MiB", "%.0f", mebibytes(peak))
	if peak >= maxRSS {
		b.Errorf("peak RSS = %.0f MiB, want less than %.0f", mebibytes(peak), mebibytes(maxRSS))
	}
}

func reportDrift(b *testing.B, drifts []*injectedDrift, out *column) {
	found := 0
	var slowest time.Duration
	for _, d := range drifts {
		if d.foundAtCheck == 0 || d.timeToDetect > defaultInterval {
			b.Errorf("the drift %q was not found within %s", d.Name, defaultInterval)
		}
		if d.foundAtCheck == 1 {
			found++
		}
		slowest = max(slowest, d.timeToDetect)
	}
	out.add("drift: found by the next check", "%d of %d", found, len(drifts))
	out.add("drift: until the last was found, s", "%.0f", slowest.Seconds())
}

// awaitChecks reads events until count checks have ended. It returns how many found their cluster unhealthy or not converged.
func (p *process) awaitChecks(count int, every time.Duration) (unhealthy int) {
	p.t.Helper()
	for range count {
		p.Await("the next check", 2*every+5*time.Minute, func(e Event) bool {
			if e.IsCheck() && (!e.Converged || !e.Healthy) {
				unhealthy++
			}
			return e.IsCheck()
		})
	}
	return unhealthy
}

// measurePushes measures the time from a push to its reconcile. It pushes three times, each time right after several checks have
// ended. The cluster's first status on the commit marks the start of the reconcile.
func measurePushes(f *Fleet, p *process, every time.Duration, out *column) usage {
	for i := range len(f.Names) / 10 {
		f.SetUnreachable(f.Names[10*i+1], true)
	}
	disconnectedAt, target := time.Now(), f.Names[len(f.Names)-1]
	p.Await("a check", 2*every+5*time.Minute, func(e Event) bool { return e.IsCheck() && e.At.After(disconnectedAt) })
	var sincePush, sincePoll time.Duration
	used := p.measure(fmt.Sprint("push-", len(f.Names)), func() {
		for i := range 3 {
			p.awaitChecks(max(1, len(f.Names)/5), every)
			commit := f.Push("\n  channel: none\n", fmt.Sprintf("\n  channel: none\n  # push %d\n", i), target)
			pushed := time.Now()
			p.send(command{Poll: true})
			var polled, began time.Time
			p.Await("the reconcile of a push", 30*time.Minute, func(e Event) bool {
				switch {
				case e.Commit != commit:
				case e.Type == Polled && polled.IsZero():
					polled = e.At
				case e.Cluster == target && began.IsZero():
					began = e.At
				}
				return !polled.IsZero() && !began.IsZero()
			})
			sincePush, sincePoll = max(sincePush, began.Sub(pushed)), max(sincePoll, began.Sub(polled))
		}
	})
	out.add("push: unreachable clusters", "%d", len(f.Names)/10)
	out.add("push: webhook to reconcile, worst of 3, s", "%.2f", sincePush.Seconds())
	out.add("push: end of poll to reconcile, worst of 3, s", "%.2f", sincePoll.Seconds())
	out.add("push: peak open files", "%d", used.Files)
	if sincePush > maxPushDelay {
		f.t.Errorf("a push was reconciled after %s, want at most %s", sincePush, maxPushDelay)
	}
	return used
}

var throttlingError = regexp.MustCompile(`(?i)throttl|RequestLimitExceeded|rate exceeded|request limit|retry quota`)

// benchmarkRollouts runs in real time, with the default schedule. The rate limits also apply to the start.
func benchmarkRollouts(b *testing.B, clusters int, out *column) {
	f := LoadTemplate(b).Generate(b, clusters)
	f.Region.EnforceRateLimits()
	throttlingErrors := 0
	countErrors := func(e Event) {
		if throttlingError.MatchString(e.Text) {
			if throttlingErrors++; *details && throttlingErrors <= 5 {
				fmt.Printf("    %s %s: %s\n", e.Type, e.Cluster, e.Text)
			}
		}
	}
	began := time.Now()
	p := f.startProcess(settings{Interval: defaultInterval, Parallel: *parallel, RateLimit: *rateLimit})
	converged := matchConverged(f.Names)
	p.Await("the start", startTimeout(clusters), func(e Event) bool {
		countErrors(e)
		return converged(e)
	})
	throttled := f.Region.ThrottledCalls()
	out.add("start, s", "%.0f", time.Since(began).Seconds())
	out.add("start: throttled calls", "%d", throttled)
	f.TakeCalls()

	rolling := f.Names[:max(1, clusters*3/10)]
	var took []time.Duration
	used := p.measure(fmt.Sprint("rollouts-", clusters), func() { took = measureRollouts(f, p.Events, rolling, 2*time.Hour, countErrors) })
	calls := f.TakeCalls()
	out.add("rollouts finished", "%d of %d", len(took), len(rolling))
	if len(took) > 0 {
		median, slowest := took[len(took)/2], took[len(took)-1]
		out.add("median, s", "%.0f", median.Seconds())
		out.add("slowest, s", "%.0f", slowest.Seconds())
		out.add("slowest / median", "%.2f", slowest.Seconds()/median.Seconds())
	}
	out.add("all calls per rollout", "%d", calls.Total()/len(rolling))
	out.add("throttled calls", "%d", f.Region.ThrottledCalls()-throttled)
	out.add("throttling errors in results, statuses or logs", "%d", throttlingErrors)
	out.add("CPU, s", "%.0f", used.CPU.Seconds())
	out.add("peak RSS, MiB", "%.0f", mebibytes(used.RSS))
	printCalls("calls per rollout", calls, len(rolling))
}
