package reconcile_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sim/awssim"
)

// An answer can be whole and wrong: a replica that lags, a lost page, a filter that finds nothing for a moment.
func TestAnAnswerThatShowsNoVolumesMakesNone(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, small)
		l := &life{region: sim.region}
		before := inventory(sim.region)

		lists := regexp.MustCompile(`(?s)<volumeSet>.*etcd-main.*etcd-main.*</volumeSet>`)
		l.answer = func(body string) string { return lists.ReplaceAllString(body, "<volumeSet/>") }
		for range 3 {
			if r := l.reconcile(t, sim, clusterOf(t, small), "another commit"); r.Err == nil || !strings.Contains(r.Err.Error(), "so it is not recreated") {
				t.Errorf("the reconcile came to %v", r.Err)
			}
		}
		if d := cmp.Diff(before, inventory(sim.region)); d != "" {
			t.Errorf("another world (-want +got):\n%s", d)
		}
		l.answer = nil
		l.converge(t, sim, clusterOf(t, small), "another commit")
	})
}

// Buckets can be open to several accounts, and then the store is there although the cluster is not.
func TestAClusterIsNotBuiltAnewInAnotherAccount(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, small)
		elsewhere := awssim.New(awssim.Config{Account: "222222222222"})
		t.Cleanup(elsewhere.Close)
		stray := &life{region: elsewhere, buckets: sim.region}
		r := stray.reconcile(t, sim, clusterOf(t, small), firstCommit)
		if r.Err == nil || !strings.Contains(r.Err.Error(), "is in AWS account 123456789012, but the credentials are for account 222222222222") {
			t.Errorf("the reconcile came to %v", r.Err)
		}
		if n := elsewhere.MutatingCalls(); n > 0 {
			t.Errorf("%d calls changed something in the other account", n)
		}
	})
}
