package awssim_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/route53/types"
)

func (w *world) route53() *route53.Client { return route53.NewFromConfig(w.aws) }

// createZone creates a hosted zone and returns its ID. The zone is private if vpc is set.
func (w *world) createZone(t *testing.T, name, vpc string) string {
	t.Helper()
	in := &route53.CreateHostedZoneInput{Name: &name, CallerReference: aws.String(name + vpc)}
	if vpc != "" {
		in.VPC = zoneVPCRef(vpc)
	}
	out := call(w.route53().CreateHostedZone(t.Context(), in)).must(t)
	return strings.TrimPrefix(*out.HostedZone.Id, "/hostedzone/")
}

func zoneVPCRef(vpc string) *types.VPC {
	return &types.VPC{VPCId: &vpc, VPCRegion: types.VPCRegionUsEast1}
}

func plainRecord(name string, typ types.RRType, value string) *types.ResourceRecordSet {
	return &types.ResourceRecordSet{Name: &name, Type: typ, TTL: aws.Int64(10), ResourceRecords: []types.ResourceRecord{{Value: &value}}}
}

func aliasRecord(name string, balancer elbtypes.LoadBalancer) *types.ResourceRecordSet {
	return &types.ResourceRecordSet{Name: &name, Type: types.RRTypeA, AliasTarget: &types.AliasTarget{
		HostedZoneId: balancer.CanonicalHostedZoneId, DNSName: aws.String("DUALSTACK." + *balancer.DNSName),
	}}
}

func (w *world) changeRecord(t *testing.T, zone string, action types.ChangeAction, records ...*types.ResourceRecordSet) (*route53.ChangeResourceRecordSetsOutput, error) {
	t.Helper()
	batch := &types.ChangeBatch{}
	for _, r := range records {
		batch.Changes = append(batch.Changes, types.Change{Action: action, ResourceRecordSet: r})
	}
	return w.route53().ChangeResourceRecordSets(t.Context(), &route53.ChangeResourceRecordSetsInput{HostedZoneId: &zone, ChangeBatch: batch})
}

// listRecords returns the records of a zone as "NAME TYPE", starting at the name from.
func (w *world) listRecords(t *testing.T, zone, from string) []string {
	t.Helper()
	in := &route53.ListResourceRecordSetsInput{HostedZoneId: &zone, MaxItems: aws.Int32(2)}
	if from != "" {
		in.StartRecordName = &from
	}
	var names []string
	for pages := route53.NewListResourceRecordSetsPaginator(w.route53(), in); pages.HasMorePages(); {
		for _, r := range call(pages.NextPage(t.Context())).must(t).ResourceRecordSets {
			names = append(names, *r.Name+" "+string(r.Type))
		}
	}
	return names
}

func TestHostedZonesAreSortedByReversedLabels(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"example.com", "b.example.com", "example.org", "a.b.example.com"} {
		w.createZone(t, name, "")
	}
	list := func(in *route53.ListHostedZonesByNameInput) (names []string, next *string) {
		out := call(w.route53().ListHostedZonesByName(t.Context(), in)).must(t)
		for _, z := range out.HostedZones {
			names = append(names, *z.Name)
		}
		return names, out.NextDNSName
	}
	all, _ := list(&route53.ListHostedZonesByNameInput{})
	if want := []string{"example.com.", "b.example.com.", "a.b.example.com.", "example.org."}; !slices.Equal(all, want) {
		t.Errorf("zones = %v, want all four sorted by reversed labels", all)
	}
	some, next := list(&route53.ListHostedZonesByNameInput{DNSName: aws.String("a.example.com"), MaxItems: aws.Int32(1)})
	if !slices.Equal(some, []string{"b.example.com."}) || aws.ToString(next) != "a.b.example.com." {
		t.Errorf("zones from a.example.com = %v, next = %v; want b.example.com., then a.b.example.com.", some, aws.ToString(next))
	}
	pages := route53.NewListHostedZonesPaginator(w.route53(), &route53.ListHostedZonesInput{MaxItems: aws.Int32(3)})
	count := 0
	for pages.HasMorePages() {
		count += len(call(pages.NextPage(t.Context())).must(t).HostedZones)
	}
	if count != 4 {
		t.Errorf("got %d zones in all pages, want 4", count)
	}
}

