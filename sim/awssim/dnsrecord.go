package awssim

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// recordSet holds the DNS records of one name and type in a hosted zone.
type recordSet struct {
	Name   string // with a trailing dot
	Type   string
	TTL    *int // nil for an alias
	Values []string
	Alias  *aliasTarget
}

type aliasTarget struct {
	HostedZoneID string `xml:"HostedZoneId"`
	DNSName      string
	// EvaluateTargetHealth is stored but has no effect, because the simulator does not resolve records.
	EvaluateTargetHealth bool
}

func (r recordSet) key() string { return r.Name + " " + r.Type }

// isApexNSOrSOA reports whether r is the NS or SOA record that every zone has at its apex.
func (r recordSet) isApexNSOrSOA(z *hostedZone) bool {
	return r.Name == z.Name && (r.Type == "NS" || r.Type == "SOA")
}

func (r recordSet) equal(other recordSet) bool {
	return r.key() == other.key() && equalPointees(r.TTL, other.TTL) && slices.Equal(r.Values, other.Values) && equalPointees(r.Alias, other.Alias)
}

// equalPointees reports whether a and b are both nil or point to equal values.
func equalPointees[T comparable](a, b *T) bool {
	return (a == nil) == (b == nil) && (a == nil || *a == *b)
}

type recordSetXML struct {
	unknownElements
	Name            string
	Type            string
	TTL             *int             `xml:",omitempty"`
	ResourceRecords *resourceRecords `xml:",omitempty"`
	AliasTarget     *aliasTarget     `xml:",omitempty"`
}

type resourceRecords struct {
	ResourceRecord []resourceRecord
}

type resourceRecord struct {
	Value string
}

func (r recordSet) xml() recordSetXML {
	x := recordSetXML{Name: r.Name, Type: r.Type, TTL: r.TTL, AliasTarget: r.Alias}
	if len(r.Values) > 0 {
		x.ResourceRecords = &resourceRecords{}
		for _, v := range r.Values {
			x.ResourceRecords.ResourceRecord = append(x.ResourceRecords.ResourceRecord, resourceRecord{v})
		}
	}
	return x
}

type listRecordsInput struct {
	ZoneID   string `path:"Id" xml:"-"`
	Name     string `query:"name" xml:"-"`
	Type     string `query:"type" xml:"-"`
	MaxItems int    `query:"maxitems" xml:"-"`
}

type listRecordsOutput struct {
	Records     []recordSetXML `xml:"ResourceRecordSets>ResourceRecordSet"`
	IsTruncated bool
	MaxItems    int
	NextName    string `xml:"NextRecordName,omitempty"`
	NextType    string `xml:"NextRecordType,omitempty"`
}

// listRecords lists records starting at the given name and type, whether or not such a record exists.
func (w *world) listRecords(in listRecordsInput) (listRecordsOutput, error) {
	z, err := w.hostedZone(in.ZoneID)
	if err != nil {
		return listRecordsOutput{}, err
	}
	records := slices.SortedFunc(maps.Values(z.Records), func(a, b recordSet) int {
		return cmp.Or(compareNames(a.Name, b.Name), strings.Compare(a.Type, b.Type))
	})
	if in.Type != "" && in.Name == "" {
		return listRecordsOutput{}, refuse("InvalidInput", "The input is not valid: a type needs a name.")
	}
	if in.Name != "" {
		begin, err := normalizeDomainName(in.Name)
		if err != nil {
			return listRecordsOutput{}, err
		}
		records = slices.DeleteFunc(records, func(r recordSet) bool {
			return cmp.Or(compareNames(r.Name, begin), strings.Compare(r.Type, in.Type)) < 0
		})
	}
	out := listRecordsOutput{MaxItems: pageSize(in.MaxItems, maxRecordsPage)}
	if len(records) > out.MaxItems {
		next := records[out.MaxItems]
		out.IsTruncated, out.NextName, out.NextType = true, next.Name, next.Type
		records = records[:out.MaxItems]
	}
	for _, r := range records {
		out.Records = append(out.Records, r.xml())
	}
	return out, nil
}

type changeRecordsInput struct {
	unknownElements
	ZoneID  string         `path:"Id" xml:"-"`
	Comment string         `xml:"ChangeBatch>Comment"`
	Changes []recordChange `xml:"ChangeBatch>Changes>Change"`
}

type recordChange struct {
	Action string
	Record recordSetXML `xml:"ResourceRecordSet"`
}

// changeRecords applies a batch atomically. If any change is invalid, it applies none and reports all the reasons.
func (w *world) changeRecords(in changeRecordsInput) (changeOutput, error) {
	z, err := w.hostedZone(in.ZoneID)
	if err != nil {
		return changeOutput{}, err
	}
	if len(in.Changes) == 0 {
		return changeOutput{}, refuse("InvalidInput", "1 validation error detected: Value at 'changeBatch.changes' failed to satisfy constraint: Member must have length greater than or equal to 1")
	}
	after := maps.Clone(z.Records)
	var reasons []string
	for _, c := range in.Changes {
		if reason := w.changeRecord(z, after, c); reason != "" {
			reasons = append(reasons, reason)
		}
	}
	if len(reasons) > 0 {
		return changeOutput{}, refuse("InvalidChangeBatch", "[%s]", strings.Join(reasons, ", "))
	}
	z.Records = after
	return changeOutput{w.submitZoneChange()}, nil
}

