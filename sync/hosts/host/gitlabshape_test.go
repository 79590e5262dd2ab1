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

	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
)

func TestGitLabShapeKeepsTheContract(t *testing.T) {
	contract(t, newGitLabShape(t))
}

func TestGitLabStatusesJoinTheProjectsPipelineOnlyAsMergeChecks(t *testing.T) {
	for _, mergeCheck := range []bool{false, true} {
		g := newGitLabShape(t)
		g.startPipeline(forgeTip, "main")
		s := status(t, g, commitstatus.Failure, "drifted")
		s.MergeCheck = mergeCheck
		post(t, g.open(t), s)
		if _, joined := g.pipelines[0].jobs[s.Context]; joined != mergeCheck {
			t.Errorf("merge check: %v, joined the project's pipeline: %v", mergeCheck, joined)
		}
	}
}

func TestGitLabLeavesNoPendingJobInAnOlderPipeline(t *testing.T) {
	g := newGitLabShape(t)
	h := g.open(t)
	s := status(t, g, commitstatus.Pending, "planning")
	s.MergeCheck = true
	post(t, h, s)
	g.startPipeline(forgeTip, "refs/merge-requests/1/head")
	s.State = commitstatus.Success
	post(t, h, s)
	for _, p := range g.pipelines {
		if got := p.jobs[s.Context].Status; got != "success" {
			t.Errorf("the job in the pipeline of %s is %q", p.ref, got)
		}
	}
}

func TestGitLabReplacesANewPendingJobOnlyWithAResult(t *testing.T) {
	g := newGitLabShape(t)
	g.jobAge = 0
	h := g.open(t)
	s := status(t, g, commitstatus.Pending, "1/3")
	post(t, h, s)
	post(t, h, s)
	s.Description = "2/3"
	if err := h.Post(t.Context(), s); !errors.Is(err, commitstatus.ErrTooSoon) {
		t.Errorf("another text at once: %v", err)
	}
	s.State = commitstatus.Success
	post(t, h, s)
	if got := g.posted[forgeTip]; len(got) != 2 {
		t.Errorf("posted %v", got)
	}
}

// gitLabShape speaks of a forge as GitLab does. Requests are checked against a description written after
// GitLab's documentation; answers have the fields of the examples there.
type gitLabShape struct {
	*forgeGround

	pipelines []pipeline
	jobAge    time.Duration // that a job has as soon as it is created
}

func newGitLabShape(t *testing.T) *gitLabShape {
	g := &gitLabShape{forgeGround: &forgeGround{forge: newForge()}, jobAge: time.Hour}
	mux := http.NewServeMux()
	const mr = "/projects/{id}/merge_requests/{iid}"
	for pattern, serve := range map[string]http.HandlerFunc{
		"GET /user":                          g.user,
		"GET /users":                         g.users,
		"POST /projects/{id}/statuses/{sha}": g.postStatus,
		"GET /projects/{id}/repository/commits/{sha}/statuses":       g.listStatuses,
		"GET /projects/{id}/repository/branches/{branch}":            g.branch,
		"GET /projects/{id}/repository/commits/{sha}/merge_requests": g.requestsOf,
		"GET /projects/{id}/merge_requests":                          g.listRequests,
		"POST /projects/{id}/merge_requests":                         g.createRequest,
		"PUT " + mr:                                                  g.editRequest,
		"GET " + mr + "/versions":                                    g.versions,
		"GET " + mr + "/approvals":                                   g.approvals,
		"GET " + mr + "/notes":                                       g.listNotes,
		"POST " + mr + "/notes":                                      g.addNote,
		"PUT " + mr + "/notes/{note}":                                g.editNote,
		"DELETE " + mr + "/notes/{note}":                             g.deleteNote,
		"GET /projects/{id}/members/all/{user}":                      g.member,
		"GET /groups/{group}/members/all/{user}":                     g.groupMember,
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
			case iid != "" && g.proposal(iid) == nil:
				reply(w, http.StatusNotFound, map[string]string{"message": "404 Not found"})
			default:
				serve(w, r)
			}
		})
	}
	g.sky = newSky(t, host.GitLab, describe(t, "testdata/gitlab-openapi.yaml", "/api/v4", mux))
	return g
}

