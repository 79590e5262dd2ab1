package review

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/testsize"
)

// fakeGitHub serves a fakeEnv through GitHub's API. Like GitHub's rate limit, it counts every request that does not get a 304.
type fakeGitHub struct {
	env            *fakeEnv
	mux            *http.ServeMux
	counted, edits atomic.Int64
}

type object = map[string]any

func newFakeGitHub(d *fakeEnv) *fakeGitHub {
	g := &fakeGitHub{env: d, mux: http.NewServeMux()}
	const repo = " /repos/acme/clusters"
	for pattern, serve := range map[string]func(*http.Request) any{
		"GET /user":                                    func(*http.Request) any { return object{"login": botUser} },
		"GET" + repo + "/pulls/{number}/reviews":       g.listReviews,
		"GET" + repo + "/collaborators/ada/permission": func(*http.Request) any { return object{"permission": "write"} },
		"GET" + repo + "/pulls":                        g.listPulls,
		"GET" + repo + "/pulls/{number}":               g.getPull,
		"GET" + repo + "/branches/main":                g.getBranch,
		"GET" + repo + "/git/matching-refs/{ref...}":   g.listRefs,
		"GET" + repo + "/issues/{number}/comments":     g.listComments,
		"POST" + repo + "/issues/{number}/comments":    g.createComment,
		"PATCH" + repo + "/issues/comments/{comment}":  g.editComment,
		"POST" + repo + "/statuses/{commit}":           g.createStatus,
	} {
		g.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			d.mu.Lock()
			defer d.mu.Unlock()
			body, _ := json.Marshal(serve(r))
			// The ETag depends on the token, and a GitHub App's token is replaced every hour.
			etag := fmt.Sprintf(`W/"%x-%d"`, sha256.Sum256(body), time.Now().Hour())
			w.Header().Set("ETag", etag)
			w.Header().Set("Cache-Control", "private, max-age=60")
			if r.Header.Get("If-None-Match") == etag {
				w.WriteHeader(http.StatusNotModified)
				return
			}
			w.Write(body)
		})
	}
	return g
}

func (g *fakeGitHub) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	g.mux.ServeHTTP(w, r)
	if w.Code != http.StatusNotModified {
		g.counted.Add(1)
	}
	return w.Result(), nil
}

// connect returns an option that gives the service a new GitHub client and the default --plan-age.
func (g *fakeGitHub) connect(t *testing.T) func(*Config) {
	t.Helper()
	tokenFile := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(tokenFile, []byte("token"), 0o600); err != nil {
		t.Fatal(err)
	}
	client, err := host.OpenAPI(host.Config{Repository: "https://github.com/acme/clusters", TokenFile: tokenFile, Transport: g})
	if err != nil {
		t.Fatal(err)
	}
	return func(cfg *Config) {
		cfg.Host = client
		stubsOf(cfg).Poster = client
		cfg.MaxAge = 0
	}
}

// listPulls returns all pull requests on the first page. The tests open at most 30.
func (g *fakeGitHub) listPulls(r *http.Request) any {
	pulls := []object{}
	if r.FormValue("page") != "1" {
		return pulls
	}
	for _, number := range slices.Sorted(maps.Keys(g.env.pulls)) {
		pr := g.env.pulls[number]
		head := object{"sha": pr.Head}
		if pr.Fork {
			head["repo"] = object{"id": 2}
		}
		pulls = append(pulls, object{"number": number, "updated_at": pr.Updated, "head": head, "base": object{"ref": pr.Base}})
	}
	return pulls
}

func (g *fakeGitHub) getPull(r *http.Request) any {
	number, _ := strconv.Atoi(r.PathValue("number"))
	pr := g.env.findPullLocked(number)

	pull := object{"number": number, "state": "open", "base": object{"ref": pr.Base}}
	if pr.Closed {
		pull["state"] = "closed"
	}
	if pr.Merged {
		pull["merged_at"] = time.Now()
	}
	return pull
}

func (g *fakeGitHub) getBranch(*http.Request) any {
	return object{
		"commit":     object{"sha": g.env.refs["refs/heads/main"]},
		"protection": object{"required_status_checks": object{"contexts": []string{approvalsContext}}},
	}
}

func (g *fakeGitHub) listReviews(r *http.Request) any {
	number, _ := strconv.Atoi(r.PathValue("number"))
	states := map[bool]string{true: "APPROVED", false: "DISMISSED"}

	reviews := []object{}
	for _, review := range g.env.reviews[number] {
		reviews = append(reviews, object{
			"user":         object{"login": review.Author},
			"state":        states[review.Approved],
			"commit_id":    review.Commit,
			"submitted_at": review.At,
		})
	}
	return reviews
}

