package preflight

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// newGroup returns a group of t3.medium instances in the subnets, and its launch template.
func newGroup(name string, instances int, subnets ...topology.Ref) (topology.AutoScalingGroup, topology.LaunchTemplate) {
	t := topology.LaunchTemplate{Name: name, InstanceType: "t3.medium", Image: "ami-1", Ownership: topology.Owned}
	return topology.AutoScalingGroup{Name: name, LaunchTemplate: t.Ref(), Min: instances, Max: instances, Subnets: subnets, Ownership: topology.Owned}, t
}

// inputCreating returns the input for a plan that creates all owned resources among those given.
func inputCreating(t *testing.T, facts actual.Facts, resources ...topology.Resource) Input {
	t.Helper()
	want, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	in := Input{Region: "us-east-1", Want: want, Have: actual.State{Facts: facts}}
	for ref, r := range want.All() {
		if topology.OwnershipOf(r) == topology.Owned {
			in.Changes = append(in.Changes, Change{Ref: ref, Want: r})
		}
	}
	return in
}

func reasons(found Findings) []string {
	var list []string
	for _, p := range found.Problems {
		list = append(list, p.Ref.String()+": "+p.Reason.String())
	}
	slices.Sort(list)
	return list
}

func TestSubnetWithTooFewFreeAddressesIsReported(t *testing.T) {
	vpc := topology.VPC{Name: "vpc-1", Ownership: topology.Shared}
	full := topology.Subnet{Name: "subnet-full", VPC: vpc.Ref(), CIDR: netip.MustParsePrefix("10.0.0.0/24"), Ownership: topology.Shared}
	spacious := topology.Subnet{Name: "subnet-roomy", VPC: vpc.Ref(), CIDR: netip.MustParsePrefix("10.0.1.0/24"), Ownership: topology.Shared}
	tiny := topology.Subnet{Name: "tiny", VPC: vpc.Ref(), CIDR: netip.MustParsePrefix("10.0.2.0/28"), Ownership: topology.Owned}
	facts := actual.Facts{FreeAddresses: map[topology.Ref]int{full.Ref(): 1, spacious.Ref(): 200}}
	for name, c := range map[string]struct {
		instances int
		subnets   []topology.Subnet
		want      []string
	}{
		"enough":                  {1, []topology.Subnet{full}, nil},
		"one too many":            {2, []topology.Subnet{full}, []string{"subnet/subnet-full: the subnet has 1 free address, and autoscaling-group/g needs 2; free some addresses, or move the group to a new, larger subnet"}},
		"an even share fits":      {3, []topology.Subnet{full, spacious}, nil},
		"an even share is much":   {4, []topology.Subnet{full, spacious}, []string{"subnet/subnet-full: the subnet has 1 free address, and autoscaling-group/g needs 2; free some addresses, or move the group to a new, larger subnet"}},
		"AWS keeps five":          {11, []topology.Subnet{tiny}, nil},
		"a new subnet can be too": {12, []topology.Subnet{tiny}, []string{"subnet/tiny: the subnet has 11 free addresses, and autoscaling-group/g needs 12; free some addresses, or move the group to a new, larger subnet"}},
	} {
		t.Run(name, func(t *testing.T) {
			resources := []topology.Resource{vpc}
			var refs []topology.Ref
			for _, s := range c.subnets {
				resources, refs = append(resources, s), append(refs, s.Ref())
			}
			g, template := newGroup("g", c.instances, refs...)
			var found Findings
			if err := checkAddresses(t.Context(), awsapi.Clients{}, inputCreating(t, facts, append(resources, g, template)...), &found); err != nil {
				t.Fatal(err)
			}
			if d := cmp.Diff(c.want, reasons(found)); d != "" {
				t.Errorf("problems (-want +got):\n%s", d)
			}
		})
	}
}

func TestImageArchitectureMismatchIsReported(t *testing.T) {
	g, template := newGroup("g", 1)
	in := inputCreating(t, actual.Facts{Architectures: map[string]string{"ami-1": "arm64"}}, g, template)
	var found Findings
	if err := checkImages(t.Context(), awsapi.Clients{}, in, &found); err != nil {
		t.Fatal(err)
	}
	want := []string{"autoscaling-group/g: the image does not fit the instance type: image ami-1 is for arm64, and a t3.medium is x86_64; choose an image and an instance type with the same architecture"}
	if d := cmp.Diff(want, reasons(found)); d != "" {
		t.Errorf("problems (-want +got):\n%s", d)
	}
}

// uncheckedKinds lists the kinds that a bucket policy may allow, which IAM's simulator does not see.
var uncheckedKinds = []topology.Kind{topology.KindStoreSecret, topology.KindStoreFile}

func TestEveryKindHasAPermissionCheckOrIsExempt(t *testing.T) {
	for _, kind := range topology.Kinds() {
		if _, checked := permits[kind]; checked == slices.Contains(uncheckedKinds, kind) {
			t.Errorf("%s must be listed either in permits in permissions.go or in uncheckedKinds, but not in both", kind)
		}
	}
}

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
		if err != nil || (got != "") != c.refused || c.refused && !strings.Contains(got, "its CIDR overlaps that of "+c.deleted.Ref().String()) {
			t.Errorf("%s: problems = %q (error %v), want one only if the ranges overlap", name, got, err)
		}
	}
}
