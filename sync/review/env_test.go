package review

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/test/framework/sketchtest"
	"github.com/quorate/quorate/test/framework/statetest"
)

// fakeEnv is an in-memory Git host, repository and empty AWS account.
type fakeEnv struct {
	bucket statetest.Bucket

	kops            planning.Kops
	mu              sync.Mutex
	commits         map[string]map[string]string // commit → unit path, or quorate.yaml → text
	refs            map[string]string
	pulls           map[int]host.PullRequest
	comments        map[int][]host.Comment
	roles           map[string]host.Role
	reviews         map[int][]host.Review
	posted          []commitstatus.Status
	commentWrites   int // calls of UpsertComment that succeeded
	hostErr         error
	commentErr      error        // makes UpsertComment fail
	unlisted        int          // an open pull request that listings skip
	merged          map[int]bool // which of the pull requests that are no longer open were merged
	roleLookupFails bool         // makes Role fail
	lastCommentID   int64
	unprotected     bool              // main requires no status
	protectionErr   error             // makes RequiresStatus fail
	fetchErr        error             // makes Fetch fail
	parents         map[string]string // of the commits that are not based on "a"
	stateDir        string

	planned []string // names of the clusters that were planned
	// stores maps the configBase of each planned cluster to whether its state store was trusted.
	stores map[string]bool
	// observe returns the state of a cluster in AWS. If it is nil, the account is empty.
	observe func(c desired.Cluster) (actual.State, error)

	// prices is empty unless plans are to have a cost.
	prices prices.Table

	// preflightErr fails the preflight of each plan's base branch, which is the second.
	preflightErr error

	// stopService stops the service that was started last.
	stopService func()
}

const botUser = "robot"

func newFakeEnv(t testing.TB) *fakeEnv {
	return &fakeEnv{
		kops:     sketchtest.New(t),
		stateDir: t.TempDir(),
		parents:  map[string]string{},
		merged:   map[int]bool{},
		commits:  map[string]map[string]string{}, refs: map[string]string{}, pulls: map[int]host.PullRequest{},
		comments: map[int][]host.Comment{}, reviews: map[int][]host.Review{}, stores: map[string]bool{},
		roles: map[string]host.Role{"ada": host.Admin, "bob": host.Write, "cleo": host.Read},
	}
}

func hash(name string) string { return strings.Repeat(name, 40)[:40] }

// push adds a commit with the files to the branch main.
func (d *fakeEnv) push(name string, files map[string]string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.commits[hash(name)] = files
	d.refs["refs/heads/main"] = hash(name)
	for number, pr := range d.pulls {
		pr.BaseCommit = hash(name)
		d.pulls[number] = pr
	}
}

// propose opens a pull request, or pushes to it.
func (d *fakeEnv) propose(number int, name string, files map[string]string, options ...func(*host.PullRequest)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.commits[hash(name)] = files
	ref := fmt.Sprintf("refs/pull/%d/head", number)
	d.refs[ref] = hash(name)
	pr := host.PullRequest{Number: number, Head: hash(name), HeadRef: ref, Base: "main", BaseCommit: d.refs["refs/heads/main"], Author: "bob", Updated: time.Now()}
	for _, set := range options {
		set(&pr)
	}
	d.pulls[number] = pr
}

// addComment adds a comment to a pull request, and returns its ID.
func (d *fakeEnv) addComment(number int, author, body string) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.addCommentLocked(number, author, body)
}

func (d *fakeEnv) addCommentLocked(number int, author, body string) int64 {
	d.lastCommentID++
	id := d.lastCommentID
	d.comments[number] = append(d.comments[number], host.Comment{ID: id, Author: author, Body: body, At: time.Now()})
	pr := d.pulls[number]
	pr.Updated = time.Now()
	d.pulls[number] = pr
	return id
}

// writeCount returns how many times the service created or edited a comment.
func (d *fakeEnv) writeCount() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.commentWrites
}

