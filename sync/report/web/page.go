package web

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/diff/render"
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
	// IsManaged is set on the page of a plan if its cluster has a page too. A pull request may add a cluster.
	IsManaged bool
	// Data is the page's content, which the API returns as JSON. For a message page it is a string.
	Data any
}

// Live reports whether the page should update itself. Message pages do not.
func (p page) Live() bool {
	switch p.Data.(type) {
	case string, failedPause:
		return false
	}
	return true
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
	// Standby, if set, says why there are no clusters.
	Standby string `json:"standby,omitempty"`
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
			Standby:      b.explainStandby(),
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

// maxRecentItems is the number of entries of the history, and of pull request plans, that a cluster's page lists.
const maxRecentItems = 5

// clusterData is the content of a cluster's page.
type clusterData struct {
	Cluster
	Runs    []Reconcile   `json:"runs,omitempty"`
	History shownHistory  `json:"-"`
	Plans   []render.Page `json:"plans,omitempty"`
	Warning *Warning      `json:"warning,omitempty"`
	// Warnings are all those of the repository.
	Warnings []*Warning `json:"-"`
	// Head has all errors in the manifests, of which a condition has room for only one.
	Head Head `json:"-"`
}

// findCluster returns a cluster and the head, or false if the cluster is not managed.
func (b *Board) findCluster(name string) (Cluster, Head, bool) {
	all, head, _ := b.listClusters()
	i := slices.IndexFunc(all, func(c Cluster) bool { return c.Name == name })
	if i < 0 {
		return Cluster{}, Head{}, false
	}
	return all[i], head, true
}

// clusterPage returns the page with a cluster's current state, or false if the cluster is not managed.
func (b *Board) clusterPage(ctx context.Context, cluster string, plans *Plans) (page, bool) {
	current, head, found := b.findCluster(cluster)
	if !found {
		return page{}, false
	}

	history := b.readHistory(ctx, cluster, 0)
	reconciles := listReconciles(history.Entries)
	history.Entries = history.Entries[:min(len(history.Entries), maxRecentItems)]

	return page{
		Title: cluster,
		State: current.Tone(),
		Path:  []breadcrumb{{Name: cluster}},
		Data: clusterData{
			Cluster:  current,
			Runs:     reconciles[:min(len(reconciles), maxRecentItems)],
			History:  history,
			Plans:    plans.listByCluster(cluster),
			Warning:  head.Warning,
			Warnings: head.Warnings(),
			Head:     head,
		},
	}, true
}
