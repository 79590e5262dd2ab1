package resource

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// createHostedZone creates a zone, as a user does before creating a cluster, and makes it the cluster's zone. The zone is private
// if vpc is not empty.
func (w *world) createHostedZone(t *testing.T, name, vpc string) string {
	t.Helper()
	in := &route53.CreateHostedZoneInput{Name: aws.String(name), CallerReference: aws.String(t.Name() + name + vpc)}
	if vpc != "" {
		in.HostedZoneConfig = &dnstypes.HostedZoneConfig{PrivateZone: true}
		in.VPC = &dnstypes.VPC{VPCId: aws.String(vpc), VPCRegion: testRegion}
	}
	out, err := w.env.clients.Route53.CreateHostedZone(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	id := strings.TrimPrefix(aws.ToString(out.HostedZone.Id), "/hostedzone/")
	w.ids[topology.HostedZoneRef(testCluster)] = id
	return id
}

var testZone = topology.HostedZone{Name: "example.org"}

func aPlaceholder() topology.DNSRecord {
	return topology.DNSRecord{Name: "api.internal.example.org", Type: "A", Zone: testZone, Values: []string{"203.0.113.123"}, TTL: 10, Ownership: topology.Owned}
}

func anAlias(balancer topology.LoadBalancer) topology.DNSRecord {
	return topology.DNSRecord{Name: "api.example.org", Type: "A", Zone: testZone, Alias: balancer.Ref(), Ownership: topology.Owned}
}

// upsertRecord writes an A record directly, as dns-controller or a user would.
func (w *world) upsertRecord(t *testing.T, name, address string) {
	t.Helper()
	_, err := w.env.clients.Route53.ChangeResourceRecordSets(t.Context(), &route53.ChangeResourceRecordSetsInput{
		HostedZoneId: aws.String(w.ids[topology.HostedZoneRef(testCluster)]),
		ChangeBatch: &dnstypes.ChangeBatch{Changes: []dnstypes.Change{{Action: dnstypes.ChangeActionUpsert, ResourceRecordSet: &dnstypes.ResourceRecordSet{
			Name: aws.String(name), Type: dnstypes.RRTypeA, TTL: aws.Int64(60), ResourceRecords: []dnstypes.ResourceRecord{{Value: aws.String(address)}},
		}}}},
	})
	if err != nil {
		t.Fatal(err)
	}
}

// wantRecords checks the zone's A records. Each entry of want is a record's name followed by its target.
func (w *world) wantRecords(t *testing.T, want ...string) {
	t.Helper()
	out, err := w.env.clients.Route53.ListResourceRecordSets(t.Context(), &route53.ListResourceRecordSetsInput{
		HostedZoneId: aws.String(w.ids[topology.HostedZoneRef(testCluster)]),
	})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, r := range out.ResourceRecordSets {
		to := "an alias"
		if len(r.ResourceRecords) > 0 {
			to = aws.ToString(r.ResourceRecords[0].Value)
		}
		if r.Type == dnstypes.RRTypeA {
			got = append(got, strings.TrimSuffix(aws.ToString(r.Name), ".")+" "+to)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("the zone has %q, want %q", got, want)
	}
}

// createLoadBalancer creates a load balancer and its dependencies.
func (w *world) createLoadBalancer(t *testing.T) topology.LoadBalancer {
	t.Helper()
	subnet, group := aSubnet("utility-a", "172.20.0.0/22"), aSecurityGroup("api-elb")
	balancer := aLoadBalancer(group, subnet)
	w.create(t, aDHCPOptions(), aVPC(), anInternetGateway(), subnet, group, balancer)
	return balancer
}

func TestDNSRecordsAreCreatedRetargetedAndDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.createHostedZone(t, testZone.Name, "")
		alias, placeholder := anAlias(w.createLoadBalancer(t)), aPlaceholder()
		w.create(t, alias, placeholder)
		w.wantRecords(t, "api.example.org an alias", "api.internal.example.org 203.0.113.123")

		toController := alias
		toController.Alias, toController.Values, toController.TTL = topology.Ref{}, placeholder.Values, placeholder.TTL
		w.update(t, toController)
		w.wantRecords(t, "api.example.org 203.0.113.123", "api.internal.example.org 203.0.113.123")
		w.update(t, alias)
		w.wantRecords(t, "api.example.org an alias", "api.internal.example.org 203.0.113.123")

		w.remove(t, alias)
		w.remove(t, placeholder)
		w.wantRecords(t)
	})
}

func TestDNSRecordIsAdoptedAfterALostResponse(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.createHostedZone(t, testZone.Name, "")
		alias := anAlias(w.createLoadBalancer(t))
		w.createWithLostResponse(t, "ChangeResourceRecordSets", alias)
		w.wantRecords(t, "api.example.org an alias")
	})
}

// dns-controller may write a record before Quorate does, and updates its records whenever instances change.
func TestPlaceholderDoesNotOverwriteDNSControllersRecord(t *testing.T) {
	w := simulatedWorld(t, testRegion)
	w.createHostedZone(t, testZone.Name, "")
	placeholder := aPlaceholder()
	w.upsertRecord(t, placeholder.Name, "172.20.0.9")
	w.create(t, placeholder)
	w.wantRecords(t, "api.internal.example.org 172.20.0.9")
	w.remove(t, placeholder)
	w.wantRecords(t)
}

func TestForeignDNSRecordIsNotOverwritten(t *testing.T) {
	w := simulatedWorld(t, testRegion)
	w.createHostedZone(t, testZone.Name, "")
	alias := anAlias(w.createLoadBalancer(t))
	w.upsertRecord(t, alias.Name, "192.0.2.1")
	if err := w.tryCreate(t, alias); err == nil || !strings.Contains(err.Error(), "already exists and points elsewhere") {
		t.Errorf("got %v, want an error that the record points elsewhere", err)
	}
	w.wantRecords(t, "api.example.org 192.0.2.1")
	_, waits := errors.AsType[*condition.WaitError](kindHandlers(w.env)[alias.Ref().Kind].remove(t.Context(), alias, w.ids))
	if !waits {
		t.Error("deleting a record that points elsewhere did not return a wait error")
	}
}

func TestDNSRecordWaitsForItsHostedZone(t *testing.T) {
	w := simulatedWorld(t, testRegion)
	if _, waits := errors.AsType[*condition.WaitError](w.tryCreate(t, aPlaceholder())); !waits {
		t.Error("creating a record without its hosted zone did not return a wait error")
	}
}