// touch updates the modification time of a pull request. The caller must hold d.mu.
func (d *fakeEnv) touch(number int) {
	pr := d.pulls[number]
	pr.Updated = time.Now()
	d.pulls[number] = pr
}

// failRoleLookups sets whether Role returns an error.
func (d *fakeEnv) failRoleLookups(fail bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.roleLookupFails = fail
}

// planComment returns the service's comment with the plan.
func (d *fakeEnv) planComment(number int) host.Comment {
	ours, _ := d.StickyComments(context.Background(), number)
	return ours["plan"]
}

// editComment edits a comment, as any user with write permission can.
func (d *fakeEnv) editComment(number int, id int64, edit func(*host.Comment)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.comments[number] {
		if d.comments[number][i].ID == id {
			edit(&d.comments[number][i])
		}
	}
	d.touch(number)
}

func (d *fakeEnv) deleteComment(number int, id int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.comments[number] = slices.DeleteFunc(d.comments[number], func(c host.Comment) bool { return c.ID == id })
	d.touch(number)
}

// failHost makes the Git host's API fail with err. A nil err ends the failure.
func (d *fakeEnv) failHost(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hostErr = err
}

func (d *fakeEnv) String() string { return "a desk" }

func (d *fakeEnv) Post(_ context.Context, s commitstatus.Status) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.posted = append(d.posted, s)
	return d.hostErr
}

func (d *fakeEnv) PullRequests(context.Context, string) ([]host.PullRequest, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := slices.Collect(maps.Values(d.pulls))
	return slices.DeleteFunc(all, func(pr host.PullRequest) bool { return pr.Number == d.unlisted }), d.hostErr
}

func (d *fakeEnv) PullRequest(_ context.Context, number int) (host.PullRequest, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.findPullLocked(number), d.hostErr
}

func (d *fakeEnv) findPullLocked(number int) host.PullRequest {
	if pr, isOpen := d.pulls[number]; isOpen {
		return pr
	}
	return host.PullRequest{Number: number, Base: "main", Closed: true, Merged: d.merged[number]}
}

func (d *fakeEnv) MergeGroups(context.Context, string) ([]host.PullRequest, error) { return nil, nil }

func (d *fakeEnv) UpsertComment(_ context.Context, number int, r host.StickyComment) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := cmp.Or(d.hostErr, d.commentErr); err != nil {
		return err
	}
	d.commentWrites++
	body := "<!-- quorate:" + r.Name + " -->\n" + r.Body
	for i, c := range d.comments[number] {
		if c.Author == botUser && strings.HasPrefix(c.Body, "<!-- quorate:"+r.Name+" -->") {
			d.comments[number][i].Body, d.comments[number][i].At = body, time.Now()
			return nil
		}
	}
	d.addCommentLocked(number, botUser, body)
	return nil
}

func (d *fakeEnv) StickyComments(_ context.Context, number int) (map[string]host.Comment, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	ours := map[string]host.Comment{}
	for _, c := range d.comments[number] {
		if name, found := strings.CutPrefix(c.Body, "<!-- quorate:"); found && c.Author == botUser {
			name, _, _ = strings.Cut(name, " ")
			ours[name] = c
		}
	}
	return ours, d.hostErr
}

func (d *fakeEnv) Comments(_ context.Context, number int) ([]host.Comment, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.comments[number]), d.hostErr
}

func (d *fakeEnv) Role(_ context.Context, user string) (host.Role, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.roleLookupFails {
		return host.None, errors.New("403")
	}
	return d.roles[user], d.hostErr
}

func (*fakeEnv) States(context.Context, string) (map[string]commitstatus.State, error) {
	return nil, nil
}

func (d *fakeEnv) Reviews(_ context.Context, number int) ([]host.Review, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.reviews[number], d.hostErr
}

