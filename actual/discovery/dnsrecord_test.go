package discovery_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/topology"
)

// createHostedZone creates a hosted zone and returns its ID. The zone is private if vpc is not empty.
func (w *world) createHostedZone(name, vpc string) string {
	w.t.Helper()
	in := &route53.CreateHostedZoneInput{Name: &name, CallerReference: aws.String(fmt.Sprint(name, vpc, len(w.calls.ByOperation()), w.calls.Total()))}
	if vpc != "" {
		in.HostedZoneConfig = &dnstypes.HostedZoneConfig{PrivateZone: true}
		in.VPC = &dnstypes.VPC{VPCId: &vpc, VPCRegion: dnstypes.VPCRegionUsEast1}
	}
	out := must[*route53.CreateHostedZoneOutput](w)(w.Route53.CreateHostedZone(w.t.Context(), in))
	return strings.TrimPrefix(*out.HostedZone.Id, "/hostedzone/")
}

func (w *world) createRecord(zone string, r dnstypes.ResourceRecordSet) {
	w.t.Helper()
	must[*route53.ChangeResourceRecordSetsOutput](w)(w.Route53.ChangeResourceRecordSets(w.t.Context(), &route53.ChangeResourceRecordSetsInput{
		HostedZoneId: &zone, ChangeBatch: &dnstypes.ChangeBatch{Changes: []dnstypes.Change{{Action: dnstypes.ChangeActionCreate, ResourceRecordSet: &r}}},
	}))
}

func addressRecord(name, value string) dnstypes.ResourceRecordSet {
	return dnstypes.ResourceRecordSet{Name: &name, Type: dnstypes.RRTypeA, TTL: aws.Int64(60), ResourceRecords: []dnstypes.ResourceRecord{{Value: &value}}}
}

func aliasRecord(name, zone, target string) dnstypes.ResourceRecordSet {
	return dnstypes.ResourceRecordSet{Name: &name, Type: dnstypes.RRTypeA, AliasTarget: &dnstypes.AliasTarget{HostedZoneId: &zone, DNSName: &target}}
}

// withZone returns a scope option that sets the hosted zone and adds a desired A record for each name.
func withZone(zone topology.HostedZone, names ...string) func(*discovery.Scope) {
	return func(s *discovery.Scope) {
		s.Zone = zone
		for _, name := range names {
			s.Records = append(s.Records, topology.Ref{Kind: topology.KindDNSRecord, Name: name + "/A"})
		}
	}
}

var enclosingZone = topology.HostedZone{Name: cluster, Enclosing: true}

func TestMostSpecificHostedZoneOfMatchingTypeIsChosen(t *testing.T) {
	for name, c := range map[string]struct {
		wanted     topology.HostedZone
		zones      []string // a leading dash marks a private zone
		want       int      // index of the expected zone in zones, or -1
		wantReason string
	}{
		"the longest of those it is in":    {enclosingZone, []string{"com", "example.com", "ha.example.com", "a.ha.example.com", "xha.example.com"}, 2, ""},
		"a top-level one, if there is one": {enclosingZone, []string{"example.org", "com"}, 1, ""},
		"of the right kind":                {enclosingZone, []string{"-ha.example.com", "example.com"}, 1, ""},
		"private":                          {topology.HostedZone{Name: cluster, Enclosing: true, Private: true}, []string{"ha.example.com", "-example.com"}, 1, ""},
		"none":                             {enclosingZone, []string{"example.org", "-example.com"}, -1, "no public hosted zone for ha.example.com"},
		"two":                              {enclosingZone, []string{"example.com", "example.com"}, -1, "set dnsZone to the ID of the right one"},
		"by name":                          {topology.HostedZone{Name: "example.com"}, []string{"ha.example.com", "example.com"}, 1, ""},
		"by name, not there":               {topology.HostedZone{Name: "example.com"}, []string{"ha.example.com"}, -1, "no public hosted zone for example.com"},
		"by id, not there":                 {topology.HostedZone{Name: "Z000"}, []string{"example.com"}, -1, "no hosted zone Z000"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSimulatorWorld(t)
			var ids []string
			for i, zone := range c.zones {
				name, private := strings.CutPrefix(zone, "-")
				vpc := ""
				if private {
					vpc = w.createVPC(fmt.Sprintf("10.%d.0.0/16", i), nil)
				}
				ids = append(ids, w.createHostedZone(name, vpc))
			}
			state := w.observe(withZone(c.wanted))
			got := state.Bindings[topology.HostedZoneRef(cluster)]
			if c.want >= 0 && (got != ids[c.want] || len(state.UnmetPrerequisites) > 0) {
				t.Errorf("got zone %q out of %q and unmet prerequisites %v; want the best match and none", got, ids, state.UnmetPrerequisites)
			}
			if c.want < 0 && (got != "" || len(state.UnmetPrerequisites) != 1 || !strings.Contains(state.UnmetPrerequisites[0].Reason.String(), c.wantReason)) {
				t.Errorf("got zone %q and unmet prerequisites %v; want no zone and the reason %q", got, state.UnmetPrerequisites, c.wantReason)
			}
		})
	}
}

