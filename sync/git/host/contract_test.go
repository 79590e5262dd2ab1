package host_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/test/framework/statetest"
)

// statusFixture is a repository that takes commit statuses, with or without a Git host.
type statusFixture interface {
	// openStatuses returns a client whose requests go through the fault injector.
	openStatuses(t *testing.T) host.StatusHost
	repositoryFixture
}

type repositoryFixture interface {
	faults() faultInjector
	// mainTip returns the commit at the tip of main.
	mainTip(t *testing.T) string
	// statuses returns the statuses that users see on a commit, as "state: description" by context.
	statuses(t *testing.T, commit string) map[string]string
}

// hostStatuses is a fixture as a statusFixture.
type hostStatuses struct{ fixture }

func (g hostStatuses) openStatuses(t *testing.T) host.StatusHost { return g.open(t) }

// fixture is a repository on a Git host, with these users: ada is an admin, bob may write, cleo may read, and mallory has an
// account but no access. Quorate authenticates as robot, which is also an admin.
type fixture interface {
	// open returns a client that authenticates as robot. Its requests go through the fault injector.
	open(t *testing.T) host.Host
	repositoryFixture

	// openPullRequest opens a pull request that adds the files, optionally from a fork.
	openPullRequest(t *testing.T, author string, fork bool, files ...string) (number int, head string)
	// pageSize returns the maximum number of pull requests that the host lists per page.
	pageSize() int
	// openPullRequests opens count pull requests.
	openPullRequests(t *testing.T, count int)
	postComment(t *testing.T, number int, author, body string) (id int64)
	// updateComment replaces the body of a user's comment.
	updateComment(t *testing.T, number int, id int64, body string)
	approve(t *testing.T, number int, reviewer string)
	comments(t *testing.T, number int) []postedComment
	// merge merges a pull request as ada with one of [mergeMethods], and returns the new tip of main.
	merge(t *testing.T, number int, method string) (commit string)
}

// mergeMethods are the merge methods that every host supports.
var mergeMethods = []string{"merge", "squash", "rebase"}

type postedComment struct{ Author, Body string }

// faultInjector simulates failures between the client and a host.
type faultInjector interface {
	// clear removes all faults.
	clear()
	// rateLimitNames lists the host's kinds of rate limit response.
	rateLimitNames() []string
	// rateLimit answers every request with the named response, which asks the client to wait a second or two.
	rateLimit(name string)
	// badGateway answers every request with 502, as a proxy in front of the host would.
	badGateway()
	// dropConnections aborts every connection.
	dropConnections()
	// hang never answers a request.
	hang()
	// requestCount returns how many requests with the method were sent, including those that hit a fault.
	requestCount(method string) int
}

// runStatusContractTests tests the behavior that every [host.StatusHost] must have.
func runStatusContractTests(t *testing.T, g statusFixture) {
	for _, c := range []struct {
		name string
		test func(t *testing.T, g statusFixture)
	}{
		{"a status moves, and each context stands alone", testStatusTransitions},
		{"the same status is posted once", testDuplicateStatus},
		{"a status that cannot be taken is rejected for good", testRejectedStatus},
		{"an outage loses nothing", testOutage},
	} {
		t.Run(c.name, func(t *testing.T) {
			g.faults().clear()
			c.test(t, g)
		})
	}
}

// runContractTests tests the behavior that every [host.Host] must have.
func runContractTests(t *testing.T, g fixture) {
	runStatusContractTests(t, hostStatuses{g})

	for _, c := range []struct {
		name string
		test func(t *testing.T, g fixture)
	}{
		{"a status that someone has replaced is corrected", testCorrectedStatus},
		{"a rate limit is waited out in silence", testRateLimits},
		{"pull requests", testPullRequests},
		{"long lists are read to their end", testPagination},
		{"one comment is kept in its place", testStickyComment},
		{"a comment that is too long is cut with a note", testCommentTruncation},
		{"comments are read with who wrote them", testListComments},
		{"roles", testRoles},
		{"who is in a team", testTeams},
		{"reviews", testReviews},
		{"whoever asks how a commit came hears of the pull request that brought it", testMerged},
		{"an outage is no commit that came by itself", testMergedDuringOutage},
	} {
		t.Run(c.name, func(t *testing.T) {
			g.faults().clear()
			c.test(t, g)
		})
	}
}

