//go:build integration

package kopstest_test

import (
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

const referenceDir = "../../docs/reference/"

// writesPage is docs/reference/aws-writes.md, and what the test has seen of its claims.
type writesPage struct {
	text    string
	allowed []*allowance
	// compared has the operations that both tools have called in one step.
	compared map[string]bool
	// changed has the fields that a plan has changed, as "kind field".
	changed map[string]bool
}

// An allowance is one entry of the page's table.
type allowance struct {
	only, text string
	pattern    *regexp.Regexp
	used       bool
}

var inlineCode = regexp.MustCompile("`([^`]+)`")

func readWritesPage(t *testing.T) *writesPage {
	page := &writesPage{
		text:     string(must(os.ReadFile(referenceDir + "aws-writes.md")).of(t)),
		compared: map[string]bool{},
		changed:  map[string]bool{},
	}
	for line := range strings.Lines(page.text) {
		if cells := strings.Split(line, "|"); len(cells) == 6 {
			page.allow("kops", cells[2])
			page.allow("Quorate", cells[3])
		}
	}
	return page
}

func (p *writesPage) allow(only, cell string) {
	for _, code := range inlineCode.FindAllStringSubmatch(cell, -1) {
		name, value, hasValue := strings.Cut(regexp.QuoteMeta(code[1]), "=")
		if !hasValue {
			value = ".*"
		}
		pattern := "(?s)^" + strings.ReplaceAll(name, `\*`, "[^=]*") + "=" + strings.ReplaceAll(value, `\*`, ".*") + "$"
		p.allowed = append(p.allowed, &allowance{only: only, text: code[1], pattern: regexp.MustCompile(pattern)})
	}
}

func (p *writesPage) allows(d difference) (allowed bool) {
	for _, a := range p.allowed {
		if a.only == d.only && a.pattern.MatchString(d.name+"="+d.value) {
			a.used = true
			allowed = true
		}
	}
	return allowed
}

// targetParameters say which resource a request changes.
var targetParameters = []string{"AutoScalingGroupName", "GroupId", "InstanceProfileName", "LoadBalancerArn", "RoleName", "SubnetId", "VpcId"}

// compare fails for each difference that the page does not list.
func (p *writesPage) compare(t *testing.T, kops, quorate writes, state []difference) {
	t.Helper()
	for operation := range quorate {
		if kops[operation] != nil {
			p.compared[operation] = true
		}
	}
	all := slices.Concat(kops.subtract(quorate, "kops"), quorate.subtract(kops, "Quorate"), state)
	for _, d := range all {
		operation, parameter, _ := strings.Cut(d.name, " ")
		hasListedSibling := slices.ContainsFunc(all, func(other difference) bool {
			return other.only == d.only && strings.HasPrefix(other.name, operation+" ") && p.allows(other)
		})
		if !p.allows(d) && (!hasListedSibling || !slices.Contains(targetParameters, parameter)) {
			t.Error(d)
		}
	}
}

var fieldName = regexp.MustCompile(`^\w*`)

func (p *writesPage) recordFields(plan diff.Plan) {
	for _, c := range plan.Changes {
		for _, f := range c.Fields {
			p.changed[string(c.Ref.Kind)+" "+fieldName.FindString(f.Path)] = true
		}
	}
}

// checkCoverage fails if the page claims more than all histories together have shown.
func (p *writesPage) checkCoverage(t *testing.T) {
	for _, a := range p.allowed {
		if !a.used {
			t.Errorf("the page lists a difference that has not occurred: only %s: %s", a.only, a.text)
		}
	}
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

var updatableField = regexp.MustCompile("^\\| `(\\w+)[^|]*\\|[^|]*\\| (in-place|roll|replace) ")

// listUpdatableFields reads the page that is generated from the rules of package diff.
func listUpdatableFields(t *testing.T) []string {
	fields := map[string]bool{}
	kind := ""
	for line := range strings.SplitSeq(string(must(os.ReadFile(referenceDir+"change-effects.md")).of(t)), "\n") {
		if heading, isHeading := strings.CutPrefix(line, "## "); isHeading {
			kind = heading
		}
		if m := updatableField.FindStringSubmatch(line); m != nil {
			fields[kind+" "+m[1]] = true
		}
	}
	return slices.Sorted(maps.Keys(fields))
}
