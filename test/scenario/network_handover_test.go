//go:build integration

package scenario

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

func withSubnetEntry(manifest, fields string) string {
	return strings.Replace(manifest, "  topology:\n", "  - {zone: us-east-1a, "+fields+"}\n  topology:\n", 1)
}

// withUtilitySubnet is the example with a subnet for a NAT gateway.
var withUtilitySubnet = withSubnetEntry(small, "name: utility, cidr: 172.20.129.0/24, type: Utility")

// withPrivateSubnet returns withUtilitySubnet plus a private subnet that has the given fields.
func withPrivateSubnet(fields string) string {
	return withSubnetEntry(withUtilitySubnet, "name: inner, cidr: 172.20.128.0/24, type: Private, "+fields)
}

func withWorkersIn(manifest, subnet string) string {
	return manifest[:strings.LastIndex(manifest, "  subnets:\n")] + "  subnets: [" + subnet + "]\n"
}

func withBastion() string {
	workers := small[strings.LastIndex(small, "---\n"):]
	bastions := strings.NewReplacer(": nodes\n", ": bastions\n", "role: Node", "role: Bastion").Replace(workers)
	return strings.Replace(small, "  topology:\n", "  topology:\n    bastion: {}\n", 1) + bastions
}

func (n *scenario) applyManifest(manifest, message string) {
	n.Helper()
	n.commitManifest(manifest, message)
	n.until(message, 30*time.Minute, n.isConverged)
}

// observedID returns the AWS ID that the last reconcile saw for the resource PREFIX.CLUSTER, or "".
func (n *scenario) observedID(kind topology.Kind, prefix string) string {
	return n.last.Planned.State.Bindings[topology.Ref{Kind: kind, Name: prefix + "." + clusterName}]
}

// wantEgress checks the number of NAT gateways, and that the one Elastic IP stays in any case.
func (n *scenario) wantEgress(count int) {
	n.Helper()

	have := n.last.Planned.State.Topology
	if got := len(topology.Of[topology.NATGateway](have)); got != count {
		n.Errorf("%s: there are %d NAT gateways, want %d", n.message, got, count)
	}
	if got := len(topology.Of[topology.ElasticIP](have)); got != 1 {
		n.Errorf("%s: there are %d Elastic IPs, want 1", n.message, got)
	}
}

func TestEgressThatIsHandedOverStays(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, withPrivateSubnet(""))

		n.applyManifest(withPrivateSubnet("egress: External"), "the egress is external")
		n.wantEgress(1)

		n.applyManifest(withUtilitySubnet, "the subnet is removed")
		n.wantEgress(1)
		if n.observedID(topology.KindSubnet, "inner") != "" {
			t.Error("the unused private subnet was not deleted")
		}

		n.deleteOwnState()
		n.reconcileForMinutes(3)
		n.wantEgress(1)
	})
}

func TestAnUnusedNATGatewayIsDeletedWithItsPrivateSubnet(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, withPrivateSubnet(""))
		address := n.observedID(topology.KindElasticIP, "us-east-1a")

		n.applyManifest(withUtilitySubnet, "the subnet is removed")

		n.wantEgress(0)
		if kept := n.last.Planned.Plan.Kept; len(kept) != 1 || !strings.Contains(kept[0].Command, "release-address --allocation-id "+address) {
			t.Errorf("the plan keeps %+v, want only the address %s", kept, address)
		}

		n.applyManifest(withPrivateSubnet(""), "the removal is reverted")

		n.wantEgress(1)
		if got := n.observedID(topology.KindElasticIP, "us-east-1a"); got != address {
			t.Errorf("the gateway has the address %s, want %s again", got, address)
		}
	})
}

func TestANATGatewayStaysForAnotherTeamsRoute(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, withPrivateSubnet(""))
		n.reconcile()

		table, err := n.EC2.CreateRouteTable(t.Context(), &ec2.CreateRouteTableInput{VpcId: &n.last.Planned.Identity.Identity.VPC})
		n.must(err)
		n.advanceMinute()
		n.mustCall(n.EC2.CreateRoute(t.Context(), &ec2.CreateRouteInput{
			RouteTableId:         table.RouteTable.RouteTableId,
			DestinationCidrBlock: aws.String("0.0.0.0/0"),
			NatGatewayId:         aws.String(n.observedID(topology.KindNATGateway, "us-east-1a")),
		}))
		n.advanceMinute()

		n.commitManifest(withPrivateSubnet("egress: "+n.allocateAddress()), "the gateway gets another address")
		n.reconcile()
		if refused := n.last.Planned.Plan.Forbidden(); len(refused) != 1 || !refused[0].Reason.Is(condition.ReplacedWhileInUse) {
			t.Errorf("the plan refuses %+v, want only the replacement of the gateway", refused)
		}

		n.applyManifest(withUtilitySubnet, "the subnet is removed")
		n.wantEgress(1)
	})
}

func (n *scenario) allocateAddress() (id string) {
	address, err := n.EC2.AllocateAddress(n.Context(), &ec2.AllocateAddressInput{Domain: "vpc"})
	n.must(err)
	n.advanceMinute()
	return *address.AllocationId
}

func TestASubnetStaysForAnotherTeamsNATGateway(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, withPrivateSubnet(""))
		n.reconcile()
		n.mustCall(n.EC2.CreateNatGateway(t.Context(), &ec2.CreateNatGatewayInput{
			SubnetId:     aws.String(n.observedID(topology.KindSubnet, "inner")),
			AllocationId: aws.String(n.allocateAddress()),
		}))
		n.advanceMinute()

		n.applyManifest(withUtilitySubnet, "the subnet is removed")

		if n.observedID(topology.KindSubnet, "inner") == "" {
			t.Error("the subnet is gone")
		}
	})
}

