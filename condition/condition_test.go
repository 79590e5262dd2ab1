package condition

import (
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
)

var update = flag.Bool("update", false, "rewrite docs/reference/conditions.md")

// TestThePageHasEveryCode holds docs/reference/conditions.md to the table.
func TestThePageHasEveryCode(t *testing.T) {
	const path = "../docs/reference/conditions.md"
	var b strings.Builder
	b.WriteString(`# Reasons, and what to do about them

What a cluster waits for, what is refused and what is repaired each have a code. A commit status ends with
it in brackets; ` + "`quorate check`" + `, JSON, pages, the audit log and the metric ` + "`quorate_waits_total`" + ` show it. Search this page for it, or the source: the code is where the reason arises.
What is in braces is filled in. Without anything to do, it ends by itself. A code that says only {why} quotes an error, or a problem
in a file with its line.

| code | who can unblock it | what it says | why | what to do |
| --- | --- | --- | --- | --- |
`)
	for _, code := range slices.Sorted(maps.Keys(table)) {
		r := table[code]
		says := strings.TrimRight(strings.TrimSuffix(r.says, "{do}"), " ;:,")
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s |\n", code, r.who, says, r.means, r.do)
	}
	if *update {
		if err := os.WriteFile(path, []byte(b.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if page, err := os.ReadFile(path); err != nil || string(page) != b.String() {
		t.Errorf("%s is not what the table says: go test ./condition -update (%v)", path, err)
	}
}

func TestARowTellsWhoAndWhy(t *testing.T) {
	for code, r := range table {
		if r.who == "" || r.says == "" || r.means == "" || strings.Contains(r.says+r.means+r.do, "|") {
			t.Errorf("%s: %+v", code, r)
		}
		if before, _, tells := strings.Cut(r.says, "{do}"); tells && (r.do == "" || before+"{do}" != r.says) {
			t.Errorf("%s: what to do about it is not the end of its sentence", code)
		}
		if r.who.Person() && r.do == "" {
			t.Errorf("%s: the %s is to do something, and is not told what", code, r.who)
		}
	}
}

func TestACauseStandsWithoutItsRemedy(t *testing.T) {
	dangling := regexp.MustCompile(`\b(and|or|but|so|because|if|unless|until|when|while|after|before|as|at|by|for|from|in|of|to|with|without|that|the|an?)$`)
	for code, r := range table {
		if cause := Of(code).Cause(); strings.HasSuffix(r.says, "{do}") && !regexp.MustCompile(`[;:] \{do\}$`).MatchString(r.says) || dangling.MatchString(cause) {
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
	c := Of(PaceWaits, "working", 2, "desired", 3, "missing", 0).Begun(noon)
	if later := Of(PaceWaits, "working", 3, "desired", 3, "missing", 0); !c.Same(later) || c.Same(Of(Paused, "why", "so")) {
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
	for code, r := range table {
		if !r.who.Person() || r.says == "{why}" {
			continue
		}
		if got := Of(code).WithRemedy(); !strings.HasSuffix(got, r.do) {
			t.Errorf("%s says %q", code, got)
		}
	}
}
