package host_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
)

func TestGitLabContract(t *testing.T) {
	runContractTests(t, newFakeGitLab(t))
}

func TestGitLabLeavesNoPendingJobInAnOlderPipeline(t *testing.T) {
	g := newFakeGitLab(t)
	h := g.open(t)
	s := newStatus(t, g, commitstatus.Pending, "planning")
	s.Pipeline.Ref = "topic"
	post(t, h, s)
	s.Pipeline.Ref = "refs/merge-requests/1/head"
	s.Pipeline.ID = int64(g.startPipeline(forgeTip, s.Pipeline.Ref))
	s.State = commitstatus.Success
	post(t, h, s)
	for _, p := range g.pipelines {
		if got := p.jobs[s.Context].Status; got != "success" {
			t.Errorf("the job in the pipeline of %s is %q, want success", p.ref, got)
		}
	}
}

func TestGitLabReplacesANewPendingJobOnlyWithAResult(t *testing.T) {
	g := newFakeGitLab(t)
	g.jobAge = 0
	h := g.open(t)
	s := newStatus(t, g, commitstatus.Pending, "1/3")
	post(t, h, s)
	post(t, h, s)
	s.Description = "2/3"
	if err := h.Post(t.Context(), s); !errors.Is(err, commitstatus.ErrTooSoon) {
		t.Errorf("Post() of a new text right after the last = %v, want ErrTooSoon", err)
	}
	s.State = commitstatus.Success
	post(t, h, s)
	if got := g.posted[forgeTip]; len(got) != 2 {
		t.Errorf("posted = %v, want the first pending status and the result", got)
	}
}

func TestAServiceAccountWithThePlainNameOfAPersonDoesNotApprove(t *testing.T) {
	g := newFakeGitLab(t)
	g.serviceAccount = "bob"
	pull := &fakePull{number: 1, author: "cleo", head: forgeTip, opened: g.now()}
	pull.approvals = []approval{{reviewer: "ada", at: g.now()}, {reviewer: "bob", at: g.now()}}
	g.pulls = append(g.pulls, pull)

	got, err := host.Approvers(t.Context(), g.open(t), host.PullRequest{Number: 1, Author: "cleo", Head: forgeTip})
	if !slices.Equal(got, []string{"ada"}) || err != nil {
		t.Errorf("Approvers() = %v, %v; want only ada", got, err)
	}
}

func TestNoApprovalCountsWhileGitLabDoesNotSayWhoIsABot(t *testing.T) {
	api := cannedAPI{
		"/approvals": `{"approved_by": [{"user": {"id": 5, "username": "ada"}, "approved_at": "2026-03-01T11:00:00Z"}]}`,
		"/versions":  `[{"head_commit_sha": "TIP", "created_at": "2026-03-01T10:00:00Z"}]`,
	}
	if got, err := api.open(t, host.GitLab).Reviews(t.Context(), 7); !errors.Is(err, host.ErrUnavailable) {
		t.Errorf("Reviews() = %+v, %v; want ErrUnavailable", got, err)
	}
}

// fakeGitLab serves a forge through GitLab's API. Requests are validated against an OpenAPI description that was written from
// GitLab's documentation. Responses have the fields of the documentation's examples.
type fakeGitLab struct {
	*forgeFixture

	serviceAccount string // the name of a user that is a bot
	pipelines      []pipeline
	jobAge         time.Duration // how far the creation time of a new job is backdated
}