// changeRecord applies one change to a copy of the zone's records. It returns the reason if the change is invalid.
func (w *world) changeRecord(z *hostedZone, records map[string]recordSet, c recordChange) (reason string) {
	r, reason := z.parseRecord(c.Record)
	if reason != "" {
		return reason
	}
	what := "resource record set [name='" + r.Name + "', type='" + r.Type + "']"
	have, exists := records[r.key()]
	switch c.Action {
	case "CREATE":
		if exists {
			return "Tried to create " + what + " but it already exists"
		}
	case "DELETE":
		switch {
		case !exists:
			return "Tried to delete " + what + " but it was not found"
		case !have.equal(r):
			return "Tried to delete " + what + " but the values provided do not match the current values"
		case r.isApexNSOrSOA(z):
			return "A HostedZone must contain exactly one " + r.Type + " record."
		}
		delete(records, r.key())
		return ""
	case "UPSERT":
	default:
		return "Invalid action " + c.Action
	}
	if alias := r.Alias; alias != nil && !w.isAliasTarget(*alias) {
		return "Tried to create an alias that targets " + alias.DNSName + ", type " + r.Type + " in zone " + alias.HostedZoneID + ", but the alias target name does not lie within the target zone"
	}
	for _, other := range records {
		if other.Name == r.Name && other.Type != r.Type && (other.Type == "CNAME" || r.Type == "CNAME") {
			return "RRSet of type " + r.Type + " with DNS name " + r.Name + " is not permitted as it conflicts with other records with the same DNS name in zone " + z.Name
		}
	}
	records[r.key()] = r
	return ""
}

// parseRecord converts a record from a request. It returns the reason if the record is invalid.
func (z *hostedZone) parseRecord(x recordSetXML) (r recordSet, reason string) {
	if name, surplus := x.firstUnknown(); surplus {
		return r, "the simulator knows no records with " + name
	}
	name, err := normalizeDomainName(x.Name)
	if err != nil {
		return r, "Invalid domain name: " + x.Name
	}
	if name != z.Name && !strings.HasSuffix(name, "."+z.Name) {
		return r, "RRSet with DNS name " + name + " is not permitted in zone " + z.Name
	}
	r = recordSet{Name: name, Type: x.Type, TTL: x.TTL, Alias: x.AliasTarget}
	if x.ResourceRecords != nil {
		for _, v := range x.ResourceRecords.ResourceRecord {
			r.Values = append(r.Values, v.Value)
		}
	}
	if r.Alias != nil {
		alias := *r.Alias
		alias.DNSName = strings.ToLower(strings.TrimSuffix(alias.DNSName, ".")) + "."
		r.Alias = &alias
	}
	if alias, plain := r.Alias != nil && r.TTL == nil && len(r.Values) == 0, r.Alias == nil && r.TTL != nil && len(r.Values) > 0; !alias && !plain {
		return r, "Invalid request: Expected exactly one of [AliasTarget, all of [TTL, and ResourceRecords], or TrafficPolicyInstanceId], but found none or more in Change with [Name=" + x.Name + ", Type=" + x.Type + "]"
	}
	return r, invalidAddressReason(r)
}

// invalidAddressReason returns an error message if an A or AAAA record has an invalid address, or "" otherwise.
func invalidAddressReason(r recordSet) string {
	for _, v := range r.Values {
		addr, err := netip.ParseAddr(v)
		switch {
		case r.Type == "A" && (err != nil || !addr.Is4()):
			return "Invalid Resource Record: 'FATAL problem: ARRDATAIllegalIPv4Address (Value is not a valid IPv4 address) encountered with '" + v + "''"
		case r.Type == "AAAA" && (err != nil || !addr.Is6()):
			return "Invalid Resource Record: 'FATAL problem: AAAARRDATAIllegalIPv6Address (Value is not a valid IPv6 address) encountered with '" + v + "''"
		}
	}
	return ""
}

// isAliasTarget reports whether an alias's DNS name lies within the alias's hosted zone. That is either a zone of the account or
// one of the region's load balancer zones. AWS does not check that the name exists, so the load balancer may be gone.
func (w *world) isAliasTarget(a aliasTarget) bool {
	if z, known := w.HostedZones[a.HostedZoneID]; known {
		return strings.HasSuffix("."+a.DNSName, "."+z.Name)
	}
	return w.isClassicHost(a) || a.HostedZoneID == w.nlbHostedZone() && strings.HasSuffix(a.DNSName, ".elb."+w.region.cfg.Region+".amazonaws.com.")
}
