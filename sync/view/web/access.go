package web

import (
	"context"
	"net/http"
	"slices"

	"github.com/quorate/quorate/internal/netutil"
)

// publicPaths need no sign-in. They reveal nothing about a cluster, except for /metrics, which the network must protect.
var publicPaths = []string{"/healthz", "/readyz", "/metrics", "/assets/style.css", "/assets/live.js", "/assets/icon.svg"}

// A user is the authenticated sender of a request. Name is empty if sign-in is not configured.
type user struct {
	Name     string
	Operator bool
}

// userKey is the context key for the user of a request.
type userKey struct{}

func requestUser(r *http.Request) user {
	u, _ := r.Context().Value(userKey{}).(user)
	return u
}

func withUser(r *http.Request, u user) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), userKey{}, u))
}

// requireLoopback is the access control without sign-in. Clients on this host are operators. Other clients get only publicPaths.
func requireLoopback(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !slices.Contains(publicPaths, r.URL.Path) && !netutil.IsLocal(r) {
			const message = "Without sign-in, the UI is only served to localhost, and not through a proxy. " +
				"Use kubectl port-forward or ssh -L, or set up sign-in: docs/how-to/use-the-web-ui.md."
			http.Error(w, message, http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, withUser(r, user{Operator: true}))
	})
}