func newFakeGitLab(t *testing.T) *fakeGitLab {
	g := &fakeGitLab{forgeFixture: &forgeFixture{forge: newForge()}, jobAge: time.Hour}
	mux := http.NewServeMux()
	const mr = "/projects/{id}/merge_requests/{iid}"
	for pattern, serve := range map[string]http.HandlerFunc{
		"GET /user":                          g.getUser,
		"GET /users":                         g.listUsers,
		"GET /users/{user}":                  g.getUserByID,
		"POST /projects/{id}/statuses/{sha}": g.postStatus,
		"GET /projects/{id}/repository/commits/{sha}/statuses":       g.listStatuses,
		"GET /projects/{id}/repository/branches/{branch}":            g.getBranch,
		"GET /projects/{id}/repository/commits/{sha}/merge_requests": g.listMergeRequestsOfCommit,
		"GET /projects/{id}/merge_requests":                          g.listMergeRequests,
		"GET " + mr + "/versions":                                    g.listVersions,
		"GET " + mr + "/approvals":                                   g.getApprovals,
		"GET " + mr + "/notes":                                       g.listNotes,
		"POST " + mr + "/notes":                                      g.addNote,
		"PUT " + mr + "/notes/{note}":                                g.editNote,
		"DELETE " + mr + "/notes/{note}":                             g.deleteNote,
		"GET /projects/{id}/members/all/{user}":                      g.getProjectMember,
		"GET " + mr:                                                  g.getMergeRequest,
		"GET /groups/{group}/members":                                g.listGroupMembers,
	} {
		method, path, _ := strings.Cut(pattern, " ")
		mux.HandleFunc(method+" /api/v4"+path, func(w http.ResponseWriter, r *http.Request) {
			g.mu.Lock()
			defer g.mu.Unlock()
			iid := r.PathValue("iid")
			switch {
			case r.Header.Get("Authorization") != "Bearer robots-token":
				reply(w, http.StatusUnauthorized, map[string]string{"message": "401 Unauthorized"})
			case r.PathValue("id") != "" && r.PathValue("id") != "acme/infra/clusters":
				reply(w, http.StatusNotFound, map[string]string{"message": "404 Project Not Found"})
			case iid != "" && g.findPull(iid) == nil:
				reply(w, http.StatusNotFound, map[string]string{"message": "404 Not found"})
			default:
				serve(w, r)
			}
		})
	}
	g.proxy = newFaultProxy(t, host.GitLab, newOpenAPIValidator(t, "testdata/gitlab-openapi.yaml", "/api/v4", mux))
	return g
}