func TestRecordsCanBeCreatedUpdatedAndDeleted(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	zone := w.createZone(t, "example.com", "")
	out := call(w.changeRecord(t, zone, types.ChangeActionCreate,
		plainRecord("api.k.example.com", types.RRTypeA, "192.0.2.1"), plainRecord("api.k.example.com", types.RRTypeAaaa, "fd00::1"),
		plainRecord("other.example.com", types.RRTypeA, "192.0.2.2"))).must(t)
	if out.ChangeInfo.Status != types.ChangeStatusPending {
		t.Errorf("change status = %s, want PENDING", out.ChangeInfo.Status)
	}
	w.clock.Advance(time.Minute)
	if c := call(w.route53().GetChange(ctx, &route53.GetChangeInput{Id: out.ChangeInfo.Id})).must(t); c.ChangeInfo.Status != types.ChangeStatusInsync {
		t.Errorf("change status after a minute = %s, want INSYNC", c.ChangeInfo.Status)
	}
	want := []string{"example.com. NS", "example.com. SOA", "api.k.example.com. A", "api.k.example.com. AAAA", "other.example.com. A"}
	if got := w.listRecords(t, zone, ""); !slices.Equal(got, want) {
		t.Errorf("records = %v, want NS, SOA and the three new records, in order", got)
	}
	if got := w.listRecords(t, zone, "k.example.com"); !slices.Equal(got, want[2:]) {
		t.Errorf("records from k.example.com = %v, want only the three new records", got)
	}
	call(w.route53().DeleteHostedZone(ctx, &route53.DeleteHostedZoneInput{Id: &zone})).wantCode(t, "HostedZoneNotEmpty")
	call(w.changeRecord(t, zone, types.ChangeActionUpsert, plainRecord("api.k.example.com", types.RRTypeA, "192.0.2.9"))).must(t)
	call(w.changeRecord(t, zone, types.ChangeActionDelete, plainRecord("api.k.example.com", types.RRTypeA, "192.0.2.1"))).wantCode(t, "InvalidChangeBatch")
	call(w.changeRecord(t, zone, types.ChangeActionDelete, plainRecord("api.k.example.com.", types.RRTypeA, "192.0.2.9"),
		plainRecord("api.k.example.com", types.RRTypeAaaa, "fd00::1"), plainRecord("other.example.com", types.RRTypeA, "192.0.2.2"))).must(t)
	call(w.route53().DeleteHostedZone(ctx, &route53.DeleteHostedZoneInput{Id: &zone})).must(t)
	call(w.route53().GetHostedZone(ctx, &route53.GetHostedZoneInput{Id: &zone})).wantCode(t, "NoSuchHostedZone")
}

// A rejected batch has no effect, even if some of its changes are valid.
func TestInvalidChangeBatchHasNoEffect(t *testing.T) {
	w := newWorld(t)
	zone := w.createZone(t, "example.com", "")
	good := plainRecord("good.example.com", types.RRTypeA, "192.0.2.1")
	call(w.changeRecord(t, zone, types.ChangeActionCreate, plainRecord("taken.example.com", types.RRTypeA, "192.0.2.1"))).must(t)
	noTTL := plainRecord("api.example.com", types.RRTypeA, "192.0.2.1")
	noTTL.TTL = nil
	unknownAlias := &types.ResourceRecordSet{Name: aws.String("api.example.com"), Type: types.RRTypeA, AliasTarget: &types.AliasTarget{
		HostedZoneId: aws.String("Z26RNL4JYFTOTI"), DNSName: aws.String("www.example.org"),
	}}
	weighted := plainRecord("api.example.com", types.RRTypeA, "192.0.2.1")
	weighted.SetIdentifier, weighted.Weight = aws.String("one"), aws.Int64(1)
	for name, bad := range map[string]*types.ResourceRecordSet{
		"a record that is there":           plainRecord("taken.example.com", types.RRTypeA, "192.0.2.2"),
		"a name in no part of the zone":    plainRecord("api.example.org", types.RRTypeA, "192.0.2.2"),
		"no address":                       plainRecord("api.example.com", types.RRTypeA, "example.org"),
		"an address of the other kind":     plainRecord("api.example.com", types.RRTypeAaaa, "192.0.2.2"),
		"no time to live":                  noTTL,
		"an alias to nobody":               unknownAlias,
		"a CNAME beside an address":        plainRecord("taken.example.com", types.RRTypeCname, "example.org"),
		"what the simulator does not know": weighted,
	} {
		t.Run(name, func(t *testing.T) {
			call(w.changeRecord(t, zone, types.ChangeActionCreate, good, bad)).wantCode(t, "InvalidChangeBatch")
			if got := w.listRecords(t, zone, "good.example.com"); slices.Contains(got, "good.example.com. A") {
				t.Errorf("records = %v, want no record from the rejected batch", got)
			}
		})
	}
	call(w.changeRecord(t, zone, types.ChangeActionDelete, good)).wantCode(t, "InvalidChangeBatch")
	call(w.changeRecord(t, "Z000", types.ChangeActionCreate, good)).wantCode(t, "NoSuchHostedZone")
}

