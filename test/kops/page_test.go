//go:build integration

package kops

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
)

const effectsPage = "../../docs/reference/change-effects.md"

// writesPage is aws-writes.md in this folder, and what the test has seen of its claims.
type writesPage struct {
	text string
	// inEdits and inDeletions are the page's tables before and after the heading about deletions.
	// What excuses a request in a deletion must not excuse it in an edit.
	inEdits, inDeletions allowances
	// compared has the operations in which the test would have noticed a mistake.
	compared map[string]bool
	// changed has the fields that a plan has changed, as "kind field".
	changed map[string]bool
}

// An allowance is one entry of a table.
type allowance struct {
	only, text                            string
	operation, parameter, value, resource *regexp.Regexp
	used                                  bool
}

type allowances []*allowance

var inlineCode = regexp.MustCompile("`([^`]+)`")

func readWritesPage(t *testing.T) *writesPage {
	text := string(must(os.ReadFile("aws-writes.md")).of(t))
	edits, deletions, _ := strings.Cut(text, "\n## Differences in the deletion of a cluster\n")
	return &writesPage{
		text:        text,
		inEdits:     parseAllowances(edits),
		inDeletions: parseAllowances(deletions),
		compared:    map[string]bool{},
		changed:     map[string]bool{},
	}
}

func parseAllowances(section string) (table allowances) {
	for line := range strings.Lines(section) {
		cells := strings.Split(line, "|")
		if len(cells) != 6 {
			continue
		}

		for i, tool := range []string{"kops", "Quorate"} {
			for _, code := range inlineCode.FindAllStringSubmatch(cells[2+i], -1) {
				table = append(table, parseAllowance(tool, code[1]))
			}
		}
	}
	return table
}

// parseAllowance reads "operation parameter=value on resource". An omitted part matches anything.
func parseAllowance(tool, text string) *allowance {
	request, resource, _ := strings.Cut(text, " on ")
	operation, setting, _ := strings.Cut(request, " ")
	parameter, value, hasValue := strings.Cut(setting, "=")
	if !hasValue {
		value = "*"
	}

	return &allowance{
		only:      tool,
		text:      text,
		operation: compileWildcards(operation),
		parameter: compileWildcards(cmp.Or(parameter, "*")),
		value:     compileWildcards(value),
		resource:  compileWildcards(cmp.Or(resource, "*")),
	}
}

func compileWildcards(pattern string) *regexp.Regexp {
	return regexp.MustCompile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + "$")
}

func (a *allowance) matches(d difference) bool {
	return a.only == d.only &&
		a.operation.MatchString(d.operation) &&
		a.parameter.MatchString(d.parameter) &&
		a.value.MatchString(d.value) &&
		a.resource.MatchString(d.resource)
}

func (table allowances) rejects(d difference) bool {
	return !slices.ContainsFunc(table, func(a *allowance) bool { return a.matches(d) })
}

// noticesMistakes reports whether the comparison would fail if Quorate also sent a request to another resource, or with
// another value for any one of its parameters.
func (table allowances) noticesMistakes(to target, parameters parameterValues) bool {
	for parameter := range parameters {
		if !table.rejects(difference{target: to, only: "Quorate", parameter: parameter, value: "wrong"}) {
			return false
		}
	}

	misdirected := writes{{to.operation, to.resource + "-other"}: parameters}
	return slices.ContainsFunc(misdirected.subtract(nil, "Quorate"), table.rejects)
}

// compare returns the differences that table does not list, sorted. state has those between the resulting clusters.
func (p *writesPage) compare(table allowances, kops, quorate writes, state []difference) (unlisted []string) {
	for to := range quorate {
		if kops[to] != nil && table.noticesMistakes(to, kops[to]) {
			p.compared[to.operation] = true
		}
	}

	for _, d := range slices.Concat(kops.subtract(quorate, "kops"), quorate.subtract(kops, "Quorate"), state) {
		for _, a := range table {
			a.used = a.used || a.matches(d)
		}
		if table.rejects(d) {
			unlisted = append(unlisted, d.String())
		}
	}

	slices.Sort(unlisted)
	return slices.Compact(unlisted)
}

var fieldName = regexp.MustCompile(`^\w*`)

func (p *writesPage) recordFields(plan diff.Plan) {
	for _, c := range plan.Changes {
		for _, f := range c.Fields {
			p.changed[string(c.Ref.Kind)+" "+fieldName.FindString(f.Path)] = true
		}
	}
}

// checkAllowancesUsed fails if the page lists a difference that no history has shown.
func (p *writesPage) checkAllowancesUsed(t *testing.T) {
	for _, a := range slices.Concat(p.inEdits, p.inDeletions) {
		if !a.used {
			t.Errorf("the page lists a difference that has not occurred: only %s: %s", a.only, a.text)
		}
	}
}

// checkCoverage fails if the page's counts are not those of the histories so far.
func (p *writesPage) checkCoverage(t *testing.T) {
	want := describeCoverage("write operations are compared with kops's", listWriteOperations(t), p.compared, ":")
	want += "\n" + describeCoverage("fields that Quorate can update are changed by an edit", listUpdatableFields(t), p.changed, " ")
	if !strings.HasSuffix(p.text, want) {
		t.Errorf("the page must end with:\n%s", want)
	}
}

// describeCoverage counts the covered items, and lists the others by the part of their name before separator.
func describeCoverage(claim string, all []string, covered map[string]bool, separator string) string {
	rest := slices.DeleteFunc(slices.Clone(all), func(item string) bool { return covered[item] })
	groups := map[string][]string{}
	for _, item := range rest {
		group, member, _ := strings.Cut(item, separator)
		groups[group] = append(groups[group], "`"+member+"`")
	}
	text := fmt.Sprintf("**%d of %d %s.** These are not:\n\n", len(all)-len(rest), len(all), claim)
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		text += fmt.Sprintf("- %s: %s\n", group, strings.Join(groups[group], ", "))
	}
	return text
}

var (
	sdkInput      = regexp.MustCompile(`\b(autoscaling|classicelb|cloudwatch|ec2|elb|eventbridge|iam|route53|sqs)\.(\w+)Input\b`)
	readOperation = regexp.MustCompile(`^(Describe|Get|List|Simulate)`)
)

// listWriteOperations returns the write operations that the packages under apply call, without those of S3.
func listWriteOperations(t *testing.T) []string {
	services := strings.NewReplacer("classicelb", "elb", "elb", "elbv2", "eventbridge", "events")
	operations := map[string]bool{}
	for _, file := range must(filepath.Glob("../../apply/*/*.go")).of(t) {
		for _, m := range sdkInput.FindAllStringSubmatch(string(must(os.ReadFile(file)).of(t)), -1) {
			if !strings.HasSuffix(file, "_test.go") && !readOperation.MatchString(m[2]) {
				operations[services.Replace(m[1])+":"+m[2]] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(operations))
}

var (
	updatableRow = regexp.MustCompile(`(?m)^\| ([a-z-]+) \| (.*) \| (in-place|roll|replace)\b`)
	quotedName   = regexp.MustCompile("`(\\w+)`")
)

// listUpdatableFields reads the table that is generated from the rules of package diff.
func listUpdatableFields(t *testing.T) []string {
	fields := map[string]bool{}
	for _, row := range updatableRow.FindAllStringSubmatch(string(must(os.ReadFile(effectsPage)).of(t)), -1) {
		for _, name := range quotedName.FindAllStringSubmatch(row[2], -1) {
			fields[row[1]+" "+name[1]] = true
		}
	}
	return slices.Sorted(maps.Keys(fields))
}
