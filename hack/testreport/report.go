package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const module = "github.com/quorate/quorate"

// slowestShown is how many of the slowest tests a run lists.
const slowestShown = 5

// An event is a line of go test -json; see go doc cmd/test2json.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // seconds
}

// A testID names a test, or the package itself if name is empty.
type testID struct{ pkg, name string }

func (id testID) String() string {
	return strings.TrimSpace("." + strings.TrimPrefix(id.pkg, module) + " " + id.name)
}

func (id testID) contains(other testID) bool {
	if id.pkg != other.pkg || id == other {
		return false
	}
	return id.name == "" || strings.HasPrefix(other.name, id.name+"/")
}

type report struct {
	out     io.Writer
	args    []string // the arguments of go test
	verbose bool

	running         map[testID]*strings.Builder // the output so far of each running test
	paused          map[testID]bool             // waiting in t.Parallel
	seconds         map[testID]float64          // the durations of slow tests, without their parents
	failed          []testID                    // without their parents
	passed, skipped int
}

func newReport(out io.Writer, args []string, verbose bool) *report {
	return &report{out: out, args: args, verbose: verbose, running: map[testID]*strings.Builder{}, paused: map[testID]bool{}, seconds: map[testID]float64{}}
}

func (r *report) add(line []byte) {
	var e event
	if json.Unmarshal(line, &e) != nil {
		fmt.Fprintf(r.out, "%s\n", line)
		return
	}
	id := testID{e.Package, e.Test}
	switch e.Action {
	case "build-output":
		fmt.Fprint(r.out, e.Output)
	case "output":
		r.addOutput(id, e.Output)
	case "pause", "cont":
		r.paused[id] = e.Action == "pause"
	case "pass", "skip":
		r.addSuccess(id, e)
	case "fail":
		r.addFailure(id)
	}
}

func (r *report) addOutput(id testID, text string) {
	if r.running[id] == nil {
		r.running[id] = new(strings.Builder)
	}
	if !strings.HasPrefix(text, "=== ") {
		r.running[id].WriteString(text)
	}
}

func (r *report) takeOutput(id testID) string {
	defer delete(r.running, id)
	if output := r.running[id]; output != nil {
		return output.String()
	}
	return ""
}

var resultLine = regexp.MustCompile(`--- (PASS|SKIP): .*\n`)

func (r *report) addSuccess(id testID, e event) {
	output := r.takeOutput(id)
	if r.verbose {
		fmt.Fprint(r.out, output)
	} else if result := resultLine.FindStringIndex(output); result != nil {
		fmt.Fprint(r.out, output[result[1]:]) // go test attributes a crash to the test that ended last
	}
	switch {
	case id.name == "" && e.Action == "pass":
		fmt.Fprintf(r.out, "ok   %6.1fs  %s\n", e.Elapsed, id)
	case id.name == "": // no test files
	case e.Action == "skip":
		r.skipped++
	default:
		r.passed++
		if e.Elapsed >= 1 && !slices.ContainsFunc(slices.Collect(maps.Keys(r.seconds)), id.contains) {
			r.seconds[id] = e.Elapsed
		}
	}
}

func (r *report) addFailure(id testID) {
	// After a panic or a timeout, tests never report their end. Subtests sort after their parents.
	unfinished := slices.SortedFunc(maps.Keys(r.running), func(a, b testID) int { return cmp.Compare(b.name, a.name) })
	for _, other := range unfinished {
		if id.name == "" && id.contains(other) && !r.paused[other] {
			r.addFailure(other)
		}
	}
	fmt.Fprint(r.out, r.takeOutput(id))
	if !slices.ContainsFunc(r.failed, id.contains) {
		r.failed = append(r.failed, id)
	}
}

func (r *report) printTotals() {
	slowest := slices.SortedFunc(maps.Keys(r.seconds), func(a, b testID) int { return cmp.Compare(r.seconds[b], r.seconds[a]) })
	for _, id := range slowest[:min(len(slowest), slowestShown)] {
		fmt.Fprintf(r.out, "slow %6.1fs  %s\n", r.seconds[id], id)
	}
	fmt.Fprintf(r.out, "%d passed, %d failed, %d skipped\n", r.passed, len(r.failed), r.skipped)
}

func (r *report) describeFailures() string {
	var text strings.Builder
	for _, id := range r.failed {
		fmt.Fprintf(&text, "FAIL %s\n     %s\n", id, r.rerunCommand(id))
	}
	return text.String()
}

// rerunCommand returns the command that reruns a test. It keeps the flags that affect the build, and the flags after -args.
func (r *report) rerunCommand(id testID) string {
	goFlags, testFlags := r.args, []string(nil)
	if i := slices.Index(r.args, "-args"); i >= 0 {
		goFlags, testFlags = r.args[:i], r.args[i:]
	}
	words := []string{"go", "test"}
	for _, flag := range goFlags {
		if name, _, _ := strings.Cut(flag, "="); slices.Contains([]string{"-C", "-tags", "-race"}, name) {
			words = append(words, flag)
		}
	}
	if id.name != "" {
		levels := strings.Split(id.name, "/")
		for i, level := range levels {
			levels[i] = "^" + regexp.QuoteMeta(level) + "$"
		}
		words = append(words, "-run", strings.Join(levels, "/"))
	}
	pkg := id.pkg // valid in any module
	if countChdirFlags(r.args) == 0 {
		pkg = testID{pkg: id.pkg}.String()
	}
	words = slices.Concat(words, []string{pkg}, testFlags)
	for i, word := range words {
		words[i] = quoteForShell(word)
	}
	return strings.Join(words, " ")
}

func countChdirFlags(args []string) int {
	if len(args) > 0 && strings.HasPrefix(args[0], "-C=") {
		return 1
	}
	return 0
}

var plainWord = regexp.MustCompile(`^[\w./=,:-]+$`)

func quoteForShell(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