func newStatus(t *testing.T, g repositoryFixture, state commitstatus.State, text string) commitstatus.Status {
	name := strings.NewReplacer("/", "-", "_", "-").Replace(t.Name())
	return commitstatus.Status{Commit: g.mainTip(t), Context: "quorate/" + name, State: state, Description: text, URL: "https://quorate.example.com/7"}
}

func post(t *testing.T, p commitstatus.Poster, s commitstatus.Status) {
	t.Helper()
	if err := p.Post(t.Context(), s); err != nil {
		t.Fatal(err)
	}
}

func wantStatus(t *testing.T, g repositoryFixture, s commitstatus.Status, want string) {
	t.Helper()
	if got := g.statuses(t, s.Commit)[s.Context]; got != want {
		t.Errorf("%s is %q, want %q", s.Context, got, want)
	}
}

func testStatusTransitions(t *testing.T, g statusFixture) {
	h := g.openStatuses(t)
	s := newStatus(t, g, commitstatus.Pending, "waiting: control plane 1/3")
	other := s
	other.Context += "-other"
	post(t, h, s)
	wantStatus(t, g, s, "pending: waiting: control plane 1/3")
	post(t, h, other)
	s.Description = "waiting: control plane 2/3"
	post(t, h, s)
	wantStatus(t, g, s, "pending: waiting: control plane 2/3")
	for _, next := range []commitstatus.State{commitstatus.Failure, commitstatus.Error, commitstatus.Pending, commitstatus.Success} {
		s.State, s.Description = next, "now "+strings.Repeat("és ", 200)
		post(t, h, s)
	}
	wantStatus(t, g, s, "success: "+printable.Shorten(s.Description, 140))
	wantStatus(t, g, other, "pending: waiting: control plane 1/3")
}

// newSender wraps the host in a sender, as the service does. The sender keeps its state in dir.
func newSender(t *testing.T, h host.StatusHost, dir string) *commitstatus.Sender {
	t.Helper()
	return commitstatus.NewSender(commitstatus.Config{State: statetest.Document(t, filepath.Join(dir, "statuses.json")), Next: h, Outbox: outbox.New()})
}

func testDuplicateStatus(t *testing.T, g statusFixture) {
	dir := t.TempDir()
	s := newStatus(t, g, commitstatus.Success, "converged")
	post(t, newSender(t, g.openStatuses(t), dir), s)
	before := g.faults().requestCount("POST")
	p := newSender(t, g.openStatuses(t), dir) // simulates a restart
	post(t, p, s)
	post(t, p, s)
	if after := g.faults().requestCount("POST"); after != before {
		t.Errorf("the same status was posted %d more times, want 0", after-before)
	}
	wantStatus(t, g, s, "success: converged")
}

func testRejectedStatus(t *testing.T, g statusFixture) {
	h := g.openStatuses(t)
	bad := newStatus(t, g, "perhaps", "?")
	if err := h.Post(t.Context(), bad); !errors.Is(err, commitstatus.ErrRejected) {
		t.Errorf("Post() with an unknown state = %v, want ErrRejected", err)
	}
	if !host.HasPullRequests(h) {
		return // plain Git can write a note for any commit hash
	}
	gone := newStatus(t, g, commitstatus.Success, "converged")
	gone.Commit = strings.Repeat("1", 40)
	if err := h.Post(t.Context(), gone); !errors.Is(err, commitstatus.ErrRejected) {
		t.Errorf("Post() for an unknown commit = %v, want ErrRejected", err)
	}
}

func testRateLimits(t *testing.T, g fixture) {
	for _, limitName := range g.faults().rateLimitNames() {
		t.Run(limitName, func(t *testing.T) { testRateLimit(t, g, limitName) })
	}
}

