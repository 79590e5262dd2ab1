package diff

import (
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// A record changes its target and nothing else. The addresses in a record without one
// are the dns-controller's, which writes what it finds inside the cluster.
var dnsRecordFields = []field{
	judged("alias", stillLeads),
}

// stillLeads refuses to let go of a load balancer: the record would point to an unused address, and the
// dns-controller finds the instances' own only where they were made without a load balancer.
func stillLeads(want, _ topology.Ref) (Effect, condition.Condition) {
	if want.IsZero() {
		return Forbid, condition.Of(condition.NameLeadsNowhere)
	}
	return InPlace, condition.Condition{}
}

// recordKept is why an unwanted record stays as long as its cluster does.
func recordKept(have topology.Resource) string {
	if r, ok := have.(topology.DNSRecord); ok && r.Alias.IsZero() {
		return "the cluster's dns-controller keeps it"
	}
	return ""
}
