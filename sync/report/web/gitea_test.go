//go:build integration

package web

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/quorate/quorate/test/framework/browsertest"
	"github.com/quorate/quorate/test/framework/giteatest"
)

// Three users sign in with a browser through a real identity provider, which runs on a different site.
func TestGiteaSignsUsersIn(t *testing.T) {
	gitea := giteatest.Start(t)
	users := map[string]giteatest.User{}
	for name, group := range map[string]string{"ada": "ops", "lin": "staff", "eve": "sales"} {
		users[name] = gitea.CreateUser(t, name)
		users[name].Do(t, http.MethodPost, "/orgs", map[string]any{"username": group}, nil)
	}
	board, siteURL, checkedBy := boardWithAllStates(t), "", make(chan string, 1)
	startSiteWith(t, func(address string) Config {
		siteURL = strings.Replace(address, "127.0.0.1", "localhost", 1)
		var app struct {
			ID     string `json:"client_id"`
			Secret string `json:"client_secret"`
		}
		users["ada"].Do(t, http.MethodPost, "/user/applications/oauth2", map[string]any{"name": "Quorate", "redirect_uris": []string{siteURL + "/signin"}, "confidential_client": true}, &app)
		public, err := url.Parse(siteURL)
		must(t, err)
		return Config{Board: board, PublicURL: public, Check: func(_, by string) { checkedBy <- by }, SignIn: &SignIn{
			Issuer: gitea.URL, ClientID: app.ID, Secret: func() (string, error) { return app.Secret, nil }, Viewers: []string{"staff"}, Operators: []string{"ops"},
		}}
	})
	signIn := func(name, wantTitle string) *browsertest.Page {
		b := openPage(t)
		b.Visit(siteURL + "/clusters/" + ha)
		b.Type("#user_name", name)
		b.Type("#password", users[name].ResetPassword(t))
		b.Click("form:has(#password) button")
		b.Click("#authorize-app") // the OAuth consent page
		b.WaitUntil(fmt.Sprintf("location.origin === %q && document.readyState === 'complete' && document.title.includes(%q)", siteURL, wantTitle))
		if errs := b.Errors(gitea.URL); len(errs) > 0 && wantTitle == ha { // Gitea's scripts are missing in tests
			t.Errorf("%s: the console shows errors: %s", name, errs)
		}
		return b
	}
	fetchStatus := func(b *browsertest.Page, method, path string) any {
		return b.Eval(fmt.Sprintf("fetch(%q, {method: %q, redirect: 'manual'}).then(answer => answer.status)", path, method))
	}

	eve := signIn("eve", "You are not signed in")
	if text := fmt.Sprint(eve.Eval("document.body.innerText")); !strings.Contains(text, "eve@example.com is in none of the groups") || fetchStatus(eve, "GET", "/api/clusters") != 401.0 {
		t.Errorf("eve is in no allowed group, but was not denied access: %s", text)
	}
	lin := signIn("lin", ha)
	if text := fmt.Sprint(lin.Eval("document.body.innerText")); !strings.Contains(text, "lin@example.com") || strings.Contains(text, "Check now") || fetchStatus(lin, "POST", "/clusters/"+ha+"/check") != 403.0 {
		t.Errorf("lin does not have exactly the permissions of a viewer: %s", text)
	}
	ada := signIn("ada", ha)
	expectReload := func(action func()) {
		ada.Eval("window.before = true")
		action()
		ada.WaitUntil("!window.before && document.readyState === 'complete' && document.getElementById('news').textContent === 'Live'")
	}
	expectReload(func() { ada.Click("#now button") })
	if by := <-checkedBy; by != "ada@example.com" || len(ada.Errors(gitea.URL)) > 0 {
		t.Errorf("check requested by %s, console errors %s; want ada@example.com and no errors", by, ada.Errors(gitea.URL))
	}

	// Ada's page stays open while her session ends, as it does when the service restarts.
	expectReload(func() {
		fetchStatus(ada, "POST", "/signout")
		board.SetHead(headCommit, unitsFor(ha))
	})
	ada.Click("header button")
	ada.WaitUntil("document.title.includes('You are signed out') && document.readyState === 'complete'")
	if got := fetchStatus(ada, "GET", "/api/clusters"); got != 401.0 {
		t.Errorf("API status after sign-out = %v, want 401", got)
	}
}
