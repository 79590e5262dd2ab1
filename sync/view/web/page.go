package web

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/status"
)

// breadcrumb is one item of a page's navigation path. At is its link, relative to the UI's root, and is empty for the current
// page.
type breadcrumb struct {
	Name, At string
}

// page is the data of a template.
type page struct {
	links
	Title string
	// State is shown before the title in the browser's tab.
	State string
	Path  []breadcrumb
	Who   user
	// CanPause is false if the service runs with --plan-only.
	CanPause bool
	// Data is the page's content, which the API returns as JSON. For a message page it is a string.
	Data any
}

// Live reports whether the page should update itself. Message pages do not.
func (p page) Live() bool {
	_, isMessage := p.Data.(string)
	return !isMessage
}

// A listRow is the data of one row in the list of clusters.
type listRow struct {
	links
	Cluster
	// IsGrouped is set if the row is below the heading of an environment.
	IsGrouped bool
}

// Row returns the data for the row of a cluster in the list.
func (p page) Row(c Cluster, isGrouped bool) listRow {
	return listRow{links: p.links, Cluster: c, IsGrouped: isGrouped}
}

// indexData is the content of the page that lists all clusters.
type indexData struct {
	Clusters []Cluster `json:"clusters"`
	Head     Head      `json:"head,omitzero"`
	// Others are clusters that are no longer managed but still have a history.
	Others []string `json:"others,omitempty"`
	// Environments has the same clusters as Clusters. It is empty if quorate.yaml has no environments.
	Environments []environmentGroup `json:"-"`
}

// Urgent returns the clusters that need attention, the most urgent first.
func (d indexData) Urgent() []Cluster {
	return slices.DeleteFunc(slices.Clone(d.Clusters), func(c Cluster) bool { return !c.NeedsAttention() })
}

// indexPage returns the page that lists all clusters.
func (b *Board) indexPage() page {
	all, head, others := b.listClusters()
	return page{
		Title: "Clusters",
		State: summarizeMostUrgent(all),
		Data: indexData{
			Clusters:     append([]Cluster{}, all...), // so that JSON shows [] and not null
			Head:         head,
			Others:       others,
			Environments: b.groupByEnvironment(all),
		},
	}
}

// summarizeMostUrgent returns a text such as "2 Degraded" for the state of the first clusters in all, which is sorted most
// urgent first. It returns "" if that state is Synced, or if there are no clusters.
func summarizeMostUrgent(all []Cluster) string {
	n := 0
	for n < len(all) && all[n].Tone() == all[0].Tone() {
		n++
	}
	if n == 0 || all[0].Tone() == string(status.Synced) {
		return ""
	}
	return fmt.Sprintf("%d %s", n, all[0].Tone())
}

// maxRecentItems is the number of reconciles, and of pull request plans, that a cluster's page lists.
const maxRecentItems = 5

// clusterData is the content of a cluster's page.
type clusterData struct {
	Cluster
	Runs    []Run         `json:"runs,omitempty"`
	Plans   []render.Page `json:"plans,omitempty"`
	Warning *Warning      `json:"warning,omitempty"`
	// Warnings are all those of the repository.
	Warnings []*Warning `json:"-"`
	// Head has all errors in the manifests, of which a condition has room for only one.
	Head Head `json:"-"`
}

// clusterPage returns the page with a cluster's current state, or false if the cluster is not managed. plans may be nil.
func (b *Board) clusterPage(cluster string, plans *Plans) (page, bool) {
	all, head, _ := b.listClusters()
	i := slices.IndexFunc(all, func(c Cluster) bool { return c.Name == cluster })
	if i < 0 {
		return page{}, false
	}

	return page{
		Title: cluster,
		State: all[i].Tone(),
		Path:  []breadcrumb{{Name: cluster}},
		Data: clusterData{
			Cluster:  all[i],
			Runs:     b.store.finishedRuns(cluster, maxRecentItems),
			Plans:    plans.listByCluster(cluster),
			Warning:  head.Warning,
			Warnings: head.Warnings(),
			Head:     head,
		},
	}, true
}

// historyData is the content of the page with a cluster's reconciles.
type historyData struct {
	Cluster string   `json:"cluster"`
	Commit  string   `json:"commit,omitempty"`
	Now     *Cluster `json:"now,omitempty"`
	Runs    []Run    `json:"runs"`
}

// historyPage returns the page with a cluster's reconciles, limited to one commit unless commit is empty. It returns false if
// there is nothing to show.
func (b *Board) historyPage(cluster, commit string) (page, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	matchesCommit := func(hash string) bool { return commit == "" || commit == hash }

	data := historyData{Cluster: cluster, Commit: commit, Runs: []Run{}}
	for _, run := range b.store.finishedRuns(cluster, maxRunsPerCluster) {
		if matchesCommit(run.Record.Commit) {
			data.Runs = append(data.Runs, run)
		}
	}

	current := b.clusterLocked(cluster)
	_, hasStatus := b.statuses[cluster]
	statusMatches := hasStatus && matchesCommit(current.Commit.Hash)
	runningMatches := current.Running != nil && matchesCommit(current.Running.Record.Commit)
	if statusMatches || runningMatches {
		data.Now = &current
	}

	if data.Now == nil && len(data.Runs) == 0 {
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

// runPage returns the page of one finished or running reconcile, or false if it is not stored.
func (b *Board) runPage(cluster, commit, id string) (page, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	runs := append(b.store.finishedRuns(cluster, maxRunsPerCluster), b.running[cluster])
	i := slices.IndexFunc(runs, func(r Run) bool { return r.Record.ID == id && r.Record.Commit == commit })
	if i < 0 {
		return page{}, false
	}

	began := runs[i].Record.Began.UTC().Format("2006-01-02 15:04:05")
	return page{
		Title: "Reconcile of " + cluster + " at " + printable.ShortHash(commit) + ", " + began,
		Data:  runs[i],
		Path: []breadcrumb{
			clusterCrumb(cluster),
			historyCrumb(cluster),
			{Name: printable.ShortHash(commit), At: "runs/" + cluster + "/" + commit},
			{Name: began},
		},
	}, true
}
