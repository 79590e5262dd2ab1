package statustext

import (
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/status"
)

const otherManifests = "the local manifests differ from the service's; COMMIT is the service's, and SYNC is about the local ones"

// WriteServices writes one line for each service, with the clusters that it manages, and one for the clusters that have none.
func WriteServices(w io.Writer, all []status.Status) error {
	clusters := map[string][]string{}
	for _, s := range all {
		text := DescribeService(s.Service)
		clusters[text] = append(clusters[text], s.Name)

		if s.Service.HasOtherManifests {
			clusters[otherManifests] = append(clusters[otherManifests], s.Name)
		}
	}

	return writeByText(w, clusters)
}

// WriteOutlooks writes what the pending changes wait for. Clusters with the same outlook share a line.
func WriteOutlooks(w io.Writer, all []status.Status, now time.Time) error {
	clusters := map[string][]string{}
	for _, s := range all {
		if text := printable.Line(s.Outlook.Describe(now)); text != "" {
			clusters[text] = append(clusters[text], s.Name)
		}
	}
	return writeByText(w, clusters)
}

// writeByText writes each text, after the names of the clusters that it is about.
func writeByText(w io.Writer, clusters map[string][]string) error {
	var b strings.Builder
	for _, text := range slices.Sorted(maps.Keys(clusters)) {
		b.WriteString(wrap("", printable.Line(strings.Join(clusters[text], ", "))+": "+text))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// DescribeService says in one line which service manages a cluster, or why none does.
func DescribeService(s status.Service) string {
	name := "the service"
	if s.Host != "" {
		name += " on " + printable.Line(s.Host)
	}
	if s.Source != "" {
		name += " (" + printable.Line(s.Source) + ")"
	}

	const unmanaged = "managed by no service"
	switch s.State {
	case status.ServiceRunning:
		return "managed by " + name
	case status.ServicePlanOnly:
		return "only planned by " + name + ", which changes and repairs nothing"
	case status.ServiceStopped:
		if s.LastSeen.IsZero() {
			return unmanaged + "; " + name + " has stopped"
		}
		return unmanaged + "; " + name + " stopped at " + s.LastSeen.UTC().Format(time.RFC3339)
	case status.ServiceNone:
		if s.Removed {
			return "no longer managed by " + name + ", because its manifests were removed; put them back, or hand it back to kops: " +
				"https://github.com/quorate/quorate/blob/main/docs/how-to/go-back-to-kops.md"
		}
		return unmanaged + "; to apply commits and repair nodes, start quorate run, or read its log"
	default:
		return "it is not known whether a service is running"
	}
}