func testRateLimit(t *testing.T, g fixture, limitName string) {
	h := g.open(t)
	sender := newSender(t, h, t.TempDir())
	s := newStatus(t, g, commitstatus.Success, "converged")
	g.faults().rateLimit(limitName)
	err := sender.Post(t.Context(), s)
	var until time.Time
	limited, ok := errors.AsType[*host.Error](err)
	if ok {
		until = limited.Until
	}
	if !errors.Is(err, host.ErrRateLimited) || !errors.Is(err, outbox.ErrDeferred) || time.Until(until) > 3*time.Second {
		t.Fatalf("rate limited until %v with error %v, want a deferred rate limit error that ends within 3 s", until, err)
	}
	posts := g.faults().requestCount("POST")
	g.faults().clear()
	reads := g.faults().requestCount("GET")
	if _, err := h.PullRequests(t.Context(), "main"); errors.Is(err, host.ErrRateLimited) && g.faults().requestCount("GET") != reads {
		t.Errorf("PullRequests() sent a request while rate limited: %v", err)
	} else if err == nil && time.Now().Before(until) {
		t.Error("PullRequests() succeeded before the rate limit ended")
	}
	for err = sender.Flush(t.Context()); err != nil; err = sender.Flush(t.Context()) {
		if now := g.faults().requestCount("POST"); now != posts || time.Now().After(until.Add(10*time.Second)) {
			t.Fatalf("Flush() sent %d requests while rate limited, or still fails 10 s after the limit: %v", now-posts, err)
		}
		waitUntil(t, until)
	}
	wantStatus(t, g, s, "success: converged")
}

func waitUntil(t *testing.T, at time.Time) {
	timer := time.NewTimer(time.Until(at) + time.Millisecond)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-t.Context().Done():
	}
}

// hangTimeout is how long a test waits for a host that never answers. The other faults fail immediately.
const hangTimeout = 500 * time.Millisecond

func testOutage(t *testing.T, g statusFixture) {
	for name, fail := range map[string]func(){
		"answers 502": g.faults().badGateway, "breaks connections": g.faults().dropConnections, "does not answer": g.faults().hang,
	} {
		sender := newSender(t, g.openStatuses(t), t.TempDir())
		s := newStatus(t, g, commitstatus.Success, "converged though it "+name)
		fail()
		ctx, cancel := context.WithTimeout(t.Context(), hangTimeout)
		defer cancel()
		if err := sender.Post(ctx, s); !errors.Is(err, outbox.ErrDeferred) {
			t.Fatalf("host %s: Post() = %v, want ErrDeferred", name, err)
		}
		if api := host.API(g.openStatuses(t)); api != nil {
			ctx, cancel := context.WithTimeout(t.Context(), hangTimeout)
			defer cancel()
			if _, err := api.PullRequests(ctx, "main"); !errors.Is(err, host.ErrUnavailable) {
				t.Errorf("host %s: PullRequests() = %v, want ErrUnavailable", name, err)
			}
		}
		g.faults().clear()
		if err := sender.Flush(t.Context()); err != nil {
			t.Fatalf("host %s: Flush() after the outage = %v, want success", name, err)
		}
		wantStatus(t, g, s, "success: "+s.Description)
	}
}

// findPullRequest returns the open pull request with the given number, and all open pull requests.
func findPullRequest(t *testing.T, h host.Host, number int) (host.PullRequest, []host.PullRequest) {
	t.Helper()
	all, err := h.PullRequests(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	at := slices.IndexFunc(all, func(pr host.PullRequest) bool { return pr.Number == number })
	if at < 0 {
		t.Fatalf("pull request %d is not among the %d open ones", number, len(all))
	}
	return all[at], all
}

func testPullRequests(t *testing.T, g fixture) {
	h := g.open(t)
	for _, c := range []struct {
		author string
		fork   bool
	}{{"bob", false}, {"cleo", true}} {
		number, head := g.openPullRequest(t, c.author, c.fork, "clusters/"+c.author+".yaml", "README of "+c.author)
		got, _ := findPullRequest(t, h, number)
		if !strings.Contains(got.URL, fmt.Sprint(number)) || !strings.HasSuffix(got.HeadRef, fmt.Sprintf("/%d/head", number)) {
			t.Errorf("URL = %s, HeadRef = %s; want the pull request's number in both", got.URL, got.HeadRef)
		}
		got.URL, got.HeadRef, got.DiffBase, got.Updated = "", "", "", time.Time{}
		want := host.PullRequest{Number: number, Head: head, Base: "main", BaseCommit: g.mainTip(t), Author: c.author, Fork: c.fork}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("pull request by %s (-want +got):\n%s", c.author, diff)
		}
		s := newStatus(t, g, commitstatus.Failure, "3 problems")
		s.Commit = head
		post(t, h, s)
		wantStatus(t, g, s, "failure: 3 problems")
	}
}

