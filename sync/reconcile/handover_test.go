package reconcile_test

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/topology"
)

// withPrivateSubnet returns the example with a private subnet that has the given fields, and a utility subnet for its NAT gateway.
func withPrivateSubnet(fields string) string {
	subnets := "  - {name: inner, cidr: 172.20.128.0/24, type: Private, zone: us-east-1a, " + fields + "}\n" +
		"  - {name: utility, cidr: 172.20.129.0/24, type: Utility, zone: us-east-1a}\n"
	return strings.Replace(small, "  topology:\n", subnets+"  topology:\n", 1)
}

func (n *scenario) applyManifest(manifest, message string) {
	n.Helper()
	n.commitManifest(manifest, message)
	n.until(message, 2*time.Hour, n.isConverged)
}

// observedID returns the AWS ID that the last reconcile saw for the resource PREFIX.CLUSTER, or "".
func (n *scenario) observedID(kind topology.Kind, prefix string) string {
	return n.last.Planned.State.Bindings[topology.Ref{Kind: kind, Name: prefix + "." + clusterName}]
}

func (n *scenario) wantEgress(count int) {
	n.Helper()

	have := n.last.Planned.State.Topology
	if got := len(topology.Of[topology.NATGateway](have)); got != count {
		n.Errorf("%s: there are %d NAT gateways, want %d", n.message, got, count)
	}
	if got := len(topology.Of[topology.ElasticIP](have)); got != count {
		n.Errorf("%s: there are %d Elastic IPs, want %d", n.message, got, count)
	}
}

func TestEgressThatIsHandedOverStays(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, withPrivateSubnet(""))

		n.applyManifest(withPrivateSubnet("egress: External"), "the egress is external")
		n.wantEgress(1)

		n.applyManifest(small, "the subnets are removed")
		n.wantEgress(1)
		if n.observedID(topology.KindSubnet, "inner") != "" {
			t.Error("the unused private subnet was not deleted")
		}

		n.deleteOwnState()
		n.reconcileForMinutes(3)
		n.wantEgress(1)
	})
}

func TestAnUnusedNATGatewayIsDeletedWithItsSubnets(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, withPrivateSubnet(""))

		n.applyManifest(small, "the subnets are removed")

		n.wantEgress(0)
		if kept := n.last.Planned.Plan.Kept; len(kept) > 0 {
			t.Errorf("the plan keeps %+v, want nothing", kept)
		}
	})
}

func TestANATGatewayStaysForAnotherTeamsRoute(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, withPrivateSubnet(""))
		n.reconcile()

		table, err := n.EC2.CreateRouteTable(t.Context(), &ec2.CreateRouteTableInput{VpcId: aws.String(n.id("vpc/" + clusterName))})
		n.must(err)
		n.advanceMinute()
		n.mustCall(n.EC2.CreateRoute(t.Context(), &ec2.CreateRouteInput{
			RouteTableId:         table.RouteTable.RouteTableId,
			DestinationCidrBlock: aws.String("0.0.0.0/0"),
			NatGatewayId:         aws.String(n.observedID(topology.KindNATGateway, "us-east-1a")),
		}))
		n.advanceMinute()

		n.applyManifest(small, "the subnets are removed")
		n.wantEgress(1)
	})
}

func TestHeldNodesKeepTheirSubnetUntilTheyAreReleased(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		withWorkersIn := func(manifest, subnet string) string {
			return manifest[:strings.LastIndex(manifest, "  subnets:\n")] + "  subnets: [" + subnet + "]\n"
		}
		n := newScenario(t, withWorkersIn(withPrivateSubnet(""), "inner"))
		moved := withWorkersIn(small, "us-east-1a")

		n.applyManifest(moved+"  rollingUpdate: {drainAndTerminate: false}\n", "the workers are held")
		n.wantEgress(1)

		n.applyManifest(moved, "the workers are released")
		n.wantEgress(0)
	})
}
