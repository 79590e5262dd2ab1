package sync

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/topology"
)

// statuses are the last ones of each context on a commit.
func (w *wall) statuses(commit string) (all []commitstatus.Status) {
	w.mu.Lock()
	defer w.mu.Unlock()
	last := map[string]commitstatus.Status{}
	for _, s := range w.posted {
		if s.Commit == commit {
			last[s.Context] = s
		}
	}
	for _, s := range last {
		all = append(all, s)
	}
	return all
}

func TestStatusesGoToTouchedClustersAndOneRollUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const one, two = "c1.example.com", "c2.example.com"
		healthy := func() reconcile.Result {
			return reconcile.Result{Mode: reconcile.Apply, Planned: reconcile.Planned{Drift: &drift.Report{PreviouslyApplied: true}}}
		}
		w, files := &world{answer: map[string]func() reconcile.Result{}}, map[string]string{}
		for i := range 40 {
			name := fmt.Sprintf("c%d.example.com", i)
			files[name], w.answer[name] = named(name), healthy
		}
		answer := func(name string, with func() reconcile.Result) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.answer[name] = with
		}
		// expect waits until every cluster was checked for drift.
		expect := func(what, commit, rollUp string, want map[string]commitstatus.State) {
			t.Helper()
			time.Sleep(11 * time.Minute)
			synctest.Wait()
			got, gotRollUp := map[string]commitstatus.State{}, ""
			for _, s := range w.wall.statuses(strings.Repeat(commit, 40)) {
				if s.Context == "quorate/apply" {
					gotRollUp = fmt.Sprintf("%s: %s", s.State, s.Description)
				} else {
					got[strings.TrimPrefix(s.Context, "quorate/")] = s.State
				}
			}
			if d := cmp.Diff(want, got); d != "" || gotRollUp != rollUp {
				t.Errorf("%s: the roll-up is %q, want %q; others (-want +got):\n%s", what, gotRollUp, rollUp, d)
			}
		}
		type states = map[string]commitstatus.State
		const fine = "success: 40 clusters up to date"
		w.branch.push("a", maps.Clone(files))
		serve(t, w)
		time.Sleep(time.Minute)

		files[one] += "# edited\n"
		w.branch.push("b", maps.Clone(files))
		expect("one cluster is touched", "b", fine, states{"apply/" + one: "success", "drift/" + one: "success"})

		w.branch.push("c", maps.Clone(files))
		expect("no cluster is touched", "c", fine, states{})
		w.stop()
		synctest.Wait()
		serve(t, w)
		expect("after a restart", "c", fine, states{})

		answer(two, func() reconcile.Result {
			finding := drift.Finding{Ref: topology.Ref{Kind: topology.KindSubnet, Name: "a"}, Path: "dns64", Mode: "report", Occurrence: drift.Occurrence{Since: time.Now()}}
			return reconcile.Result{Planned: reconcile.Planned{Drift: &drift.Report{PreviouslyApplied: true, Findings: []drift.Finding{finding}}}}
		})
		time.Sleep(11 * time.Minute)
		expect("an untouched cluster drifts", "c", "failure: needs attention: "+two+"; 39 clusters up to date", states{"apply/" + two: "success", "drift/" + two: "failure"})
		answer(two, healthy)
		expect("the drift is gone", "c", fine, states{"apply/" + two: "success", "drift/" + two: "success"})

		answer(one, waiting("a node boots"))
		files[one] = strings.Replace(files[one], "maxSize: 6", "maxSize: 7", 1)
		w.branch.push("d", maps.Clone(files))
		time.Sleep(time.Minute)
		files[one] = strings.Replace(files[one], "maxSize: 7", "maxSize: 8", 1)
		w.branch.push("e", maps.Clone(files))
		expect("a superseded commit", "d", "success: no longer in progress; commit eeeeeeeeee has the current state", states{"apply/" + one: "success"})
		w.branch.push("f", maps.Clone(files))
		for _, commit := range []string{"e", "f"} {
			expect("a rollout goes on", commit, "pending: not applied yet: "+one+"; 39 clusters up to date", states{"apply/" + one: "pending"})
		}
		answer(one, healthy)
		expect("it ends", "f", fine, states{"apply/" + one: "success", "drift/" + one: "success"})
		if left := w.wall.pending(); len(left) > 0 {
			t.Errorf("still pending: %+v", left)
		}
	})
}