// TeamMembers reports ada as the only member of acme/sre, and refuses to show acme/secret. There is no other team.
func (d *fakeEnv) TeamMembers(_ context.Context, team string) ([]string, error) {
	switch team {
	case "acme/sre":
		return []string{"ada"}, nil
	case "acme/secret":
		return nil, host.ErrRefused
	}
	return nil, host.ErrNotFound
}

func (d *fakeEnv) Merged(context.Context, string, string) (host.PullRequest, error) {
	return host.PullRequest{}, host.ErrNotFound
}

func (*fakeEnv) Retargeted(context.Context, int) (time.Time, error) { return time.Time{}, nil }

func (*fakeEnv) Protection(context.Context, string) (host.Protection, error) {
	return host.Protection{}, nil
}

func (*fakeEnv) HasOriginal(string, string, string) (bool, error) { return false, nil }

func (*fakeEnv) FindHeadAt(head string, _ time.Time) (string, error) { return head, nil }

func (*fakeEnv) MergeBase(string, string) (string, error) { return hash("a"), nil }

func (d *fakeEnv) RequiresStatus(context.Context, string, string) (bool, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !d.unprotected, d.protectionErr
}

func (d *fakeEnv) Fetch(_ context.Context, ref, _ string) (string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.refs[ref], d.fetchErr
}

// Merge treats commit "a" as the common ancestor. A head named "f" has an unrelated history. Text that one side appended to a
// file merges with the other's changes; other changes to the same file conflict.
func (d *fakeEnv) Merge(base, head string) (gitrepo.MergeResult, error) {
	if head == hash("f") {
		return gitrepo.MergeResult{}, gitrepo.ErrUnrelated
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if base == hash("a") || base == head || base == d.parents[head] {
		return gitrepo.MergeResult{Commit: head, AlreadyMerged: base == head}, nil
	}
	result, files := gitrepo.MergeResult{Commit: base + head}, maps.Clone(d.commits[head])
	for path, text := range d.commits[base] {
		ancestor := d.commits[hash("a")][path]
		switch added, appended := strings.CutPrefix(text, ancestor); {
		case text == ancestor || text == files[path]:
		case files[path] == ancestor:
			files[path] = text
		case appended:
			files[path] += added
		case strings.HasPrefix(files[path], ancestor):
			files[path] = text + strings.TrimPrefix(files[path], ancestor)
		default:
			result.Conflicts = append(result.Conflicts, path)
		}
	}
	d.commits[result.Commit] = files
	return result, nil
}

func (d *fakeEnv) Units(commit, _ string) (layout.Listing, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var listing layout.Listing
	for path, text := range d.commits[commit] {
		if path != rules.File {
			listing.Units = append(listing.Units, layout.Unit{Path: path, TreeHash: path + text, Files: []layout.File{{Path: path + "/cluster.yaml", Data: []byte(text)}}})
		}
	}
	return listing, nil
}

func (d *fakeEnv) File(commit, path string) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if text, ok := d.commits[commit][path]; ok {
		return []byte(text), nil
	}
	return nil, fs.ErrNotExist
}

func (d *fakeEnv) planCluster(ctx context.Context, merge planning.Merge, trustedStore bool) (planning.Proposal, error) {
	c := merge.Result
	d.mu.Lock()
	d.planned, d.stores[c.ConfigBase] = append(d.planned, c.Name), trustedStore
	observe := d.observe
	d.mu.Unlock()
	clusterStore := func(context.Context, desired.Cluster) (*state.Store, error) {
		return state.New(&d.bucket, c.Name+"/"), nil
	}
	preflights := 0
	runPreflight := func(context.Context, preflight.Input) (preflight.Findings, error) {
		if preflights++; preflights > 1 {
			return preflight.Findings{}, d.preflightErr
		}
		return preflight.Findings{}, nil
	}
	checker := &identity.Checker{Account: func(context.Context) (string, error) { return "", nil }, Store: clusterStore, Stores: emptyKopsStore{}}
	return planning.Planner{Now: time.Now, Prices: d.prices, StoredImage: noStoredImage, Kops: d.kops, Store: clusterStore, Identity: checker, Preflight: runPreflight, Observe: func(context.Context, discovery.Scope) (actual.State, error) {
		if observe == nil {
			return actual.State{Topology: topology.Topology{}}, nil
		}
		sketched, err := d.kops.Sketch(ctx, c)
		if err != nil {
			return actual.State{}, err
		}
		return observe(sketched)
	}}.PlanProposal(ctx, merge)
}

