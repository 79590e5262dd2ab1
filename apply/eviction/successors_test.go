package eviction_test

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/internal/kube"
)

// drained returns an entry whose successors were created from minute -30 on. Those before minute -3 have been ready.
func drained(before int, isMoving bool) entry {
	return entry{Ready: before, Moving: isMoving, From: minute(-30), ReadyBefore: minute(-3)}
}

func TestListFailingSuccessors(t *testing.T) {
	deployed := func() pods { return edited(failing(1, "new", -1), func(p *kube.Pod) { p.Revision = "next" }) }

	for _, c := range []struct {
		name     string
		isMoving bool
		pods     []pods
		want     int
	}{
		{"created during the drain", true, []pods{failing(1, "new", -1)}, 1},
		{"created during the drain, and pending", true, []pods{failing(1, "", -1)}, 1},
		{"created after the workload recovered", false, []pods{failing(1, "new", -1)}, 0},
		{"never evicted", true, []pods{failing(1, "old", -31)}, 0},
		{"of a revision that is being deployed", true, []pods{ready(1, "old", -60), deployed()}, 0},
		{"of the only revision", true, []pods{deployed()}, 1},

		{"relapsed", false, []pods{failing(1, "new", -4)}, 1},
		{"relapsed with its node", true, []pods{failing(1, "down", -4)}, 0},
		{"relapsed beside one that has lasted half the limit", false, []pods{failing(1, "new", -20), ready(1, "new", -5)}, 0},
		{"relapsed beside a younger one", false, []pods{failing(1, "new", -20), ready(1, "new", -4)}, 1},
		{"relapsed beside one on an old node", false, []pods{failing(1, "new", -4), ready(1, "old", -60)}, 1},
		{"two of 41 have relapsed", false, []pods{failing(2, "new", -4), ready(39, "new", -20)}, 2},
		{"two of 42 have relapsed", false, []pods{failing(2, "new", -4), ready(40, "new", -20)}, 0},
	} {
		ledger := eviction.Open(eviction.Entries{web: drained(50, c.isMoving)}, observe(50, c.pods...))
		if got := len(ledger.ListFailingSuccessors(web)); got != c.want {
			t.Errorf("%s: the drains answer for %d pods, want %d", c.name, got, c.want)
		}
	}
}

func TestASuccessorThatHasOutlivedARelapseClearsIt(t *testing.T) {
	for created, want := range map[int]int{-6: 0, -5: 1} {
		seen := observe(2, failing(1, "new", -4), ready(1, "new", created))
		seen.At = minute(-3) // neither has lasted half the limit

		ledger := eviction.Open(eviction.Entries{web: drained(2, false)}, seen)
		if got := len(ledger.ListFailingSuccessors(web)); got != want {
			t.Errorf("beside a pod of minute %d, the drains answer for %d pods, want %d", created, got, want)
		}
	}
}

func TestReopenFailing(t *testing.T) {
	removed := drained(2, false)
	removed.ReadyAtRemoval = 2
	kept := func() pods { return ready(1, "old", -60) }

	for _, c := range []struct {
		name   string
		before entry
		seen   eviction.Observation
		// want is the subject of the failure, if there is one.
		want string
	}{
		{"recovered", drained(2, true), observe(2, ready(2, "new", -1)), ""},
		{"a successor fails", drained(2, true), observe(2, kept(), failing(1, "new", -1)), "shop/1"},
		{"a successor is starting", drained(2, true), observe(2, kept(), starting(1, "new", -1)), "shop/1"},
		{"ignored", drained(2, true), ignoring(observe(2, kept(), failing(1, "new", -1))), ""},
		{"scaled down", drained(2, true), observe(1, kept(), failing(1, "new", -1)), ""},
		{"scaled up", drained(1, true), observe(2, kept(), failing(1, "new", -1)), ""},
		{"an unrelated pod fails", drained(2, true), observe(2, kept(), failing(1, "old", -60)), ""},
		{"both fail", drained(3, true), observe(3, kept(), failing(1, "old", -60), failing(1, "new", -1)), "shop/2"},
		{"no successor was created", drained(3, true), observe(3, kept(), failing(1, "old", -60)), web},
		{
			"an unrelated pod fails, and a successor is not due yet", drained(3, true),
			observe(3, kept(), failing(1, "old", -60), edited(kept(), func(p *kube.Pod) { p.Ready, p.Terminating = false, true })), "",
		},
		{"a pod is missing after the recovery", drained(2, false), observe(2, kept()), ""},
		{"a successor relapses", drained(2, false), observe(2, kept(), failing(1, "new", -4)), "shop/1"},
		{"a successor flaps", drained(2, false), observe(2, kept(), starting(1, "new", -4)), ""},
		{"a removal answers for it", removed, observe(2, kept(), failing(1, "new", -1)), ""},
	} {
		entries := eviction.Entries{web: c.before}
		ledger := eviction.Open(entries, c.seen)
		if got := ledger.ReopenFailing()[web].Subject; got != c.want {
			t.Errorf("%s: the failure is about %q, want %q", c.name, got, c.want)
		}
		if want := c.before.Moving || c.want != ""; entries[web].Moving != want {
			t.Errorf("%s: Moving = %t, want %t", c.name, entries[web].Moving, want)
		}
	}
}

func TestListUnrelatedFailures(t *testing.T) {
	failedBefore := drained(3, true)
	failedBefore.Baseline = new(2)
	seen := observe(3, failing(1, "old", -60), starting(1, "old", -60), failing(1, "new", -1))

	for name, c := range map[string]struct {
		before entry
		want   []string
	}{
		"evicted":                   {drained(3, true), []string{"0: Error on old"}},
		"not evicted":               {before: entry{WaveSize: 1}},
		"failed before the rollout": {before: failedBefore},
	} {
		ledger := eviction.Open(eviction.Entries{web: c.before}, seen)
		if got := ledger.ListUnrelatedFailures(); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
