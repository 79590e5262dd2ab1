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

// Config is what is shown, and to whom.
type Config struct {
	Health  *Health
	Board   *Board
	Plans   *Plans
	Metrics http.Handler
	// SignIn says who may see the pages; nil shows them to this host only.
	SignIn *SignIn
	// Check, if set, has a cluster reconciled now, because a person asked for that.
	Check func(cluster, by string)
	// Pause and Resume return once the state store has the change. They are nil for a plan-only service.
	Pause, Resume func(ctx context.Context, cluster string, r state.Request) error
	// Public is the public URL of the pages; empty if only by the address that is listened at. A path in
	// it is that of a proxy, which takes it away.
	Public *url.URL
	// Names are further ones that the service is asked by; one that begins with a dot stands for all that end so.
	Names []string
}

// Handler answers on /healthz, /readyz and /metrics, and shows pages below /, and the same as JSON below /api. Who asks
// by a name that is not the service's own learns nothing but its health.
func Handler(c Config) http.Handler {
	l := linksOf(c.Public)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", probe(c.Health.Alive))
	mux.HandleFunc("GET /readyz", probe(c.Health.Ready))
	mux.Handle("GET /metrics", c.Metrics)
	for _, file := range []string{"/assets/style.css", "/assets/live.js", "/assets/icon.svg", "/api/openapi.yaml"} {
		mux.HandleFunc("GET "+file, func(w http.ResponseWriter, r *http.Request) { http.ServeFileFS(w, r, files, "pages/"+path.Base(file)) })
	}
	mux.HandleFunc("GET /api/events", c.Board.events)
	mux.HandleFunc("POST /clusters/{cluster}/check", c.operatorAction(l, c.Check != nil, c.check))
	mux.HandleFunc("POST /clusters/{cluster}/pause", c.operatorAction(l, c.Pause != nil, c.pause))
	mux.HandleFunc("POST /clusters/{cluster}/resume", c.operatorAction(l, c.Resume != nil, c.resume))
	for path, v := range c.views() {
		mux.HandleFunc("GET "+cmp.Or(v.path, path), l.show(v))
		mux.HandleFunc("GET /api"+path, l.tell(v))
	}
	enter := local
	if c.SignIn != nil {
		enter = (&door{SignIn: *c.SignIn, links: l, sessions: map[string]session{}}).guard
	}
	return careful(c.asked(http.NewCrossOriginProtection().Handler(enter(mux))))
}

// A view finds what a page and an answer of the API tell; false if nothing is known of it.
type view struct {
	path, template string // the path is that of the API where it is empty
	find           func(*http.Request) (page, bool)
}

func (c Config) views() map[string]view {
	return map[string]view{
		"/clusters": {"/{$}", "clusters", func(*http.Request) (page, bool) { return c.Board.index(), true }},
		"/clusters/{cluster}": {"", "cluster", func(r *http.Request) (page, bool) {
			p, found := c.Board.ofCluster(r.PathValue("cluster"), c.Plans)
			p.CanPause = c.Pause != nil
			return p, found
		}},
		"/runs/{cluster}": {"", "runs", func(r *http.Request) (page, bool) { return c.Board.runs(r.PathValue("cluster"), "") }},
		"/runs/{cluster}/{commit}": {"", "runs", func(r *http.Request) (page, bool) {
			return c.Board.runs(r.PathValue("cluster"), r.PathValue("commit"))
		}},
		"/runs/{cluster}/{commit}/{id}": {"", "reconcile", func(r *http.Request) (page, bool) {
			return c.Board.ofRun(r.PathValue("cluster"), r.PathValue("commit"), r.PathValue("id"))
		}},
		"/plans/{head}": {"", "plans", func(r *http.Request) (page, bool) { return c.Plans.index(r.PathValue("head")) }},
		"/plans/{head}/{cluster}": {"", "plan", func(r *http.Request) (page, bool) {
			return c.Plans.page(r.PathValue("head"), r.PathValue("cluster"))
		}},
	}
}

// maxForm bounds the body of a form, in bytes.
const maxForm = 8 << 10

var errNoReason = errors.New("enter a reason, so that others know why the cluster is paused")

// operatorAction handles a button on the page of a cluster, and leads back there.
func (c Config) operatorAction(l links, available bool, act func(r *http.Request, cluster string) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		cluster := r.PathValue("cluster")
		if !whoAsks(r).Operator {
			http.Error(w, "Only operators may do this, and you are a viewer.", http.StatusForbidden)
			return
		}
		if _, known := c.Board.ofCluster(cluster, nil); !known || !available {
			http.NotFound(w, r)
			return
		}
		r.Body = http.MaxBytesReader(w, r.Body, maxForm)
		switch err := act(r, cluster); {
		case errors.Is(err, errNoReason):
			l.say(w, http.StatusBadRequest, cluster+" was not paused", err.Error())
		case err != nil:
			l.say(w, http.StatusBadGateway, "The state store did not confirm the change", err.Error())
		default:
			http.Redirect(w, r, l.Link("clusters", cluster), http.StatusSeeOther)
		}
	}
}

