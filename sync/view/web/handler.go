package web

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync"
	"time"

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
	handler = http.MaxBytesHandler(handler, maxFormBytes)
	return withSecurityHeaders(handler)
}

// contentSecurityPolicy allows only this service's own styles, scripts, images, requests and forms, and forbids framing.
const contentSecurityPolicy = "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; img-src 'self'; " +
	"base-uri 'none'; form-action 'self'; frame-ancestors 'none'"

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

// Serve serves in the background until ctx ends or stop is called. stop waits for requests in progress. The timeouts are
// short and drop slow clients, because the handlers take only milliseconds.
func Serve(ctx context.Context, listener net.Listener, handler http.Handler, log *slog.Logger) (stop func()) {
	ctx, cancelServer := context.WithCancel(ctx)
	server := &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       15 * time.Second,
		WriteTimeout:      15 * time.Second,
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    64 << 10,
		BaseContext:       func(net.Listener) context.Context { return ctx }, // so that event streams end with the server
	}

	var tasks sync.WaitGroup
	tasks.Go(func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			log.Error("an HTTP server has failed", "address", listener.Addr().String(), "error", err)
		}
	})
	tasks.Go(func() {
		<-ctx.Done()
		shutdownCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		if err := server.Shutdown(shutdownCtx); err != nil {
			_ = server.Close() // the grace period is over
		}
	})

	return func() {
		cancelServer()
		tasks.Wait()
	}
}

// maxFormBytes limits the body of a POST request.
const maxFormBytes = 8 << 10

var errNoReason = errors.New("enter a reason, so that others know why the cluster is paused")

// operatorAction returns the handler for a button on a cluster's page. The handler checks that the user is an operator, calls
// act, and redirects to that page. It responds with 404 if available is false or the cluster is unknown. A command asks for
// plain text, and gets 204 in place of the redirect, which it could not tell from that of a proxy's sign-in.
func (c Config) operatorAction(urls links, available bool, act func(r *http.Request, cluster string) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		cluster := r.PathValue("cluster")
		if !requestUser(r).Operator {
			http.Error(w, "Only operators may do this, and you are a viewer.", http.StatusForbidden)
			return
		}
		if _, known := c.Board.clusterPage(cluster, nil); !known || !available {
			http.Error(w, "The service has no such cluster, or only plans.", http.StatusNotFound)
			return
		}

		err := act(r, cluster)
		isCommand := r.Header.Get("Accept") == "text/plain"
		switch {
		case isCommand && err == nil:
			w.WriteHeader(http.StatusNoContent)
		case isCommand:
			http.Error(w, err.Error(), http.StatusBadGateway)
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
