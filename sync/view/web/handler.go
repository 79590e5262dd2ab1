package web

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/state"
)

// Config configures [Handler].
type Config struct {
	Health  *Health
	Board   *Board
	Plans   *Plans
	Metrics http.Handler
	// SignIn configures who may use the UI. If it is nil, only clients on this host may.
	SignIn *SignIn
	// Check, if set, starts a reconcile of the cluster at the request of the user named by.
	Check func(cluster, by string)
	// Pause and Resume stop and continue all changes to a cluster, and return once the state store has recorded that. They are
	// nil if the service runs with --plan-only.
	Pause, Resume func(ctx context.Context, cluster string, r state.Request) error
	// PublicURL is the UI's external URL, or nil if it has none. If the URL has a path, a reverse proxy must strip it.
	PublicURL *url.URL
	// HostNames are additional allowed host names. A name that begins with a dot matches all of its subdomains.
	HostNames []string
}

// Handler serves /healthz, /readyz, /metrics, the pages below /, and the same data as JSON below /api. A request with an unknown
// host name gets only /healthz and /readyz.
func Handler(cfg Config) http.Handler {
	urls := newLinks(cfg.PublicURL)
	mux := http.NewServeMux()

	mux.HandleFunc("GET /healthz", probeHandler(cfg.Health.Alive))
	mux.HandleFunc("GET /readyz", probeHandler(cfg.Health.Ready))
	mux.Handle("GET /metrics", cfg.Metrics)
	for _, file := range []string{"/assets/style.css", "/assets/live.js", "/assets/icon.svg", "/api/openapi.yaml"} {
		mux.HandleFunc("GET "+file, func(w http.ResponseWriter, r *http.Request) {
			http.ServeFileFS(w, r, embeddedFiles, "pages/"+path.Base(file))
		})
	}

	mux.HandleFunc("GET /api/events", cfg.Board.serveEvents)
	mux.HandleFunc("POST /clusters/{cluster}/check", cfg.operatorAction(urls, cfg.Check != nil, cfg.handleCheck))
	mux.HandleFunc("POST /clusters/{cluster}/pause", cfg.operatorAction(urls, cfg.Pause != nil, cfg.handlePause))
	mux.HandleFunc("POST /clusters/{cluster}/resume", cfg.operatorAction(urls, cfg.Resume != nil, cfg.handleResume))

	for _, v := range cfg.views() {
		mux.HandleFunc("GET "+cmp.Or(v.pagePath, v.path), urls.serveHTML(v))
		mux.HandleFunc("GET /api"+v.path, urls.serveJSON(v))
	}

	authorize := requireLoopback
	if cfg.SignIn != nil {
		auth := &authenticator{SignIn: *cfg.SignIn, links: urls, sessions: map[string]session{}}
		authorize = auth.requireSignIn
	}

	// A request passes these from the last to the first.
	handler := authorize(mux)
	handler = http.NewCrossOriginProtection().Handler(handler)
	handler = cfg.requireKnownHost(handler)
	return withSecurityHeaders(handler)
}

// A view is one resource that is served both as an HTML page and as JSON.
type view struct {
	// path is that of the JSON below /api. The HTML page has the same path without /api, unless pagePath is set.
	path, pagePath string
	template       string
	// buildPage returns false if the resource does not exist.
	buildPage func(*http.Request) (page, bool)
}

// views returns all views.
func (c Config) views() []view {
	return []view{
		{
			path:      "/clusters",
			pagePath:  "/{$}",
			template:  "clusters",
			buildPage: func(*http.Request) (page, bool) { return c.Board.indexPage(), true },
		},
		{
			path:     "/clusters/{cluster}",
			template: "cluster",
			buildPage: func(r *http.Request) (page, bool) {
				p, found := c.Board.clusterPage(r.PathValue("cluster"), c.Plans)
				p.CanPause = c.Pause != nil
				return p, found
			},
		},
		{
			path:     "/runs/{cluster}",
			template: "runs",
			buildPage: func(r *http.Request) (page, bool) {
				return c.Board.historyPage(r.PathValue("cluster"), "")
			},
		},
		{
			path:     "/runs/{cluster}/{commit}",
			template: "runs",
			buildPage: func(r *http.Request) (page, bool) {
				return c.Board.historyPage(r.PathValue("cluster"), r.PathValue("commit"))
			},
		},
		{
			path:     "/runs/{cluster}/{commit}/{id}",
			template: "reconcile",
			buildPage: func(r *http.Request) (page, bool) {
				return c.Board.runPage(r.PathValue("cluster"), r.PathValue("commit"), r.PathValue("id"))
			},
		},
		{
			path:     "/plans/{head}",
			template: "plans",
			buildPage: func(r *http.Request) (page, bool) {
				return c.Plans.commitPage(r.PathValue("head"))
			},
		},
		{
			path:     "/plans/{head}/{cluster}",
			template: "plan",
			buildPage: func(r *http.Request) (page, bool) {
				return c.Plans.planPage(r.PathValue("head"), r.PathValue("cluster"))
			},
		},
	}
}

// maxFormBytes limits the body of a POST request.
const maxFormBytes = 8 << 10

var errNoReason = errors.New("enter a reason, so that others know why the cluster is paused")

