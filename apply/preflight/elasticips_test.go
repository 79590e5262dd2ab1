package preflight

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

func TestUnavailableElasticIPIsReported(t *testing.T) {
	ctx, api := t.Context(), simulatedClients(t).EC2
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	vpc, err := api.CreateVpc(ctx, &ec2.CreateVpcInput{CidrBlock: aws.String("10.0.0.0/16")})
	must(err)
	instanceSubnet, err := api.CreateSubnet(ctx, &ec2.CreateSubnetInput{VpcId: vpc.Vpc.VpcId, CidrBlock: aws.String("10.0.0.0/24")})
	must(err)
	instance, err := api.RunInstances(ctx, &ec2.RunInstancesInput{
		ImageId: aws.String("ami-0123456789abcdef0"), InstanceType: "t3.medium", SubnetId: instanceSubnet.Subnet.SubnetId, MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
	})
	must(err)
	used, err := api.AllocateAddress(ctx, &ec2.AllocateAddressInput{})
	must(err)
	_, err = api.AssociateAddress(ctx, &ec2.AssociateAddressInput{AllocationId: used.AllocationId, InstanceId: instance.Instances[0].InstanceId})
	must(err)
	free, err := api.AllocateAddress(ctx, &ec2.AllocateAddressInput{})
	must(err)

	subnet := topology.Subnet{Name: "a", CIDR: netip.MustParsePrefix("10.0.1.0/24"), Ownership: topology.Shared}
	inUse := "is associated with " + *instance.Instances[0].InstanceId
	for _, c := range []struct{ name, id, want string }{
		{"free", *free.AllocationId, ""},
		{"in use", *used.AllocationId, inUse},
		{"gone", "eipalloc-0123456789abcdef0", "there is no elastic IP eipalloc-0123456789abcdef0 in us-east-1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			given := topology.ElasticIP{Name: "52.1.2.3", Ownership: topology.Shared}
			gateway := topology.NATGateway{Name: "a", Subnet: subnet.Ref(), ElasticIP: given.Ref(), Ownership: topology.Owned}
			balancer := topology.LoadBalancer{Name: "api", Subnets: []topology.SubnetMapping{{Subnet: subnet.Ref(), Allocation: topology.Given(c.id)}}, Ownership: topology.Owned}
			for _, user := range []topology.Resource{gateway, balancer} {
				in := inputCreating(t, actual.Facts{}, subnet, given, user)
				in.Have.Bindings = topology.Bindings{given.Ref(): c.id}
				var onCreate, onReplace Findings
				must(checkElasticIPs(ctx, awsapi.Clients{EC2: api}, in, &onCreate))
				if got := strings.Join(reasons(onCreate), "\n"); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
					t.Errorf("%s: unexpected findings %q", user.Ref(), got)
				}
				in.Changes = append(in.Changes, Change{Ref: user.Ref(), Have: user}) // the resource being replaced holds the address
				must(checkElasticIPs(ctx, awsapi.Clients{}, in, &onReplace))
				if len(onReplace.Problems) > 0 {
					t.Errorf("replacing %s: problems = %v, want none", user.Ref(), reasons(onReplace))
				}
			}
		})
	}
}
