//go:build integration

package web

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/sim/browsertest"
	"github.com/quorate/quorate/sim/giteatest"
)

// TestGiteaSignsUsersIn has three of them click their way through a real identity provider, which is another site.
func TestGiteaSignsUsersIn(t *testing.T) {
	gitea := giteatest.Start(t)
	people := map[string]giteatest.Person{}
	for name, group := range map[string]string{"ada": "ops", "lin": "staff", "eve": "sales"} {
		people[name] = gitea.Person(t, name)
		people[name].Do(t, http.MethodPost, "/orgs", map[string]any{"username": group}, nil)
	}
	board, at, asked := busy(t), "", make(chan string, 1)
	siteAt(t, func(address string) Config {
		at = strings.Replace(address, "127.0.0.1", "localhost", 1)
		var app struct {
			ID     string `json:"client_id"`
			Secret string `json:"client_secret"`
		}
		people["ada"].Do(t, http.MethodPost, "/user/applications/oauth2", map[string]any{"name": "Quorate", "redirect_uris": []string{at + "/signin"}, "confidential_client": true}, &app)
		public, err := url.Parse(at)
		must(t, err)
		return Config{Board: board, PublicURL: public, Check: func(_, by string) { asked <- by }, SignIn: &SignIn{
			Issuer: gitea.URL, ClientID: app.ID, Secret: func() (string, error) { return app.Secret, nil }, Viewers: []string{"staff"}, Operators: []string{"ops"},
		}}
	})
	signIn := func(name, sees string) *browsertest.Page {
		b := open(t)
		b.Visit(at + "/clusters/" + ha)
		b.Type("#user_name", name)
		b.Type("#password", people[name].Password(t))
		b.Click("form:has(#password) button")
		b.Click("#authorize-app") // it asks whether Quorate may know who that is
		b.Until(fmt.Sprintf("location.origin === %q && document.readyState === 'complete' && document.title.includes(%q)", at, sees))
		b.Errors = slices.DeleteFunc(b.Errors, func(text string) bool { return strings.Contains(text, gitea.URL) }) // which has no scripts here
		if len(b.Errors) > 0 && sees == ha {
			t.Errorf("%s: the console shows errors: %s", name, b.Errors)
		}
		return b
	}
	may := func(b *browsertest.Page, method, path string) any {
		return b.Eval(fmt.Sprintf("fetch(%q, {method: %q, redirect: 'manual'}).then(answer => answer.status)", path, method))
	}

	eve := signIn("eve", "You are not signed in")
	if text := fmt.Sprint(eve.Eval("document.body.innerText")); !strings.Contains(text, "eve@example.com is in none of the groups") || may(eve, "GET", "/api/clusters") != 401.0 {
		t.Errorf("eve is let in: %s", text)
	}
	lin := signIn("lin", ha)
	if text := fmt.Sprint(lin.Eval("document.body.innerText")); !strings.Contains(text, "lin@example.com") || strings.Contains(text, "Check now") || may(lin, "POST", "/clusters/"+ha+"/check") != 403.0 {
		t.Errorf("lin is no viewer: %s", text)
	}
	ada := signIn("ada", ha)
	anew := func(after func()) {
		ada.Eval("window.before = true")
		after()
		ada.Until("!window.before && document.readyState === 'complete' && document.getElementById('news').textContent === 'Live'")
	}
	anew(func() { ada.Click("#now button") })
	if by := <-asked; by != "ada@example.com" || len(ada.Errors) > 0 {
		t.Errorf("%s asked for a check; the console shows errors: %s", by, ada.Errors)
	}

	// Her page stays open while the service begins again, which forgets who has signed in.
	anew(func() {
		may(ada, "POST", "/signout")
		board.SetHead("", raise, described(ha))
	})
	ada.Click("header button")
	ada.Until("document.title.includes('You are signed out') && document.readyState === 'complete'")
	if got := may(ada, "GET", "/api/clusters"); got != 401.0 {
		t.Errorf("ada is still signed in: %v", got)
	}
}