func (g *fakeGitLab) open(t *testing.T) host.Host {
	t.Helper()
	h, err := host.OpenAPI(host.Config{Repository: g.proxy.URL + "/acme/infra/clusters.git", Kind: host.GitLab, TokenFile: tokenFile(t, "robots-token")})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// renderUser returns a user as GitLab embeds it in other objects.
func (g *fakeGitLab) renderUser(name string) map[string]any {
	return map[string]any{"id": g.userID(name), "username": name, "name": name, "state": "active", "web_url": "https://gitlab.example.com/" + name}
}

func replyPage[T any](w http.ResponseWriter, r *http.Request, all []T, render func(T) map[string]any) {
	some, next := paginate(r, all)
	out := []any{}
	for _, one := range some {
		out = append(out, render(one))
	}
	if next != 0 {
		w.Header().Set("X-Next-Page", fmt.Sprint(next))
	}
	reply(w, http.StatusOK, out)
}

func (g *fakeGitLab) getUser(w http.ResponseWriter, _ *http.Request) {
	reply(w, http.StatusOK, g.renderUser("robot"))
}

func (g *fakeGitLab) listUsers(w http.ResponseWriter, r *http.Request) {
	var found []string
	if _, known := g.roles[r.URL.Query().Get("username")]; known {
		found = append(found, r.URL.Query().Get("username"))
	}
	replyPage(w, r, found, g.renderUser)
}

// getUserByID is the only call that says whether a user is a bot.
func (g *fakeGitLab) getUserByID(w http.ResponseWriter, r *http.Request) {
	for name := range g.roles {
		if strconv.Itoa(g.userID(name)) == r.PathValue("user") {
			user := g.renderUser(name)
			user["bot"] = name == g.serviceAccount
			reply(w, http.StatusOK, user)
			return
		}
	}
	reply(w, http.StatusNotFound, map[string]string{"message": "404 User Not Found"})
}

// job is a commit status in a pipeline. A pipeline's ID is its position in fakeGitLab.pipelines, starting at 1.
type job struct {
	Name        string    `json:"name"`
	Status      string    `json:"status"`
	Description string    `json:"description"`
	URL         string    `json:"target_url"`
	Ref         string    `json:"ref"`
	Pipeline    int       `json:"pipeline_id"`
	Created     time.Time `json:"created_at"`
}

type pipeline struct {
	sha, ref string
	jobs     map[string]job // the latest of each name
}

// startPipeline returns the ID of a new pipeline.
func (g *fakeGitLab) startPipeline(sha, ref string) int {
	g.pipelines = append(g.pipelines, pipeline{sha, ref, map[string]job{}})
	return len(g.pipelines)
}

// selectPipeline finds the newest pipeline that matches, or starts one.
func (g *fakeGitLab) selectPipeline(sha, ref string) int {
	for i, p := range slices.Backward(g.pipelines) {
		if p.sha == sha && (ref == "" || p.ref == ref) {
			return i + 1
		}
	}
	return g.startPipeline(sha, cmp.Or(ref, "main"))
}

// postStatus refuses a transition from pending to pending, as GitLab does. The job then keeps its old text.
func (g *fakeGitLab) postStatus(w http.ResponseWriter, r *http.Request) {
	var in struct {
		job
		State string
	}
	json.NewDecoder(r.Body).Decode(&in)
	sha := r.PathValue("sha")
	if !g.hasCommit(sha) {
		reply(w, http.StatusNotFound, map[string]string{"message": "404 Commit Not Found"})
		return
	}
	if in.Pipeline == 0 {
		in.Pipeline = g.selectPipeline(sha, in.Ref)
	}
	if in.Pipeline > len(g.pipelines) {
		reply(w, http.StatusNotFound, map[string]string{"message": "404 Pipeline for pipeline_id, sha and ref Not Found"})
		return
	}
	p := g.pipelines[in.Pipeline-1]
	if p.jobs[in.Name].Status == "pending" && in.State == "pending" {
		reply(w, http.StatusBadRequest, map[string]string{"message": "Cannot transition status via :enqueue from :pending"})
		return
	}
	in.Status = in.State
	in.Ref = p.ref
	in.Created = g.now().Add(-g.jobAge)
	p.jobs[in.Name] = in.job
	// The contract tests use Quorate's state names, so GitLab's "failed" becomes "failure".
	state := commitstatus.State(strings.Replace(in.State, "failed", "failure", 1))
	g.posted[sha] = append(g.posted[sha], commitstatus.Status{Context: in.Name, State: state, Description: in.Description})
	reply(w, http.StatusCreated, in.job)
}

func (g *fakeGitLab) listStatuses(w http.ResponseWriter, r *http.Request) {
	jobs := []job{}
	for _, p := range g.pipelines {
		for name, j := range p.jobs {
			isSelected := r.FormValue("name") == "" || r.FormValue("name") == name
			if isSelected && p.sha == r.PathValue("sha") {
				jobs = append(jobs, j)
			}
		}
	}
	reply(w, http.StatusOK, jobs)
}

func (g *fakeGitLab) getBranch(w http.ResponseWriter, r *http.Request) {
	if r.PathValue("branch") != "main" {
		reply(w, http.StatusNotFound, map[string]string{"message": "404 Branch Not Found"})
		return
	}
	reply(w, http.StatusOK, map[string]any{"name": "main", "commit": map[string]any{"id": forgeTip}})
}

func (g *fakeGitLab) renderMergeRequest(p *fakePull) map[string]any {
	source := 5
	if p.fork {
		source = 6
	}
	state, merger := "opened", any(nil)
	if p.merged != "" {
		state, merger = "merged", g.renderUser(p.mergedBy)
	}
	return map[string]any{
		"id": 1000 + p.number, "iid": p.number, "state": state, "merge_user": merger, "target_branch": "main", "source_branch": "topic", "sha": p.head,
		"author": g.renderUser(p.author), "source_project_id": source, "target_project_id": 5, "project_id": 5, "draft": false,
		"web_url": fmt.Sprintf("https://gitlab.example.com/acme/infra/clusters/-/merge_requests/%d", p.number), "changes_count": fmt.Sprint(len(p.files)),
	}
}

func (g *fakeGitLab) listMergeRequests(w http.ResponseWriter, r *http.Request) {
	replyPage(w, r, g.openPulls(), g.renderMergeRequest)
}

func (g *fakeGitLab) listMergeRequestsOfCommit(w http.ResponseWriter, r *http.Request) {
	if !g.hasCommit(r.PathValue("sha")) {
		reply(w, http.StatusNotFound, map[string]string{"message": "404 Commit Not Found"})
		return
	}
	replyPage(w, r, g.pullsWithCommit(r.PathValue("sha")), g.renderMergeRequest)
}

func (g *fakeGitLab) listVersions(w http.ResponseWriter, r *http.Request) {
	p := g.findPull(r.PathValue("iid"))
	replyPage(w, r, []*fakePull{p}, func(p *fakePull) map[string]any {
		return map[string]any{"id": 110, "head_commit_sha": p.head, "base_commit_sha": forgeTip, "created_at": p.opened, "state": "collected"}
	})
}

func (g *fakeGitLab) getApprovals(w http.ResponseWriter, r *http.Request) {
	given := []any{}
	for _, a := range g.findPull(r.PathValue("iid")).approvals {
		given = append(given, map[string]any{"user": g.renderUser(a.reviewer), "approved_at": a.at})
	}
	reply(w, http.StatusOK, map[string]any{"approved": len(given) > 0, "approved_by": given})
}

func (g *fakeGitLab) renderNote(c *comment) map[string]any {
	return map[string]any{
		"id": c.id, "body": c.body, "author": g.renderUser(c.author), "created_at": c.created, "updated_at": c.updated, "system": false, "internal": false,
	}
}

// listNotes appends a system note, like the one GitLab adds after each push.
func (g *fakeGitLab) listNotes(w http.ResponseWriter, r *http.Request) {
	p := g.findPull(r.PathValue("iid"))
	pushed := &comment{id: 999_999, author: p.author, body: "added 1 commit", created: p.opened, updated: p.opened}
	replyPage(w, r, append(slices.Clip(p.comments), pushed), func(c *comment) map[string]any {
		note := g.renderNote(c)
		note["system"] = c == pushed
		return note
	})
}

// readNoteBody returns the note text of a request. If the text exceeds GitLab's limit, it responds with an error.
func readNoteBody(w http.ResponseWriter, r *http.Request) (string, bool) {
	var in struct{ Body string }
	json.NewDecoder(r.Body).Decode(&in)
	if len([]rune(in.Body)) > 1_000_000 {
		reply(w, http.StatusBadRequest, map[string]any{"message": map[string]any{"note": []string{"is too long (maximum is 1000000 characters)"}}})
		return "", false
	}
	return in.Body, true
}

func (g *fakeGitLab) addNote(w http.ResponseWriter, r *http.Request) {
	if body, ok := readNoteBody(w, r); ok {
		reply(w, http.StatusCreated, g.renderNote(g.appendComment(g.findPull(r.PathValue("iid")), "robot", body)))
	}
}

func (g *fakeGitLab) editNote(w http.ResponseWriter, r *http.Request) {
	_, c := g.forge.findComment(r.PathValue("note"))
	if body, ok := readNoteBody(w, r); ok {
		c.body, c.updated = body, g.now()
		reply(w, http.StatusOK, g.renderNote(c))
	}
}

func (g *fakeGitLab) deleteNote(w http.ResponseWriter, r *http.Request) {
	p, c := g.forge.findComment(r.PathValue("note"))
	p.removeComment(c)
	w.WriteHeader(http.StatusNoContent)
}

func (g *fakeGitLab) getProjectMember(w http.ResponseWriter, r *http.Request) {
	levels := map[host.Role]int{host.Admin: 40, host.Write: 30, host.Read: 20}
	id, _ := strconv.Atoi(r.PathValue("user"))
	for name, role := range g.roles {
		if level := levels[role]; g.userID(name) == id && level > 0 {
			member := g.renderUser(name)
			member["access_level"] = level
			reply(w, http.StatusOK, member)
			return
		}
	}
	reply(w, http.StatusNotFound, map[string]string{"message": "404 Not found"})
}

func (g *fakeGitLab) getMergeRequest(w http.ResponseWriter, r *http.Request) {
	reply(w, http.StatusOK, g.renderMergeRequest(g.findPull(r.PathValue("iid"))))
}

func (g *fakeGitLab) listGroupMembers(w http.ResponseWriter, r *http.Request) {
	if r.PathValue("group") != sre {
		reply(w, http.StatusNotFound, map[string]string{"message": "404 Group Not Found"})
		return
	}
	reply(w, http.StatusOK, []any{g.renderUser("bob")})
}
