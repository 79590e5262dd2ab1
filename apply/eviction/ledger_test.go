package eviction_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/internal/kube"
)

const (
	web   = "shop/Deployment/web"
	limit = 10 * time.Minute
)

// minute returns a time relative to the observation, which is at minute 0.
func minute(n int) time.Time { return time.Date(2026, 1, 2, 12, n, 0, 0, time.UTC) }

type (
	entry = eviction.Entry
	pods  = []kube.Pod
)

// ready returns ready pods of web that were created at a minute.
func ready(count int, node string, created int) pods {
	return slices.Repeat(pods{{Node: node, Created: minute(created), Workload: web, Movable: true, Ready: true}}, count)
}

func failing(count int, node string, created int) pods {
	return edited(ready(count, node, created), func(p *kube.Pod) { p.Ready, p.Problem, p.State = false, "fails", "Error" })
}

func starting(count int, node string, created int) pods {
	return edited(failing(count, node, created), func(p *kube.Pod) { p.Starting = true })
}

func edited(all pods, edit func(*kube.Pod)) pods {
	for i := range all {
		edit(&all[i])
	}
	return all
}

// observe returns an observation in which web wants some replicas. Its pods are named shop/0, shop/1 and so on.
func observe(wanted int, groups ...pods) eviction.Observation {
	all := slices.Concat(groups...)
	for i := range all {
		all[i].Name = fmt.Sprint("shop/", i)
	}

	return eviction.Observation{
		At:       minute(0),
		Pods:     all,
		Replicas: map[string]int{web: wanted},
		Nodes: map[string]eviction.Node{
			"old":       {Node: kube.Node{Ready: true}, Limit: limit},
			"other":     {Node: kube.Node{Ready: true}, Limit: limit},
			"new":       {Node: kube.Node{Ready: true}, Limit: limit, IsNew: true},
			"draining":  {Node: kube.Node{Ready: true, Draining: minute(-1)}, Limit: limit},
			"postponed": {Node: kube.Node{Ready: true, DrainPostponed: true}, Limit: limit},
			"down":      {Limit: limit},
		},
	}
}

func ignoring(seen eviction.Observation) eviction.Observation {
	seen.Ignored = []string{web}
	return seen
}

// An entryCase is one update of web's entry.
type entryCase struct {
	name   string
	before entry
	seen   eviction.Observation
	update func(*eviction.Ledger)
	want   entry
}

func checkEntries(t *testing.T, cases []entryCase) {
	t.Helper()
	for _, c := range cases {
		entries := eviction.Entries{web: c.before}
		ledger := eviction.Open(entries, c.seen)
		c.update(&ledger)
		if diff := cmp.Diff(c.want, entries[web]); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}
}

func TestTakeBaseline(t *testing.T) {
	take := (*eviction.Ledger).TakeBaseline
	checkEntries(t, []entryCase{
		{"complete", entry{}, observe(2, ready(2, "old", -60)), take, entry{}},
		{"a pod is starting", entry{}, observe(2, ready(1, "old", -60), starting(1, "old", 0)), take, entry{}},
		{"a pod fails", entry{}, observe(2, ready(1, "old", -60), failing(1, "old", -60)), take, entry{Baseline: new(1), Room: 2}},
		{"a pod has no node", entry{}, observe(2, ready(1, "old", -60), failing(1, "", -60)), take, entry{Baseline: new(1), Room: 1}},
		{"no pod was observed", entry{}, observe(2), take, entry{}},
	})
}

func TestRecordDrainAndRemoval(t *testing.T) {
	onSchedule := func(l *eviction.Ledger) { l.RecordDrain(web, true) }
	late := func(l *eviction.Ledger) { l.RecordDrain(web, false) }
	removal := func(l *eviction.Ledger) { l.RecordRemoval(web, 2) }

	complete := observe(3, ready(2, "old", -60), ready(1, "old", -30))
	short := observe(3, ready(2, "old", -60), starting(1, "new", 0))
	damaged := entry{Ready: 3, Moving: true, Moved: 2}
	newest := minute(-30)

	checkEntries(t, []entryCase{
		{"first drain", entry{}, complete, onSchedule, entry{Ready: 3, Moving: true, From: newest, ReadyBefore: newest}},
		{
			"a later drain answers for earlier successors too", entry{From: minute(-90)}, complete, onSchedule,
			entry{Ready: 3, Moving: true, From: minute(-90), ReadyBefore: newest},
		},
		{
			"pods that only fit on the surge are not owed", entry{Baseline: new(2)}, complete, onSchedule,
			entry{Baseline: new(2), Ready: 2, Moving: true, From: newest, ReadyBefore: newest},
		},
		{"an overlapping drain on schedule gets new time", damaged, short, onSchedule, entry{Ready: 3, Moving: true}},
		{"a late one does not", damaged, short, late, damaged},
		{"first removal", entry{Moved: 1}, complete, removal, entry{ReadyAtRemoval: 2, From: newest, ReadyBefore: newest}},
		{"a removal lowers no debt", entry{ReadyAtRemoval: 3}, short, removal, entry{ReadyAtRemoval: 3}},
	})
}