// operatorAction returns the handler for a button on a cluster's page. The handler checks that the user is an operator, calls
// act, and redirects to that page. It responds with 404 if available is false or the cluster is unknown.
func (c Config) operatorAction(urls links, available bool, act func(r *http.Request, cluster string) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		cluster := r.PathValue("cluster")
		if !requestUser(r).Operator {
			http.Error(w, "Only operators may do this, and you are a viewer.", http.StatusForbidden)
			return
		}
		if _, known := c.Board.clusterPage(cluster, nil); !known || !available {
			http.NotFound(w, r)
			return
		}

		r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)
		err := act(r, cluster)
		switch {
		case errors.Is(err, errNoReason):
			urls.writeMessagePage(w, http.StatusBadRequest, cluster+" was not paused", err.Error())
		case err != nil:
			urls.writeMessagePage(w, http.StatusBadGateway, "The state store did not confirm the change", err.Error())
		default:
			http.Redirect(w, r, urls.Link("clusters", cluster), http.StatusSeeOther)
		}
	}
}

func (c Config) handleCheck(r *http.Request, cluster string) error {
	c.Check(cluster, requestUser(r).Name)
	return nil
}

func (c Config) handlePause(r *http.Request, cluster string) error {
	request := newStateRequest(r)
	request.Reason = strings.TrimSpace(r.PostFormValue("reason"))
	if request.Reason == "" {
		return errNoReason
	}
	return c.Pause(r.Context(), cluster, request)
}

func (c Config) handleResume(r *http.Request, cluster string) error {
	return c.Resume(r.Context(), cluster, newStateRequest(r))
}

func newStateRequest(r *http.Request) state.Request {
	return state.Request{By: cmp.Or(requestUser(r).Name, "a local user of the UI"), Source: "ui"}
}

func newLinks(public *url.URL) links {
	if public == nil {
		public = &url.URL{Path: "/"}
	}
	return links{base: public.JoinPath("/")} // a URL without a path would produce relative links
}

// withSecurityHeaders adds headers that restrict content sources, MIME sniffing, cross-origin embedding and caching.
func withSecurityHeaders(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", contentSecurityPolicy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin") // with no-referrer, browsers would hide the origin of a form
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		next.ServeHTTP(w, r)
	})
}

// serveHTML returns a handler that renders the view's template.
func (l links) serveHTML(v view) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		l.writeView(w, r, v, "text/html", func(body io.Writer, p page) error {
			p.links = l
			p.Who = requestUser(r)
			return templates.ExecuteTemplate(body, v.template, p)
		})
	}
}

// serveJSON returns a handler that writes the view's data as JSON.
func (l links) serveJSON(v view) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		l.writeView(w, r, v, "application/json", func(body io.Writer, p page) error { return json.NewEncoder(body).Encode(p.Data) })
	}
}

const notFoundMessage = "The UI keeps only recent reconciles; run quorate history for older ones. " +
	"If the service has just started, try again in a few seconds."

// writeView responds with the view's page, or with 404. It buffers the body, so that an encoding error never sends half a page.
func (l links) writeView(w http.ResponseWriter, r *http.Request, v view, contentType string, encode func(io.Writer, page) error) {
	p, found := v.buildPage(r)
	switch {
	case !found && contentType == "text/html":
		l.writeMessagePage(w, http.StatusNotFound, "Page not found", notFoundMessage)
		return
	case !found:
		http.Error(w, notFoundMessage, http.StatusNotFound)
		return
	}

	var body bytes.Buffer
	if err := encode(&body, p); err != nil {
		http.Error(w, fmt.Sprintf("Cannot render the page: %v", err), http.StatusInternalServerError)
		return
	}

	w.Header().Set("Content-Type", contentType+"; charset=utf-8")
	w.Write(bytes.Map(dropUnprintable, body.Bytes()))
}

// writeMessagePage responds with a page that has a title, one sentence and a link to the list of clusters.
func (l links) writeMessagePage(w http.ResponseWriter, code int, title, text string) {
	var body bytes.Buffer
	// This cannot fail, because the data are plain strings.
	_ = templates.ExecuteTemplate(&body, "said", page{links: l, Title: title, Path: []breadcrumb{{Name: title}}, Data: text})
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(code)
	w.Write(bytes.Map(dropUnprintable, body.Bytes()))
}

// dropUnprintable is a mapping for bytes.Map. It removes the unprintable characters that untrusted text could bring into a page.
func dropUnprintable(c rune) rune {
	if c == '\n' || c == '\t' || printable.IsPrintable(c) {
		return c
	}
	return -1
}

// CommitPageURL returns the URL of the page with a cluster's reconciles for one commit.
func CommitPageURL(public *url.URL, cluster, commit string) string {
	return newLinks(public).absoluteURL("runs", cluster, commit)
}

// PlanPageURLs returns the URL of one cluster's plan for a pull request commit, and the URL of the list of all plans for that
// commit.
func PlanPageURLs(public *url.URL, head, cluster string) (one, all string) {
	l := newLinks(public)
	return l.absoluteURL("plans", head, cluster), l.absoluteURL("plans", head)
}

// LinkingPoster is a [commitstatus.Poster] that adds a link to the UI to each status. The link depends only on the cluster and the
// commit, so that a new reconcile does not make an unchanged status appear new.
type LinkingPoster struct {
	Next      commitstatus.Poster
	PublicURL *url.URL
}

// linkedContexts are the context prefixes of the statuses that get a link. The cluster's name follows the prefix.
var linkedContexts = []string{"quorate/apply/", "quorate/drift/"}

// Post sets the URL of an apply or drift status that has none, and forwards the status to Next.
func (l LinkingPoster) Post(ctx context.Context, s commitstatus.Status) error {
	for _, prefix := range linkedContexts {
		cluster, hasPrefix := strings.CutPrefix(s.Context, prefix)
		if hasPrefix && s.URL == "" && clusterNamePattern.MatchString(cluster) {
			s.URL = CommitPageURL(l.PublicURL, cluster, s.Commit)
		}
	}
	return l.Next.Post(ctx, s)
}
