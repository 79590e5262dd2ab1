package topology

import "strings"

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

// HostedZone selects the Route 53 zone that has the cluster's records. Quorate never creates zones. Package actual finds the zone
// in AWS, and stores its ID under the key [HostedZoneRef].
type HostedZone struct {
	// Name is the zone's DNS name without the trailing dot, or its ID. An ID contains no dots.
	Name string `json:"name"`
	// Enclosing also accepts a zone for any parent domain of Name. As in kops, the zone with the longest name wins.
	Enclosing bool `json:"enclosing,omitempty"`
	// Private selects a private zone, which only resolves in its associated VPCs.
	Private bool `json:"private,omitempty"`
}

// HostedZoneRef returns the key of the cluster's hosted zone ID in [Bindings], the map of AWS IDs.
func HostedZoneRef(cluster string) Ref { return Ref{Kind: KindHostedZone, Name: cluster} }

// IsZero reports whether no zone is selected, which means that the cluster has no DNS records.
func (z HostedZone) IsZero() bool { return z == HostedZone{} }

// IsID reports whether Name is a zone ID rather than a DNS name.
func (z HostedZone) IsID() bool { return z.Name != "" && !strings.Contains(z.Name, ".") }

// Encloses reports whether a record name equals the zone's name or is a subdomain of it.
func (z HostedZone) Encloses(record string) bool {
	return record == z.Name || strings.HasSuffix(record, "."+z.Name)
}

// ZoneIDPlaceholder is the placeholder for the cluster's hosted zone ID in IAM policies. It is not a valid zone ID, so a policy
// that still contains it grants access to no zone.
const ZoneIDPlaceholder = "{hosted-zone}"

// ZoneARN is the suffix of the hosted zone's ARN in an IAM policy that still has the placeholder; see [WithZone].
const ZoneARN = "route53:::hostedzone/" + ZoneIDPlaceholder

// NeedsZone reports whether a policy document contains the hosted zone placeholder.
func NeedsZone(document string) bool { return strings.Contains(document, ZoneARN) }

// WithZone replaces the hosted zone placeholder in an IAM policy with the zone ID.
func WithZone(document, id string) string {
	return strings.ReplaceAll(document, ZoneARN, strings.ReplaceAll(ZoneARN, ZoneIDPlaceholder, id))
}

// WithoutZone replaces the zone ID in a policy that was read from AWS with the placeholder. It is the inverse of [WithZone].
func WithoutZone(document, id string) string {
	return strings.ReplaceAll(document, WithZone(ZoneARN, id)+`"`, ZoneARN+`"`)
}

// ZoneAssociation associates a private hosted zone with a VPC, so that the VPC's instances can resolve its names.
type ZoneAssociation struct {
	Zone HostedZone `json:"zone"`
	VPC  Ref        `json:"vpc"`
	// Ownership is Shared if the cluster does not own the VPC, because its other users may rely on the association.
	Ownership Ownership `json:"ownership"`
}

// Ref names the association after the zone, because a cluster has only one VPC.
func (a ZoneAssociation) Ref() Ref { return Ref{Kind: KindZoneAssociation, Name: a.Zone.Name} }
