package topology

// Placeholder addresses that kops writes into the records that dns-controller later updates. They are from the ranges reserved
// for documentation and private use.
const (
	PlaceholderIPv4 = "203.0.113.123"
	PlaceholderIPv6 = "fd00:dead:add::"
)

// DNSRecord is a record in the cluster's hosted zone. Records have no tags, so ownership is inferred from their names and
// targets.
type DNSRecord struct {
	// Name is the fully qualified name, without the trailing dot.
	Name string `json:"name"`
	// Type is "A" or "AAAA".
	Type string     `json:"type"`
	Zone HostedZone `json:"zone"`
	// Alias is the load balancer that the record points to. A record without an alias is managed by dns-controller inside the
	// cluster. Quorate creates such a record once, so that resolvers do not cache NXDOMAIN for minutes, and never updates it.
	Alias Ref `json:"alias,omitzero"`
	// Values are addresses; empty for an alias.
	Values []string `json:"values,omitempty"`
	// TTL is in seconds; 0 for an alias.
	TTL       int       `json:"ttl,omitempty"`
	Ownership Ownership `json:"ownership"`
}

func (r DNSRecord) Ref() Ref { return Ref{Kind: KindDNSRecord, Name: r.Name + "/" + r.Type} }
