package web

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/quorate/quorate/internal/netutil"
)

// SignIn configures sign-in with OpenID Connect, and the groups that may use the UI.
type SignIn struct {
	Issuer, ClientID string
	// Secret returns the client secret. It is called for each sign-in, so that the secret can be rotated.
	Secret func() (string, error)
	// GroupsClaim names the ID token's claim that lists the user's groups. The default is "groups".
	GroupsClaim string
	// Viewers and Operators are group names. "*" matches every authenticated user. Operators are also viewers.
	Viewers, Operators []string
}

type session struct {
	user
	expires time.Time
}

const (
	// sessionLifetime is how long a user stays signed in. signInTimeout is how long a user may take to sign in.
	sessionLifetime = 12 * time.Hour
	signInTimeout   = 10 * time.Minute

	sessionCookie = "quorate"
	// attemptCookiePrefix is followed by the OAuth state. Each sign-in attempt needs its own cookie, because all open tabs start
	// one at the same time after a restart. The value is VERIFIER.PATH, with the path escaped.
	attemptCookiePrefix = "quorate-signin-"
)

var errUnknownAttempt = errors.New("the sign-in was started in another browser, or has expired")

// An authenticator signs users in with OpenID Connect, and keeps their sessions in memory.
type authenticator struct {
	SignIn
	links

	providerMu netutil.Mutex
	provider   *oidc.Provider

	mu       sync.Mutex
	sessions map[string]session
}

// requireSignIn serves /signin and /signout, and hands authenticated requests and publicPaths to next. Otherwise it redirects a
// browser that is loading a page to the identity provider, and answers other clients with 401.
func (a *authenticator) requireSignIn(next http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /signin", a.handleCallback)
	mux.HandleFunc("POST /signout", a.signOut)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		u, err := a.authenticate(r)
		switch {
		case err == nil:
			next.ServeHTTP(w, withUser(r, u))
		case slices.Contains(publicPaths, r.URL.Path):
			next.ServeHTTP(w, r)
		case isPageLoad(r):
			a.startSignIn(w, r)
		default:
			w.Header().Set("WWW-Authenticate", "Bearer")
			http.Error(w, err.Error(), http.StatusUnauthorized)
		}
	})
	return mux
}

// isPageLoad reports whether a browser is navigating to a page, and so can follow a redirect to the identity provider.
func isPageLoad(r *http.Request) bool {
	isFromProgram := strings.HasPrefix(r.URL.Path, "/api/") || r.Header.Get("Sec-Fetch-Mode") == "cors"
	return r.Method == http.MethodGet && !isFromProgram
}

// authenticate returns the user of a request, from a bearer ID token or else from the session cookie.
func (a *authenticator) authenticate(r *http.Request) (user, error) {
	if token, isBearer := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer "); isBearer {
		return a.verifyIDToken(r.Context(), token, "")
	}

	cookie, err := r.Cookie(sessionCookie)
	if err != nil {
		return user{}, errors.New("sign in first")
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	s, known := a.sessions[cookie.Value]
	if !known || time.Now().After(s.expires) {
		return user{}, errors.New("sign in again")
	}
	return s.user, nil
}

// startSignIn redirects the browser to the identity provider. It saves the PKCE verifier and the requested path in a cookie.
func (a *authenticator) startSignIn(w http.ResponseWriter, r *http.Request) {
	client, err := a.oauthConfig(r.Context())
	if err != nil {
		w.Header().Set("Refresh", "30") // an open tab retries automatically
		a.writeMessagePage(w, http.StatusBadGateway, "You cannot sign in now", err.Error())
		return
	}

	state := rand.Text()
	verifier := oauth2.GenerateVerifier()
	a.setCookie(w, attemptCookiePrefix+state, verifier+"."+url.QueryEscape(r.URL.Path), signInTimeout)

	signInURL := client.AuthCodeURL(state, oidc.Nonce(state), oauth2.S256ChallengeOption(verifier))
	http.Redirect(w, r, signInURL, http.StatusFound)
}

// handleCallback handles the redirect from the identity provider. It creates a session, and redirects to the page that the user
// first requested.
func (a *authenticator) handleCallback(w http.ResponseWriter, r *http.Request) {
	u, returnPath, err := a.finishSignIn(r)
	if err != nil {
		a.writeMessagePage(w, http.StatusForbidden, "You are not signed in", err.Error())
		return
	}

	id := rand.Text()
	now := time.Now()
	a.mu.Lock()
	maps.DeleteFunc(a.sessions, func(_ string, s session) bool { return now.After(s.expires) })
	a.sessions[id] = session{user: u, expires: now.Add(sessionLifetime)}
	a.mu.Unlock()

	a.setCookie(w, sessionCookie, id, sessionLifetime)
	a.deleteCookie(w, attemptCookiePrefix+r.URL.Query().Get("state"))
	http.Redirect(w, r, a.Link(returnPath), http.StatusFound)
}

// finishSignIn exchanges the authorization code for an ID token. It returns the token's user and the path that startSignIn
// saved.
func (a *authenticator) finishSignIn(r *http.Request) (signedIn user, returnPath string, err error) {
	state := r.URL.Query().Get("state")
	if state == "" {
		return user{}, "", errUnknownAttempt
	}
	cookie, err := r.Cookie(attemptCookiePrefix + state)
	if err != nil {
		return user{}, "", errUnknownAttempt
	}
	verifier, escapedPath, _ := strings.Cut(cookie.Value, ".")

	if refused := r.URL.Query().Get("error"); refused != "" {
		return user{}, "", fmt.Errorf("the identity provider says %s", cmp.Or(r.URL.Query().Get("error_description"), refused))
	}

	client, err := a.oauthConfig(r.Context())
	if err != nil {
		return user{}, "", err
	}
	token, err := client.Exchange(withProviderClient(r.Context()), r.URL.Query().Get("code"), oauth2.VerifierOption(verifier))
	if err != nil {
		return user{}, "", fmt.Errorf("the identity provider does not confirm the sign-in: %w", err)
	}

	idToken, _ := token.Extra("id_token").(string)
	signedIn, err = a.verifyIDToken(r.Context(), idToken, state)
	if err != nil {
		return user{}, "", err
	}

	returnPath, err = url.QueryUnescape(escapedPath)
	if err != nil {
		return user{}, "", fmt.Errorf("read the page to return to: %w", err)
	}
	return signedIn, returnPath, nil
}

func (a *authenticator) signOut(w http.ResponseWriter, r *http.Request) {
	if cookie, err := r.Cookie(sessionCookie); err == nil {
		a.mu.Lock()
		delete(a.sessions, cookie.Value)
		a.mu.Unlock()
	}

	a.deleteCookie(w, sessionCookie)
	a.writeMessagePage(w, http.StatusOK, "You are signed out", "You are still signed in at your identity provider.")
}

// setCookie sets an HttpOnly cookie for the UI's path. A negative maxAge deletes the cookie.
func (a *authenticator) setCookie(w http.ResponseWriter, name, value string, maxAge time.Duration) {
	http.SetCookie(w, &http.Cookie{
		Name:     name,
		Value:    value,
		Path:     a.Link(),
		MaxAge:   int(maxAge.Seconds()),
		HttpOnly: true,
		Secure:   a.base.Scheme == "https",
		SameSite: http.SameSiteLaxMode,
	})
}

func (a *authenticator) deleteCookie(w http.ResponseWriter, name string) {
	a.setCookie(w, name, "", -time.Second)
}
