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

// A run lists its slowestShown slowest tests, of those that took at least slowSeconds.
const (
	slowestShown = 5
	slowSeconds  = 1
)

// An event is a line of go test -json; see go doc cmd/test2json.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // seconds
}

// A testID names a test, or the package itself if name is empty.
type testID struct{ pkg, name string }

func (id testID) isPackage() bool { return id.name == "" }

func (id testID) String() string {
	return strings.TrimSpace("." + strings.TrimPrefix(id.pkg, module) + " " + id.name)
}

// contains reports whether other is a subtest of id or, if id names a package, one of its tests.
func (id testID) contains(other testID) bool {
	if id.pkg != other.pkg || id == other {
		return false
	}
	return id.isPackage() || strings.HasPrefix(other.name, id.name+"/")
}

// A report follows the events of go test. It prints the output of failed tests as they end, and collects the totals.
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
	return &report{
		out:     out,
		args:    args,
		verbose: verbose,
		running: map[testID]*strings.Builder{},
		paused:  map[testID]bool{},
		seconds: map[testID]float64{},
	}
}

// add handles one line of go test -json. A line that is not an event is printed as it is.
func (r *report) add(line []byte) {
	var e event
	if err := json.Unmarshal(line, &e); err != nil {
		fmt.Fprintf(r.out, "%s\n", line)
		return
	}

	id := testID{pkg: e.Package, name: e.Test}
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

// takeOutput returns the output of a test that has ended, and forgets the test.
func (r *report) takeOutput(id testID) string {
	output, found := r.running[id]
	if !found {
		return ""
	}

	delete(r.running, id)
	return output.String()
}

var resultLine = regexp.MustCompile(`--- (PASS|SKIP): .*\n`)

func (r *report) addSuccess(id testID, e event) {
	output := r.takeOutput(id)
	if r.verbose {
		fmt.Fprint(r.out, output)
	} else if result := resultLine.FindStringIndex(output); result != nil {
		fmt.Fprint(r.out, output[result[1]:]) // go test attributes a crash to the test that ended last
	}

	if id.isPackage() {
		if e.Action == "pass" { // a package is skipped if it has no test files
			fmt.Fprintf(r.out, "ok   %6.1fs  %s\n", e.Elapsed, id)
		}
		return
	}
	if e.Action == "skip" {
		r.skipped++
		return
	}

	r.passed++
	if e.Elapsed >= slowSeconds && !r.hasSlowSubtest(id) {
		r.seconds[id] = e.Elapsed
	}
}

func (r *report) hasSlowSubtest(id testID) bool {
	for slow := range r.seconds {
		if id.contains(slow) {
			return true
		}
	}
	return false
}

func (r *report) addFailure(id testID) {
	if id.isPackage() {
		r.failUnfinishedTests(id)
	}

	output := r.takeOutput(id)
	fmt.Fprint(r.out, output)

	hasFailedSubtest := slices.ContainsFunc(r.failed, id.contains)
	if !hasFailedSubtest {
		r.failed = append(r.failed, id)
	}
}

// failUnfinishedTests fails the tests of a package that are still running. After a panic or a timeout, they never report their end.
func (r *report) failUnfinishedTests(pkg testID) {
	// In descending order, subtests come before their parents.
	unfinished := slices.SortedFunc(maps.Keys(r.running), func(a, b testID) int { return cmp.Compare(b.name, a.name) })
	for _, test := range unfinished {
		if pkg.contains(test) && !r.paused[test] {
			r.addFailure(test)
		}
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
	goFlags := r.args
	var testFlags []string
	if i := slices.Index(r.args, "-args"); i >= 0 {
		goFlags = r.args[:i]
		testFlags = r.args[i:]
	}

	words := []string{"go", "test"}
	for _, flag := range goFlags {
		if name, _, _ := strings.Cut(flag, "="); slices.Contains([]string{"-C", "-tags", "-race"}, name) {
			words = append(words, flag)
		}
	}
	if !id.isPackage() {
		words = append(words, "-run", exactRunPattern(id.name))
	}

	// A relative path is shorter, but only the import path is valid in another module.
	pkg := testID{pkg: id.pkg}.String()
	if chdir, _ := splitChdirFlag(r.args); len(chdir) > 0 {
		pkg = id.pkg
	}
	words = append(words, pkg)
	words = append(words, testFlags...)

	for i, word := range words {
		words[i] = quoteForShell(word)
	}
	return strings.Join(words, " ")
}

// exactRunPattern returns the value of -run that selects only the named test.
func exactRunPattern(name string) string {
	levels := strings.Split(name, "/")
	for i, level := range levels {
		levels[i] = "^" + regexp.QuoteMeta(level) + "$"
	}
	return strings.Join(levels, "/")
}

// splitChdirFlag separates a leading -C flag, if there is one, from the other arguments of go test.
func splitChdirFlag(args []string) (chdir, rest []string) {
	if len(args) > 0 && strings.HasPrefix(args[0], "-C=") {
		return args[:1], args[1:]
	}
	return nil, args
}

var plainWord = regexp.MustCompile(`^[\w./=,:-]+$`)

func quoteForShell(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
