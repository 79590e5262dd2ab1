package web

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/status"
)

// A Journal has the records that the UI shows. [audit.Log] implements it.
type Journal interface {
	Clusters() []string
	Running(cluster string) (audit.Record, bool)
	History(ctx context.Context, cluster string, page int) (audit.History, error)
}

// NoJournal is the [Journal] of a service that only plans, or does not run.
type NoJournal struct{}

// Clusters returns none.
func (NoJournal) Clusters() []string { return nil }

// Running returns false.
func (NoJournal) Running(string) (audit.Record, bool) { return audit.Record{}, false }

// History returns no entries.
func (NoJournal) History(context.Context, string, int) (audit.History, error) {
	return audit.History{}, nil
}

// SetJournal sets where the history comes from. Call [Board.Refresh] when that has changed.
func (b *Board) SetJournal(journal Journal) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.journal = journal
	b.notifyChangeLocked()
}

// Refresh makes the open pages update themselves.
func (b *Board) Refresh() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.notifyChangeLocked()
}

// historyTimeout is how long a page waits for the notes, which are locked during a push. On call needs the page while Git hangs.
const historyTimeout = time.Second

// shownHistory is one page of a cluster's history.
type shownHistory struct {
	// Entries are those of quorate history, newest first.
	Entries []audit.Entry `json:"entries,omitempty"`
	// Older is the parameter "before" of the next page, and Before that of this one.
	Older  int `json:"older,omitempty"`
	Before int `json:"-"`
	// Incomplete is why entries may be missing.
	Incomplete string `json:"incomplete,omitempty"`
}

func (b *Board) readHistory(ctx context.Context, cluster string, before int) shownHistory {
	b.mu.Lock()
	journal := b.journal
	b.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	history, err := journal.History(ctx, cluster, before)

	shown := shownHistory{Entries: history.Entries, Older: history.Older, Before: before}
	if err != nil {
		shown.Incomplete = err.Error()
	}
	return shown
}

func (b *Board) readRequestedHistory(r *http.Request) shownHistory {
	before, _ := strconv.Atoi(r.FormValue("before")) // without a number, the newest page is meant
	return b.readHistory(r.Context(), r.PathValue("cluster"), max(0, before))
}

// historyData is the content of the page with a cluster's history.
type historyData struct {
	Cluster string       `json:"cluster"`
	Commit  string       `json:"commit,omitempty"`
	Now     *Cluster     `json:"now,omitempty"`
	Runs    []Reconcile  `json:"runs"`
	History shownHistory `json:"history"`
}

// isAbout reports whether a record applies a commit, or was written while that was the head.
func isAbout(record audit.Record, commit string) bool {
	isListed := func(listed changelog.Commit) bool { return isHashOf(listed.Hash, commit) }
	return isHashOf(record.Commit, commit) || slices.ContainsFunc(record.Commits, isListed)
}

// minHashLength is the length of the shortest hash that Quorate prints.
const minHashLength = 7

// isHashOf reports whether a hash from a URL, which may be short, names a commit.
func isHashOf(commit, hash string) bool {
	return commit == hash || (len(hash) >= minHashLength && strings.HasPrefix(commit, hash))
}

// historyPage returns the page with a cluster's history, limited to one commit if the request names one. It returns false if
// there is nothing to show.
func (b *Board) historyPage(r *http.Request) (page, bool) {
	cluster, commit := r.PathValue("cluster"), r.PathValue("commit")
	matches := func(record audit.Record) bool { return commit == "" || isAbout(record, commit) }

	data := historyData{Cluster: cluster, Commit: commit, History: b.readRequestedHistory(r)}
	data.History.Entries = slices.DeleteFunc(slices.Clone(data.History.Entries), func(entry audit.Entry) bool {
		return !slices.ContainsFunc(listRecords(entry), matches)
	})
	data.Runs = slices.DeleteFunc(listReconciles(data.History.Entries), func(run Reconcile) bool { return !matches(run.Record) })

	b.mu.Lock()
	current := b.clusterLocked(cluster)
	_, hasStatus := b.statuses[cluster]
	b.mu.Unlock()

	isCause := slices.ContainsFunc(current.Causes, func(cause status.Cause) bool { return isHashOf(cause.Commit, commit) })
	statusMatches := hasStatus && (commit == "" || isHashOf(current.Commit.Hash, commit) || isCause)
	if statusMatches || (current.Running != nil && matches(current.Running.Record)) {
		data.Now = &current
	}
	if data.Now == nil && len(data.History.Entries) == 0 && data.History.Incomplete == "" {
		return page{}, false
	}

	history := page{
		Title: "History of " + cluster,
		Path:  []breadcrumb{clusterCrumb(cluster), {Name: "History"}},
		Data:  data,
	}
	if commit != "" {
		history.Title = cluster + " at " + printable.ShortHash(commit)
		history.Path = []breadcrumb{clusterCrumb(cluster), historyCrumb(cluster), {Name: printable.ShortHash(commit)}}
	}
	return history, true
}

func clusterCrumb(cluster string) breadcrumb {
	return breadcrumb{Name: cluster, At: "clusters/" + cluster}
}

func historyCrumb(cluster string) breadcrumb {
	return breadcrumb{Name: "History", At: "runs/" + cluster}
}

// findRecord returns the requested record, whether its reconcile is running or not.
func (b *Board) findRecord(r *http.Request) (Reconcile, bool) {
	isRequested := func(record audit.Record) bool {
		return record.ID == r.PathValue("id") && isHashOf(record.Commit, r.PathValue("commit"))
	}

	// The running one comes first, because it may move to the history in between.
	b.mu.Lock()
	running := b.runningLocked(r.PathValue("cluster"))
	b.mu.Unlock()
	if running != nil && isRequested(running.Record) {
		return *running, true
	}

	for _, entry := range b.readRequestedHistory(r).Entries {
		records := listRecords(entry)
		if i := slices.IndexFunc(records, isRequested); i >= 0 {
			shown := newReconcile(records[i])
			shown.Warning = entry.Warning
			return shown, true
		}
	}
	return Reconcile{}, false
}

// recordPage returns the page of one record, or false if there is none.
func (b *Board) recordPage(r *http.Request) (page, bool) {
	shown, found := b.findRecord(r)
	if !found {
		return page{}, false
	}

	cluster, commit := shown.Record.Cluster, shown.Record.Commit
	began := shown.Record.Began.UTC().Format("2006-01-02 15:04:05")
	return page{
		Title: "Reconcile of " + cluster + ", " + began,
		Data:  shown,
		Path: []breadcrumb{
			clusterCrumb(cluster),
			historyCrumb(cluster),
			{Name: printable.ShortHash(commit), At: "runs/" + cluster + "/" + commit},
			{Name: began},
		},
	}, true
}
