package host_test

import (
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
)

func TestGitHubContract(t *testing.T) {
	runContractTests(t, newFakeGitHub(t))
}

// fakeGitHub serves a forge through GitHub's API. Requests and responses are validated against GitHub's OpenAPI description.
// Responses are the description's examples, filled in with the forge's data.
type fakeGitHub struct {
	*forgeFixture

	api           *openAPIValidator
	logins        map[string]string // by token
	appKey        *rsa.PublicKey
	clockLag      time.Duration        // how far GitHub's clock is behind the client's
	tokenLifetime time.Duration        // of installation tokens; an hour if zero
	tokenExpiry   map[string]time.Time // by installation token
}

func newFakeGitHub(t *testing.T) *fakeGitHub {
	g := &fakeGitHub{forgeFixture: &forgeFixture{forge: newForge()}, logins: map[string]string{"robots-token": "robot"}, tokenExpiry: map[string]time.Time{}}
	mux := http.NewServeMux()
	for pattern, serve := range map[string]func(http.ResponseWriter, *http.Request, string){
		"GET /user": g.getUser,
		"POST /repos/acme/clusters/statuses/{sha}":                 g.postStatus,
		"GET /repos/acme/clusters/pulls":                           g.listPulls,
		"GET /repos/acme/clusters/pulls/{n}":                       g.getPull,
		"GET /repos/acme/clusters/commits/{sha}/pulls":             g.listPullsOfCommit,
		"GET /repos/acme/clusters/branches/{branch}":               g.getBranch,
		"GET /repos/acme/clusters/pulls/{n}/reviews":               g.listReviews,
		"GET /repos/acme/clusters/issues/{n}/comments":             g.listComments,
		"POST /repos/acme/clusters/issues/{n}/comments":            g.addComment,
		"PATCH /repos/acme/clusters/issues/comments/{id}":          g.editComment,
		"DELETE /repos/acme/clusters/issues/comments/{id}":         g.deleteComment,
		"GET /repos/acme/clusters/collaborators/{user}/permission": g.getPermission,
	} {
		method, path, _ := strings.Cut(pattern, " ")
		mux.HandleFunc(method+" /api/v3"+path, func(w http.ResponseWriter, r *http.Request) {
			g.mu.Lock()
			defer g.mu.Unlock()
			login, known := g.logins[strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")]
			if !known || r.Header.Get("User-Agent") == "" {
				reply(w, http.StatusUnauthorized, map[string]string{"message": "Bad credentials"})
				return
			}
			serve(w, r, login)
		})
	}
	mux.HandleFunc("POST /api/v3/app/installations/{id}/access_tokens", g.installationToken)
	mux.HandleFunc("GET /api/v3/app", g.getApp)
	g.api = newOpenAPIValidator(t, "testdata/github-openapi.json", "/api/v3", mux)

	// The reduced description lacks these operations.
	root := http.NewServeMux()
	root.HandleFunc("GET /api/v3/orgs/{org}/teams/{slug}/members", g.listTeamMembers)
	root.HandleFunc("GET /api/v3/repos/acme/clusters/commits/{sha}/status", g.getCombinedStatus)
	root.Handle("/", g.api)

	g.proxy = newFaultProxy(t, host.GitHub, root)
	return g
}

func (g *fakeGitHub) open(t *testing.T) host.Host {
	t.Helper()
	h, err := host.OpenAPI(host.Config{Repository: g.proxy.URL + "/acme/clusters.git", Kind: host.GitHub, TokenFile: tokenFile(t, "robots-token")})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func notFound(w http.ResponseWriter) {
	reply(w, http.StatusNotFound, map[string]string{"message": "Not Found"})
}

func (g *fakeGitHub) getUser(w http.ResponseWriter, _ *http.Request, login string) {
	if strings.HasSuffix(login, "[bot]") {
		reply(w, http.StatusForbidden, map[string]string{"message": "Resource not accessible by integration"})
		return
	}
	reply(w, http.StatusOK, g.api.exampleWith("private-user-response-with-public-profile-information", map[string]any{"login": login, "user_view_type": "public"}))
}

func (g *fakeGitHub) postStatus(w http.ResponseWriter, r *http.Request, _ string) {
	var in struct {
		State, Context, Description string
		URL                         string `json:"target_url"`
	}
	json.NewDecoder(r.Body).Decode(&in)
	sha := r.PathValue("sha")
	switch {
	case !g.hasCommit(sha):
		reply(w, http.StatusUnprocessableEntity, map[string]string{"message": "No commit found for SHA: " + sha})
		return
	case len([]rune(in.Description)) > 140:
		reply(w, http.StatusUnprocessableEntity, map[string]string{"message": "Validation Failed"})
		return
	}
	g.posted[sha] = append(g.posted[sha], commitstatus.Status{Context: in.Context, State: commitstatus.State(in.State), Description: in.Description})
	reply(w, http.StatusCreated, g.api.exampleWith("status", map[string]any{"state": in.State, "context": in.Context, "description": in.Description, "target_url": in.URL}))
}

// getCombinedStatus lists the latest status of each context.
func (g *fakeGitHub) getCombinedStatus(w http.ResponseWriter, r *http.Request) {
	g.mu.Lock()
	defer g.mu.Unlock()

	latest := map[string]any{}
	for i, s := range g.posted[r.PathValue("sha")] {
		latest[s.Context] = map[string]any{"id": i + 1, "context": s.Context, "state": s.State}
	}
	reply(w, http.StatusOK, map[string]any{"statuses": slices.Collect(maps.Values(latest))})
}

func (g *fakeGitHub) listPulls(w http.ResponseWriter, r *http.Request, _ string) {
	g.replyPulls(w, r, g.openPulls())
}

func (g *fakeGitHub) replyPulls(w http.ResponseWriter, r *http.Request, pulls []*fakePull) {
	some, next := paginate(r, pulls)
	all := []any{}
	for _, p := range some {
		all = append(all, g.renderPull("pull-request-simple-items", p))
	}
	setNextLink(w, r, next)
	reply(w, http.StatusOK, all)
}

// renderPull returns the named example, filled in with the data of a pull request.
func (g *fakeGitHub) renderPull(example string, p *fakePull) map[string]any {
	source := map[string]any{"id": 1296269}
	if p.fork {
		source["id"] = 1296270
	}
	fields := map[string]any{
		"number": p.number, "user": map[string]any{"login": p.author}, "draft": false, "state": "open", "merged_at": nil,
		"requested_teams": []any{}, // the teams in GitHub's example do not match its own schema
		"html_url":        fmt.Sprintf("https://github.com/acme/clusters/pull/%d", p.number),
	}
	if p.merged != "" {
		fields["state"], fields["merged_at"] = "closed", g.now()
	}
	if example == "pull-request" { // only the response for a single pull request says who merged it
		fields["merged"], fields["merged_by"] = p.merged != "", nil
		if p.merged != "" {
			fields["merged_by"] = map[string]any{"login": p.mergedBy}
		}
	}
	pull := g.api.exampleWith(example, fields)
	g.setBranch(pull, "head", p.head, "new-topic", source)
	g.setBranch(pull, "base", forgeTip, "main", map[string]any{"id": 1296269})
	return pull
}

func (g *fakeGitHub) getPull(w http.ResponseWriter, r *http.Request, _ string) {
	p := g.findPull(r.PathValue("n"))
	if p == nil {
		notFound(w)
		return
	}
	reply(w, http.StatusOK, g.renderPull("pull-request", p))
}

func (g *fakeGitHub) listPullsOfCommit(w http.ResponseWriter, r *http.Request, _ string) {
	sha := r.PathValue("sha")
	if !g.hasCommit(sha) {
		reply(w, http.StatusUnprocessableEntity, map[string]string{"message": "No commit found for SHA: " + sha})
		return
	}
	g.replyPulls(w, r, g.pullsWithCommit(sha))
}

func (g *fakeGitHub) setBranch(pull map[string]any, side, sha, ref string, repo map[string]any) {
	branch := pull[side].(map[string]any)
	branch["sha"], branch["ref"] = sha, ref
	maps.Copy(branch["repo"].(map[string]any), repo)
}

func (g *fakeGitHub) getBranch(w http.ResponseWriter, r *http.Request, _ string) {
	if r.PathValue("branch") != "main" {
		notFound(w)
		return
	}
	reply(w, http.StatusOK, g.api.exampleWith("branch-get", map[string]any{"name": "main", "commit": map[string]any{"sha": forgeTip}}))
}

func (g *fakeGitHub) listReviews(w http.ResponseWriter, r *http.Request, _ string) {
	p := g.findPull(r.PathValue("n"))
	all := []any{}
	for _, a := range p.approvals {
		all = append(all, g.api.exampleWith("pull-request-review-items", map[string]any{
			"user": map[string]any{"login": a.reviewer}, "state": "APPROVED", "commit_id": a.head, "submitted_at": a.at,
		}), g.api.exampleWith("pull-request-review-items", map[string]any{
			"user": map[string]any{"login": a.reviewer}, "state": "COMMENTED", "commit_id": a.head, "submitted_at": a.at,
		}))
	}
	reply(w, http.StatusOK, all)
}

func (g *fakeGitHub) renderComment(c *comment) map[string]any {
	return g.api.exampleWith("issue-comment", map[string]any{
		"id": c.id, "body": c.body, "user": map[string]any{"login": c.author}, "created_at": c.created, "updated_at": c.updated,
	})
}

func (g *fakeGitHub) listComments(w http.ResponseWriter, r *http.Request, _ string) {
	p := g.findPull(r.PathValue("n"))
	since, _ := time.Parse(time.RFC3339, r.URL.Query().Get("since"))
	var recent []*comment
	for _, c := range p.comments {
		if !c.updated.Before(since) {
			recent = append(recent, c)
		}
	}
	some, next := paginate(r, recent)
	all := []any{}
	for _, c := range some {
		all = append(all, g.renderComment(c))
	}
	setNextLink(w, r, next)
	reply(w, http.StatusOK, all)
}

// readCommentBody returns the comment text of a request. If the text exceeds GitHub's limit, it responds with an error.
func (g *fakeGitHub) readCommentBody(w http.ResponseWriter, r *http.Request) (string, bool) {
	var in struct{ Body string }
	json.NewDecoder(r.Body).Decode(&in)
	if len([]rune(in.Body)) > 65536 {
		reply(w, http.StatusUnprocessableEntity, map[string]string{"message": "Body is too long (maximum is 65536 characters)"})
		return "", false
	}
	return in.Body, true
}

func (g *fakeGitHub) addComment(w http.ResponseWriter, r *http.Request, login string) {
	if body, ok := g.readCommentBody(w, r); ok {
		reply(w, http.StatusCreated, g.renderComment(g.appendComment(g.findPull(r.PathValue("n")), login, body)))
	}
}

func (g *fakeGitHub) editComment(w http.ResponseWriter, r *http.Request, _ string) {
	_, c := g.forge.findComment(r.PathValue("id"))
	if body, ok := g.readCommentBody(w, r); ok {
		c.body, c.updated = body, g.now()
		reply(w, http.StatusOK, g.renderComment(c))
	}
}

func (g *fakeGitHub) deleteComment(w http.ResponseWriter, r *http.Request, _ string) {
	p, c := g.forge.findComment(r.PathValue("id"))
	p.removeComment(c)
	w.WriteHeader(http.StatusNoContent)
}

func (g *fakeGitHub) getPermission(w http.ResponseWriter, r *http.Request, _ string) {
	role, known := g.roles[r.PathValue("user")]
	if !known {
		notFound(w)
		return
	}
	level := map[host.Role]string{host.Read: "read", host.Write: "write", host.Admin: "admin"}[role]
	reply(w, http.StatusOK, g.api.exampleWith("repository-collaborator-permission-response-if-user-has-admin-permissions", map[string]any{
		"permission": level, "role_name": level, "user": map[string]any{"login": r.PathValue("user"), "role_name": level},
	}))
}

// installationToken issues a token if the request has a valid JWT of the app.
func (g *fakeGitHub) installationToken(w http.ResponseWriter, r *http.Request) {
	var in struct{ Repositories []string }
	json.NewDecoder(r.Body).Decode(&in)
	if err := g.verifyJWT(r); err != nil || r.PathValue("id") != "4711" || !slices.Equal(in.Repositories, []string{"clusters"}) {
		reply(w, http.StatusUnauthorized, map[string]string{"message": fmt.Sprint(err)})
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	token := fmt.Sprintf("ghs_%d", len(g.logins))
	g.logins[token], g.tokenExpiry[token] = "quorate-app[bot]", time.Now().Add(cmp.Or(g.tokenLifetime, time.Hour))
	reply(w, http.StatusCreated, map[string]any{"token": token, "expires_at": g.tokenExpiry[token].UTC().Format(time.RFC3339)})
}

func (g *fakeGitHub) getApp(w http.ResponseWriter, r *http.Request) {
	if err := g.verifyJWT(r); err != nil {
		reply(w, http.StatusUnauthorized, map[string]string{"message": err.Error()})
		return
	}
	reply(w, http.StatusOK, g.api.exampleWith("integration", map[string]any{"slug": "quorate-app"}))
}

// verifyJWT checks an app's JWT as GitHub does. It must use RS256, be issued by app 42 and expire within ten minutes.
// https://docs.github.com/en/apps/creating-github-apps/authenticating-with-a-github-app/generating-a-json-web-token-jwt-for-a-github-app
func (g *fakeGitHub) verifyJWT(r *http.Request) error {
	parts := strings.Split(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), ".")
	if len(parts) != 3 || g.appKey == nil {
		return errors.New("a JSON web token could not be decoded")
	}
	var header struct{ Alg string }
	var claims struct {
		Iss      string
		Iat, Exp int64
	}
	var signature []byte
	for i, into := range []any{&header, &claims, &signature} {
		text, err := base64.RawURLEncoding.DecodeString(parts[i])
		if err != nil {
			return err
		}
		if i == 2 {
			signature = text
		} else if err := json.Unmarshal(text, into); err != nil {
			return err
		}
	}
	now := time.Now().Add(-g.clockLag).Unix()
	if header.Alg != "RS256" || claims.Iss != "42" || claims.Iat > now || claims.Exp < now || claims.Exp > now+600 {
		return fmt.Errorf("bad claims: %+v %+v", header, claims)
	}
	sum := sha256.Sum256([]byte(parts[0] + "." + parts[1]))
	return rsa.VerifyPKCS1v15(g.appKey, crypto.SHA256, sum[:], signature)
}

// rotateKey generates a new key for the app and writes it to file.
func (g *fakeGitHub) rotateKey(t *testing.T, file string) {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	block := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
	if err := os.WriteFile(file, block, 0o600); err != nil {
		t.Fatal(err)
	}
	g.appKey = &key.PublicKey
}

func TestGitHubAppToleratesClockSkew(t *testing.T) {
	for _, behind := range []time.Duration{55 * time.Second, 0, -5 * time.Minute} {
		g := newFakeGitHub(t)
		g.clockLag = behind
		file := filepath.Join(t.TempDir(), "app.pem")
		g.rotateKey(t, file)
		h, err := host.OpenAPI(host.Config{Repository: g.proxy.URL + "/acme/clusters", Kind: host.GitHub, App: host.App{ID: 42, Installation: 4711, KeyFile: file}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := h.PullRequests(t.Context(), "main"); err != nil {
			t.Errorf("GitHub's clock %v behind: PullRequests() = %v, want success", behind, err)
		}
	}
}

func TestGitHubAppCommentsAsItsBotUser(t *testing.T) {
	g := newFakeGitHub(t)
	file := filepath.Join(t.TempDir(), "app.pem")
	rotateKey := func() { g.rotateKey(t, file) }
	rotateKey()
	h, err := host.OpenAPI(host.Config{
		Repository: g.proxy.URL + "/acme/clusters", Kind: host.GitHub, App: host.App{ID: 42, Installation: 4711, KeyFile: file},
	})
	if err != nil {
		t.Fatal(err)
	}
	number, _ := g.openPullRequest(t, "bob", false, "a.yaml")
	for _, body := range []string{"3 steps", "4 steps"} {
		if err := h.UpsertComment(t.Context(), number, host.StickyComment{Name: "plan", Body: body}); err != nil {
			t.Fatal(err)
		}
	}
	if got := g.comments(t, number); len(got) != 1 || got[0] != (postedComment{"quorate-app[bot]", "<!-- quorate:plan -->\n4 steps"}) {
		t.Errorf("comments = %+v, want one updated comment by the app", got)
	}
	if len(g.logins) != 2 {
		t.Errorf("%d tokens were requested, want 1 because a token is valid for an hour", len(g.logins)-1)
	}
	rotateKey() // while the client is in use
	if err := h.UpsertComment(t.Context(), number, host.StickyComment{Name: "plan", Body: "5 steps"}); err != nil {
		t.Errorf("UpsertComment() after the key rotation = %v, want success", err)
	}
	g.appKey = nil
	rotateKey()
	g.appKey = nil
	if err := h.UpsertComment(t.Context(), number, host.StickyComment{Name: "plan", Body: "6 steps"}); !errors.Is(err, host.ErrRefused) {
		t.Errorf("UpsertComment() with a key that GitHub does not know = %v, want ErrRefused", err)
	}
}

func TestAWorkflowsTokenUpdatesItsOwnComment(t *testing.T) {
	t.Setenv("GITHUB_ACTIONS", "true")
	g := newFakeGitHub(t)
	g.logins["workflow"] = "github-actions[bot]"
	h, err := host.OpenAPI(host.Config{Repository: g.proxy.URL + "/acme/clusters", Kind: host.GitHub, TokenFile: tokenFile(t, "workflow")})
	if err != nil {
		t.Fatal(err)
	}
	number, _ := g.openPullRequest(t, "bob", false, "a.yaml")
	for _, body := range []string{"3 steps", "4 steps"} {
		if err := h.UpsertComment(t.Context(), number, host.StickyComment{Name: "plan", Body: body}); err != nil {
			t.Fatal(err)
		}
	}
	if got := g.comments(t, number); len(got) != 1 || got[0] != (postedComment{"github-actions[bot]", "<!-- quorate:plan -->\n4 steps"}) {
		t.Errorf("comments = %+v, want one updated comment by github-actions[bot]", got)
	}
}

func (g *fakeGitHub) listTeamMembers(w http.ResponseWriter, r *http.Request) {
	if r.PathValue("org")+"/"+r.PathValue("slug") != sre {
		notFound(w)
		return
	}
	reply(w, http.StatusOK, []map[string]any{{"login": "bob", "inherited": false}, {"login": "cleo", "inherited": true}})
}
