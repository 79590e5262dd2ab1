package review

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

// A forge is a Git host without any branch protection, whose merges git makes. It also runs a service that follows its branch.
type forge struct {
	*fakeEnv
	t    *testing.T
	kind host.Kind
	// dir is the repository, and cache has the service's mirrors.
	dir, cache string
	// closed has the pull requests that are no longer open, and mergedBy the number of the one that the host names for a commit.
	closed   map[int]host.PullRequest
	mergedBy map[string]int
	// reviewer approves the pull requests. files has the manifest of each cluster that has been moved.
	reviewer string
	files    map[string]string
	// api answers the check of approvals. It is the forge itself, unless a test replaces it.
	api host.Host

	branch *manifests.Branch
	// reader reads path, the service's folder, and all the whole repository.
	reader, all *manifests.Reader
	path        string
	service     *Service
	check       *authorization.Check
	record      authorization.Record
	// applied has the commit whose manifests each cluster runs, as the audit log would, and running has their digest.
	applied, running map[string]string
}

// A mergeStyle is one of the buttons that merge a pull request.
type mergeStyle string

const (
	mergeCommit    mergeStyle = "merge"
	squash         mergeStyle = "squash"
	rebase         mergeStyle = "rebase"
	rebaseAndMerge mergeStyle = "rebase and merge"
	fastForward    mergeStyle = "fast-forward"
)

var mergeStyles = map[host.Kind][]mergeStyle{
	host.GitHub: {mergeCommit, squash, rebase},
	host.GitLab: {mergeCommit, squash, rebase, rebaseAndMerge},
	host.Gitea:  {mergeCommit, squash, rebase, rebaseAndMerge, fastForward},
}

const forgeRules = `apiVersion: quorate.dev/v1
kind: Rules
environments:
- name: prod
  paths: ["**"]
  approvals:
  - {risks: [rolling, security], count: 1}
`

// newForge returns a repository with the clusters, whose service has started, and has accepted them.
func newForge(t *testing.T, kind host.Kind, clusters ...string) *forge {
	f := &forge{
		fakeEnv: newFakeEnv(t), t: t, kind: kind, dir: t.TempDir(), cache: t.TempDir(),
		closed: map[int]host.PullRequest{}, mergedBy: map[string]int{}, applied: map[string]string{}, running: map[string]string{},
		reviewer: "ada", files: map[string]string{},
	}
	f.api, f.kops = f, previewingKops{sketchtest.New(t)}

	f.git("init", "-q", "-b", "main")
	f.write(rules.File, forgeRules)
	for _, name := range clusters {
		f.write(manifestPath(name), clusterManifest(name))
	}
	f.commit()

	f.restart()
	f.poll()
	return f
}

// previewingKops renders two commits in full, as the service does. A sketch lacks the manifests whose edits are classified.
type previewingKops struct{ sketchtest.Kops }

func (k previewingKops) Preview(ctx context.Context, c desired.Cluster) (desired.Cluster, error) {
	return bootfiles.TopologyBuilder{Renderer: k.Kops}.Preview(ctx, c)
}

func manifestPath(cluster string) string { return cluster + "/cluster.yaml" }

// fileOf returns the manifest of a cluster on the branch.
func (f *forge) fileOf(cluster string) string { return cmp.Or(f.files[cluster], manifestPath(cluster)) }

// move commits a cluster's manifest to another folder.
func (f *forge) move(cluster, folder string) {
	data, err := os.ReadFile(filepath.Join(f.dir, f.fileOf(cluster)))
	if err != nil {
		f.t.Fatal(err)
	}
	f.git("rm", "-q", f.fileOf(cluster))
	f.files[cluster] = folder + "/" + manifestPath(cluster)
	f.write(f.files[cluster], string(data))
	f.commit()
}

// pullAndPush commits to a clone that was last updated at stale, runs git pull there, and pushes.
func (f *forge) pullAndPush(stale string, change func()) {
	f.git("checkout", "-q", stale)
	change()
	f.git("merge", "-q", "--no-edit", "main")
	f.git("checkout", "-q", "-B", "main")
}

// addNote commits a file that no cluster reads.
func (f *forge) addNote() {
	f.write(fmt.Sprintf("notes-%d.md", time.Now().UnixNano()), "A note")
	f.commit()
}

// replaceReviewer takes the reviewer's write access, and appoints another.
func (f *forge) replaceReviewer() {
	delete(f.roles, f.reviewer)
	f.reviewer += "2"
	f.roles[f.reviewer] = host.Write
}

