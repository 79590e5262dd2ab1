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
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/test/framework/statetest"
	"github.com/quorate/quorate/test/framework/testsize"
)

// fakeNotes is the notes ref of a remote, in memory.
type fakeNotes struct {
	mu    sync.Mutex
	files map[string][]byte
	// While down is set, the remote fails every request. While readOnly is set, it rejects pushes.
	down, readOnly atomic.Bool
}

// openAuditLog opens an audit log that writes to the notes and has its own state folder.
func (n *fakeNotes) openAuditLog(t *testing.T) *audit.Log {
	t.Helper()
	return audit.Open(audit.Config{Outbox: outbox.New(), State: statetest.Document(t, filepath.Join(t.TempDir(), "audit.json")), Write: func(_ context.Context, change func(audit.Tree) error) error {
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.down.Load() {
			return errors.New("the host is down")
		}
		return change(n)
	}})
}

func (n *fakeNotes) Names(dir string) (names []string, _ error) {
	for path := range n.files {
		if below, ok := strings.CutPrefix(path, dir+"/"); ok {
			name, _, _ := strings.Cut(below, "/")
			names = append(names, name)
		}
	}
	return names, nil
}

func (n *fakeNotes) Read(path string) ([]byte, error) {
	if data, exists := n.files[path]; exists {
		return data, nil
	}
	return nil, fs.ErrNotExist
}

func (n *fakeNotes) Put(path string, data []byte) error {
	if n.readOnly.Load() {
		return errors.New("the push is refused")
	}
	if n.files == nil {
		n.files = map[string][]byte{}
	}
	n.files[path] = data
	return nil
}

func (n *fakeNotes) EditNote(string, func(string) string) error { return nil }

// statusFixture runs successive loops for one cluster, whose reconcile results the test sets.
type statusFixture struct {
	*testEnv
	t      *testing.T
	remote fakeNotes
}

const statusCluster = "one.example.com"

// takeOver stops the running loop, and starts one that shares only Git with it.
func (f *statusFixture) takeOver() {
	if f.stop != nil {
		f.stop()
		synctest.Wait()
	}
	f.auditor = f.remote.openAuditLog(f.t)
	startLoop(f.t, f.testEnv)
	time.Sleep(time.Minute)
}

// push commits the same manifest with a different comment.
func (f *statusFixture) push(commit string) {
	f.branch.push(commit, map[string]string{"one": manifestNamed(statusCluster) + "# " + commit + "\n"})
	time.Sleep(time.Minute)
}

// setResult sets the result of all further reconciles.
func (f *statusFixture) setResult(r reconcile.Result) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.results = map[string]func() reconcile.Result{statusCluster: func() reconcile.Result { return r }}
}

// replay sets each result in turn, and keeps it for longer than the drift check interval.
func (f *statusFixture) replay(results ...reconcile.Result) {
	for _, r := range results {
		f.setResult(r)
		time.Sleep(11 * time.Minute)
	}
}

// successes returns the distinct descriptions of a commit's success statuses, without the resource count.
func (f *statusFixture) successes(commit string) (descriptions []string) {
	synctest.Wait()
	f.poster.mu.Lock()
	defer f.poster.mu.Unlock()
	for _, s := range f.poster.posted {
		if s.Commit[:1] == commit && s.Context == "quorate/apply/"+statusCluster && s.State == "success" {
			descriptions = append(descriptions, strings.TrimSuffix(s.Description, "0 resources as the manifest says"))
		}
	}
	return slices.Compact(descriptions)
}

// resultWithChanges returns the result of a reconcile that changed the named VPCs.
func resultWithChanges(d *drift.Report, names ...string) reconcile.Result {
	r := reconcile.Result{Planned: planning.Planned{Drift: d}}
	for _, name := range names {
		ref := topology.Ref{Kind: topology.KindVPC, Name: name}
		r.Planned.Plan.Changes = append(r.Planned.Plan.Changes, diff.Change{Ref: ref, Effect: diff.InPlace})
		r.Report.Outcomes = append(r.Report.Outcomes, apply.Outcome{Ref: ref, Effect: diff.InPlace, State: apply.Done, Acted: true})
	}
	return r
}

