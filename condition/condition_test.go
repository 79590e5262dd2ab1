package condition

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"
)

var update = flag.Bool("update", false, "rewrite docs/reference/conditions.md")

const pageIntroduction = `# Condition codes

When a cluster is unhealthy, waits, or refuses a change, Quorate reports the reason with a code, such as 'RollHalted'.
The code appears in brackets at the end of a commit status. It also appears in 'quorate check', the web UI, JSON output,
notifications, the audit log and the metric 'quorate_waits_total'.

## Codes that need a person

The *author* commits to the repository. The *reviewer* approves pull requests. The *operator* runs Quorate, and has access to
AWS and to the cluster. In the table, … stands for details that the message fills in.

| code | who must act | cause | what to do |
| --- | --- | --- | --- |
`

const selfResolvingIntroduction = `
## Codes that end by themselves

These codes report progress, explain a change in a plan, or say what Quorate or AWS is waiting for.
If one lasts longer than you expect, run 'quorate check'.

`

var placeholders = regexp.MustCompile(`(\{[a-z]+\})+`)

// renderPage returns the content of docs/reference/conditions.md.
func renderPage() string {
	var page strings.Builder
	var selfResolving []string
	page.WriteString(withBackticks(pageIntroduction))
	for _, code := range slices.Sorted(maps.Keys(definitions)) {
		def := definitions[code]
		if !def.actor.IsPerson() {
			selfResolving = append(selfResolving, "`"+string(code)+"`")
			continue
		}
		cause := def.explanation
		if message := withEllipses(Of(code).Cause()); message != "" {
			cause = "“" + message + "” " + cause
		}
		remedy := cmp.Or(withEllipses(def.remedy), "follow the advice in the message")
		fmt.Fprintf(&page, "| `%s` | %s | %s | %s |\n", code, def.actor, cause, remedy)
	}
	page.WriteString(withBackticks(selfResolvingIntroduction))
	page.WriteString(strings.Join(selfResolving, ", ") + "\n")
	return page.String()
}

// withBackticks replaces single quotes by backticks, which a raw string cannot contain.
func withBackticks(text string) string { return strings.ReplaceAll(text, "'", "`") }

// withEllipses replaces the parameters in text by ellipses. It returns "" if no words remain.
func withEllipses(text string) string {
	text = placeholders.ReplaceAllString(text, "…")
	if !strings.ContainsFunc(text, unicode.IsLetter) {
		return ""
	}
	return text
}

// TestThePageHasEveryCode checks that docs/reference/conditions.md matches the definitions.
func TestThePageHasEveryCode(t *testing.T) {
	const path = "../docs/reference/conditions.md"
	want := renderPage()
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if page, err := os.ReadFile(path); err != nil || string(page) != want {
		t.Errorf("%s is out of date: run go test ./condition -update (%v)", path, err)
	}
}

func TestARowTellsWhoAndWhy(t *testing.T) {
	for code, r := range definitions {
		if r.actor == "" || r.message == "" || r.explanation == "" || strings.Contains(r.message+r.explanation+r.remedy, "|") {
			t.Errorf("%s: %+v", code, r)
		}
		if before, _, tells := strings.Cut(r.message, "{do}"); tells && (r.remedy == "" || before+"{do}" != r.message) {
			t.Errorf("%s: what to do about it is not the end of its sentence", code)
		}
		if r.actor.IsPerson() && r.remedy == "" {
			t.Errorf("%s: the %s is to do something, and is not told what", code, r.actor)
		}
	}
}

func TestACauseStandsWithoutItsRemedy(t *testing.T) {
	dangling := regexp.MustCompile(`\b(and|or|but|so|because|if|unless|until|when|while|after|before|as|at|by|for|from|in|of|to|with|without|that|the|an?)$`)
	for code, r := range definitions {
		if cause := Of(code).Cause(); strings.HasSuffix(r.message, "{do}") && !regexp.MustCompile(`[;:] \{do\}$`).MatchString(r.message) || dangling.MatchString(cause) {
			t.Errorf("%s ends in mid-air: %q", code, cause)
		}
	}
}

func TestADecodedConditionKeepsItsSentences(t *testing.T) {
	sent := Of(ControlPlaneStuck, "zone", "a", "missing", Of(NodeNotJoined, "instance", "i-1"), "instance", "i-1", "limit", time.Hour).Prefix("1/3: ").Suffix("!")
	text, err := json.Marshal(sent)
	var got Condition
	if err := errors.Join(err, json.Unmarshal(text, &got)); err != nil {
		t.Fatal(err)
	}
	if got.WithRemedy() != sent.WithRemedy() || got.Cause() != sent.Cause() || got.Who != Operator {
		t.Errorf("it says %q to the %s, want %q", got.WithRemedy(), got.Who, sent.WithRemedy())
	}
}

func TestAConditionKeepsItsParameters(t *testing.T) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	c := Of(PaceWaits, "working", 2, "desired", 3, "missing", 0).WithSince(noon)
	if later := Of(PaceWaits, "working", 3, "desired", 3, "missing", 0); !c.HasSameCodeAndSubject(later) || c.HasSameCodeAndSubject(Of(Paused, "why", "so")) {
		t.Error("another number is another reason, or another code is not")
	}
	text, err := json.Marshal(c)
	const want = `{"what":"2 of 3 instances are ready, and 0 may be unavailable; waiting before replacing the next",` +
		`"cause":"2 of 3 instances are ready, and 0 may be unavailable; waiting before replacing the next","code":"PaceWaits","who":"quorate",` +
		`"since":"2026-03-01T12:00:00Z","args":{"desired":3,"missing":0,"working":2}}`
	if err != nil || string(text) != want {
		t.Errorf("%s, %v", text, err)
	}
}

func TestAPersonIsToldTheRemedy(t *testing.T) {
	for code, r := range definitions {
		if !r.actor.IsPerson() || r.message == "{why}" {
			continue
		}
		if got := Of(code).WithRemedy(); !strings.HasSuffix(got, r.remedy) {
			t.Errorf("%s says %q", code, got)
		}
	}
}
