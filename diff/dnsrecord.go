package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// Only the alias target of a record is compared. The addresses in a non-alias record belong to dns-controller, which writes
// them from inside the cluster.
var dnsRecordFields = []fieldComparator{
	classifyField("alias", classifyAliasChange),
}

// classifyAliasChange forbids removing a record's alias to a load balancer. The record would point to an unused address,
// because dns-controller only publishes the addresses of instances that were launched without a load balancer.
func classifyAliasChange(want, _ topology.Ref) (Effect, condition.Condition) {
	if want.IsZero() {
		return Forbid, condition.Of(condition.APINameUnresolved)
	}
	return InPlace, condition.Condition{}
}

// recordKeepReason returns the reason to keep a non-alias DNS record for the life of the cluster, or "" for any other resource.
func recordKeepReason(have topology.Resource) string {
	if r, ok := have.(topology.DNSRecord); ok && r.Alias.IsZero() {
		return "the cluster's dns-controller manages this record"
	}
	return ""
}

// listKeptRecords lists the records of a custom name that the plan removes from the Cluster. Records have no tags, so Quorate finds
// only those with kops's standard names, and with the names in the current manifests.
func (p Policy) listKeptRecords(plan *Plan) {
	stored, _ := plan.Change(clusterManifestRef).Have.(topology.StoreFile)
	words := strings.Fields(stored.Content)

	for _, item := range p.Inventory {
		record, isRecord := strings.CutPrefix(item, string(topology.KindDNSRecord)+"/")
		name, _, _ := strings.Cut(record, "/")
		if !isRecord || !slices.Contains(words, name) {
			continue
		}

		ref := topology.Ref{Kind: topology.KindDNSRecord, Name: record}
		_, isWanted := p.want.Get(ref)
		_, isObserved := p.have.Get(ref)
		if !isWanted && !isObserved {
			plan.Kept = append(plan.Kept, Kept{Ref: ref, Reason: "like kops, Quorate leaves the record of a former name; delete it in Route 53"})
		}
	}
}
