package resource

import (
	"net/netip"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

func TestEgressOnlyGatewayIsCreatedTaggedAndDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		want := anEgressOnlyGateway()
		w.create(t, aDHCPOptions(), aVPC(), want)
		w.create(t, want)
		wantEgressOnlyGateway(t, w, want)

		want.Tags = want.Tags.With(topology.Tags{"team": "blue"})
		w.update(t, want)
		wantEgressOnlyGateway(t, w, want)

		w.remove(t, want)
		if left := w.egressOnlyGateways(t); len(left) != 0 {
			t.Errorf("still present after deletion: %v", left)
		}
	})
}

func TestLostResponseCreatesNoDuplicateEgressOnlyGateway(t *testing.T) {
	w := simulatedWorld(t, testRegion) // moto ignores the client token of this call
	w.create(t, aDHCPOptions(), aVPC())
	w.createWithLostResponse(t, "CreateEgressOnlyInternetGateway", anEgressOnlyGateway())
	wantEgressOnlyGateway(t, w, anEgressOnlyGateway())
}

func TestIPv6DefaultRouteUsesTheEgressOnlyGateway(t *testing.T) {
	w := simulatedWorld(t, testRegion)
	table := aRouteTable(anEgressOnlyGateway().Ref())
	table.Routes[0].Destination = netip.MustParsePrefix("::/0")
	w.create(t, aDHCPOptions(), aVPC(), anEgressOnlyGateway(), table)
	out, err := w.env.clients.EC2.DescribeRouteTables(t.Context(), &ec2.DescribeRouteTablesInput{RouteTableIds: []string{w.ids[table.Ref()]}})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range out.RouteTables[0].Routes {
		if aws.ToString(r.DestinationIpv6CidrBlock) == "::/0" && aws.ToString(r.EgressOnlyInternetGatewayId) == w.ids[anEgressOnlyGateway().Ref()] {
			return
		}
	}
	t.Errorf("routes = %+v, want one for ::/0 through the egress-only gateway", out.RouteTables[0].Routes)
}

func (w *world) egressOnlyGateways(t *testing.T) []ec2types.EgressOnlyInternetGateway {
	t.Helper()
	out, err := w.env.clients.EC2.DescribeEgressOnlyInternetGateways(t.Context(), &ec2.DescribeEgressOnlyInternetGatewaysInput{})
	if err != nil {
		t.Fatal(err)
	}
	// moto's account also contains the gateways of other tests.
	var ours []ec2types.EgressOnlyInternetGateway
	for _, g := range out.EgressOnlyInternetGateways {
		if aws.ToString(g.Attachments[0].VpcId) == w.ids[aVPC().Ref()] {
			ours = append(ours, g)
		}
	}
	return ours
}

func wantEgressOnlyGateway(t *testing.T, w *world, want topology.EgressOnlyGateway) {
	t.Helper()
	found := w.egressOnlyGateways(t)
	if len(found) != 1 {
		t.Fatalf("got %d egress-only internet gateways in the VPC, want 1", len(found))
	}
	if diff := cmp.Diff(want.Tags, tagsOf(found[0].Tags)); diff != "" {
		t.Errorf("tags (-want +got):\n%s", diff)
	}
}
