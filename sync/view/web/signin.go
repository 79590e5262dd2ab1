package web

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// SignIn says who may see the pages, as an identity provider knows them by OpenID Connect.
type SignIn struct {
	Issuer, ClientID string
	// Secret reads that of the client, which may change.
	Secret func() (string, error)
	// GroupsClaim is the claim with the groups of a person; empty means "groups".
	GroupsClaim string
	// Viewers and Operators are groups. "*" is every user whom the provider lets in. Operators are viewers, too.
	Viewers, Operators []string
}

// A person is who asks for a page.
type person struct {
	Name     string
	Operator bool
}

type session struct {
	person
	until time.Time
}

const (
	// signedIn is how long a person stays so, and signingIn how long that may take.
	signedIn  = 12 * time.Hour
	signingIn = 10 * time.Minute

	sessionCookie = "quorate"
	// attemptCookie begins the name of a cookie for each attempt: after a restart all open pages make one at once.
	attemptCookie = "quorate-signin-"
)

// free are the paths that tell nothing of any cluster, or only numbers to clients that the network admits.
var free = []string{"/healthz", "/readyz", "/metrics", "/assets/style.css", "/assets/live.js", "/assets/icon.svg"}

// personKey is where a request has the person who makes it.
type personKey struct{}

func whoAsks(r *http.Request) person {
	p, _ := r.Context().Value(personKey{}).(person)
	return p
}

func askedBy(r *http.Request, p person) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), personKey{}, p))
}

// local lets only those in who ask from this host: they may do everything, and no other user is known.
func local(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		from, err := netip.ParseAddrPort(r.RemoteAddr)
		if !slices.Contains(free, r.URL.Path) && (err != nil || !from.Addr().Unmap().IsLoopback()) {
			http.Error(w, "Without sign-in, the UI is only served to localhost. Use kubectl port-forward or ssh -L, or set up sign-in: docs/how-to/use-the-web-ui.md.", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, askedBy(r, person{Operator: true}))
	})
}

// A door lets those in who have signed in.
type door struct {
	SignIn
	links

	asking   sync.Mutex
	provider *oidc.Provider

	mu       sync.Mutex
	sessions map[string]session
}

func (d *door) guard(next http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /signin", d.end)
	mux.HandleFunc("POST /signout", d.signOut)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		p, err := d.known(r)
		switch {
		case err == nil:
			next.ServeHTTP(w, askedBy(r, p))
		case slices.Contains(free, r.URL.Path):
			next.ServeHTTP(w, r)
		case r.Method == http.MethodGet && !strings.HasPrefix(r.URL.Path, "/api/") && r.Header.Get("Sec-Fetch-Mode") != "cors":
			d.begin(w, r)
		default:
			w.Header().Set("WWW-Authenticate", "Bearer")
			http.Error(w, err.Error(), http.StatusUnauthorized)
		}
	})
	return mux
}

// known is who asks, by the cookie of a browser or the ID token of a program.
func (d *door) known(r *http.Request) (person, error) {
	if token, is := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer "); is {
		return d.identify(r.Context(), token, "")
	}
	cookie, err := r.Cookie(sessionCookie)
	if err != nil {
		return person{}, errors.New("sign in first")
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	s, known := d.sessions[cookie.Value]
	if !known || time.Now().After(s.until) {
		return person{}, errors.New("sign in again")
	}
	return s.person, nil
}

// begin sends a browser to the provider, and notes in it where it wanted to go.
func (d *door) begin(w http.ResponseWriter, r *http.Request) {
	client, err := d.client(r.Context())
	if err != nil {
		w.Header().Set("Refresh", "30") // a page that is kept open retries by itself
		d.say(w, http.StatusBadGateway, "You cannot sign in now", err.Error())
		return
	}
	state := rand.Text()
	verifier := oauth2.GenerateVerifier()
	d.set(w, attemptCookie+state, verifier+"."+url.QueryEscape(r.URL.Path), signingIn)
	http.Redirect(w, r, client.AuthCodeURL(state, oidc.Nonce(state), oauth2.S256ChallengeOption(verifier)), http.StatusFound)
}

// end takes up a browser that returns from the provider.
func (d *door) end(w http.ResponseWriter, r *http.Request) {
	p, back, err := d.finishSignIn(r)
	if err != nil {
		d.say(w, http.StatusForbidden, "You are not signed in", err.Error())
		return
	}
	id := rand.Text()
	now := time.Now()
	d.mu.Lock()
	maps.DeleteFunc(d.sessions, func(_ string, s session) bool { return now.After(s.until) })
	d.sessions[id] = session{p, now.Add(signedIn)}
	d.mu.Unlock()
	d.set(w, sessionCookie, id, signedIn)
	d.set(w, attemptCookie+r.FormValue("state"), "", -time.Second)
	http.Redirect(w, r, d.Link(back), http.StatusFound)
}

