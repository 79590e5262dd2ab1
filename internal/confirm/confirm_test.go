package confirm

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

var noon = time.Date(2026, 11, 21, 12, 0, 0, 0, time.UTC)

func TestAnIDMatchesOnlyItsClusterActionAndFacts(t *testing.T) {
	given := []string{"other", Scope{Cluster: "prod"}.Request(Retry, "", "a", "b").ID}
	prod, dev := Scope{"prod", given}, Scope{"dev", given}
	for name, c := range map[string]struct {
		request Request
		want    bool
	}{
		"the same, in other words": {prod.Request(Retry, "retry", "a", "b"), true},
		"another cluster":          {dev.Request(Retry, "", "a", "b"), false},
		"another action":           {prod.Request(Preflight, "", "a", "b"), false},
		"another fact":             {prod.Request(Retry, "", "a", "c"), false},
		"the facts as one":         {prod.Request(Retry, "", "a b"), false},
	} {
		if c.request.Confirmed != c.want {
			t.Errorf("%s: request = %+v, want the opposite value of Confirmed", name, c.request)
		}
	}
}

func TestTheTimeOfAnIDCannotBeEdited(t *testing.T) {
	early, late := Scope{}.RequestAt(noon, Restore, "").ID, Scope{}.RequestAt(noon.Add(time.Second), Restore, "").ID
	if at, found := TimeOf(early); !found || !at.Equal(noon) {
		t.Errorf("TimeOf(%s) = %s, want noon", early, at)
	}
	if hash := len("restore-") + 12; early[:hash] == late[:hash] {
		t.Errorf("%s and %s have the same hash", early, late)
	}
	for _, id := range []string{"", "retry-0123456789ab", "restore-0a-?", "a-b-c-d"} {
		if _, found := TimeOf(id); found {
			t.Errorf("TimeOf(%q) found a time, want none", id)
		}
	}
}

func TestAnIDIsUsedUpWhenItsItemsHaveLeftThePlan(t *testing.T) {
	record := Record{Serial: 1}
	scope := Scope{ConfirmationIDs: []string{NewLedger(Scope{}, record).RequestOnce(GiveUpLost, "", "a", "b").ID}}
	for _, plan := range []struct {
		name      string
		items     []string
		confirmed bool
	}{
		{"the plan that it was printed for", []string{"b", "a"}, true},
		{"what is left of it", []string{"b"}, true},
		{"an item that is done comes back", []string{"a", "b"}, false},
		{"the same plan, later", []string{"a", "b"}, false},
	} {
		ledger := NewLedger(scope, record)
		if got := ledger.RequestOnce(GiveUpLost, "", plan.items...); got.Confirmed != plan.confirmed {
			t.Errorf("%s: request = %+v, want the opposite value of Confirmed", plan.name, got)
		}
		record = ledger.Record(noon, false)
	}
	if NewLedger(scope, Record{}).RequestOnce(GiveUpLost, "", "a", "b").Confirmed {
		t.Error("the ID is valid again after the record is lost")
	}
}

func TestConfirmAnnotationKeepsIDsStillInUse(t *testing.T) {
	needed := Scope{}.Request(Retry, "").ID
	ledger := NewLedger(Scope{ConfirmationIDs: []string{"stale", needed}}, Record{})
	ledger.Add(ledger.Request(Retry, ""))
	next := ledger.Add(ledger.Request(CorrectDrift, ""))
	if want := "quorate.dev/confirm: " + next.ID + "," + needed; next.Line() != want {
		t.Errorf("the line is %q, want %q", next.Line(), want)
	}
	if d := cmp.Diff([]string{"stale"}, ledger.Unused()); d != "" {
		t.Errorf("unused (-want +got):\n%s", d)
	}
}

// Users' manifests have IDs that earlier releases printed. Never update this one.
func TestStoredIDsStayValid(t *testing.T) {
	const want = "retry-c130ae2b32e8"

	if got := (Scope{Cluster: "prod"}).Request(Retry, "", TimeFact(time.Unix(5, 0)), ListFact([]string{"a", "b"})).ID; got != want {
		t.Errorf("got the ID %s, want %s", got, want)
	}
}
