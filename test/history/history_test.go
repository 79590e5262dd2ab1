package history

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/test/framework/rig"
	"github.com/quorate/quorate/test/framework/testprocess"
	"github.com/quorate/quorate/test/framework/testsize"
)

var (
	firstSeed = flag.Int("first", 1, "the first seed")
	seedCount = flag.Int("seeds", 2, "how many seeds to play")
	shrinks   = flag.Bool("shrink", false, "shrink each history that breaks a rule")
	replay    = flag.String("history", "", "play this line in place of the seeds, and print its trace")
	traceDir  = flag.String("traces", "", "save the trace of each seed in this directory")
	withLog   = flag.Bool("log", false, "add the service's log to traces")

	alwaysKarpenter = flag.Bool("karpenter", false, "give the cluster of every seed a group of Karpenter")
	alwaysBalancers = flag.Bool("balancers", false, "give the workers of every seed and large cluster both kinds of load balancer")

	searchRule  = flag.String("rule", "", "run TestSearch for a seed that breaks a rule whose whole name matches this regular expression")
	searchWords = flag.String("matching", "", "let TestSearch skip the seeds whose line does not match this regular expression")
	searchKeeps = flag.Bool("keeps", false, "expect TestSearch to find nothing, and fail it unless a seed has had a lasting loss")
)

func TestMain(m *testing.M) {
	rig.SetEnvironment()
	os.Setenv(access.LeaseTimeVariable, leaseTime.String())
	m.Run()
}

// isAny ends a history at its first finding.
func isAny(finding) bool { return true }

// isUnsafe reports whether a finding ends its history, because all that follows may only be its consequence.
func isUnsafe(f finding) bool { return f.class == safety }

// TestHistories plays the seeds, or the line of -history. It is also the benchmark, because synctest needs a [testing.T].
func TestHistories(t *testing.T) {
	if *replay != "" {
		fmt.Println(judge(t, "replay", strings.Fields(*replay)).trace)
		return
	}

	var mu sync.Mutex
	reached := map[string]int{}
	cpuBefore := cpuTime(t)
	t.Cleanup(func() {
		for _, what := range slices.Sorted(maps.Keys(reached)) {
			t.Logf("%7d %s", reached[what], what)
		}
		t.Logf("%.1f histories per CPU minute", float64(*seedCount)/(cpuTime(t)-cpuBefore).Minutes())
	})

	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		name := fmt.Sprint("seed-", seed)
		t.Run(name, func(t *testing.T) {
			if seed > *firstSeed {
				testsize.Large(t)
			}
			t.Parallel()
			result := judge(t, name, generate(seed))
			saveTrace(t, name, generate(seed), result)

			mu.Lock()
			defer mu.Unlock()
			for what, count := range result.reached {
				reached[what] += count
			}
		})
	}
}

// TestSearch fails at the first seed that breaks the rule of -rule. That is how a mutant is caught; see test/chaos/mutate.
func TestSearch(t *testing.T) {
	if *searchRule == "" {
		t.Skip("make soak ONLY=mutants sets -rule")
	}
	names := regexp.MustCompile("^(" + *searchRule + ")$")
	isWanted := func(f finding) bool { return names.MatchString(f.rule) }
	words := regexp.MustCompile(*searchWords)

	played, losses := 0, 0
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		h := generate(seed)
		if !words.MatchString(h.String()) {
			continue
		}

		result := play(t, h, isWanted)
		if at := slices.IndexFunc(result.findings, isWanted); at >= 0 {
			t.Fatalf("seed-%d: %s; HISTORY='%s'", seed, result.findings[at], h)
		}
		played++
		losses += min(1, result.reached[lastingLoss])
	}

	t.Logf("%d of %d histories had a lasting loss", losses, played)
	if *searchKeeps && losses == 0 {
		t.Error("no history could have broken the rule")
	}
}

// judge plays a history, and prints each finding at once with the line that replays it.
func judge(t *testing.T, name string, h history) outcome {
	t.Helper()
	result := play(t, h, isUnsafe)

	for _, f := range result.findings {
		line := h
		if *shrinks {
			line = shrink(h, func(shorter history) bool { return breaks(t, shorter, f.rule) })
		}
		fmt.Printf("%s: %s; HISTORY='%s'\n", name, f, line)

		// Deferred, because synctest stops a test that has failed, and the next finding is still to be shrunk.
		defer t.Errorf("rule %s is broken; for the trace, run: make soak ONLY=histories HISTORY='%s'", f.rule, line)
	}
	return result
}

func saveTrace(t *testing.T, name string, h history, result outcome) {
	t.Helper()
	if *traceDir == "" {
		return
	}

	text := fmt.Appendf(nil, "%s\n%s\n", h, result.trace)
	if err := os.WriteFile(filepath.Join(*traceDir, name+".txt"), text, 0o644); err != nil {
		t.Error(err)
	}
}

func breaks(t *testing.T, h history, rule string) bool {
	t.Helper()
	result := play(t, h, func(f finding) bool { return f.rule == rule || isUnsafe(f) })
	return isBroken(result.findings, rule)
}

func cpuTime(t *testing.T) time.Duration {
	t.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func TestASeedRepeatsItself(t *testing.T) {
	if !testprocess.Integration {
		t.Skip("make test-all plays a seed twice")
	}

	for seed := *firstSeed; seed < *firstSeed+max(1, *seedCount/2); seed++ {
		first := play(t, generate(seed), isAny)

		// Another process would also build the cluster again.
		clear(builtRegions.regions)
		second := play(t, generate(seed), isAny)
		if diff := cmp.Diff(first.trace, second.trace); diff != "" {
			t.Fatalf("seed %d has two traces:\n%s", seed, diff)
		}
	}
}

func TestRegressions(t *testing.T) {
	t.Parallel()
	forEachLine(t, "testdata/regressions.txt", func(t *testing.T, h history) {
		result := play(t, h, isAny)
		if len(result.findings) > 0 {
			t.Errorf("%s: %v\n%s", h, result.findings, result.trace)
		}
	})
}

// forEachLine runs a subtest for each line "RULE: HISTORY" of a file. Lines that begin with # are comments. make test-all runs the
// last line of each rule, and every third before it.
func forEachLine(t *testing.T, file string, test func(t *testing.T, h history)) {
	t.Helper()
	if !testprocess.Integration {
		t.Skip("make test-all plays " + file)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	all := "\n" + string(text)
	seen := map[string]int{}
	for line := range strings.Lines(string(text)) {
		if strings.TrimSpace(line) == "" || strings.HasPrefix(line, "#") {
			continue
		}

		name, words, _ := strings.Cut(line, ": ")
		if name != restRule.name && !slices.ContainsFunc(rules, func(r rule) bool { return r.name == name }) {
			t.Fatalf("%s: there is no rule %q", file, name)
		}

		seen[name]++
		following := strings.Count(all, "\n"+name+": ") - seen[name]
		t.Run(name, func(t *testing.T) {
			if following%3 != 0 {
				testsize.Extended(t)
			}
			t.Parallel()
			test(t, strings.Fields(words))
		})
	}
}
