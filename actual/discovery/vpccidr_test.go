package discovery_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

func (w *world) associateCIDR(vpc, cidr string) {
	w.t.Helper()
	must[*ec2.AssociateVpcCidrBlockOutput](w)(w.EC2.AssociateVpcCidrBlock(w.t.Context(), &ec2.AssociateVpcCidrBlockInput{VpcId: &vpc, CidrBlock: &cidr}))
}

func vpcCIDR(cidr string) topology.Ref { return topology.Ref{Kind: topology.KindVPCCIDR, Name: cidr} }

// A network plugin that gives pods their own addresses may add a CIDR block to the cluster's VPC.
func TestForeignVPCCIDRIsNotDrift(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
		w.associateCIDR(vpc, "100.64.0.0/16")
		w.associateCIDR(vpc, "10.3.0.0/16")
		w.settle()
		state := w.observe()

		var wanted []topology.Resource
		for _, r := range state.Topology.All() {
			if r.Ref().Kind != topology.KindVPCCIDR {
				wanted = append(wanted, r)
			}
		}
		want, err := topology.New(wanted...)
		if err != nil {
			t.Fatal(err)
		}
		unmanaged := diff.FindUnmanaged(want, state.Topology, diff.Inventory{vpcCIDR("10.3.0.0/16").String()}, nil)
		if len(unmanaged) != 1 || unmanaged[0].Ref != vpcCIDR("100.64.0.0/16") || unmanaged[0].IsDrift() {
			t.Errorf("unmanaged = %v, want only the block that no manifest has had", unmanaged)
		}
	})
}

func TestCIDRsOfSharedVPCAreShared(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		vpc := w.createVPC("172.20.0.0/16", nil)
		w.associateCIDR(vpc, "10.1.0.0/16")
		w.settle()
		state := w.observe(func(s *discovery.Scope) {
			s.Shared = []topology.Ref{{Kind: topology.KindVPC, Name: vpc}, vpcCIDR("10.1.0.0/16")}
		})
		if got, ok := topology.Find[topology.VPCCIDR](state.Topology, vpcCIDR("10.1.0.0/16")); !ok || got.Ownership != topology.Shared {
			t.Errorf("CIDR block = %+v, want it observed as shared", got)
		}
	})
}

func TestEgressOnlyGatewayIsReadOnlyWhenReferenced(t *testing.T) {
	ref := topology.Ref{Kind: topology.KindEgressOnlyGateway, Name: cluster}
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
		gateway := *must[*ec2.CreateEgressOnlyInternetGatewayOutput](w)(w.EC2.CreateEgressOnlyInternetGateway(t.Context(), &ec2.CreateEgressOnlyInternetGatewayInput{
			VpcId: &vpc, TagSpecifications: tagSpecs("egress-only-internet-gateway", baseTags(cluster)),
		})).EgressOnlyInternetGateway.EgressOnlyInternetGatewayId
		table := w.createRouteTable(vpc, nil, baseTags("private-a."+cluster))
		w.settle()
		finds := func(adjust ...func(*discovery.Scope)) bool {
			id, ok := w.observe(adjust...).Bindings.ID(ref)
			return ok && id == gateway
		}
		if finds() {
			t.Error("the gateway was read for an IPv4-only cluster, which costs an unnecessary call")
		}
		if !finds(func(s *discovery.Scope) { s.NamedInManifest = append(s.NamedInManifest, ref) }) {
			t.Error("the gateway was not found although the manifest has it")
		}
		w.createRoute(ec2.CreateRouteInput{RouteTableId: &table, DestinationIpv6CidrBlock: aws.String("::/0"), EgressOnlyInternetGatewayId: &gateway})
		if !finds() {
			t.Error("the gateway was not found although a route targets it")
		}

		shared := topology.Ref{Kind: ref.Kind, Name: vpc}
		state := w.observe(func(s *discovery.Scope) { s.Shared = append(s.Shared, shared) })
		if id, _ := state.Bindings.ID(shared); id != gateway {
			t.Errorf("the gateway of a shared VPC is bound to %q, want its ID", id)
		}
	})
}
