package metrics

import (
	"github.com/quorate/quorate/sync/status/upkeep"
)

// setUpkeep counts a cluster's items by kind and state.
func (m *Metrics) setUpkeep(cluster string, report upkeep.Report) {
	for _, kind := range upkeep.Kinds() {
		counts := map[upkeep.State]int{}
		for _, item := range report.Of(kind) {
			counts[item.State] += max(1, len(item.Subjects))
		}

		// Most of the thirty combinations never occur, so they get no series.
		for _, state := range upkeep.States() {
			if counts[state] == 0 {
				m.upkeep.DeleteLabelValues(cluster, string(kind), string(state))
				continue
			}
			m.upkeep.WithLabelValues(cluster, string(kind), string(state)).Set(float64(counts[state]))
		}
	}
}

// setExpiries sets when the certificates of kubelets and CAs expire. The API servers are also asked for theirs, at each drift check.
func (m *Metrics) setExpiries(cluster string, report upkeep.Report) {
	expiries := report.Expiries()
	for _, certificate := range []string{"kubelet", "authority"} {
		if expires, isKnown := expiries[certificate]; isKnown {
			m.SetCertificateExpiry(cluster, certificate, expires)
		}
	}
}