func (c Config) check(r *http.Request, cluster string) error {
	c.Check(cluster, whoAsks(r).Name)
	return nil
}

func (c Config) pause(r *http.Request, cluster string) error {
	request := requestFrom(r)
	if request.Reason = strings.TrimSpace(r.PostFormValue("reason")); request.Reason == "" {
		return errNoReason
	}
	return c.Pause(r.Context(), cluster, request)
}

func (c Config) resume(r *http.Request, cluster string) error {
	return c.Resume(r.Context(), cluster, requestFrom(r))
}

func requestFrom(r *http.Request) state.Request {
	return state.Request{By: cmp.Or(whoAsks(r).Name, "a local user of the UI"), Source: "ui"}
}

func linksOf(public *url.URL) links {
	if public == nil {
		public = &url.URL{Path: "/"}
	}
	return links{public.JoinPath("/")} // an address without a path would give paths without a root
}

// careful tells browsers to make nothing of an answer but what it is.
func careful(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin") // no-referrer would keep browsers from saying whose page a form is on
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		next.ServeHTTP(w, r)
	})
}

// show writes a page.
func (l links) show(v view) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		l.answer(w, r, v, "text/html", func(body io.Writer, p page) error {
			p.links, p.Who = l, whoAsks(r)
			return templates.ExecuteTemplate(body, v.template, p)
		})
	}
}

// tell writes what a page shows, as JSON.
func (l links) tell(v view) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		l.answer(w, r, v, "application/json", func(body io.Writer, p page) error { return json.NewEncoder(body).Encode(p.Data) })
	}
}

const unknown = "The UI keeps only recent reconciles; run quorate history for older ones. If the service has just started, try again in a few seconds."

// answer writes it whole or not at all.
func (l links) answer(w http.ResponseWriter, r *http.Request, v view, kind string, write func(io.Writer, page) error) {
	p, found := v.find(r)
	switch {
	case !found && kind == "text/html":
		l.say(w, http.StatusNotFound, "Page not found", unknown)
		return
	case !found:
		http.Error(w, unknown, http.StatusNotFound)
		return
	}
	var body bytes.Buffer
	if err := write(&body, p); err != nil {
		http.Error(w, fmt.Sprintf("Cannot render the page: %v", err), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", kind+"; charset=utf-8")
	w.Write(bytes.Map(shown, body.Bytes()))
}

// say answers a person in a sentence, from which a way leads on.
func (l links) say(w http.ResponseWriter, code int, title, text string) {
	var body bytes.Buffer
	_ = templates.ExecuteTemplate(&body, "said", page{links: l, Title: title, Path: []crumb{{Name: title}}, Data: text}) // it has only texts
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(code)
	w.Write(bytes.Map(shown, body.Bytes()))
}

// shown leaves out what the texts of others could hold and no page does.
func shown(c rune) rune {
	if c == '\n' || c == '\t' || printable.Rune(c) {
		return c
	}
	return -1
}

// Page is the URL of the page about a commit of a cluster.
func Page(public *url.URL, cluster, commit string) string {
	return linksOf(public).to("runs", cluster, commit)
}

// PlanPages are the URLs of the page about the plan of a cluster at a proposed commit, and the list of all
// plans of that commit.
func PlanPages(public *url.URL, head, cluster string) (one, all string) {
	l := linksOf(public)
	return l.to("plans", head, cluster), l.to("plans", head)
}

// Linked posts statuses with the address of the page that tells more. It is the same for a cluster and a
// commit, whichever reconcile is the last, so that a status does not seem new because its page is.
type Linked struct {
	Next   commitstatus.Poster
	Public *url.URL
}

// linkedContexts are those of statuses about reconciles, before the name of the cluster.
var linkedContexts = []string{"quorate/apply/", "quorate/drift/"}

// Post fills in the address where there is none.
func (l Linked) Post(ctx context.Context, s commitstatus.Status) error {
	for _, prefix := range linkedContexts {
		if cluster, is := strings.CutPrefix(s.Context, prefix); is && s.URL == "" && clusterName.MatchString(cluster) {
			s.URL = Page(l.Public, cluster, s.Commit)
		}
	}
	return l.Next.Post(ctx, s)
}
