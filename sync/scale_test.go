package sync

import (
	"bytes"
	"context"
	"fmt"
	"net/http/cgi"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/test/framework/statetest"
)

// largeRepository is a bare repository that is written with git fast-import.
type largeRepository struct {
	testing.TB
	dir     string
	commits int
}

func newLargeRepository(t testing.TB, clusters, otherFiles int) *largeRepository {
	r := &largeRepository{TB: t, dir: filepath.Join(t.TempDir(), "fleet.git")}
	if out, err := exec.CommandContext(t.Context(), "git", "init", "--bare", "--initial-branch=main", r.dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	files := map[string]string{}
	for i := range clusters {
		files[fmt.Sprintf("clusters/c%d/cluster.yaml", i)] = manifestNamed(fmt.Sprintf("c%d.example.com", i))
	}
	for i := range otherFiles { // every fifth is YAML
		name := fmt.Sprintf("apps/team%d/app%d/file%d.%s", i/1000, i/20, i, []string{"yaml", "go", "md", "json", "tf"}[i%5])
		files[name] = fmt.Sprintf("name: file%d\n", i) + strings.Repeat("# other content\n", 60)
	}
	r.commit("main", "", files)
	return r
}

// commit writes files to a branch, on top of the branch named by from.
func (r *largeRepository) commit(branch, from string, files map[string]string) {
	r.commits++
	var in bytes.Buffer
	fmt.Fprintf(&in, "commit refs/heads/%s\ncommitter Ann <ann@example.com> %d +0000\ndata 0\n", branch, 1700000000+r.commits)
	if from != "" {
		fmt.Fprintf(&in, "from refs/heads/%s^0\n", from)
	}
	for name, text := range files {
		fmt.Fprintf(&in, "M 100644 inline %s\ndata %d\n%s\n", name, len(text), text)
	}
	cmd := exec.CommandContext(r.Context(), "git", "-C", r.dir, "fast-import", "--quiet", "--force")
	cmd.Stdin = &in
	if out, err := cmd.CombinedOutput(); err != nil {
		r.Fatalf("%v: %s", err, out)
	}
}

// changeCluster commits an edit of the first cluster's manifest to a branch.
func (r *largeRepository) changeCluster(branch string) {
	r.commit(branch, "main", map[string]string{"clusters/c0/cluster.yaml": manifestNamed("c0.example.com") + fmt.Sprintf("# edit %d\n", r.commits)})
}

// serveHTTP returns the URL at which the real git serves the repository.
func (r *largeRepository) serveHTTP() string {
	git := must(exec.LookPath("git"))
	server := httptest.NewServer(&cgi.Handler{Path: git, Args: []string{"http-backend"}, Env: []string{"GIT_PROJECT_ROOT=" + filepath.Dir(r.dir), "GIT_HTTP_EXPORT_ALL=1"}})
	r.Cleanup(server.Close)
	return server.URL + "/fleet.git"
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// A largeFleet is a term with real Git input and real documents. Its clusters are always up to date.
type largeFleet struct {
	*term
	stateDir string
	poster   *fakePoster
	statuses *commitstatus.Sender

	pollErr error
	// turns counts the reconciles that were queued. They run only during a check.
	turns      int
	isChecking bool
}

func newFleet(t testing.TB, url string) *largeFleet {
	f := &largeFleet{stateDir: t.TempDir(), poster: &fakePoster{}}
	session := statetest.Session(t, f.stateDir)
	open := func(name string) *state.Document { return must(session.Open(name + ".json")) }
	f.statuses = commitstatus.NewSender(commitstatus.Config{State: open("posted"), Next: f.poster, Outbox: outbox.New()})
	f.term = openFakeTerm(t, Config{Listeners: Listeners{OnPoll: func(_ string, err error) { f.pollErr = err }}}, fakes{
		session:    session,
		repository: must(manifests.OpenBranch(gitrepo.Config{URL: url, Dir: t.TempDir()})),
		poster:     f.statuses,
		posted:     f.statuses,
		auditor:    audit.Open(audit.Config{Outbox: outbox.New(), State: open("records"), Write: func(context.Context, func(audit.Tree) error) error { return nil }}),
		run: func(_ context.Context, req reconcile.Request) reconcile.Result {
			return built(reconcile.Result{Mode: input.ModeApply, Planned: planning.Planned{Cluster: req.Cluster}, Err: f.claims.RecordAccepted(req.Cluster)})
		},
	})

	t.Cleanup(f.fleet.Close)
	go func() {
		for turn := range f.fleet.Turns() {
			f.turns++
			if f.isChecking {
				f.reconcile(turn.Context, turn)
			}
			turn.End()
		}
	}()
	return f
}

// countChanged polls, and returns how many clusters that has queued. It does not reconcile them.
func (f *largeFleet) countChanged(ctx context.Context) (int, error) {
	f.turns, f.isChecking = 0, false
	f.poll(ctx, schedule.Poll)
	f.fleet.Wait()
	return f.turns, f.pollErr
}

// check reconciles all clusters sequentially.
func (f *largeFleet) check(ctx context.Context, reason schedule.Reason) {
	f.isChecking = true
	for name := range f.fleet.Clusters() {
		f.fleet.Enqueue(ctx, name, reason)
	}
	f.fleet.Wait()
	_ = f.statuses.Flush(ctx)
	_ = f.session.Flush()
}

func heapMiB() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc) / (1 << 20)
}

