package web

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/quorate/quorate/internal/printable"
)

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
				p, found := c.Board.clusterPage(r.Context(), r.PathValue("cluster"), c.Plans)
				p.CanPause = c.Pause != nil
				return p, found
			},
		},
		{
			path:      "/runs/{cluster}",
			template:  "runs",
			buildPage: c.Board.historyPage,
		},
		{
			path:      "/runs/{cluster}/{commit}",
			template:  "runs",
			buildPage: c.Board.historyPage,
		},
		{
			path:      "/runs/{cluster}/{commit}/{id}",
			template:  "reconcile",
			buildPage: c.Board.recordPage,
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
				p, found := c.Plans.planPage(r.PathValue("head"), r.PathValue("cluster"))
				_, _, p.IsManaged = c.Board.findCluster(r.PathValue("cluster"))
				return p, found
			},
		},
	}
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

const notFoundMessage = "Find an older change in the history of its cluster, or with quorate history. " +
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
	l.writeAnswer(w, code, "said", page{Title: title, Data: text})
}

// writeAnswer responds with a page that is no view.
func (l links) writeAnswer(w http.ResponseWriter, code int, template string, p page) {
	p.links = l
	p.Path = []breadcrumb{{Name: p.Title}}

	var body bytes.Buffer
	_ = templates.ExecuteTemplate(&body, template, p) // this cannot fail, because the data are plain strings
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