// An account can have more zones than fit on one page, even under one domain.
func TestHostedZoneIsFoundBeyondTheFirstPage(t *testing.T) {
	w := newSimulatorWorld(t)
	for i := range 130 {
		w.createHostedZone(fmt.Sprintf("z%03d.com", i), "")
	}
	for i := range 120 {
		w.createHostedZone(fmt.Sprintf("a%03d.example.com", i), "")
	}
	want := w.createHostedZone(cluster, "")
	before := w.calls.ByOperation()["ListHostedZonesByName"]
	if got := w.observe(withZone(enclosingZone)).Bindings[topology.HostedZoneRef(cluster)]; got != want {
		t.Errorf("the zone is %q, want %q", got, want)
	}
	if calls := w.calls.ByOperation()["ListHostedZonesByName"] - before; calls > 3 {
		t.Errorf("got %d ListHostedZonesByName calls, want at most 3 for a name with three labels", calls)
	}
}

func TestHostedZoneGivenByIDMustHaveMatchingType(t *testing.T) {
	w := newSimulatorWorld(t)
	id := w.createHostedZone("example.com", "")
	if got := w.observe(withZone(topology.HostedZone{Name: id})); got.Bindings[topology.HostedZoneRef(cluster)] != id || len(got.UnmetPrerequisites) > 0 {
		t.Errorf("got bindings %v and unmet prerequisites %v; want the zone bound and none", got.Bindings, got.UnmetPrerequisites)
	}
	if got := w.observe(withZone(topology.HostedZone{Name: id, Private: true})); len(got.UnmetPrerequisites) != 1 || !strings.Contains(got.UnmetPrerequisites[0].Reason.String(), "is not private") {
		t.Errorf("unmet prerequisites = %v, want one that says the zone is not private", got.UnmetPrerequisites)
	}
}

