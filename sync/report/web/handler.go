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
	"sync"
	"time"
)

// Config configures [Handler].
type Config struct {
	Health  *Health
	Board   *Board
	Plans   *Plans
	Metrics http.Handler
	// SignIn configures who may use the UI. If it is nil, only clients on this host may.
	SignIn *SignIn
	// LocalOperators lets those clients pause and resume.
	LocalOperators bool
	// Check, if set, starts a reconcile of the cluster at the request of the user named by.
	Check func(cluster, by string)
	// Pause and Resume stop and continue all changes to a cluster, and return once the state store has recorded that. They are
	// nil if the service runs with --plan-only.
	Pause, Resume PauseFunc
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
	mux.HandleFunc("POST /clusters/{cluster}/check", cfg.operatorAction(urls, user.MayCheck, cfg.Check != nil, cfg.handleCheck))
	mux.HandleFunc("POST /clusters/{cluster}/pause", cfg.operatorAction(urls, user.mayPause, cfg.Pause != nil, cfg.handlePause))
	mux.HandleFunc("POST /clusters/{cluster}/resume", cfg.operatorAction(urls, user.mayPause, cfg.Resume != nil, cfg.handleResume))

	for _, v := range cfg.views() {
		mux.HandleFunc("GET "+cmp.Or(v.pagePath, v.path), urls.serveHTML(v))
		mux.HandleFunc("GET /api"+v.path, urls.serveJSON(v))
	}

	authorize := cfg.requireLoopback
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
