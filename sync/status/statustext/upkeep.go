package statustext

import (
	"io"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/upkeep"
)

// WriteUpkeep writes what is due or unknown in the clusters. Those with the same items share a line.
func WriteUpkeep(w io.Writer, all []status.Status) error {
	clusters := map[string][]string{}
	for _, s := range all {
		if text := printable.Line(s.Upkeep.Summarize()); text != "" {
			clusters[text] = append(clusters[text], s.Name)
		}
	}
	return writeByText(w, clusters)
}

// writeUpkeep writes one line for each item, and what to do about those that are due.
func (d *details) writeUpkeep() {
	report := d.status.Upkeep
	if len(report) == 0 {
		return
	}
	d.writeField("Upkeep", string(report.State()))

	// Each group whose certificates expire has an item, and a cluster may have a hundred groups.
	const maxItemsOfKind = 5
	for _, kind := range upkeep.Kinds() {
		items := report.Of(kind)
		slices.SortStableFunc(items, func(a, b upkeep.Item) int {
			return slices.Index(upkeep.States(), a.State) - slices.Index(upkeep.States(), b.State)
		})

		for _, item := range items[:min(len(items), maxItemsOfKind)] {
			d.writeLine(indent, item.Title()+": "+string(item.State)+": "+item.Describe(d.now))
		}
		if more := len(items) - maxItemsOfKind; more > 0 {
			d.writeLine(indent, strings.TrimSpace(printable.AndMore(more)))
		}
	}

	for _, remedy := range report.Remedies() {
		d.writeLine(indent+"next: ", remedy)
	}
}