func noStoredImage(context.Context, desired.Cluster, string) (string, bool, error) {
	return "", false, nil
}

// emptyKopsStore is a state store that kops has never written.
type emptyKopsStore struct{ kopsstore.Store }

func (s emptyKopsStore) Open(context.Context, string) (kopsstore.Store, error) { return s, nil }

func (emptyKopsStore) List(context.Context, string) ([]string, error) { return nil, nil }

func (emptyKopsStore) Objects(context.Context, string, string) ([]kopsstore.Object, error) {
	return nil, nil
}

func (emptyKopsStore) Stat(context.Context, string) (kopsstore.Object, error) {
	return kopsstore.Object{}, fs.ErrNotExist
}

// takePlanned returns the sorted names of the clusters that were planned since the last call.
func (d *fakeEnv) takePlanned() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	names := d.planned
	d.planned = nil
	slices.Sort(names)
	return strings.Join(names, " ")
}

// status returns the state and description of the latest status with that context on a commit.
func (d *fakeEnv) status(name, context string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range slices.Backward(d.posted) {
		if s.Commit == hash(name) && s.Context == context {
			return string(s.State) + ": " + s.Description
		}
	}
	return ""
}

// statusURL returns the target URL of the latest status with that context on a commit.
func (d *fakeEnv) statusURL(commit, name string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range slices.Backward(d.posted) {
		if s.Commit == hash(commit) && s.Context == name {
			return s.URL
		}
	}
	return ""
}

// stickyComment returns the body of the service's comment with that name. Duplicates are concatenated.
func (d *fakeEnv) stickyComment(number int, name string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	text := ""
	for _, c := range d.comments[number] {
		if c.Author == botUser && strings.HasPrefix(c.Body, "<!-- quorate:"+name+" -->") {
			text += c.Body
		}
	}
	return text
}

// startService runs a new service until the test ends.
func (d *fakeEnv) startService(t *testing.T, options ...func(*Config)) *Service {
	t.Helper()
	s := d.newService(t, options...)
	ctx, stop := context.WithCancel(t.Context())
	go s.Run(ctx)
	d.stopService = func() {
		stop()
		synctest.Wait()
	}
	t.Cleanup(d.stopService)
	return s
}

// newService returns a service that is not running yet.
func (d *fakeEnv) newService(t *testing.T, options ...func(*Config)) *Service {
	t.Helper()
	shown := OpenShownPlans(statetest.Document(t, filepath.Join(d.stateDir, "shown-plans.json")))

	stubs := newStubs()
	stubs.Poster = d
	stubs.plan = d.planCluster
	cfg := Config{
		Shown: shown,
		Host:  d, Repository: d, Branch: "main", Log: slog.New(slog.DiscardHandler),
		Planner: stubs, Statuses: stubs, Publisher: stubs,
		ListClusters: func() []rules.ClusterState { return nil },
		MaxAge:       15 * time.Minute, MaxClusters: 20, Parallel: 4,
	}
	for _, set := range options {
		set(&cfg)
	}
	return New(cfg)
}

// advance advances the fake clock by d, and waits until all other goroutines are blocked.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// clusterManifest returns the manifest of the HA example with another cluster name.
func clusterManifest(name string) string {
	return strings.ReplaceAll(string(examples.HA), "ha.example.com", name)
}

func wantContains(t *testing.T, what, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%s: want %q in:\n%s", what, part, text)
		}
	}
}