func TestAdvance(t *testing.T) {
	advance := func(l *eviction.Ledger) { l.Advance(false) }
	surging := func(l *eviction.Ledger) { l.Advance(true) }

	one := observe(1, ready(1, "new", -1))
	crashing := observe(1, edited(ready(1, "new", -1), func(p *kube.Pod) { p.Restarting = true }))
	baseline := entry{Baseline: new(0)}
	spread := observe(4, ready(1, "old", -60), failing(1, "old", -60), ready(1, "other", -60), failing(3, "", 0))
	moving := func(moved int) entry { return entry{Moving: true, Moved: moved, ReadyBefore: minute(-1)} }

	checkEntries(t, []entryCase{
		{"a complete workload loses its baseline", baseline, one, advance, entry{}},
		{"but not on extra nodes", baseline, one, surging, baseline},
		{"unless it had room before", entry{Baseline: new(0), Room: 1}, one, surging, entry{}},
		{
			"a pod that has recovered is no longer excused", entry{Baseline: new(0), Room: 2},
			observe(2, ready(1, "old", -60), failing(1, "old", -60)), surging, entry{Baseline: new(1), Room: 2},
		},
		{
			"a successor must last first", entry{Baseline: new(0), Room: 1, From: minute(-5)},
			one, surging, entry{Baseline: new(0), Room: 1, From: minute(-5)},
		},
		{"a workload that crashes keeps its baseline", baseline, crashing, advance, baseline},
		{"so does one that is short", baseline, observe(2, ready(1, "new", -1)), advance, baseline},
		{"and one that is scaled to zero", baseline, observe(0), advance, baseline},
		{"a wave is what one node has", entry{}, spread, advance, entry{WaveSize: 2}},
		{"it is measured once", entry{WaveSize: 1}, spread, advance, entry{WaveSize: 1}},
		{
			"pods on nodes that are drained have not moved", entry{WaveSize: 1, ReadyAtRemoval: 3},
			observe(3, ready(1, "draining", -60), ready(1, "postponed", -60), ready(1, "new", -1)), advance,
			entry{WaveSize: 1, ReadyAtRemoval: 3, Moved: 1, ReadyBefore: minute(-1)},
		},
		{
			"a failing successor stays awaited", entry{Moving: true, ReadyBefore: minute(-9)},
			observe(4, failing(1, "new", -20), failing(1, "new", -5), failing(1, "new", -3), ready(1, "new", -1)), advance,
			entry{Moving: true, Moved: 1, ReadyBefore: minute(-5)},
		},
		{"a pod has moved", moving(0), one, advance, moving(1)},
		{"a setback is not counted", moving(2), one, advance, moving(2)},
	})
}

func TestCloseRecovered(t *testing.T) {
	closing := func(wait eviction.Wait) func(*eviction.Ledger) {
		return func(l *eviction.Ledger) { l.CloseRecovered(func(string) eviction.Wait { return wait }) }
	}
	idle := closing(eviction.Wait{})
	watched := closing(eviction.Wait{IsWatched: true})

	complete := observe(2, ready(2, "new", -1))
	short := observe(2, ready(1, "old", -60), failing(1, "new", -1))
	moving := entry{Ready: 2, Moving: true, Moved: 1}

	checkEntries(t, []entryCase{
		{"recovered", moving, complete, idle, entry{Ready: 2}},
		{"not drained", entry{Ready: 2, Moved: 1}, complete, idle, entry{Ready: 2, Moved: 1}},
		{"still validated", moving, complete, watched, moving},
		{"still drained", moving, observe(2, ready(2, "draining", -60)), idle, moving},
		{"a removal is over", entry{ReadyAtRemoval: 2}, complete, idle, entry{}},
		{"a removal goes on", entry{ReadyAtRemoval: 2}, complete, closing(eviction.Wait{IsRemoved: true}), entry{ReadyAtRemoval: 2}},
		{"a removal was abandoned", entry{ReadyAtRemoval: 2}, short, idle, entry{ReadyAtRemoval: 2}},
	})
}