func (f *forge) git(args ...string) string {
	f.t.Helper()
	cmd := exec.Command("git", append([]string{"-C", f.dir, "-c", "user.name=bob", "-c", "user.email=bob@example.com"}, args...)...)
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null")
	out, err := cmd.CombinedOutput()
	if err != nil {
		f.t.Fatalf("git %v: %v\n%s", args, err, out)
	}
	return strings.TrimSuffix(string(out), "\n")
}

func (f *forge) write(path, text string) {
	f.t.Helper()
	path = filepath.Join(f.dir, path)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		f.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		f.t.Fatal(err)
	}
}

// edit commits a replacement in a file of the branch that is checked out.
func (f *forge) edit(path, old, replacement string) {
	f.t.Helper()
	data, err := os.ReadFile(filepath.Join(f.dir, path))
	if err != nil || !strings.Contains(string(data), old) {
		f.t.Fatalf("%s lacks %q: %v", path, old, err)
	}
	f.write(path, strings.Replace(string(data), old, replacement, 1))
	f.commit()
}

func (f *forge) commit() {
	f.git("add", "-A")
	f.git("commit", "-q", "--allow-empty", "-m", time.Now().String())
}

// open opens a pull request with the commits that change makes, and returns its number.
func (f *forge) open(change func()) int {
	number := len(f.pulls) + len(f.closed) + 1
	f.git("checkout", "-q", "--detach")
	change()
	f.pushToPull(host.PullRequest{Number: number, HeadRef: fmt.Sprintf("refs/pull/%d/head", number), Base: "main", Author: "bob"})
	return number
}

// pushToPull makes the commit that is checked out the head of a pull request, and returns to main.
func (f *forge) pushToPull(pr host.PullRequest) {
	pr.Head, pr.Updated = f.git("rev-parse", "HEAD"), time.Now()
	f.git("update-ref", pr.HeadRef, pr.Head)
	f.git("checkout", "-q", "main")
	f.pulls[pr.Number] = pr
}

// updateBranch merges main into a pull request.
func (f *forge) updateBranch(number int) {
	f.git("checkout", "-q", f.pulls[number].Head)
	f.git("merge", "-q", "--no-edit", "main")
	f.pushToPull(f.pulls[number])
}

func (f *forge) approve(number int) {
	f.reviews[number] = []host.Review{{Author: f.reviewer, Commit: f.pulls[number].Head, Approved: true, At: time.Now()}}
}

func (f *forge) close(number int) {
	pr := f.pulls[number]
	pr.Closed = true
	f.closed[number] = pr
	delete(f.pulls, number)
}

func (f *forge) merge(number int, style mergeStyle) {
	before, head := f.git("rev-parse", "main"), f.pulls[number].Head
	diffBase := f.git("merge-base", before, head)
	if style == rebase || style == rebaseAndMerge {
		f.git("checkout", "-q", head)
		f.git("rebase", "-q", "--force-rebase", "--reapply-cherry-picks", "main") // or it drops an edit that main has had and reverted
		head = f.git("rev-parse", "HEAD")
		if f.kind == host.GitLab { // it rebases the source branch
			f.pushToPull(f.pulls[number])
		}
		f.git("checkout", "-q", "main")
	}

	switch style {
	case mergeCommit, rebaseAndMerge:
		f.git("merge", "-q", "--no-ff", "--no-edit", head)
	case squash:
		f.git("merge", "-q", "--squash", head)
		f.commit()
	case rebase, fastForward:
		f.git("merge", "-q", "--ff", "--no-edit", head)
	}

	commits := strings.Fields(f.git("rev-list", before+"..main"))
	if f.kind == host.Gitea { // it knows a pull request only by its last commit
		commits = commits[:1]
	}
	for _, commit := range commits {
		f.mergedBy[commit] = number
	}

	pr := f.pulls[number]
	pr.Merged, pr.MergedAt, pr.DiffBase = true, time.Now(), diffBase
	f.pulls[number] = pr
	f.close(number)
}

func (f *forge) PullRequest(_ context.Context, number int) (host.PullRequest, error) {
	if pr, isOpen := f.pulls[number]; isOpen {
		return pr, f.hostErr
	}
	return f.closed[number], f.hostErr
}

func (f *forge) Merged(_ context.Context, _, commit string) (host.PullRequest, error) {
	if number := f.mergedBy[commit]; number != 0 || f.hostErr != nil {
		return f.closed[number], f.hostErr
	}
	return host.PullRequest{}, host.ErrNotFound
}

