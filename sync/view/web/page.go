package web

import (
	"embed"
	"fmt"
	"html/template"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/zoneloss"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/audit"
)

//go:embed pages
var files embed.FS

// policy lets a page have its own style, script and icon, ask this service alone, and be shown inside nothing.
const policy = "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; img-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"

var templates = template.Must(template.New("").Funcs(template.FuncMap{
	"stamp":           func(t time.Time) string { return t.UTC().Format(time.RFC3339) },
	"moment":          func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") },
	"about":           render.About,
	"took":            func(s audit.Step) string { return lasting(time.Duration(s.Milliseconds) * time.Millisecond) },
	"outcome":         outcome,
	"margins":         margins,
	"short":           short,
	"zoneLossColumns": zoneloss.Columns,
	"join":            strings.Join,
	"trim":            func(name, cluster string) string { return strings.TrimSuffix(name, "."+cluster) },
	"class":           func(state any) string { return strings.ToLower(fmt.Sprint(state)) },
}).ParseFS(files, "pages/*.html"))

func lasting(d time.Duration) string {
	switch {
	case d == 0:
		return "–"
	case d < time.Second:
		return "under 1 s"
	}
	return printable.Duration(d)
}

// outcome of a step: what is not known of a reconcile that goes on has not happened yet, as far as it is told.
func outcome(s audit.Step, running bool) string {
	if running && s.State == "unknown" {
		return "not finished"
	}
	return s.State
}

// margins are how many members etcd has before, while and after instances go, told once if all etcd clusters have the same.
func margins(all []render.Margin) string {
	var each, same []string
	for _, m := range all {
		each = append(each, "etcd "+m.String())
		m.Etcd = "etcd"
		same = append(same, m.String())
	}
	if same = slices.Compact(same); len(same) == 1 {
		return same[0]
	}
	return strings.Join(each, " · ")
}

func short(commit string) string { return commit[:min(len(commit), 10)] }

// crumb is one part of the way to a page, which begins at the clusters; the page itself has no address.
type crumb struct {
	Name, At string
}

// page is all that a template may show.
type page struct {
	links
	Title string
	// State is how things are, for who sees no more than the title.
	State string
	Path  []crumb
	Who   person
	// CanPause is false for a plan-only service.
	CanPause bool
	// Data is what the API tells, too; or one sentence.
	Data any
}

// Live reports that the page may come to show something else.
func (p page) Live() bool {
	_, said := p.Data.(string)
	return !said
}

// links makes addresses of pages below the public address.
type links struct{ base *url.URL }

func (l links) to(parts ...string) string { return l.base.JoinPath(parts...).String() }

// Link is the same for links inside pages, which work whatever the host was called.
func (l links) Link(parts ...string) string {
	u := *l.base.JoinPath(parts...)
	u.Scheme = ""
	u.Host = ""
	u.User = nil
	return u.String()
}

func (b *Board) index() page {
	all, heads, others := b.clusters()
	return page{Title: "Clusters", State: urgent(all), Data: struct {
		Clusters []Cluster `json:"clusters"`
		Heads    []Head    `json:"heads,omitempty"`
		// Others are no longer followed, and have a history.
		Others []string `json:"others,omitempty"`
	}{append([]Cluster{}, all...), heads, others}}
}

// urgent counts the clusters that need a person most urgently, or are at least not synced. They stand first.
func urgent(all []Cluster) string {
	n := 0
	for n < len(all) && all[n].Tone() == all[0].Tone() {
		n++
	}
	if n == 0 || all[0].Tone() == string(status.Synced) {
		return ""
	}
	return fmt.Sprintf("%d %s", n, all[0].Tone())
}

// latest are how many runs and plans the page of a cluster lists.
const latest = 5

// ofCluster is the page of a cluster as it is now.
func (b *Board) ofCluster(cluster string, plans *Plans) (page, bool) {
	all, heads, _ := b.clusters()
	i := slices.IndexFunc(all, func(c Cluster) bool { return c.Name == cluster })
	if i < 0 {
		return page{}, false
	}
	var warning *Warning
	if h := slices.IndexFunc(heads, func(h Head) bool { return slices.Contains(h.clusters, cluster) }); h >= 0 {
		warning = heads[h].Warning
	}
	return page{Title: cluster, State: all[i].Tone(), Path: []crumb{{Name: cluster}}, Data: struct {
		Cluster
		Runs    []Run         `json:"runs,omitempty"`
		Plans   []render.Page `json:"plans,omitempty"`
		Warning *Warning      `json:"warning,omitempty"`
	}{all[i], b.shelf.runs(cluster, latest), plans.about(cluster), warning}}, true
}

// runs is what was done to a cluster, or because of one commit of it.
func (b *Board) runs(cluster, commit string) (page, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var data struct {
		Cluster string   `json:"cluster"`
		Commit  string   `json:"commit,omitempty"`
		Now     *Cluster `json:"now,omitempty"`
		Runs    []Run    `json:"runs"`
	}
	data.Cluster = cluster
	data.Commit = commit
	p := page{Title: "History of " + cluster, Path: []crumb{{cluster, "clusters/" + cluster}, {Name: "History"}}}
	if commit != "" {
		p.Title, p.Path = cluster+" at "+short(commit), []crumb{p.Path[0], {"History", "runs/" + cluster}, {Name: short(commit)}}
	}
	ours := func(of string) bool { return commit == "" || commit == of }
	now := b.cluster(cluster)
	if _, known := b.found[cluster]; known && ours(now.Commit.Hash) || now.Running != nil && ours(now.Running.Record.Commit) {
		data.Now = &now
	}
	data.Runs = append([]Run{}, slices.DeleteFunc(b.shelf.runs(cluster, perCluster), func(r Run) bool { return !ours(r.Record.Commit) })...)
	p.Data = data
	return p, data.Now != nil || len(data.Runs) > 0
}

// ofRun is the page of one reconcile that ended, or that goes on.
func (b *Board) ofRun(cluster, commit, id string) (page, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	runs := append(b.shelf.runs(cluster, perCluster), b.running[cluster])
	i := slices.IndexFunc(runs, func(r Run) bool { return r.Record.ID == id && r.Record.Commit == commit })
	if i < 0 {
		return page{}, false
	}
	began := runs[i].Record.Began.UTC().Format("2006-01-02 15:04:05")
	return page{
		Title: "Reconcile of " + cluster + " at " + short(commit) + ", " + began, Data: runs[i],
		Path: []crumb{{cluster, "clusters/" + cluster}, {"History", "runs/" + cluster}, {short(commit), "runs/" + cluster + "/" + commit}, {Name: began}},
	}, true
}