func TestAnAliasPointsAtALoadBalancer(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	zone := w.createZone(t, "example.com", "")
	vpc := w.createVPC(t, "10.0.0.0/16")
	subnet := w.createSubnet(t, vpc, "10.0.0.0/24", "us-east-1a")
	balancer := call(elb.NewFromConfig(w.aws).CreateLoadBalancer(ctx, &elb.CreateLoadBalancerInput{
		Name: aws.String("api"), Type: elbtypes.LoadBalancerTypeEnumNetwork, Scheme: elbtypes.LoadBalancerSchemeEnumInternal, Subnets: []string{subnet},
	})).must(t).LoadBalancers[0]
	call(w.changeRecord(t, zone, types.ChangeActionCreate, aliasRecord("api.example.com", balancer))).must(t)
	out := call(w.route53().ListResourceRecordSets(ctx, &route53.ListResourceRecordSetsInput{HostedZoneId: &zone, StartRecordName: aws.String("api.example.com")})).must(t)
	if got := out.ResourceRecordSets[0].AliasTarget; got == nil || *got.DNSName != "dualstack."+strings.ToLower(*balancer.DNSName)+"." {
		t.Errorf("alias target = %+v, want the load balancer's dualstack name in lower case", got)
	}
}

func TestPrivateZoneVPCAssociations(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	first, second := w.createVPC(t, "10.0.0.0/16"), w.createVPC(t, "10.1.0.0/16")
	public, private := w.createZone(t, "example.com", ""), w.createZone(t, "example.com", first)
	associate := func(zone, vpc string) error {
		return errOf(w.route53().AssociateVPCWithHostedZone(ctx, &route53.AssociateVPCWithHostedZoneInput{HostedZoneId: &zone, VPC: zoneVPCRef(vpc)}))
	}
	disassociate := func(vpc string) error {
		return errOf(w.route53().DisassociateVPCFromHostedZone(ctx, &route53.DisassociateVPCFromHostedZoneInput{HostedZoneId: &private, VPC: zoneVPCRef(vpc)}))
	}
	wantCode(t, associate(public, second), "PublicZoneVPCAssociation")
	wantCode(t, associate(private, "vpc-0"), "InvalidVPCId")
	wantCode(t, disassociate(second), "VPCAssociationNotFound")
	wantCode(t, associate(private, second), "")
	wantCode(t, associate(private, second), "ConflictingDomainExists")
	if got := call(w.route53().GetHostedZone(ctx, &route53.GetHostedZoneInput{Id: &private})).must(t); len(got.VPCs) != 2 || !got.HostedZone.Config.PrivateZone {
		t.Errorf("zone = %+v with VPCs %+v, want a private zone with two VPCs", got.HostedZone, got.VPCs)
	}
	wantCode(t, disassociate(first), "")
	wantCode(t, disassociate(second), "LastVPCAssociation")
}

func TestHostedZonesHaveTags(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	if err := w.AddHostedZone("example.com"); err != nil {
		t.Fatal(err)
	}
	if err := w.AddHostedZone("not a name"); err == nil {
		t.Error("AddHostedZone accepted an invalid name")
	}
	zones := call(w.route53().ListHostedZones(ctx, nil)).must(t).HostedZones
	id := aws.String(strings.TrimPrefix(*zones[0].Id, "/hostedzone/"))
	call(w.route53().ChangeTagsForResource(ctx, &route53.ChangeTagsForResourceInput{
		ResourceType: types.TagResourceTypeHostedzone, ResourceId: id, AddTags: []types.Tag{{Key: aws.String("a"), Value: aws.String("1")}, {Key: aws.String("b"), Value: aws.String("2")}},
	})).must(t)
	call(w.route53().ChangeTagsForResource(ctx, &route53.ChangeTagsForResourceInput{
		ResourceType: types.TagResourceTypeHostedzone, ResourceId: id, RemoveTagKeys: []string{"a"},
	})).must(t)
	got := call(w.route53().ListTagsForResource(ctx, &route53.ListTagsForResourceInput{ResourceType: types.TagResourceTypeHostedzone, ResourceId: id})).must(t).ResourceTagSet.Tags
	if len(got) != 1 || *got[0].Key != "b" {
		t.Errorf("tags = %+v, want only b", got)
	}
}
