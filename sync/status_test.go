package sync

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sim/statetest"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/topology"
)

// notes are the notes ref of a remote, in memory.
type notes struct {
	mu    sync.Mutex
	files map[string][]byte
	// down and readOnly are what the remote refuses: everything, or pushes.
	down, readOnly atomic.Bool
}

// log is the audit log of a service with a state folder of its own.
func (n *notes) log(t *testing.T) *audit.Log {
	t.Helper()
	l, err := audit.Open(audit.Config{State: statetest.Document(t, filepath.Join(t.TempDir(), "audit.json")), OnTampered: func(audit.Finding) {}, Write: func(_ context.Context, change func(audit.Tree) error) error {
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.down.Load() {
			return errors.New("the host is down")
		}
		return change(n)
	}})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func (n *notes) Names(dir string) (names []string, _ error) {
	for path := range n.files {
		if below, is := strings.CutPrefix(path, dir+"/"); is {
			name, _, _ := strings.Cut(below, "/")
			names = append(names, name)
		}
	}
	return names, nil
}

func (n *notes) Read(path string) ([]byte, error) {
	if data, there := n.files[path]; there {
		return data, nil
	}
	return nil, fs.ErrNotExist
}

func (n *notes) Put(path string, data []byte) error {
	if n.readOnly.Load() {
		return errors.New("the push is refused")
	}
	if n.files == nil {
		n.files = map[string][]byte{}
	}
	n.files[path] = data
	return nil
}

func (n *notes) EditNote(string, func(string) string) error { return nil }

// A telling is a cluster whose reconciles end as a test says, and the services that tell of it.
type telling struct {
	*world
	t      *testing.T
	remote notes
}

const toldCluster = "one.example.com"

// takeOver ends the service that runs, and starts one that shares nothing with it but Git.
func (k *telling) takeOver() {
	if k.stop != nil {
		k.stop()
		synctest.Wait()
	}
	k.auditor = k.remote.log(k.t)
	serve(k.t, k.world)
	time.Sleep(time.Minute)
}

// push commits the same manifest with another comment.
func (k *telling) push(commit string) {
	k.branch.push(commit, map[string]string{"one": named(toldCluster) + "# " + commit + "\n"})
	time.Sleep(time.Minute)
}

// ends has every reconcile end so from now on.
func (k *telling) ends(r reconcile.Result) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.answer = map[string]func() reconcile.Result{toldCluster: func() reconcile.Result { return r }}
}

// goesOn has reconciles end in each of these ways in turn, each for longer than from one check for drift to the next.
func (k *telling) goesOn(results ...reconcile.Result) {
	for _, r := range results {
		k.ends(r)
		time.Sleep(11 * time.Minute)
	}
}

// successes are the different ones that a commit was told, with what they say before the count of resources.
func (k *telling) successes(commit string) (said []string) {
	synctest.Wait()
	k.wall.mu.Lock()
	defer k.wall.mu.Unlock()
	for _, s := range k.wall.posted {
		if s.Commit[:1] == commit && s.Context == applyContext(toldCluster) && s.State == "success" {
			said = append(said, strings.TrimSuffix(s.Description, "0 resources as the manifest says"))
		}
	}
	return slices.Compact(said)
}

// changing is a reconcile that changed these VPCs.
func changing(d *drift.Report, names ...string) reconcile.Result {
	r := reconcile.Result{Planned: reconcile.Planned{Drift: d}}
	for _, name := range names {
		ref := topology.Ref{Kind: topology.KindVPC, Name: name}
		r.Planned.Plan.Changes = append(r.Planned.Plan.Changes, diff.Change{Ref: ref, Effect: diff.InPlace})
		r.Report.Outcomes = append(r.Report.Outcomes, apply.Outcome{Ref: ref, Effect: diff.InPlace, State: apply.Done, Acted: true})
	}
	return r
}

func TestASuccessSaysWhetherTheCommitChangedAnything(t *testing.T) {
	const none, one, three = "no changes; ", "applied 1 change; ", "applied 3 changes; "
	var converged reconcile.Result
	boots, x, xy, yz := waiting("it boots")(), changing(nil, "x"), changing(nil, "x", "y"), changing(nil, "y", "z")
	repaired, refused := boots, changing(nil, "x")
	repaired.Report.Repairs = []controlplane.Repair{{Acted: true}}
	repaired.Report.Repairs[0].Reason = because("it hangs")
	refused.Planned.Plan.Changes[0].Effect, refused.Report.Outcomes[0].Acted = diff.Forbid, false
	drifted := changing(&drift.Report{PreviouslyApplied: true, Findings: []drift.Finding{{}}}, "w")
	answered := changing(&drift.Report{}, "w")
	type said = map[string][]string
	for _, c := range []struct {
		name string
		// story begins while commit a waits.
		story func(*telling)
		want  said
	}{
		{"nothing to change", func(k *telling) { k.goesOn(converged) }, said{"a": {none}}},
		{"each resource counts once", func(k *telling) { k.goesOn(xy, yz, boots, converged) }, said{"a": {three}}},
		{"a standby ends the change", func(k *telling) { k.goesOn(xy); k.takeOver(); k.goesOn(yz, converged) }, said{"a": {three}}},
		{"a standby says the same", func(k *telling) { k.goesOn(x, converged); k.takeOver(); k.goesOn(converged) }, said{"a": {one}}},
		{"the next commit changes nothing", func(k *telling) { k.goesOn(x, converged); k.push("b") }, said{"a": {one}, "b": {none}}},
		{"the next commit changes more", func(k *telling) { k.goesOn(xy, yz, converged); k.ends(x); k.push("b"); k.goesOn(converged) }, said{"a": {three}, "b": {one}}},
		{"a commit comes after the last change", func(k *telling) { k.goesOn(x, boots); k.push("b"); k.goesOn(converged) }, said{"a": {one}, "b": {none}}},
		{"the change is made while a later commit counts", func(k *telling) { k.push("b"); k.goesOn(x, boots); k.push("c"); k.goesOn(converged) }, said{"a": {one}, "b": {one}, "c": {none}}},
		{"drift is corrected later", func(k *telling) { k.goesOn(x, converged, drifted, converged) }, said{"a": {one}}},
		{"the commit asks to correct drift", func(k *telling) { k.goesOn(answered, converged) }, said{"a": {one}}},
		{"a repair", func(k *telling) { k.goesOn(repaired, converged) }, said{"a": {none}}},
		{"a refusal", func(k *telling) { k.goesOn(refused, converged) }, said{"a": {none}}},
		{"records wait to be pushed", func(k *telling) { k.goesOn(xy); k.remote.readOnly.Store(true); k.goesOn(yz, converged) }, said{"a": {three}}},
		{"Git fails later", func(k *telling) { k.goesOn(x, converged); k.remote.down.Store(true); k.goesOn(converged) }, said{"a": {one}}},
		{"an unreadable trail proves nothing", func(k *telling) { k.goesOn(x, boots); k.remote.down.Store(true); k.goesOn(converged) }, said{"a": {""}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k := &telling{world: &world{}, t: t}
				k.ends(boots)
				k.push("a")
				k.takeOver()
				c.story(k)
				for commit, want := range c.want {
					if d := cmp.Diff(want, k.successes(commit)); d != "" {
						t.Errorf("commit %s (-want +said):\n%s", commit, d)
					}
				}
			})
		})
	}
}
