// Package stabletest checks that the names which a release has documented are still in the product.
//
// Start with [Check]. The folder releases has the names that each release has added, one to a line, after their kind. Those
// files never change: to remove a name, give its upgrade step in the changelog. See docs/reference/compatibility.md.
package stabletest

import (
	"embed"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/test/framework/testprocess"
)

// A Kind is a set of stable names. One test, in the package that defines the names, checks each kind.
type Kind string

// The kinds, as the lists and the changelog spell them.
const (
	Command        Kind = "command"
	Flag           Kind = "flag"
	ExitCode       Kind = "exit code"
	OutputField    Kind = "output field"
	APIField       Kind = "API field"
	WebhookField   Kind = "webhook field"
	ConditionField Kind = "condition field"
	ConditionCode  Kind = "condition code"
	Metric         Kind = "metric"
	Annotation     Kind = "annotation"
	Rule           Kind = "rule"
	ChartValue     Kind = "chart value"
)

//go:embed releases
var releases embed.FS

// Check fails the test for each released name of the kind that the product lacks, unless the changelog gives its upgrade step.
// It also fails if the product still has a name that the changelog calls removed.
func Check(t *testing.T, kind Kind, product []string) {
	t.Helper()
	changelog, err := os.ReadFile(filepath.Join(testprocess.Root(), "CHANGELOG.md"))
	if err != nil {
		t.Fatal(err)
	}
	lists, err := fs.Glob(releases, "releases/*.txt")
	if err != nil {
		t.Fatal(err)
	}

	checked := 0
	for _, file := range lists {
		list, err := releases.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}

		r := release{version: strings.TrimSuffix(path.Base(file), ".txt"), kind: kind, names: listNames(string(list), kind)}
		checked += len(r.names)
		for _, problem := range r.findBreaks(product, string(changelog)) {
			t.Error(problem)
		}
	}
	if checked == 0 {
		t.Errorf("no release lists a name of the kind %q", kind)
	}
}

// listNames returns the names of one kind in a release's list, whose lines are "KIND: NAME".
func listNames(list string, kind Kind) (names []string) {
	for line := range strings.Lines(list) {
		if name, isOfKind := strings.CutPrefix(line, string(kind)+": "); isOfKind {
			names = append(names, strings.TrimSpace(name))
		}
	}
	return names
}

// A release has the names of one kind that a version documents.
type release struct {
	version string
	kind    Kind
	names   []string
}

// findBreaks returns a message for each name on which the product and the changelog disagree.
func (r release) findBreaks(product []string, changelog string) (problems []string) {
	// The newest entry is first. Only a later release can remove a name.
	later, _, found := strings.Cut(changelog, "\n## "+r.version+" ")
	if !found {
		return []string{"CHANGELOG.md has no entry for " + r.version}
	}
	removed := listRemoved(later, r.kind)

	for _, name := range r.names {
		isPresent := slices.Contains(product, name)
		isAnnounced := slices.ContainsFunc(removed, func(whole string) bool { return isPartOf(name, whole) })
		switch {
		case !isPresent && !isAnnounced:
			problems = append(problems, fmt.Sprintf("the %s `%s` of %s is gone. Restore it, or add this to the newest entry of CHANGELOG.md:\n"+
				"- Removed the %[1]s `%[2]s`: WHAT USERS GAIN, AND WHAT THEY MUST DO", r.kind, name, r.version))
		case isPresent && isAnnounced:
			problems = append(problems, fmt.Sprintf("CHANGELOG.md says that the %s `%s` is removed, but it is not; keep no alias", r.kind, name))
		}
	}
	return problems
}

// listRemoved returns the names whose removal has a step in the changelog. A mere mention of a name must not excuse its loss.
func listRemoved(changelog string, kind Kind) (names []string) {
	kinds := regexp.QuoteMeta(string(kind))
	if kind == Flag || kind == ExitCode || kind == OutputField { // their names begin with that of their command
		kinds += "|" + string(Command)
	}

	step := regexp.MustCompile("(?m)^- Removed the (?:" + kinds + ") `([^`]+)`: \\S")
	for _, match := range step.FindAllStringSubmatch(changelog, -1) {
		names = append(names, match[1])
	}
	return names
}

// isPartOf reports whether a name is whole itself, or goes with it, as a command's flag, an object's field or a metric's label does.
func isPartOf(name, whole string) bool {
	rest, hasPrefix := strings.CutPrefix(name, whole)
	return hasPrefix && (rest == "" || strings.ContainsAny(rest[:1], " .[{"))
}
