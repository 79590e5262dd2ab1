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
	"unicode/utf8"
)

var update = flag.Bool("update", false, "rewrite docs/conditions.md")

// TestThePageHasEveryCode holds docs/conditions.md to the table.
func TestThePageHasEveryCode(t *testing.T) {
	const path = "../docs/conditions.md"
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

func TestADecodedConditionGetsItsSentenceAgain(t *testing.T) {
	sent := Of(ControlPlaneStuck, "zone", "a", "missing", Of(NodeNotJoined, "instance", "i-1"), "instance", "i-1", "limit", time.Hour).Prefix("1/3: ").Suffix("!")
	text, err := json.Marshal(sent)
	var got Condition
	if err := errors.Join(err, json.Unmarshal(text, &got)); err != nil {
		t.Fatal(err)
	}
	if short := got.Worded(sent.String()).Within(10); short != sent.Within(10) {
		t.Errorf("it says %q, want %q", short, sent.Within(10))
	}
	if other := got.Worded("words of another version"); other.Within(10) != "words of another version" || other.Who != Operator {
		t.Errorf("%q is for the %s", other.Within(10), other.Who)
	}
}

func TestWhatToDoComesFirstWhereThePlaceIsShort(t *testing.T) {
	c := Of(SubnetImmutable).Prefix("subnet/a: ")
	whole := c.String()
	if got := c.Within(utf8.RuneCountInString(whole)); got != whole {
		t.Errorf("it has room, and says %q", got)
	}
	if cause, what, _ := strings.Cut(whole, "; "); c.Cause() != cause || c.Remedy() != what {
		t.Errorf("%q is told as %q and %q", whole, c.Cause(), c.Remedy())
	}
	if got := c.Within(80); !strings.HasPrefix(got, "subnet/a: add a subnet with a new name") || !strings.HasSuffix(got, ": AWS cannot change it on a subnet") {
		t.Errorf("it has no room, and says %q", got)
	}
}

func TestWhatCouldNotBeObservedIsNeitherReadyNorBlocked(t *testing.T) {
	boots, unseen, paused := Of(ControlPlaneRecovers), Of(ControlPlaneNoAnswer), Of(Paused)
	for want, waiting := range map[State][]Condition{Ready: nil, InProgress: {boots}, Unknown: {boots, unseen}, Blocked: {unseen, boots, paused}} {
		if state, why := Foremost(waiting); state != want || len(waiting) > 0 && !why.Same(waiting[len(waiting)-1]) {
			t.Errorf("%s for %s, want %s", state, why, want)
		}
	}
}

func TestAConditionKeepsItsParameters(t *testing.T) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	c := Of(PaceWaits, "working", 2, "desired", 3, "missing", 0).Begun(noon)
	if later := Of(PaceWaits, "working", 3, "desired", 3, "missing", 0); !c.Same(later) || c.Same(Of(Paused, "why", "so")) {
		t.Error("another number is another reason, or another code is not")
	}
	text, err := json.Marshal(c)
	const want = `{"what":"2 of 3 instances are ready, and 0 may be unavailable; waiting before replacing the next","code":"PaceWaits","who":"quorate",` +
		`"since":"2026-03-01T12:00:00Z","args":{"desired":3,"missing":0,"working":2}}`
	if err != nil || string(text) != want {
		t.Errorf("%s, %v", text, err)
	}
}

func TestAPersonIsToldTheRemedyHoweverLongTheCauseIs(t *testing.T) {
	for code, r := range table {
		if !r.who.Person() || r.says == "{why}" {
			continue
		}
		if short, long := Of(code).Within(1), Of(code).Within(1000); !strings.HasPrefix(short, r.do) || !strings.HasSuffix(long, r.do) {
			t.Errorf("%s says %q without room, and %q with room", code, short, long)
		}
	}
}

func TestAProblemThatIsCutOffSaysWhereToReadTheRest(t *testing.T) {
	c := Of(ManifestInvalid, "why", "a.yaml:1:1: no plugin; write one")
	if short, long := c.Within(20), c.Within(140); short != "run quorate validate: "+long || long != c.String() {
		t.Errorf("it says %q without room, and %q with room", short, long)
	}
}

func TestALongParameterIsShortenedBeforeTheRemedyTakesItsPlace(t *testing.T) {
	c := Of(ManifestInvalid, "why", Long{"a.yaml:1:1: spec.networking: no plugin", "a.yaml:1:1: no plugin"})
	for room, want := range map[int]string{38: c.String(), 37: "a.yaml:1:1: no plugin", 20: "run quorate validate: a.yaml:1:1: no plugin"} {
		if got := c.Within(room); got != want {
			t.Errorf("in %d characters it says %q, want %q", room, got, want)
		}
	}
}
