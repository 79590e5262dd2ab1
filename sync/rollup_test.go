package sync

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// Statuses returns the most recent status of each context on a commit.
func (p *fakePoster) Statuses(commit string) (all []commitstatus.Status) {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := map[string]commitstatus.Status{}
	for _, s := range p.posted {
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
			return reconcile.Result{Mode: input.ModeApply, Planned: planning.Planned{Drift: &drift.Report{PreviouslyApplied: true}}}
		}
		env, files := &testEnv{results: map[string]func() reconcile.Result{}}, map[string]string{}
		for i := range 40 {
			name := fmt.Sprintf("c%d.example.com", i)
			files[name], env.results[name] = manifestNamed(name), healthy
		}
		setResult := func(name string, result func() reconcile.Result) {
			env.mu.Lock()
			defer env.mu.Unlock()
			env.results[name] = result
		}
		// expect waits until every cluster has been checked for drift, and then checks the statuses of a commit.
		expect := func(what, commit, rollUp string, want map[string]commitstatus.State) {
			t.Helper()
			time.Sleep(11 * time.Minute)
			synctest.Wait()
			got, gotRollUp := map[string]commitstatus.State{}, ""
			for _, s := range env.poster.Statuses(strings.Repeat(commit, 40)) {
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
		const upToDate = "success: 40 clusters up to date"
		env.branch.push("a", maps.Clone(files))
		startLoop(t, env)
		time.Sleep(time.Minute)

		files[one] += "# edited\n"
		env.branch.push("b", maps.Clone(files))
		expect("one cluster is touched", "b", upToDate, states{"apply/" + one: "success", "drift/" + one: "success"})

		env.branch.push("c", maps.Clone(files))
		expect("no cluster is touched", "c", upToDate, states{})
		env.stop()
		synctest.Wait()
		startLoop(t, env)
		expect("after a restart", "c", upToDate, states{})

		setResult(two, func() reconcile.Result {
			finding := drift.Finding{Ref: topology.Ref{Kind: topology.KindSubnet, Name: "a"}, Path: "dns64", Mode: "report", Occurrence: drift.Occurrence{Since: time.Now()}}
			return reconcile.Result{Planned: planning.Planned{Drift: &drift.Report{PreviouslyApplied: true, Findings: []drift.Finding{finding}}}}
		})
		time.Sleep(11 * time.Minute)
		expect("an untouched cluster drifts", "c", "failure: needs attention: "+two+"; 39 clusters up to date", states{"apply/" + two: "success", "drift/" + two: "failure"})
		setResult(two, healthy)
		expect("the drift is gone", "c", upToDate, states{"apply/" + two: "success", "drift/" + two: "success"})

		setResult(one, waitingResult("a node boots"))
		files[one] = strings.Replace(files[one], "maxSize: 6", "maxSize: 7", 1)
		env.branch.push("d", maps.Clone(files))
		time.Sleep(time.Minute)
		files[one] = strings.Replace(files[one], "maxSize: 7", "maxSize: 8", 1)
		env.branch.push("e", maps.Clone(files))
		expect("a superseded commit", "d", "success: no longer in progress; commit eeeeeeeeee has the current state", states{"apply/" + one: "success"})
		env.branch.push("f", maps.Clone(files))
		for _, commit := range []string{"e", "f"} {
			expect("a rollout goes on", commit, "pending: not applied yet: "+one+"; 39 clusters up to date", states{"apply/" + one: "pending"})
		}
		setResult(one, healthy)
		expect("it ends", "f", upToDate, states{"apply/" + one: "success", "drift/" + one: "success"})
		if left := env.poster.Pending(); len(left) > 0 {
			t.Errorf("statuses still pending = %+v, want none", left)
		}
	})
}
