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

// docs/reference/conditions.md must match the definitions.
func TestConditionsPageIsUpToDate(t *testing.T) {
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

func TestEveryDefinitionIsComplete(t *testing.T) {
	for code, def := range definitions {
		if def.actor == "" || def.message == "" || def.explanation == "" || strings.Contains(def.message+def.explanation+def.remedy, "|") {
			t.Errorf("%s: definition = %+v, want an actor, a message and an explanation, and no | in any text", code, def)
		}
		if before, _, hasRemedy := strings.Cut(def.message, "{do}"); hasRemedy && (def.remedy == "" || before+"{do}" != def.message) {
			t.Errorf("%s: {do} must be at the end of the message, and needs a remedy", code)
		}
		if def.actor.IsPerson() && def.remedy == "" {
			t.Errorf("%s: the %s must act, but the definition has no remedy", code, def.actor)
		}
	}
}

func TestCauseIsCompleteWithoutRemedy(t *testing.T) {
	dangling := regexp.MustCompile(`\b(and|or|but|so|because|if|unless|until|when|while|after|before|as|at|by|for|from|in|of|to|with|without|that|the|an?)$`)
	for code, def := range definitions {
		if cause := Of(code).Cause(); strings.HasSuffix(def.message, "{do}") && !regexp.MustCompile(`[;:] \{do\}$`).MatchString(def.message) || dangling.MatchString(cause) {
			t.Errorf("%s: the cause %q is not a complete sentence without its remedy", code, cause)
		}
	}
}

func TestJSONRoundTripKeepsMessages(t *testing.T) {
	sent := Of(ControlPlaneRecovers, "zone", "a", "missing", Of(NodeNotJoined, "instance", "i-1"), "since", time.Hour).WithActor(Operator).Prefix("1/3: ").Suffix("!")
	text, err := json.Marshal(sent)
	var got Condition
	if err := errors.Join(err, json.Unmarshal(text, &got)); err != nil {
		t.Fatal(err)
	}
	if got.WithRemedy() != sent.WithRemedy() || got.Cause() != sent.Cause() || got.Who != Operator {
		t.Errorf("decoded message = %q with actor %s, want %q with the same cause and the operator as actor", got.WithRemedy(), got.Who, sent.WithRemedy())
	}
}

func TestAConditionKeepsItsParameters(t *testing.T) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	c := Of(PaceWaits, "working", 2, "desired", 3, "missing", 0).WithSince(noon)
	if later := Of(PaceWaits, "working", 3, "desired", 3, "missing", 0); !c.HasSameCodeAndSubject(later) || c.HasSameCodeAndSubject(Of(Paused, "why", "so")) {
		t.Error("HasSameCodeAndSubject must be true if only a number differs, and false if the code differs")
	}
	text, err := json.Marshal(c)
	const want = `{"what":"2 of 3 instances are ready, and 0 may be unavailable; waiting before replacing the next",` +
		`"cause":"2 of 3 instances are ready, and 0 may be unavailable; waiting before replacing the next","code":"PaceWaits","who":"quorate",` +
		`"since":"2026-03-01T12:00:00Z","args":{"desired":3,"missing":0,"working":2}}`
	if err != nil || string(text) != want {
		t.Errorf("Marshal = %s, %v; want the message, cause, code, actor, time and parameters", text, err)
	}
}

func TestMessageForAPersonEndsWithRemedy(t *testing.T) {
	for code, def := range definitions {
		if !def.actor.IsPerson() || def.message == "{why}" {
			continue
		}
		if got := Of(code).WithRemedy(); !strings.HasSuffix(got, def.remedy) {
			t.Errorf("%s: WithRemedy = %q, want it to end with the remedy", code, got)
		}
	}
}
