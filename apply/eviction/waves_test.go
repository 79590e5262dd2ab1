package eviction_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/internal/kube"
)

func drainOf(node string) eviction.Request {
	return eviction.Request{
		Node:       node,
		IsYetToFix: func(eviction.Node) bool { return false },
		CannotWait: func(kube.Pod) bool { return false },
	}
}

func TestClaim(t *testing.T) {
	drain := drainOf("old")
	removal, urgent, fix := drain, drain, drain
	removal.IsRemoval = true
	urgent.CannotWait = func(kube.Pod) bool { return true }
	fix.IsYetToFix = func(node eviction.Node) bool { return node.IsNew }

	lastOfTwo := observe(2, ready(1, "old", -60), failing(1, "new", -1))
	watched := lastOfTwo
	watched.Best = map[string]int{web: 2}
	lostRecord := lastOfTwo
	lostRecord.IsIncomplete = true
	eight := observe(8, ready(3, "old", -60), ready(5, "other", -60))
	oneFails := observe(8, ready(2, "old", -60), ready(5, "other", -60), failing(1, "new", -1))
	oneUnrelated := observe(8, ready(2, "old", -60), ready(5, "other", -60), failing(1, "other", -60))
	onePinned := observe(2, ready(1, "old", -60), edited(ready(1, "old", -60), func(p *kube.Pod) { p.Movable = false }))

	for _, c := range []struct {
		name   string
		before entry
		seen   eviction.Observation
		drain  eviction.Request
		// last and later name the pods that are kept as a last replica, and for a later wave.
		last, later string
	}{
		{"the last of two", drained(2, true), lastOfTwo, drain, "shop/0", ""},
		{"the last after a removal", entry{ReadyAtRemoval: 2}, lastOfTwo, drain, "shop/0", ""},
		{"the last after an earlier rollout", entry{}, watched, drain, "shop/0", ""},
		{"the last for another cause", entry{WaveSize: 1}, lastOfTwo, drain, "shop/0", ""},
		{"the last without a record", entry{}, lostRecord, drain, "shop/0", ""},
		{"it never had another", drained(1, true), lastOfTwo, drain, "", ""},
		{"it wants no other", drained(2, true), observe(1, ready(1, "old", -60)), drain, "", ""},
		{"the last is ignored", drained(2, true), ignoring(lastOfTwo), drain, "", ""},
		{"the last cannot wait", drained(2, true), lastOfTwo, urgent, "", ""},
		{"the newest is kept", drained(2, true), observe(2, ready(1, "old", -1), ready(1, "old", -60)), drain, "shop/0", ""},
		{"a pod that cannot move is left out", drained(2, true), onePinned, drain, "shop/0", ""},
		{"a failing pod is not kept", drained(2, true), observe(2, failing(2, "old", -60)), drain, "", ""},

		{"a wave is a quarter", drained(8, true), eight, drain, "", "shop/2"},
		{"or what one node had", entry{Ready: 8, WaveSize: 3}, eight, drain, "", ""},
		{"or one pod", drained(3, true), observe(3, ready(2, "old", -60), ready(1, "other", -60)), drain, "", "shop/1"},
		{"ignored", drained(8, true), ignoring(eight), drain, "", ""},
		{"a removal goes by its own count", entry{ReadyAtRemoval: 8}, eight, removal, "", "shop/2"},
		{"and not by the rollout's", drained(8, true), eight, removal, "", ""},
		{"a failing successor fills the wave", drained(8, true), oneFails, drain, "", "shop/1"},
		{"unless this drain is its fix", drained(8, true), oneFails, fix, "", ""},
		{"an unrelated failure does not", drained(8, true), oneUnrelated, drain, "", ""},
	} {
		ledger := eviction.Open(eviction.Entries{web: c.before}, c.seen)
		kept := ledger.Claim(c.drain)
		if got := strings.Join(kept.LastReplicas, " "); got != c.last {
			t.Errorf("%s: the last replicas are %q, want %q", c.name, got, c.last)
		}
		if got := strings.Join(kept.LaterWaves, " "); got != c.later {
			t.Errorf("%s: the later waves are %q, want %q", c.name, got, c.later)
		}
	}
}

func TestDrainsOfOneReconcileSeeEachOther(t *testing.T) {
	seen := observe(3, ready(2, "old", -60), ready(1, "other", -60))
	ledger := eviction.Open(eviction.Entries{web: drained(3, true)}, seen)

	// The second pod is of a later wave, and a disruption budget may let it go all the same.
	ledger.Claim(drainOf("old"))
	if got := ledger.Claim(drainOf("other")).LastReplicas; !slices.Equal(got, []string{"shop/2"}) {
		t.Errorf("the second drain keeps %q, want the last replica", got)
	}
}

func TestListHeldBack(t *testing.T) {
	for name, c := range map[string]struct {
		before entry
		seen   eviction.Observation
		want   []string
	}{
		"nothing fails":          {drained(2, true), observe(2, ready(1, "old", -60), ready(1, "new", -1)), nil},
		"the last replica":       {entry{WaveSize: 1}, observe(2, ready(1, "old", -60), failing(1, "new", -1)), []string{"shop/0"}},
		"a later wave":           {drained(3, true), observe(3, ready(1, "old", -60), ready(1, "new", -1), failing(1, "new", -1)), []string{"shop/0"}},
		"a successor is pending": {drained(2, true), observe(2, ready(1, "old", -60), failing(1, "", -1)), nil},
	} {
		ledger := eviction.Open(eviction.Entries{web: c.before}, c.seen)
		if got := ledger.ListHeldBack(drainOf("old")); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
