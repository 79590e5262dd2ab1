package resource

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

func TestVPCIsCreatedUpdatedAndDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		want := aVPC()
		w.create(t, aDHCPOptions(), want)
		wantVPC(t, w, want)

		want.DNSHostnames, want.Tags = false, want.Tags.With(topology.Tags{"team": "blue"})
		w.update(t, want)
		wantVPC(t, w, want)
		want.DNSHostnames, want.DNSSupport = true, true
		w.update(t, want)
		want.DNSHostnames, want.DNSSupport = false, false
		w.update(t, want)
		wantVPC(t, w, want)
		want.DNSHostnames, want.DNSSupport = true, true
		w.update(t, want)
		wantVPC(t, w, want)

		w.remove(t, want)
		w.remove(t, aDHCPOptions())
		if left := w.vpcs(t); len(left) != 0 {
			t.Errorf("still present after deletion: %v", left)
		}
	})
}

func TestVPCIsCreatedWithDNSDisabled(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		want := aVPC()
		want.DNSSupport, want.DNSHostnames = false, false
		w.create(t, aDHCPOptions(), want)
		wantVPC(t, w, want)
	})
}

func TestLostResponseCreatesNoDuplicateVPC(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.createWithLostResponse(t, "CreateDhcpOptions", aDHCPOptions())
		w.createWithLostResponse(t, "CreateVpc", aVPC())
		if vpcs := w.vpcs(t); len(vpcs) != 1 {
			t.Errorf("got %d VPCs, want 1", len(vpcs))
		}
		wantVPC(t, w, aVPC())
	})
}

func TestCreateFailsIfTwoVPCsHaveTheSameName(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.create(t, aDHCPOptions())
		for range 2 {
			_, err := w.env.clients.EC2.CreateVpc(t.Context(), &ec2.CreateVpcInput{
				CidrBlock: aws.String("172.20.0.0/16"), TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeVpc, aVPC().Tags),
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		if err := w.tryCreate(t, aVPC()); err == nil {
			t.Error("create succeeded although two VPCs have the name, want an error")
		}
	})
}

func (w *world) vpcs(t *testing.T) []ec2types.Vpc {
	t.Helper()
	out, err := w.env.clients.EC2.DescribeVpcs(t.Context(), &ec2.DescribeVpcsInput{Filters: ownedFilters(testCluster)})
	if err != nil {
		t.Fatal(err)
	}
	return out.Vpcs
}

// wantVPC checks that exactly one VPC exists and that it matches want.
func wantVPC(t *testing.T, w *world, want topology.VPC) {
	t.Helper()
	found := w.vpcs(t)
	if len(found) != 1 {
		t.Fatalf("got %d VPCs, want 1", len(found))
	}
	vpc := found[0]
	got := want
	_, got.AmazonIPv6 = findIPv6Block(vpc)
	got.DNSSupport = w.vpcAttribute(t, vpc.VpcId, ec2types.VpcAttributeNameEnableDnsSupport)
	got.DNSHostnames = w.vpcAttribute(t, vpc.VpcId, ec2types.VpcAttributeNameEnableDnsHostnames)
	got.Tags = tagsOf(vpc.Tags)
	if diff := cmp.Diff(want, got, equatePrefixes); diff != "" {
		t.Errorf("VPC (-want +got):\n%s", diff)
	}
	if id := w.ids[aDHCPOptions().Ref()]; aws.ToString(vpc.DhcpOptionsId) != id {
		t.Errorf("the VPC has DHCP options %s, want %s", aws.ToString(vpc.DhcpOptionsId), id)
	}
}

func (w *world) vpcAttribute(t *testing.T, id *string, name ec2types.VpcAttributeName) bool {
	t.Helper()
	out, err := w.env.clients.EC2.DescribeVpcAttribute(t.Context(), &ec2.DescribeVpcAttributeInput{VpcId: id, Attribute: name})
	if err != nil {
		t.Fatal(err)
	}
	if name == ec2types.VpcAttributeNameEnableDnsSupport {
		return aws.ToBool(out.EnableDnsSupport.Value)
	}
	return aws.ToBool(out.EnableDnsHostnames.Value)
}