func (d *door) finishSignIn(r *http.Request) (p person, back string, err error) {
	state := r.FormValue("state")
	cookie, err := r.Cookie(attemptCookie + state)
	if err != nil || state == "" {
		return p, "", errors.New("the sign-in was started in another browser, or has expired")
	}
	verifier, path, _ := strings.Cut(cookie.Value, ".")
	if refused := r.FormValue("error"); refused != "" {
		return p, "", fmt.Errorf("the identity provider says %s", cmp.Or(r.FormValue("error_description"), refused))
	}
	client, err := d.client(r.Context())
	if err != nil {
		return p, "", err
	}
	token, err := client.Exchange(patient(r.Context()), r.FormValue("code"), oauth2.VerifierOption(verifier))
	if err != nil {
		return p, "", fmt.Errorf("the identity provider does not confirm it: %w", err)
	}
	raw, _ := token.Extra("id_token").(string)
	if p, err = d.identify(r.Context(), raw, state); err != nil {
		return p, "", err
	}
	back, err = url.QueryUnescape(path)
	return p, back, err
}

// identify is the person of an ID token, if that person may see the pages.
func (d *door) identify(ctx context.Context, raw, nonce string) (person, error) {
	provider, err := d.find(ctx)
	if err != nil {
		return person{}, err
	}
	token, err := provider.Verifier(&oidc.Config{ClientID: d.ClientID}).Verify(ctx, raw)
	if err != nil {
		return person{}, err
	}
	claims := map[string]any{}
	if err := token.Claims(&claims); err != nil || nonce != "" && token.Nonce != nonce {
		return person{}, errors.Join(errors.New("the identity provider's token is of another sign-in"), err)
	}
	name := token.Subject
	for _, claim := range []string{"name", "preferred_username", "email"} {
		if text, _ := claims[claim].(string); text != "" {
			name = text
		}
	}
	groups, _ := claims[cmp.Or(d.GroupsClaim, "groups")].([]any)
	in := func(allowed []string) bool {
		return slices.ContainsFunc(allowed, func(group string) bool { return group == "*" || slices.Contains(groups, any(group)) })
	}
	if operator := in(d.Operators); operator || in(d.Viewers) {
		return person{name, operator}, nil
	}
	return person{}, fmt.Errorf("%s is in none of the groups that may see these pages", name)
}

// find asks the provider where everything is; it need not answer before the first person comes.
func (d *door) find(ctx context.Context) (*oidc.Provider, error) {
	d.asking.Lock()
	defer d.asking.Unlock()
	if d.provider == nil {
		provider, err := oidc.NewProvider(patient(context.WithoutCancel(ctx)), d.Issuer)
		if err != nil {
			return nil, fmt.Errorf("the identity provider does not answer: %w", err)
		}
		d.provider = provider
	}
	return d.provider, nil
}

// patient bounds the requests to the provider. A POST has the client secret, so it follows no redirect.
func patient(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, &http.Client{Timeout: 10 * time.Second, CheckRedirect: func(_ *http.Request, via []*http.Request) error {
		if via[0].Method == http.MethodPost {
			return http.ErrUseLastResponse
		}
		return nil
	}})
}

func (d *door) client(ctx context.Context) (oauth2.Config, error) {
	provider, err := d.find(ctx)
	if err != nil {
		return oauth2.Config{}, err
	}
	secret, err := d.Secret()
	scopes := []string{oidc.ScopeOpenID, "profile", "email"}
	var known struct {
		Scopes []string `json:"scopes_supported"`
	}
	if provider.Claims(&known) == nil && slices.Contains(known.Scopes, "groups") { // others refuse it, and have groups without
		scopes = append(scopes, "groups")
	}
	return oauth2.Config{ClientID: d.ClientID, ClientSecret: secret, Endpoint: provider.Endpoint(), RedirectURL: d.to("signin"), Scopes: scopes}, err
}

func (d *door) signOut(w http.ResponseWriter, r *http.Request) {
	if cookie, err := r.Cookie(sessionCookie); err == nil {
		d.mu.Lock()
		delete(d.sessions, cookie.Value)
		d.mu.Unlock()
	}
	d.set(w, sessionCookie, "", -time.Second)
	d.say(w, http.StatusOK, "You are signed out", "You are still signed in at your identity provider.")
}

// set gives a browser a cookie for these pages alone, or takes it away.
func (d *door) set(w http.ResponseWriter, name, value string, lasts time.Duration) {
	http.SetCookie(w, &http.Cookie{
		Name: name, Value: value, Path: d.Link(), MaxAge: int(lasts.Seconds()), HttpOnly: true,
		Secure: d.base.Scheme == "https", SameSite: http.SameSiteLaxMode,
	})
}
