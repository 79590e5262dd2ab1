package archtest

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"go/build"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the rooms and their doors into the architecture page")

const (
	page  = root + "/docs/development/architecture.md"
	begin = "<!-- Written by go test ./internal/archtest -update -->\n"
	end   = "<!-- The end of what is written -->\n"
)

// asked matches the first sentence of a package's documentation, without its subject.
var asked = regexp.MustCompile(`^(?:Package|Command) [\w-]+ (?:answers(?: one question)?: )?(.+?[.?])(?: |$)`)

// questions are the purposes of the packages, in their own words.
func questions(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{}
	for pkg := range packageImports(t) {
		p, err := build.ImportDir(filepath.Join(root, pkg), 0)
		if _, empty := errors.AsType[*build.NoGoError](err); err != nil && !empty {
			t.Fatal(err)
		}
		found := asked.FindStringSubmatch(p.Doc)
		if found == nil {
			t.Errorf("%s: begin its documentation with a sentence: Package x …", pkg)
			continue
		}
		all[pkg] = found[1]
	}
	return all
}

func TestTheArchitecturePageSaysWhatTheCodeIs(t *testing.T) {
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, begun := strings.Cut(string(text), begin)
	_, after, ended := strings.Cut(rest, end)
	if !begun || !ended {
		t.Fatalf("%s has no place for the rooms, between %q and %q", page, begin, end)
	}
	want := before + begin + written(doors(packageImports(t)), questions(t)) + end + after
	if want == string(text) {
		return
	}
	if !*update {
		t.Fatalf("%s is stale: run go test ./internal/archtest -update", page)
	}
	if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
}

// written are the doors between rooms as a flowchart, and the questions of all packages in them, the highest room first.
func written(from map[string][]string, questions map[string]string) string {
	depth, b := depths(from), &strings.Builder{}
	depth["sim"] = -1 // the product first
	rooms := slices.SortedFunc(maps.Keys(from), func(a, b string) int { return cmp.Or(depth[b]-depth[a], cmp.Compare(a, b)) })
	b.WriteString("\n```mermaid\nflowchart TD\n")
	for _, room := range rooms {
		for _, below := range slices.Sorted(slices.Values(direct(from, room))) {
			fmt.Fprintf(b, "  %s --> %s\n", room, below)
		}
	}
	b.WriteString("```\n\n| package | purpose |\n| --- | --- |\n")
	for _, room := range rooms {
		for _, pkg := range slices.Sorted(maps.Keys(questions)) {
			if roomOf(pkg) == room {
				fmt.Fprintf(b, "| `%s` | %s |\n", pkg, questions[pkg])
			}
		}
	}
	b.WriteString("\n")
	return b.String()
}

// direct are the doors of a room to where no other of its doors leads. The product goes through no simulator.
func direct(from map[string][]string, room string) []string {
	return slices.DeleteFunc(slices.Clone(from[room]), func(to string) bool {
		return slices.ContainsFunc(from[room], func(other string) bool { return other != to && other != "sim" && reaches(from, other, to) })
	})
}

func reaches(from map[string][]string, room, to string) bool {
	return slices.ContainsFunc(from[room], func(next string) bool { return next == to || reaches(from, next, to) })
}