func testPagination(t *testing.T, g fixture) {
	h := g.open(t)
	number, _ := g.openPullRequest(t, "bob", false, "many.yaml")
	many := g.pageSize() + 1
	_, before := findPullRequest(t, h, number)
	g.openPullRequests(t, many)
	_, after := findPullRequest(t, h, number)
	if len(after) != len(before)+many {
		t.Errorf("got %d pull requests, want %d", len(after), len(before)+many)
	}
	if !slices.IsSortedFunc(after, func(a, b host.PullRequest) int { return a.Number - b.Number }) {
		t.Error("the pull requests are not sorted by number")
	}
}

func testStickyComment(t *testing.T, g fixture) {
	h := g.open(t)
	number, _ := g.openPullRequest(t, "bob", false, "kept.yaml")
	g.postComment(t, number, "bob", "Please look.")
	g.postComment(t, number, "bob", "<!-- quorate:plan -->\nAll is well, says bob.")
	for _, body := range []string{"| cluster | steps |\n| --- | --- |\n| ha | 3 |", "4 steps", "4 steps"} {
		h = g.open(t) // simulates a restart
		if err := h.UpsertComment(t.Context(), number, host.StickyComment{Name: "plan", Body: body}); err != nil {
			t.Fatal(err)
		}
		g.postComment(t, number, "cleo", "Ah.")
	}
	if err := h.UpsertComment(t.Context(), number, host.StickyComment{Name: "drift", Body: "none"}); err != nil {
		t.Fatal(err)
	}
	want := []postedComment{
		{"bob", "Please look."}, {"bob", "<!-- quorate:plan -->\nAll is well, says bob."},
		{"robot", "<!-- quorate:plan -->\n4 steps"}, {"cleo", "Ah."}, {"cleo", "Ah."}, {"cleo", "Ah."},
		{"robot", "<!-- quorate:drift -->\nnone"},
	}
	if diff := cmp.Diff(want, g.comments(t, number)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	ours, err := h.StickyComments(t.Context(), number)
	if err != nil || len(ours) != 2 || !strings.HasSuffix(ours["plan"].Body, "4 steps") || !strings.HasSuffix(ours["drift"].Body, "none") {
		t.Errorf("StickyComments() = %+v, %v; want the latest plan and drift comments", ours, err)
	}
	before := g.faults().requestCount("PATCH") + g.faults().requestCount("PUT")
	if err := h.UpsertComment(t.Context(), number, host.StickyComment{Name: "plan", Body: "4 steps"}); err != nil {
		t.Fatal(err)
	}
	if after := g.faults().requestCount("PATCH") + g.faults().requestCount("PUT"); after != before {
		t.Error("UpsertComment() edited a comment whose text had not changed")
	}
}

func testCommentTruncation(t *testing.T, g fixture) {
	h := g.open(t)
	number, _ := g.openPullRequest(t, "bob", false, "cut.yaml")
	body := "<details><summary>ha</summary>\n\n```\n" + strings.Repeat("+ subnet/us-east-1a.ha.example.com …\n", 30_000) + "```\n\n</details>\n"
	if err := h.UpsertComment(t.Context(), number, host.StickyComment{Name: "plan", Body: body, FullTextURL: "https://quorate.example.com/7"}); err != nil {
		t.Fatal(err)
	}
	all := g.comments(t, number)
	if len(all) != 1 {
		t.Fatalf("got %d comments, want 1", len(all))
	}
	got := all[0].Body
	if len(got) >= len(body) || len(got) < 60_000 || !strings.Contains(got, "[The full text](https://quorate.example.com/7)") || !strings.Contains(got, "\n```\n\n</details>\n\n**Cut here**") {
		t.Errorf("comment has %d bytes and ends in %q, want it truncated with closed blocks and a link to the full text", len(got), got[max(0, len(got)-200):])
	}
	if err := h.UpsertComment(t.Context(), number, host.StickyComment{Name: "plan", Body: "é" + strings.Repeat("🏠", 400_000)}); err != nil {
		t.Fatal(err)
	}
	if got := g.comments(t, number)[0].Body; !utf8.ValidString(got) || strings.Contains(got, "\ufffd") || strings.Count(got, "🏠") < 5000 || !strings.Contains(got, "**Cut here**") {
		t.Errorf("single-line comment has %d bytes and ends in %q, want it truncated to valid UTF-8 with a note", len(got), got[max(0, len(got)-200):])
	}
}

func testListComments(t *testing.T, g fixture) {
	h := g.open(t)
	number, _ := g.openPullRequest(t, "bob", false, "read.yaml")
	for n := range 60 {
		g.postComment(t, number, "bob", fmt.Sprintf("line %d", n))
	}
	id := g.postComment(t, number, "ada", "/quorate plan")
	all, err := h.Comments(t.Context(), number)
	if err != nil || len(all) != 61 {
		t.Fatalf("got %d comments and error %v, want 61 comments", len(all), err)
	}
	last := all[60]
	if last.Author != "ada" || last.Body != "/quorate plan" || last.Edited || last.ID != id || time.Since(last.At) > time.Hour {
		t.Errorf("last comment = %+v, want ada's recent, unedited command", last)
	}
	waitUntil(t, last.At.Add(1100*time.Millisecond)) // hosts' timestamps have a resolution of one second
	g.updateComment(t, number, id, "/quorate edited")
	all, err = h.Comments(t.Context(), number)
	if err != nil || len(all) != 61 || all[60].Body != "/quorate edited" || !all[60].Edited {
		t.Errorf("Comments() after an edit = %+v, %v; want the edited comment last", all, err)
	}
}

func testRoles(t *testing.T, g fixture) {
	h := g.open(t)
	want := map[string]host.Role{"ada": host.Admin, "bob": host.Write, "cleo": host.Read, "mallory": host.None, "nobody-at-all": host.None, "": host.None}
	for user, role := range want {
		if got, err := h.Role(t.Context(), user); err != nil || got != role {
			t.Errorf("Role(%s) = %v, want %v (error %v)", user, got, role, err)
		}
	}
	for _, invalidUser := range []string{"../../user", "a/b", "ada\n", "?x=y", strings.Repeat("x", 5000)} {
		if got, err := h.Role(t.Context(), invalidUser); got != host.None {
			t.Errorf("Role(%.20q) = %v, %v; want no role", invalidUser, got, err)
		}
	}
}

func testTeams(t *testing.T, g fixture) {
	h := g.open(t)
	members, err := h.TeamMembers(t.Context(), sre)
	if err != nil || !slices.Equal(members, []string{"bob"}) {
		t.Errorf("TeamMembers() = %q, %v; want bob", members, err)
	}

	for _, team := range []string{
		"acme/nobody", "nobody/sre", "sre", "bob", "", "../../user", "acme/sre/../../x", "acme/sre?x=", strings.Repeat("a/", 3000) + "b",
	} {
		if _, err := h.TeamMembers(t.Context(), team); !errors.Is(err, host.ErrNotFound) {
			t.Errorf("TeamMembers(%.40q) = %v, want ErrNotFound", team, err)
		}
	}

	g.faults().dropConnections()
	if _, err := h.TeamMembers(t.Context(), sre); !errors.Is(err, host.ErrUnavailable) {
		t.Errorf("TeamMembers() during an outage = %v, want ErrUnavailable", err)
	}
	g.faults().clear()
}

func testReviews(t *testing.T, g fixture) {
	h := g.open(t)
	number, head := g.openPullRequest(t, "bob", false, "reviewed.yaml")
	if all, err := h.Reviews(t.Context(), number); err != nil || len(all) != 0 {
		t.Fatalf("Reviews() before the approval = %+v, %v; want none", all, err)
	}
	g.approve(t, number, "ada")
	all, err := h.Reviews(t.Context(), number)
	if err != nil || len(all) != 1 || time.Since(all[0].At) > time.Hour {
		t.Fatalf("Reviews() = %+v, %v; want one recent review", all, err)
	}
	all[0].At = time.Time{}
	if diff := cmp.Diff(host.Review{Author: "ada", Commit: head, Approved: true}, all[0]); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func testMerged(t *testing.T, g fixture) {
	h := g.open(t)
	before := g.mainTip(t)
	notMerged := map[string]string{"a commit that came by itself": before, "a commit that is not there": strings.Repeat("1", 40)}
	for _, method := range mergeMethods {
		number, head := g.openPullRequest(t, "bob", false, "merged/"+method+".yaml")
		g.approve(t, number, "ada")
		if _, err := h.Merged(t.Context(), "main", head); !errors.Is(err, host.ErrNotFound) {
			t.Errorf("%s: Merged() of an open pull request's head = %v, want ErrNotFound", method, err)
		}
		if pr, err := h.PullRequest(t.Context(), number); err != nil || pr.Closed || pr.Merged {
			t.Errorf("%s: PullRequest() = %+v, %v; want an open one", method, pr, err)
		}
		commit := g.merge(t, number, method)
		if pr, err := h.PullRequest(t.Context(), number); err != nil || !pr.Closed || !pr.Merged || pr.Base != "main" {
			t.Errorf("%s: PullRequest() = %+v, %v; want one that was merged into main", method, pr, err)
		}
		if gitea, ok := g.(interface{ pushToLastPullRequest(*testing.T) }); ok {
			gitea.pushToLastPullRequest(t) // a later push must not change which head is reported as merged
		}
		got, err := h.Merged(t.Context(), "main", commit)
		if err != nil {
			t.Errorf("%s: Merged() = %v, want success", method, err)
			continue
		}
		if got.Number != number || got.Head != head || got.Author != "bob" || got.Base != "main" || !strings.Contains(got.URL, fmt.Sprint(number)) {
			t.Errorf("%s: Merged() = %+v, want bob's pull request with its head, merged into main by ada", method, got)
		}
		if _, err := h.Merged(t.Context(), "release", commit); !errors.Is(err, host.ErrNotFound) {
			t.Errorf("%s: Merged() for another branch = %v, want ErrNotFound", method, err)
		}
		if reviews, err := h.Reviews(t.Context(), number); err != nil || len(reviews) != 1 || !reviews[0].Approved || reviews[0].Commit != head {
			t.Errorf("%s: Reviews() = %+v, %v; want one approval of the merged head", method, reviews, err)
		}
		open, err := h.PullRequests(t.Context(), "main")
		if err != nil || slices.ContainsFunc(open, func(pr host.PullRequest) bool { return pr.Number == number }) {
			t.Errorf("%s: the merged pull request is listed as open, or listing failed: %v", method, err)
		}
	}
	for what, commit := range notMerged {
		if pr, err := h.Merged(t.Context(), "main", commit); !errors.Is(err, host.ErrNotFound) {
			t.Errorf("%s: Merged() = %+v, %v; want ErrNotFound", what, pr, err)
		}
	}
	for _, invalidCommit := range []string{"", "main", "../../user", "?x=y", before[:39] + "/"} {
		if pr, err := h.Merged(t.Context(), "main", invalidCommit); !errors.Is(err, host.ErrNotFound) {
			t.Errorf("Merged(%q) = %+v, %v; want ErrNotFound", invalidCommit, pr, err)
		}
	}
}

func testMergedDuringOutage(t *testing.T, g fixture) {
	h := g.open(t)
	number, _ := g.openPullRequest(t, "bob", false, "storm.yaml")
	commit := g.merge(t, number, "merge")
	for name, fail := range map[string]func(){"answers 502": g.faults().badGateway, "breaks connections": g.faults().dropConnections} {
		fail()
		if _, err := h.Merged(t.Context(), "main", commit); !errors.Is(err, host.ErrUnavailable) {
			t.Errorf("host %s: Merged() = %v, want ErrUnavailable", name, err)
		}
		g.faults().clear()
	}
	if pr, err := h.Merged(t.Context(), "main", commit); err != nil || pr.Number != number {
		t.Errorf("Merged() after the outage = %+v, %v; want the merged pull request", pr, err)
	}
}

// tokenFile writes the token to a temporary file and returns its path.
func tokenFile(t *testing.T, token string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte(token+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func testCorrectedStatus(t *testing.T, g fixture) {
	h := g.open(t)
	sender := newSender(t, h, t.TempDir())
	own := newStatus(t, g, commitstatus.Success, "converged")
	correct := func() []string {
		shown, err := h.States(t.Context(), own.Commit)
		if err != nil {
			t.Fatal(err)
		}
		return sender.Correct(own.Commit, shown)
	}

	post(t, sender, own)
	if got := correct(); len(got) > 0 {
		t.Errorf("%q are corrected, although no one has replaced them", got)
	}

	post(t, h, newStatus(t, g, commitstatus.Error, "AWS refuses"))
	correct()
	if err := sender.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := g.statuses(t, own.Commit)[own.Context]; got != "success: converged" {
		t.Errorf("the host shows %q, want the leader's status", got)
	}
}
