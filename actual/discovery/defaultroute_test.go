package discovery_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

// A routedWorld has one instance in a subnet without a route table of its own, and two gateways.
type routedWorld struct {
	*world
	vpc, subnet, mainTable string
	nat, internetGateway   string
}

func newRoutedWorld(t *testing.T, hasIPv6 bool) routedWorld {
	w := routedWorld{world: newSimulatorWorld(t)}
	w.vpc = w.createVPC("172.20.0.0/16", baseTags(cluster))
	w.subnet = w.createSubnet(w.vpc, zones[0], "172.20.0.0/19", baseTags("nodes"))
	w.internetGateway = w.createInternetGateway(w.vpc, baseTags(cluster))
	w.nat = w.createNATGateway(w.subnet, w.allocateElasticIP(baseTags("nat")), baseTags("nat"))
	w.settle()

	tables := must[*ec2.DescribeRouteTablesOutput](w.world)(w.EC2.DescribeRouteTables(t.Context(), &ec2.DescribeRouteTablesInput{
		Filters: ec2Filter("vpc-id", w.vpc),
	}))
	w.mainTable = *tables.RouteTables[0].RouteTableId

	if hasIPv6 {
		w.assignIPv6()
	}
	must[*ec2.RunInstancesOutput](w.world)(w.EC2.RunInstances(t.Context(), &ec2.RunInstancesInput{
		ImageId:           &w.ami,
		InstanceType:      ec2types.InstanceTypeT3Medium,
		MinCount:          new(int32(1)),
		MaxCount:          new(int32(1)),
		SubnetId:          &w.subnet,
		TagSpecifications: tagSpecs(ec2types.ResourceTypeInstance, baseTags("nodes")),
	}))
	return w
}

func (w routedWorld) assignIPv6() {
	ctx := w.t.Context()
	vpcs := must[*ec2.DescribeVpcsOutput](w.world)(w.EC2.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{VpcIds: []string{w.vpc}}))
	block := *vpcs.Vpcs[0].Ipv6CidrBlockAssociationSet[0].Ipv6CidrBlock

	must[*ec2.AssociateSubnetCidrBlockOutput](w.world)(w.EC2.AssociateSubnetCidrBlock(ctx, &ec2.AssociateSubnetCidrBlockInput{
		SubnetId:      &w.subnet,
		Ipv6CidrBlock: new(strings.Replace(block, "/56", "/64", 1)),
	}))
	must[*ec2.ModifySubnetAttributeOutput](w.world)(w.EC2.ModifySubnetAttribute(ctx, &ec2.ModifySubnetAttributeInput{
		SubnetId:                    &w.subnet,
		AssignIpv6AddressOnCreation: &ec2types.AttributeBooleanValue{Value: new(true)},
	}))
}

func (w routedWorld) routeToNAT(table, destination string) {
	w.createRoute(ec2.CreateRouteInput{RouteTableId: &table, DestinationCidrBlock: &destination, NatGatewayId: &w.nat})
}

func (w routedWorld) routeIPv6(table string) {
	w.createRoute(ec2.CreateRouteInput{RouteTableId: &table, DestinationIpv6CidrBlock: new("::/0"), GatewayId: &w.internetGateway})
}

func (w routedWorld) removeGateways() {
	ctx := w.t.Context()
	must[*ec2.DeleteNatGatewayOutput](w.world)(w.EC2.DeleteNatGateway(ctx, &ec2.DeleteNatGatewayInput{NatGatewayId: &w.nat}))
	w.settle()

	must[*ec2.DetachInternetGatewayOutput](w.world)(w.EC2.DetachInternetGateway(ctx, &ec2.DetachInternetGatewayInput{
		InternetGatewayId: &w.internetGateway,
		VpcId:             &w.vpc,
	}))
}

func healthOnly(scope *discovery.Scope) { scope.HealthOnly = true }