func TestAProfileStaysForAnotherTeamsInstance(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, withBastion())
		n.reconcile()
		n.mustCall(n.sim.region.LaunchDirectly(awssim.DirectLaunch{
			ImageID:  n.sim.region.Instances()[0].Template.Image,
			Type:     "t3.medium",
			SubnetID: n.observedID(topology.KindSubnet, "us-east-1a"),
			Profile:  "bastions." + clusterName,
		}))
		n.advanceMinute()

		n.applyManifest(small, "the bastion is removed")

		for _, kind := range []topology.Kind{topology.KindInstanceProfile, topology.KindIAMRole} {
			if n.observedID(kind, "bastions") == "" {
				t.Errorf("the %s is gone", kind)
			}
		}
	})
}

func TestHeldNodesKeepTheirSubnetUntilTheyAreReleased(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, withWorkersIn(withPrivateSubnet(""), "inner"))
		moved := withWorkersIn(withUtilitySubnet, "us-east-1a")

		n.applyManifest(moved+"  rollingUpdate: {drainAndTerminate: false}\n", "the workers are held")
		n.wantEgress(1)

		n.applyManifest(moved, "the workers are released")
		n.wantEgress(0)
	})
}

func TestResourcesThatAreHandedOverByIDStay(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(n *scenario) string{
		"the NAT gateway": func(n *scenario) string {
			return withPrivateSubnet("egress: " + n.observedID(topology.KindNATGateway, "us-east-1a"))
		},
		"the Elastic IP": func(n *scenario) string {
			return withPrivateSubnet("egress: " + n.observedID(topology.KindElasticIP, "us-east-1a"))
		},
		"the instance profile": func(n *scenario) string {
			return n.manifest + "  iam: {profile: 'arn:aws:iam::123456789012:instance-profile/nodes." + clusterName + "'}\n"
		},
		"the security group": func(n *scenario) string {
			return n.manifest + "  securityGroupOverride: " + n.observedID(topology.KindSecurityGroup, "nodes") + "\n"
		},
		"the VPC and its subnets": func(n *scenario) string {
			edits := []string{"  networkCIDR:", "  networkID: " + n.last.Planned.Identity.Identity.VPC + "\n  networkCIDR:"}
			for _, subnet := range topology.Of[topology.Subnet](n.last.Planned.State.Topology) {
				cidr := "cidr: " + subnet.CIDR.String()
				id := "id: " + n.last.Planned.State.Bindings[subnet.Ref()]
				edits = append(edits, cidr+",", cidr+", "+id+",", cidr+"\n", cidr+"\n    "+id+"\n")
			}
			return strings.NewReplacer(edits...).Replace(n.manifest)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, withPrivateSubnet(""))
				n.reconcile()
				before := n.last.Planned.State

				n.applyManifest(edit(n), "it is given by its ID")
				n.reconcile()

				after := slices.Collect(maps.Values(n.last.Planned.State.Bindings))
				for ref := range before.Topology.All() {
					if !slices.Contains(after, before.Bindings[ref]) {
						t.Errorf("%s is gone", ref)
					}
				}
				if n.observedID(topology.KindIAMRole, "nodes") == "" { // other resources have its name as their ID too
					t.Error("the role of the workers is gone")
				}

				n.applyManifest(withPrivateSubnet(""), "the handover is reverted")
				n.wantSameIDs(before)
			})
		})
	}
}

func (n *scenario) wantSameIDs(before actual.State) {
	n.Helper()

	for ref := range before.Topology.All() {
		if id := n.last.Planned.State.Bindings[ref]; id != before.Bindings[ref] {
			n.Errorf("%s: %s is %q, want %q", n.message, ref, id, before.Bindings[ref])
		}
	}
}

func TestARemovedBastionLeavesNothing(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, withBastion())

		n.applyManifest(small, "the bastion is removed")

		for ref := range n.last.Planned.State.Topology.All() {
			if strings.Contains(ref.Name, "bastion") {
				t.Errorf("%s is left", ref)
			}
		}
	})
}

func TestANATGatewayThatFailsIsReportedAndRevertedAtOnce(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, withPrivateSubnet(""))

		address := n.allocateAddress()
		n.commitManifest(withPrivateSubnet("egress: "+address), "the gateway gets another address")
		n.reconcile()

		// Another team takes the address at the last moment, so AWS accepts the new gateway and lets it fail.
		rival := &ec2.CreateNatGatewayInput{SubnetId: aws.String(n.observedID(topology.KindSubnet, "utility")), AllocationId: &address}
		n.sim.region.SetIntercept(func(call awssim.Call) awssim.Outcome {
			if call.Operation == "CreateNatGateway" && call.Mutating {
				n.sim.region.SetIntercept(nil)
				n.mustCall(n.EC2.CreateNatGateway(t.Context(), rival))
			}
			return awssim.Proceed
		})
		n.advanceMinute()
		n.reconcile()

		// No reconcile has seen the gateway while it was pending.
		advance(3 * time.Minute)
		n.reconcile()
		if reason := n.last.Status.SyncReason().String(); !strings.Contains(reason, "associated") {
			t.Errorf("the status says %q, want that the address is taken", reason)
		}

		n.commitManifest(withPrivateSubnet(""), "revert")
		n.until("the zone has a gateway again", time.Minute, func() bool { return n.observedID(topology.KindNATGateway, "us-east-1a") != "" })
	})
}