func TestSuccessStatusCountsTheChangesOfItsCommit(t *testing.T) {
	testsize.Large(t)
	const none, one, three = "no changes; ", "applied 1 change; ", "applied 3 changes; "
	var converged reconcile.Result
	booting, x, xy, yz := waitingResult("it boots")(), resultWithChanges(nil, "x"), resultWithChanges(nil, "x", "y"), resultWithChanges(nil, "y", "z")
	repaired, refused := booting, resultWithChanges(nil, "x")
	repaired.Report.Repairs = []apply.Repair{{Acted: true}}
	repaired.Report.Repairs[0].Reason = newReason("it hangs")
	refused.Planned.Plan.Changes[0].Effect, refused.Report.Outcomes[0].Acted = diff.Forbid, false
	drifted := resultWithChanges(&drift.Report{PreviouslyApplied: true, Findings: []drift.Finding{{}}}, "w")
	confirmed := resultWithChanges(&drift.Report{}, "w")
	type byCommit = map[string][]string
	for _, c := range []struct {
		name string
		// scenario starts while commit a is waiting.
		scenario func(*statusFixture)
		want     byCommit
	}{
		{"nothing to change", func(f *statusFixture) { f.replay(converged) }, byCommit{"a": {none}}},
		{"each resource counts once", func(f *statusFixture) { f.replay(xy, yz, booting, converged) }, byCommit{"a": {three}}},
		{"a standby ends the change", func(f *statusFixture) { f.replay(xy); f.takeOver(); f.replay(yz, converged) }, byCommit{"a": {three}}},
		{"a standby says the same", func(f *statusFixture) { f.replay(x, converged); f.takeOver(); f.replay(converged) }, byCommit{"a": {one}}},
		{"the next commit changes nothing", func(f *statusFixture) { f.replay(x, converged); f.push("b") }, byCommit{"a": {one}, "b": {none}}},
		{"the next commit changes more", func(f *statusFixture) { f.replay(xy, yz, converged); f.setResult(x); f.push("b"); f.replay(converged) }, byCommit{"a": {three}, "b": {one}}},
		{"a commit comes after the last change", func(f *statusFixture) { f.replay(x, booting); f.push("b"); f.replay(converged) }, byCommit{"a": {one}, "b": {none}}},
		{"the change is made while a later commit counts", func(f *statusFixture) { f.push("b"); f.replay(x, booting); f.push("c"); f.replay(converged) }, byCommit{"a": {one}, "b": {one}, "c": {none}}},
		{"drift is corrected later", func(f *statusFixture) { f.replay(x, converged, drifted, converged) }, byCommit{"a": {one}}},
		{"the commit asks to correct drift", func(f *statusFixture) { f.replay(confirmed, converged) }, byCommit{"a": {one}}},
		{"a repair", func(f *statusFixture) { f.replay(repaired, converged) }, byCommit{"a": {none}}},
		{"a refusal", func(f *statusFixture) { f.replay(refused, converged) }, byCommit{"a": {none}}},
		{"records wait to be pushed", func(f *statusFixture) { f.replay(xy); f.remote.readOnly.Store(true); f.replay(yz, converged) }, byCommit{"a": {three}}},
		{"Git fails later", func(f *statusFixture) { f.replay(x, converged); f.remote.down.Store(true); f.replay(converged) }, byCommit{"a": {one}}},
		{"an unreadable trail proves nothing", func(f *statusFixture) { f.replay(x, booting); f.remote.down.Store(true); f.replay(converged) }, byCommit{"a": {""}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &statusFixture{testEnv: &testEnv{}, t: t}
				f.setResult(booting)
				f.push("a")
				f.takeOver()
				c.scenario(f)
				for commit, want := range c.want {
					if d := cmp.Diff(want, f.successes(commit)); d != "" {
						t.Errorf("success statuses of commit %s (-want +got):\n%s", commit, d)
					}
				}
			})
		})
	}
}