func TestDNSRecordsBelongToClusterByNameOrTarget(t *testing.T) {
	w := newSimulatorWorld(t)
	vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
	w.createInternetGateway(vpc, baseTags(cluster))
	subnet := w.createSubnet(vpc, zones[0], "172.20.0.0/24", baseTags("a."+cluster))
	arn := w.createLoadBalancer("whatever", []string{subnet}, nil, baseTags("api."+cluster))
	balancer := must[*elb.DescribeLoadBalancersOutput](w)(w.ELB.DescribeLoadBalancers(t.Context(), &elb.DescribeLoadBalancersInput{LoadBalancerArns: []string{arn}})).LoadBalancers[0]
	zone := w.createHostedZone("example.com", "")
	deletedBalancerHost := topology.LoadBalancerName("bastion", cluster) + "-0123456789abcdef.elb.us-east-1.amazonaws.com"
	for _, r := range []dnstypes.ResourceRecordSet{
		aliasRecord("api."+cluster, *balancer.CanonicalHostedZoneId, "dualstack."+*balancer.DNSName),
		aliasRecord("bastion.example.com", *balancer.CanonicalHostedZoneId, deletedBalancerHost),
		addressRecord("api.internal."+cluster, "172.20.0.9"),
		addressRecord("kops-controller.internal."+cluster, "203.0.113.123"),
		addressRecord("app."+cluster, "192.0.2.1"),
		addressRecord("bastion."+cluster, "192.0.2.2"),
		addressRecord("k8s.example.com", "192.0.2.3"),
		addressRecord("kube.example.com", topology.PlaceholderIPv4), // spec.masterPublicName, before there is an instance
		aliasRecord("www.example.com", zone, "app."+cluster),
	} {
		w.createRecord(zone, r)
	}
	state := w.observe(withZone(enclosingZone, "api."+cluster, "bastion.example.com", "k8s.example.com", "kube.example.com", "www.example.com", "api.example.org"))
	var got []string
	for _, r := range topology.Of[topology.DNSRecord](state.Topology) {
		got = append(got, fmt.Sprint(r.Name, " ", r.Alias.Kind, r.Values))
	}
	want := []string{
		"api." + cluster + " load-balancer[]", "api.internal." + cluster + " [172.20.0.9]", "bastion.example.com given[]",
		"bastion." + cluster + " [192.0.2.2]", "kops-controller.internal." + cluster + " [203.0.113.123]", "kube.example.com [203.0.113.123]",
	}
	if !slices.Equal(got, want) {
		t.Errorf("records = %q, want %q", got, want)
	}
	var unmet []string
	for _, l := range state.UnmetPrerequisites {
		unmet = append(unmet, l.Ref.Name+" "+l.Reason.String())
	}
	slices.Sort(unmet)
	if len(unmet) != 3 || !strings.Contains(unmet[0], "api.example.org/A the name is not in the hosted zone") ||
		!strings.Contains(unmet[1], "k8s.example.com/A the hosted zone example.com already has this record, with 192.0.2.3") ||
		!strings.Contains(unmet[2], "www.example.com/A") {
		t.Errorf("unmet prerequisites = %q, want one each for api.example.org, k8s.example.com and www.example.com", unmet)
	}
}

func TestVPCAssociationOfPrivateZoneIsObserved(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
		w.createHostedZone("example.com", vpc)
		private := topology.HostedZone{Name: "example.com", Private: true}
		got := topology.Of[topology.ZoneAssociation](w.observe(withZone(private)).Topology)
		want := topology.ZoneAssociation{Zone: private, VPC: topology.Ref{Kind: topology.KindVPC, Name: cluster}, Ownership: topology.Owned}
		if len(got) != 1 || got[0] != want {
			t.Errorf("zone associations = %v, want only that of the cluster's VPC", got)
		}
	})
}

// kops writes the zone ID into the control plane's IAM policy. The manifest does not have the ID, so it is replaced by a
// placeholder.
func TestZoneIDInControlPlanePolicyBecomesPlaceholder(t *testing.T) {
	w := newSimulatorWorld(t)
	zone, name := w.createHostedZone("example.com", ""), "masters."+cluster
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"route53:GetHostedZone","Resource":"arn:aws:route53:::hostedzone/` + zone + `"}]}`
	w.createRole(name, baseTags(name), map[string]string{name: policy, "additional." + name: policy})
	role, _ := topology.Find[topology.IAMRole](w.observe(withZone(enclosingZone)).Topology, topology.Ref{Kind: topology.KindIAMRole, Name: name})
	for _, p := range role.InlinePolicies {
		if topology.NeedsZone(p.Document) != (p.Name == name) {
			t.Errorf("policy %s = %s, want the zone placeholder in the main policy only", p.Name, p.Document)
		}
	}
}