func (g *fakeGitHub) listRefs(r *http.Request) any {
	refs := []object{}
	for _, ref := range slices.Sorted(maps.Keys(g.env.refs)) {
		if strings.HasPrefix(ref, "refs/"+r.PathValue("ref")) {
			refs = append(refs, object{"ref": ref, "object": object{"sha": g.env.refs[ref]}})
		}
	}
	return refs
}

func (g *fakeGitHub) listComments(r *http.Request) any {
	number, _ := strconv.Atoi(r.PathValue("number"))
	comments := []object{}
	for _, c := range g.env.comments[number] {
		comments = append(comments, object{"id": c.ID, "user": object{"login": c.Author}, "body": c.Body, "updated_at": c.At})
	}
	return comments
}

func (g *fakeGitHub) createComment(r *http.Request) any {
	number, _ := strconv.Atoi(r.PathValue("number"))
	var c host.Comment
	json.NewDecoder(r.Body).Decode(&c)
	return object{"id": g.env.addCommentLocked(number, botUser, c.Body)}
}

func (g *fakeGitHub) editComment(r *http.Request) any {
	g.edits.Add(1)
	for number, comments := range g.env.comments {
		for i := range comments {
			if fmt.Sprint(comments[i].ID) == r.PathValue("comment") {
				json.NewDecoder(r.Body).Decode(&comments[i])
				comments[i].At = time.Now()
				g.env.touch(number)
			}
		}
	}
	return object{}
}

func (g *fakeGitHub) createStatus(r *http.Request) any {
	status := commitstatus.Status{Commit: r.PathValue("commit")}
	json.NewDecoder(r.Body).Decode(&status)
	g.env.posted = append(g.env.posted, status)
	return object{}
}

// enqueue creates a merge group that ends with the pull request, and returns its ref.
func (d *fakeEnv) enqueue(branch string, number int, name string, files map[string]string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	ref := fmt.Sprintf("refs/heads/gh-readonly-queue/%s/pr-%d-%s", branch, number, hash("a"))
	d.commits[hash(name)] = files
	d.refs[ref] = hash(name)
	return ref
}

func TestIdleDayUsesFewGitHubRequests(t *testing.T) {
	testsize.Large(t) // kops renders ten clusters
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		var names []string
		branch := map[string]string{rules.File: strings.Replace(rulesWithApproval(""), "one/**", `"**"`, 1)}
		for i := range 10 {
			name := fmt.Sprintf("c%d.example.com", i)
			names = append(names, name)
			branch[name] = clusterManifest(name)
		}
		d.push("a", branch)
		for i := range 30 {
			files := maps.Clone(branch)
			files[names[i%len(names)]] += "# changed\n"
			d.propose(i+1, fmt.Sprintf("b%03d", i), files)
		}
		g := newFakeGitHub(d)
		s := d.newService(t, g.connect(t))
		reconcileAll := func() {
			for _, name := range names {
				seen := planning.Planned{At: time.Now()}
				seen.State.Instances = []topology.Instance{{ID: "i-1"}}
				s.Clusters.Observe(name, built(reconcile.Result{Planned: seen}))
			}
		}
		reconcileAll()
		go s.Run(t.Context())
		advance(5 * time.Minute)
		if plans := strings.Fields(d.takePlanned()); len(plans) != 30 || len(d.comments) != 30 {
			t.Fatalf("at startup: got %d plans and %d comments, want 30 of each", len(plans), len(d.comments))
		}
		var busiest int64
		for range 24 {
			g.counted.Store(0)
			for range 6 {
				reconcileAll()
				advance(10 * time.Minute)
			}
			busiest = max(busiest, g.counted.Load())
		}
		t.Logf("%d counted requests in the busiest hour", busiest)
		if plans := d.takePlanned(); busiest >= 100 || g.edits.Load() > 0 || plans != "" {
			t.Errorf("got %d counted requests in an hour, %d edits and plans of %q; want under 100, no edits and no plans", busiest, g.edits.Load(), plans)
		}
	})
}

func TestUnchangedPlanDoesNotEditTheComment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		d.push("a", nil)
		d.propose(7, "b", map[string]string{"one": clusterManifest("one.example.com")})
		g := newFakeGitHub(d)
		for _, run := range []string{"first run", "after a restart"} {
			s := d.newService(t, g.connect(t))
			ctx, stop := context.WithCancel(t.Context())
			go s.Run(ctx)
			advance(5 * time.Minute)
			s.Clusters.MarkClusterChanged("one.example.com")
			advance(5 * time.Minute)
			stop()
			synctest.Wait()
			if plans := strings.Fields(d.takePlanned()); len(plans) != 2 || g.edits.Load() > 0 {
				t.Errorf("%s: got %d plans and %d edits, want 2 and 0", run, len(plans), g.edits.Load())
			}
		}
	})
}