func TestBlackholesOfTheInstancesAreObserved(t *testing.T) {
	cases := []struct {
		name    string
		hasIPv6 bool
		// route adds routes to the gateways, which are then removed. It returns the blackholes, without their instances.
		route func(w routedWorld) []actual.Blackhole
		// wantCalls counts DescribeRouteTables in a whole observation.
		wantCalls int
	}{
		{
			name: "the cluster's own table costs no further call",
			route: func(w routedWorld) []actual.Blackhole {
				table := w.createRouteTable(w.vpc, []string{w.subnet}, baseTags("private"))
				w.routeToNAT(table, "0.0.0.0/0")
				return []actual.Blackhole{{Table: table, Destination: "0.0.0.0/0", Target: w.nat, IsOwned: true}}
			},
			wantCalls: 1,
		},
		{
			name: "a table of others is read too",
			route: func(w routedWorld) []actual.Blackhole {
				table := w.createRouteTable(w.vpc, []string{w.subnet}, topology.Tags{"team": "network"})
				w.routeToNAT(table, "0.0.0.0/0")
				return []actual.Blackhole{{Table: table, Destination: "0.0.0.0/0", Target: w.nat}}
			},
			wantCalls: 2,
		},
		{
			name: "a subnet without a table uses the main one",
			route: func(w routedWorld) []actual.Blackhole {
				w.routeToNAT(w.mainTable, "0.0.0.0/0")
				return []actual.Blackhole{{Table: w.mainTable, Destination: "0.0.0.0/0", Target: w.nat}}
			},
			wantCalls: 2,
		},
		{
			name: "a subnet with a table does not use the main one",
			route: func(w routedWorld) []actual.Blackhole {
				w.routeToNAT(w.mainTable, "0.0.0.0/0")
				w.createRouteTable(w.vpc, []string{w.subnet}, topology.Tags{"team": "network"})
				return nil
			},
			wantCalls: 2,
		},
		{
			name: "a narrower route and one for IPv6 do not concern an IPv4 instance",
			route: func(w routedWorld) []actual.Blackhole {
				w.routeToNAT(w.mainTable, "10.0.0.0/8")
				w.routeIPv6(w.mainTable)
				return nil
			},
			wantCalls: 2,
		},
		{
			name:    "an instance with an IPv6 address depends on the route for IPv6",
			hasIPv6: true,
			route: func(w routedWorld) []actual.Blackhole {
				w.routeIPv6(w.mainTable)
				return []actual.Blackhole{{Table: w.mainTable, Destination: "::/0", Target: w.internetGateway}}
			},
			wantCalls: 2,
		},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			w := newRoutedWorld(t, tc.hasIPv6)
			want := actual.DefaultRoutes{Blackholes: tc.route(w)}
			for i := range want.Blackholes {
				want.Blackholes[i].Instances = []string{w.region.Instances()[0].ID}
			}
			if got := w.observe(healthOnly).Facts.DefaultRoutes; len(got.Blackholes) > 0 {
				t.Errorf("working routes are reported: %+v", got)
			}

			w.removeGateways()
			if d := cmp.Diff(want, w.observe(healthOnly).Facts.DefaultRoutes); d != "" {
				t.Errorf("without manifests (-want +got):\n%s", d)
			}

			before := w.countTableReads()
			state := w.observe(func(scope *discovery.Scope) {
				scope.Owned = []topology.Ref{topology.InternetGateway{Name: cluster}.Ref()}
			})
			if d := cmp.Diff(want, state.Facts.DefaultRoutes); d != "" {
				t.Errorf("in a whole observation (-want +got):\n%s", d)
			}
			if got := w.countTableReads() - before; got != tc.wantCalls {
				t.Errorf("the route tables were listed %d times, want %d", got, tc.wantCalls)
			}
		})
	}
}

func (w routedWorld) countTableReads() (count int) {
	for operation, n := range w.calls.ByOperation() {
		if strings.HasSuffix(operation, "DescribeRouteTables") {
			count += n
		}
	}
	return count
}

func TestARepairDoesNotNeedTheRouteTables(t *testing.T) {
	w := newRoutedWorld(t, false)
	w.region.SetIntercept(awssim.OnOperation("ec2", "DescribeRouteTables", awssim.Deny))

	if got := w.observe(healthOnly).Facts.DefaultRoutes; !got.IsUnread {
		t.Errorf("routes = %+v, want them unread", got)
	}
}