func (g *gitLabShape) open(t *testing.T) host.Host {
	t.Helper()
	h, err := host.Open(host.Config{Repository: g.sky.URL + "/acme/infra/clusters.git", Kind: host.GitLab, TokenFile: tokenFile(t, "robots-token")})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// person is how GitLab shows a user within other things.
func (g *gitLabShape) person(name string) map[string]any {
	return map[string]any{"id": g.userID(name), "username": name, "name": name, "state": "active", "web_url": "https://gitlab.example.com/" + name}
}

func replyPage[T any](w http.ResponseWriter, r *http.Request, all []T, render func(T) map[string]any) {
	some, next := page(r, all)
	out := []any{}
	for _, one := range some {
		out = append(out, render(one))
	}
	if next != 0 {
		w.Header().Set("X-Next-Page", fmt.Sprint(next))
	}
	reply(w, http.StatusOK, out)
}

func (g *gitLabShape) user(w http.ResponseWriter, _ *http.Request) {
	reply(w, http.StatusOK, g.person("robot"))
}

func (g *gitLabShape) users(w http.ResponseWriter, r *http.Request) {
	var found []string
	if _, known := g.roles[r.URL.Query().Get("username")]; known {
		found = append(found, r.URL.Query().Get("username"))
	}
	replyPage(w, r, found, g.person)
}

// job is a commit status in a pipeline. A pipeline's ID is its position in gitLabShape.pipelines, from 1.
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
func (g *gitLabShape) startPipeline(sha, ref string) int {
	g.pipelines = append(g.pipelines, pipeline{sha, ref, map[string]job{}})
	return len(g.pipelines)
}

// selectPipeline finds the newest pipeline that matches, or starts one.
func (g *gitLabShape) selectPipeline(sha, ref string) int {
	for i, p := range slices.Backward(g.pipelines) {
		if p.sha == sha && (ref == "" || p.ref == ref) {
			return i + 1
		}
	}
	return g.startPipeline(sha, cmp.Or(ref, "main"))
}

// postStatus refuses to make a pending job pending, and then keeps its text.
func (g *gitLabShape) postStatus(w http.ResponseWriter, r *http.Request) {
	var in struct {
		job
		State string
	}
	json.NewDecoder(r.Body).Decode(&in)
	sha := r.PathValue("sha")
	if !g.knows(sha) {
		reply(w, http.StatusNotFound, map[string]string{"message": "404 Commit Not Found"})
		return
	}
	if in.Pipeline == 0 {
		in.Pipeline = g.selectPipeline(sha, in.Ref)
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
	// The contract has our words, in which failed is failure.
	state := commitstatus.State(strings.Replace(in.State, "failed", "failure", 1))
	g.posted[sha] = append(g.posted[sha], commitstatus.Status{Context: in.Name, State: state, Description: in.Description})
	reply(w, http.StatusCreated, in.job)
}

func (g *gitLabShape) listStatuses(w http.ResponseWriter, r *http.Request) {
	jobs := []job{}
	for _, p := range g.pipelines {
		if j, found := p.jobs[r.FormValue("name")]; found && p.sha == r.PathValue("sha") {
			jobs = append(jobs, j)
		}
	}
	reply(w, http.StatusOK, jobs)
}

func (g *gitLabShape) branch(w http.ResponseWriter, r *http.Request) {
	if r.PathValue("branch") != "main" {
		reply(w, http.StatusNotFound, map[string]string{"message": "404 Branch Not Found"})
		return
	}
	reply(w, http.StatusOK, map[string]any{"name": "main", "commit": map[string]any{"id": forgeTip}})
}

func (g *gitLabShape) render(p *proposal) map[string]any {
	source := 5
	if p.fork {
		source = 6
	}
	state, merger := "opened", any(nil)
	if p.closed {
		state = "closed"
	}
	if p.merged != "" {
		state, merger = "merged", g.person(p.mergedBy)
	}
	return map[string]any{
		"id": 1000 + p.number, "iid": p.number, "state": state, "merge_user": merger, "target_branch": "main", "source_branch": "topic", "sha": p.head,
		"title": p.title, "description": p.body,
		"author": g.person(p.author), "source_project_id": source, "target_project_id": 5, "project_id": 5, "draft": false,
		"web_url": fmt.Sprintf("https://gitlab.example.com/acme/infra/clusters/-/merge_requests/%d", p.number), "changes_count": fmt.Sprint(len(p.files)),
	}
}

func (g *gitLabShape) listRequests(w http.ResponseWriter, r *http.Request) {
	replyPage(w, r, g.listed(r.FormValue("state"), r.FormValue("source_branch")), g.render)
}

func (g *gitLabShape) createRequest(w http.ResponseWriter, r *http.Request) {
	var in map[string]string
	json.NewDecoder(r.Body).Decode(&in)
	reply(w, http.StatusCreated, g.render(g.create(in["source_branch"], in["title"], in["description"])))
}

func (g *gitLabShape) editRequest(w http.ResponseWriter, r *http.Request) {
	var in map[string]string
	json.NewDecoder(r.Body).Decode(&in)
	p := g.proposal(r.PathValue("iid"))
	p.title, p.body, p.closed = in["title"], in["description"], p.closed || in["state_event"] == "close"
	reply(w, http.StatusOK, g.render(p))
}

func (g *gitLabShape) requestsOf(w http.ResponseWriter, r *http.Request) {
	if !g.knows(r.PathValue("sha")) {
		reply(w, http.StatusNotFound, map[string]string{"message": "404 Commit Not Found"})
		return
	}
	replyPage(w, r, g.with(r.PathValue("sha")), g.render)
}

func (g *gitLabShape) versions(w http.ResponseWriter, r *http.Request) {
	p := g.proposal(r.PathValue("iid"))
	replyPage(w, r, []*proposal{p}, func(p *proposal) map[string]any {
		return map[string]any{"id": 110, "head_commit_sha": p.head, "base_commit_sha": forgeTip, "created_at": p.opened, "state": "collected"}
	})
}

func (g *gitLabShape) approvals(w http.ResponseWriter, r *http.Request) {
	given := []any{}
	for _, a := range g.proposal(r.PathValue("iid")).approvals {
		given = append(given, map[string]any{"user": g.person(a.reviewer), "approved_at": a.at})
	}
	reply(w, http.StatusOK, map[string]any{"approved": len(given) > 0, "approved_by": given})
}

func (g *gitLabShape) note(c *comment) map[string]any {
	return map[string]any{
		"id": c.id, "body": c.body, "author": g.person(c.author), "created_at": c.made, "updated_at": c.changed, "system": false, "internal": false,
	}
}

// listNotes has a note of GitLab's own at its end, as after each push.
func (g *gitLabShape) listNotes(w http.ResponseWriter, r *http.Request) {
	p := g.proposal(r.PathValue("iid"))
	pushed := &comment{id: 999_999, author: p.author, body: "added 1 commit", made: p.opened, changed: p.opened}
	replyPage(w, r, append(slices.Clip(p.comments), pushed), func(c *comment) map[string]any {
		note := g.note(c)
		note["system"] = c == pushed
		return note
	})
}

// noteBody is the text of a note, unless it is longer than GitLab takes.
func noteBody(w http.ResponseWriter, r *http.Request) (string, bool) {
	var in struct{ Body string }
	json.NewDecoder(r.Body).Decode(&in)
	if len([]rune(in.Body)) > 1_000_000 {
		reply(w, http.StatusBadRequest, map[string]any{"message": map[string]any{"note": []string{"is too long (maximum is 1000000 characters)"}}})
		return "", false
	}
	return in.Body, true
}

func (g *gitLabShape) addNote(w http.ResponseWriter, r *http.Request) {
	if body, ok := noteBody(w, r); ok {
		reply(w, http.StatusCreated, g.note(g.remark(g.proposal(r.PathValue("iid")), "robot", body)))
	}
}

func (g *gitLabShape) editNote(w http.ResponseWriter, r *http.Request) {
	_, c := g.forge.comment(r.PathValue("note"))
	if body, ok := noteBody(w, r); ok {
		c.body, c.changed = body, g.now()
		reply(w, http.StatusOK, g.note(c))
	}
}

func (g *gitLabShape) deleteNote(w http.ResponseWriter, r *http.Request) {
	p, c := g.forge.comment(r.PathValue("note"))
	p.drop(c)
	w.WriteHeader(http.StatusNoContent)
}

func (g *gitLabShape) member(w http.ResponseWriter, r *http.Request) {
	levels := map[host.Role]int{host.Admin: 40, host.Write: 30, host.Read: 20}
	id, _ := strconv.Atoi(r.PathValue("user"))
	for name, role := range g.roles {
		if level := levels[role]; g.userID(name) == id && level > 0 {
			member := g.person(name)
			member["access_level"] = level
			reply(w, http.StatusOK, member)
			return
		}
	}
	reply(w, http.StatusNotFound, map[string]string{"message": "404 Not found"})
}

func (g *gitLabShape) groupMember(w http.ResponseWriter, r *http.Request) {
	if r.PathValue("group") != sre || r.PathValue("user") != strconv.Itoa(g.userID("bob")) {
		reply(w, http.StatusNotFound, map[string]string{"message": "404 Not found"})
		return
	}
	member := g.person("bob")
	member["access_level"] = 30
	reply(w, http.StatusOK, member)
}