func TestCommentTracksAFreezeWithoutReplanning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the fake clock starts on 2000-01-01
		d := newFakeEnv(t)
		const frozen = "apiVersion: quorate.dev/v1\nkind: Rules\nenvironments:\n" +
			"- {name: prod, paths: [one/**], timeZone: UTC, freezes: [{from: 2000-01-02, to: 2000-01-02, reason: sale}]}\n"
		d.push("a", map[string]string{rules.File: frozen})
		d.propose(7, "b", map[string]string{rules.File: frozen, "one": clusterManifest("one.example.com")})
		g := newFakeGitHub(d)
		d.startService(t, g.connect(t), func(cfg *Config) { cfg.Poll = time.Hour })
		advance(12 * time.Hour)
		for day, want := range []bool{false, true, false} {
			if got := strings.Contains(d.stickyComment(7, "plan"), "the end of the freeze on Mon 3 Jan 00:00 UTC (sale)"); got != want {
				t.Errorf("day %d: the comment mentions the freeze: %v, want the opposite", day+1, got)
			}
			advance(24 * time.Hour)
		}
		if plans := d.takePlanned(); plans != "one.example.com" || g.edits.Load() != 2 {
			t.Errorf("got plans of %q and %d edits, want one plan and 2 edits", plans, g.edits.Load())
		}
	})
}

func TestAMergeGroupGetsTheStatusOfItsOwnPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		one := map[string]string{"one": clusterManifest("one.example.com")}
		d.push("a", nil)
		d.propose(7, "b", one)
		d.propose(8, "c", map[string]string{"copy": one["one"]})
		g := newFakeGitHub(d)
		s := d.startService(t, g.connect(t))
		advance(5 * time.Minute)
		wantContains(t, "the second pull request alone", d.status("c", rollUpContext), "success: ")

		d.enqueue("main", 8, "e", map[string]string{"one": one["one"], "copy": one["one"]})
		d.enqueue("main-old", 7, "1", one)
		d.enqueue("main", 6, "2", one)
		s.HandleWebhook(host.WebhookEvent{Ref: d.enqueue("main", 7, "d", one)})
		advance(time.Second)
		wantContains(t, "the first group", d.status("d", rollUpContext), "success: one.example.com: ")
		wantContains(t, "both together", d.status("e", rollUpContext), "failure: ")
		if got := d.status("1", rollUpContext) + d.status("2", rollUpContext); got != "" {
			t.Errorf("a group of another branch, or of a closed pull request, got %q", got)
		}

		advance(time.Minute)
		d.takePlanned()
		g.counted.Store(0)
		advance(30 * time.Minute)
		if plans := d.takePlanned(); plans != "" || g.counted.Load() > 0 || g.edits.Load() > 0 {
			t.Errorf("an idle merge queue caused plans of %q, %d requests and %d edits; want none", plans, g.counted.Load(), g.edits.Load())
		}

		d.push("d", one)
		advance(time.Minute)
		wantContains(t, "after its merge", d.status("d", rollUpContext), "success: one.example.com: ")
	})
}

func TestAQueuedForkIsPlannedOnlyInASandbox(t *testing.T) {
	for want, noSandbox := range map[string]error{"success: ": nil, "pending: ": os.ErrPermission} {
		synctest.Test(t, func(t *testing.T) {
			d := newFakeEnv(t)
			one := map[string]string{"one": clusterManifest("one.example.com")}
			d.push("a", nil)
			d.propose(7, "b", one, func(pr *host.PullRequest) { pr.Fork = true })
			d.propose(8, "c", nil)
			d.enqueue("main", 7, "d", one)
			d.enqueue("main", 8, "e", one)
			d.startService(t, newFakeGitHub(d).connect(t), func(cfg *Config) { cfg.NoSandbox = noSandbox })
			advance(time.Second)
			wantContains(t, "the fork's group", d.status("d", rollUpContext), want)
			wantContains(t, "the group behind it", d.status("e", rollUpContext), want)
		})
	}
}

// built returns the result with its status, as a reconcile does.
func built(r reconcile.Result) reconcile.Result {
	r.Status = status.Build(r.StatusInput())
	return r
}
