package preflight

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

func TestOverlappingCIDRInASharedVPCIsReported(t *testing.T) {
	api := simulatedClients(t).EC2
	newVPC := func() string {
		out, err := api.CreateVpc(t.Context(), &ec2.CreateVpcInput{CidrBlock: aws.String("10.0.0.0/16")})
		if err != nil {
			t.Fatal(err)
		}
		return *out.Vpc.VpcId
	}
	shared, empty := newVPC(), newVPC()
	taken, err := api.CreateSubnet(t.Context(), &ec2.CreateSubnetInput{
		VpcId: &shared, CidrBlock: aws.String("10.0.1.0/24"),
		TagSpecifications: []ec2types.TagSpecification{{ResourceType: "subnet", Tags: []ec2types.Tag{{Key: aws.String("Name"), Value: aws.String("databases")}}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	old := topology.Subnet{Name: "old"}
	for name, c := range map[string]struct {
		vpc, cidr string
		plan      func(*Input)
		refused   bool
	}{
		"the same range":              {shared, "10.0.1.0/24", nil, true},
		"a part of it":                {shared, "10.0.1.128/25", nil, true},
		"a range around it":           {shared, "10.0.0.0/20", nil, true},
		"the next range":              {shared, "10.0.2.0/24", nil, false},
		"in another VPC":              {empty, "10.0.1.0/24", nil, false},
		"the plan updates the subnet": {shared, "10.0.1.0/24", func(in *Input) { in.Changes[0].Have = in.Changes[0].Want }, false},
		"the plan deletes the subnet, which is told otherwise": {shared, "10.0.1.0/24", func(in *Input) { in.Changes = append(in.Changes, Change{Ref: old.Ref(), Have: old}) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			vpc := topology.VPC{Name: c.vpc, Ownership: topology.Shared}
			in := inputCreating(t, actual.Facts{}, vpc, topology.Subnet{Name: "a", VPC: vpc.Ref(), CIDR: netip.MustParsePrefix(c.cidr), Ownership: topology.Owned})
			in.Have.Bindings = topology.Bindings{vpc.Ref(): c.vpc, old.Ref(): *taken.Subnet.SubnetId}
			if c.plan != nil {
				c.plan(&in)
			}
			var found Findings
			if err := checkRanges(t.Context(), awsapi.Clients{EC2: api}, in, &found); err != nil {
				t.Fatal(err)
			}
			got := strings.Join(reasons(found), "\n")
			for _, part := range []string{"subnet/a: ", c.cidr, *taken.Subnet.SubnetId + " (databases)"} {
				if strings.Contains(got, part) != c.refused {
					t.Errorf("the problems are %q; want %q in them: %t", got, part, c.refused)
				}
			}
		})
	}
}

func TestCIDRCannotBeReusedWithinOnePlan(t *testing.T) {
	subnet := func(name, cidr, ipv6 string) topology.Resource {
		prefix, _ := netip.ParsePrefix(cidr)
		return topology.Subnet{Name: name, CIDR: prefix, IPv6CIDR: ipv6, Ownership: topology.Owned}
	}
	added := func(cidr string) topology.Resource {
		return topology.VPCCIDR{CIDR: netip.MustParsePrefix(cidr), Ownership: topology.Owned}
	}
	for name, c := range map[string]struct {
		deleted, created topology.Resource
		refused          bool
	}{
		"a subnet is renamed":             {subnet("a", "10.0.1.0/24", ""), subnet("b", "10.0.1.0/24", ""), true},
		"it keeps a part of its range":    {subnet("a", "10.0.1.0/24", ""), subnet("b", "10.0.1.0/25", ""), true},
		"it keeps its IPv6 range":         {subnet("a", "", "/64#1"), subnet("b", "", "/64#1"), true},
		"it gets another range":           {subnet("a", "10.0.1.0/24", ""), subnet("b", "10.0.2.0/24", ""), false},
		"it gets another IPv6 range":      {subnet("a", "", "/64#1"), subnet("b", "", "/64#2"), false},
		"a range of the VPC is widened":   {added("10.1.0.0/17"), added("10.1.0.0/16"), true},
		"a range of the VPC is exchanged": {added("10.1.0.0/16"), added("10.2.0.0/16"), false},
	} {
		in, found := Input{Changes: []Change{{Ref: c.deleted.Ref(), Have: c.deleted}, {Ref: c.created.Ref(), Want: c.created}}}, Findings{}
		err := checkRanges(t.Context(), awsapi.Clients{}, in, &found)
		got := strings.Join(reasons(found), "\n")
		if err != nil || (got != "") != c.refused || c.refused && !strings.Contains(got, "needs addresses of "+c.deleted.Ref().String()) {
			t.Errorf("%s: problems = %q (error %v), want one only if the ranges overlap", name, got, err)
		}
	}
}
