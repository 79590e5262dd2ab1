package condition

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite docs/reference/conditions.md")

const pageIntroduction = `# Condition codes

A code says what kind of response a problem or a wait needs, and the message before it has the details and the remedy. This commit status has the code 'RollHalted':

    halted: node i-0a1b2c3d4e5f60718 is not ready; revert, or set quorate.dev/confirm: retry-4f2a9c1e [RollHalted]

Codes also appear in 'quorate check', the web UI, JSON output, notifications, the audit log and the metric 'quorate_waits_total'.
Match on the code in scripts and alerts, because messages and the 'messageID' in JSON output can change between releases.

Each entry names who acts. The *author* commits to the repository, the *reviewer* approves pull requests, and the *operator* runs Quorate and has access to
AWS and to the cluster. [The catalog](../../internal/condition) in the source has every message of a code, with its background.

## Codes that need a person
`

const selfResolvingIntroduction = `
## Codes that end by themselves

These codes report progress, explain a change in a plan, or say what Quorate or AWS is waiting for.
If one lasts longer than you expect, run 'quorate check'.
`

// examples has the parameters with which the tests fill in each message.
type examples map[MessageID]map[string]string

func readExamples(t *testing.T) examples {
	t.Helper()
	data, err := os.ReadFile("testdata/examples.json")
	if err != nil {
		t.Fatal(err)
	}

	var all examples
	if err := json.Unmarshal(data, &all); err != nil {
		t.Fatal(err)
	}
	return all
}

func (e examples) condition(id MessageID) Condition {
	var args []any
	for name, value := range e[id] {
		args = append(args, name, value)
	}
	return Of(id, args...)
}

// messagesOf returns the messages of a code, starting with the one that has its name.
func messagesOf(code Code) (ids []MessageID) {
	for _, id := range slices.Sorted(maps.Keys(messages)) {
		switch {
		case messages[id].code != code:
			continue
		case string(id) == string(code):
			ids = slices.Insert(ids, 0, id)
		default:
			ids = append(ids, id)
		}
	}
	return ids
}

// renderPage returns the content of docs/reference/conditions.md.
func renderPage() string {
	var needPerson, selfResolving strings.Builder
	for _, code := range slices.Sorted(maps.Keys(summaries)) {
		ids := messagesOf(code)
		actors := listPersons(ids)
		if len(actors) == 0 {
			fmt.Fprintf(&selfResolving, "\n### %s\n\n%s\n", code, summaries[code])
			continue
		}

		fmt.Fprintf(&needPerson, "\n### %s\n\n%s (*%s*)\n", code, summaries[code], strings.Join(actors, ", "))
		if len(ids) == 1 {
			fmt.Fprintf(&needPerson, "\n%s\n", linkPages(messages[ids[0]].explanation))
		}
	}
	return withBackticks(pageIntroduction) + needPerson.String() + withBackticks(selfResolvingIntroduction) + selfResolving.String()
}

// listPersons returns the sorted actors of the messages, without AWS and Quorate.
func listPersons(ids []MessageID) (persons []string) {
	for _, id := range ids {
		if actor := messages[id].actor; actor.IsPerson() {
			persons = append(persons, string(actor))
		}
	}
	slices.Sort(persons)
	return slices.Compact(persons)
}

var pagePath = regexp.MustCompile(`docs/([a-z-]+/([a-z-]+)\.md(#[a-z-]+)?)`)

// linkPages turns each path of a page into a link from docs/reference.
func linkPages(text string) string { return pagePath.ReplaceAllString(text, "[$2](../$1)") }

// withBackticks replaces single quotes by backticks, which a raw string cannot contain.
func withBackticks(text string) string { return strings.ReplaceAll(text, "'", "`") }

var placeholder = regexp.MustCompile(`\{[a-z]+\}`)

func TestEveryMessageHasAnExample(t *testing.T) {
	all := readExamples(t)
	for id := range messages {
		example := all.condition(id)
		if missing := placeholder.FindAllString(example.Cause()+example.Remedy(), -1); len(missing) > 0 {
			t.Errorf("%s: add a real value for %s to testdata/examples.json", id, strings.Join(missing, ", "))
		}
	}

	for id, args := range all {
		for name := range args {
			if !strings.Contains(messages[id].text+messages[id].wholeRemedy(), "{"+name+"}") {
				t.Errorf("%s has no parameter %s: remove it from testdata/examples.json", id, name)
			}
		}
	}
}

func TestEveryCodeHasAMessage(t *testing.T) {
	for code := range summaries {
		if len(messagesOf(code)) == 0 {
			t.Errorf("%s has no message", code)
		}
	}
}

// docs/reference/conditions.md must match the catalog.
func TestConditionsPageIsUpToDate(t *testing.T) {
	const path = "../../docs/reference/conditions.md"
	want := renderPage()
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if string(page) != want {
		t.Errorf("%s is out of date: run go test ./internal/condition -update", path)
	}
}