func TestACheckOfUnchangedClustersWritesNothing(t *testing.T) {
	repo := newLargeRepository(t, 3, 0)
	f := newFleet(t, repo.dir)
	must(f.countChanged(t.Context()))
	f.check(t.Context(), schedule.Poll)
	repo.commit("main", "main", map[string]string{"README.md": "no cluster"})
	must(f.countChanged(t.Context()))
	posted := len(f.poster.posted)
	if err := os.RemoveAll(f.stateDir); err != nil {
		t.Fatal(err)
	}
	f.check(t.Context(), schedule.Drift)
	if written, _ := filepath.Glob(filepath.Join(f.stateDir, "*")); len(written) > 0 || len(f.poster.posted) > posted {
		t.Errorf("wrote %v and posted %v, want nothing", written, f.poster.posted[posted:])
	}
	if got := f.poster.last("quorate/apply"); got.Commit != f.fleet.Commit() || got.Description != "3 clusters up to date" {
		t.Errorf("roll-up status = %+v, want 3 clusters up to date on the head commit", got)
	}
}

// BenchmarkLargeRepository measures the Git side of 1,000 clusters in a repository with 50,000 other files.
func BenchmarkLargeRepository(b *testing.B) {
	const clusters = 1000
	repo := newLargeRepository(b, clusters, 50_000)
	url := repo.serveHTTP()
	poll := func(b *testing.B, f *largeFleet, want int) {
		if changed, err := f.countChanged(b.Context()); err != nil || changed != want {
			b.Fatalf("%d clusters changed, want %d: %v", changed, want, err)
		}
	}
	commit := func(b *testing.B, f *largeFleet) {
		for b.Loop() {
			b.StopTimer()
			repo.changeCluster("main")
			b.StartTimer()
			poll(b, f, 1)
		}
	}
	b.Run("first-poll", func(b *testing.B) {
		var f *largeFleet
		before := heapMiB()
		for b.Loop() {
			f = newFleet(b, url)
			poll(b, f, clusters)
		}
		b.ReportMetric(heapMiB()-before, "MiB-retained")
		runtime.KeepAlive(f)
	})
	f := newFleet(b, url)
	poll(b, f, clusters)
	f.check(b.Context(), schedule.Poll)
	b.Run("idle-poll", func(b *testing.B) {
		for b.Loop() {
			poll(b, f, 0)
		}
	})
	b.Run("quiet-check", func(b *testing.B) {
		for b.Loop() {
			f.check(b.Context(), schedule.Drift)
		}
		b.ReportMetric(b.Elapsed().Seconds()*1000/float64(b.N*clusters), "ms/cluster")
	})
	b.Run("commit", func(b *testing.B) { commit(b, f) })
	b.Run("commit-on-disk", func(b *testing.B) {
		local := newFleet(b, repo.dir)
		poll(b, local, clusters)
		commit(b, local)
	})
	b.Run("pull-request", func(b *testing.B) {
		branch := must(manifests.OpenBranch(gitrepo.Config{URL: url, Dir: b.TempDir()}))
		mirror := must(branch.OpenPulls(b.TempDir(), ""))
		reader := &manifests.Reader{Repository: mirror}
		must(reader.At(must(mirror.Fetch(b.Context(), "refs/heads/main", "")), ""))
		for b.Loop() { // the reads that package review makes
			b.StopTimer()
			repo.changeCluster("proposal")
			repo.commit("main", "main", map[string]string{"README.md": fmt.Sprint(repo.commits)})
			b.StartTimer()
			base, head := must(mirror.Fetch(b.Context(), "refs/heads/main", "")), must(mirror.Fetch(b.Context(), "refs/heads/proposal", ""))
			merged := must(mirror.Merge(base, head)).Commit
			for _, commit := range []string{base, merged, merged, head, merged} {
				must(reader.At(commit, ""))
			}
		}
	})
}