// restart replaces the service with one that has only what is stored.
func (f *forge) restart() {
	f.t.Helper()
	var err error
	if f.branch, err = manifests.OpenBranch(gitrepo.Config{URL: f.dir, Branch: "main", Dir: filepath.Join(f.cache, "branch")}); err != nil {
		f.t.Fatal(err)
	}
	pulls, err := f.branch.OpenPulls(filepath.Join(f.cache, "pulls"), f.path)
	if err != nil {
		f.t.Fatal(err)
	}
	f.reader, f.all = &manifests.Reader{Repository: f.branch, Path: f.path}, &manifests.Reader{Repository: f.branch}

	f.service = f.newService(f.t, func(c *Config) {
		c.Host, c.Repository, c.Path, c.MaxAge = f.api, pulls, f.path, 0
		stubsOf(c).compare = func(ctx context.Context, merge planning.Merge) (diff.Plan, bool, error) {
			return planning.Planner{Kops: f.kops}.CompareCommits(ctx, merge)
		}
	})
	f.t.Cleanup(f.service.queue.ShutDown)
	f.check = authorization.New(authorization.Config{
		History: f.branch, Reviews: f.service.Merges, Manifests: f.reader, AllManifests: f.all,
		ClusterStore:     f.ClusterStore,
		ChangesExisting:  f.ChangesExisting,
		HasClaimConflict: func(context.Context, desired.Cluster) bool { return false },
		LastAudited:      f.LastAudited,
		OnlyMonitors:     func() bool { return false },
		Record:           f.record,
		Log:              slog.New(slog.DiscardHandler),
	})
}

// loseRecords restarts the service without its own state.
func (f *forge) loseRecords() {
	f.record, f.stateDir = authorization.Record{}, f.t.TempDir()
	f.restart()
}

// moveRepository restarts the service as one of another repository would start: without its state, its mirrors or the audit log.
func (f *forge) moveRepository() {
	f.cache = f.t.TempDir()
	clear(f.applied)
	f.loseRecords()
}

// review lets the service go through the pull requests once.
func (f *forge) review() {
	for number, pr := range f.pulls {
		pr.BaseCommit = f.git("rev-parse", "main")
		f.pulls[number] = pr
	}

	queue := f.service.queue
	for queue.Add(pollItem); queue.Len() > 0; {
		item, _ := queue.Get()
		if retry := f.service.processItem(f.t.Context(), item); retry {
			f.t.Fatalf("the review of #%d has failed: %v", item.number, f.service.outcomes[item.number])
		}
		queue.Done(item)
	}
}

// poll lets the service judge the head of the branch, and returns the clusters that it holds.
func (f *forge) poll() map[string]authorization.Hold {
	f.t.Helper()
	head, err := f.branch.Head(f.t.Context())
	if err != nil {
		f.t.Fatal(err)
	}

	pass := f.check.Begin(f.t.Context(), head.Hash, nil)
	units, err := f.reader.At(head.Hash, "")
	if err != nil {
		f.t.Fatal(err)
	}

	holds, record := pass.Finish(f.t.Context(), units)
	if record != nil {
		f.record = *record
	}
	f.service.SetBaseline(f.check.Baseline())

	for name, cluster := range manifests.Clusters(units) {
		if _, isHeld := holds[name]; !isHeld {
			f.applied[name], f.running[name] = head.Hash, cluster.Digest
		}
	}
	return holds
}

// wantHeld polls, and fails the test unless exactly these clusters are held.
func (f *forge) wantHeld(when string, clusters ...string) map[string]authorization.Hold {
	f.t.Helper()
	holds := f.poll()
	if len(holds) != len(clusters) || slices.ContainsFunc(clusters, func(name string) bool { return !holds[name].Reason.IsSet() }) {
		for name, hold := range holds {
			f.t.Logf("%s: %s", name, hold.Reason)
		}
		f.t.Fatalf("%s: %d clusters are held, want %v", when, len(holds), clusters)
	}
	return holds
}

func (f *forge) ChangesExisting(_ context.Context, c desired.Cluster) (bool, error) {
	digest, exists := f.running[c.Name]
	return exists && digest != c.Digest, nil
}

func (f *forge) LastAudited(_ context.Context, cluster string) (string, error) {
	return f.applied[cluster], nil
}

func (f *forge) ClusterStore(_ context.Context, c desired.Cluster) (*state.Store, error) {
	return state.New(&f.bucket, c.Name+"/"), nil
}
