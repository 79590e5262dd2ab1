package preflight

import (
	"net/netip"
	"slices"
	"testing"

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
