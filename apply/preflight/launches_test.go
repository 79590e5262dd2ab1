package preflight

import (
	"context"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/smithy-go"

	"github.com/quorate/quorate/topology"
)

// trier answers dry runs of launches with a code.
type trier struct{ code, message string }

func (t trier) RunInstances(_ context.Context, in *ec2.RunInstancesInput, _ ...func(*ec2.Options)) (*ec2.RunInstancesOutput, error) {
	if in.DryRun == nil || !*in.DryRun {
		panic("an instance is started in earnest")
	}
	return nil, &smithy.GenericAPIError{Code: t.code, Message: t.message + *in.NetworkInterfaces[0].SubnetId}
}

func TestATemplateThatMakesNoInstanceIsFoundByADryRun(t *testing.T) {
	subnet := topology.Subnet{Name: "a", Zone: "us-east-1a", Ownership: topology.Shared}
	g, template := group("g", 1, subnet.Ref())
	want, err := topology.New(subnet, g, template)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		answer        trier
		fresh         bool // the subnet is not made yet
		readOnly      bool
		problem, warn string
	}{
		"it would":                           {answer: trier{code: "DryRunOperation"}},
		"the image has to be bought first":   {answer: trier{code: "OptInRequired", message: "subscribe to this product"}, problem: "EC2 cannot launch an instance from it: AWS refused RunInstances: OptInRequired: subscribe to this product"},
		"a quota is used up until one goes":  {answer: trier{code: "VcpuLimitExceeded"}, warn: "EC2 cannot launch an instance of g at the moment"},
		"nothing can be told of new subnets": {answer: trier{code: "InvalidSubnetID.NotFound"}, fresh: true},
		"nobody may": {answer: trier{code: "UnauthorizedOperation", message: "You are not authorized to perform: iam:PassRole on resource: x "},
			problem: "IAM does not allow this role iam:PassRole, and a dry run for an instance of g needs it; grant what quorate iam-policy --apply prints"},
		"nobody may in a subnet without tags": {answer: trier{code: "UnauthorizedOperation", message: "You are not authorized to perform: ec2:RunInstances on resource: "}, fresh: true},
		"a new profile is not known yet":      {answer: trier{code: "InvalidParameterValue", message: "Invalid IAM Instance Profile name "}},
		"Organizations denies it":             {answer: trier{code: "UnauthorizedOperation", message: "with an explicit deny in a service control policy "}, warn: "a service control policy denied"},
		"this role only looks":                {answer: trier{code: "UnauthorizedOperation"}, readOnly: true},
	} {
		t.Run(name, func(t *testing.T) {
			in := Input{Region: "us-east-1", Want: want, ReadOnly: c.readOnly, Changes: []Change{{Ref: template.Ref(), Want: template, Have: template, Fields: []string{"image"}}}}
			in.Have.Bindings = topology.Bindings{{Kind: topology.KindImage, Name: template.Image}: template.Image}
			if !c.fresh {
				in.Have.Bindings[subnet.Ref()] = "subnet-1"
			}
			var found Findings
			if err := checkLaunches(t.Context(), answeredBy(c.answer), in, &found); err != nil {
				t.Fatal(err)
			}
			for _, told := range []struct{ is, want string }{{strings.Join(reasons(found), "\n"), c.problem}, {strings.Join(found.Warnings, "\n"), c.warn}} {
				if (told.is == "") != (told.want == "") || !strings.Contains(told.is, told.want) {
					t.Errorf("%q, not %q", told.is, told.want)
				}
			}
		})
	}
}
