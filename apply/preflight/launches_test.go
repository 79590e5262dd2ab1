package preflight

import (
	"context"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/smithy-go"

	"github.com/quorate/quorate/internal/topology"
)

// fakeDryRun responds to a dry run of RunInstances with an error code.
type fakeDryRun struct{ code, message string }

func (f fakeDryRun) RunInstances(_ context.Context, in *ec2.RunInstancesInput, _ ...func(*ec2.Options)) (*ec2.RunInstancesOutput, error) {
	if in.DryRun == nil || !*in.DryRun {
		panic("an instance is started in earnest")
	}
	return nil, &smithy.GenericAPIError{Code: f.code, Message: f.message + *in.NetworkInterfaces[0].SubnetId}
}

func TestDryRunReportsATemplateThatCannotLaunch(t *testing.T) {
	subnet := topology.Subnet{Name: "a", Zone: "us-east-1a", Ownership: topology.Shared}
	g, template := newGroup("g", 1, subnet.Ref())
	securityGroup := topology.SecurityGroup{Name: "nodes", Ownership: topology.Owned}
	template.SecurityGroups = []topology.Ref{securityGroup.Ref()}
	want, err := topology.New(subnet, securityGroup, g, template)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		response      fakeDryRun
		newSubnet     bool // the subnet does not exist yet
		newGroup      bool // neither does the security group
		readOnly      bool
		problem, warn string
	}{
		"it would":                           {response: fakeDryRun{code: "DryRunOperation"}},
		"the image has to be bought first":   {response: fakeDryRun{code: "OptInRequired", message: "subscribe to this product"}, problem: "EC2 cannot launch an instance from this template: AWS refused RunInstances: OptInRequired: subscribe to this product"},
		"a quota is used up until one goes":  {response: fakeDryRun{code: "VcpuLimitExceeded"}, warn: "EC2 cannot launch an instance of g at the moment"},
		"nothing can be told of new subnets": {response: fakeDryRun{code: "InvalidSubnetID.NotFound"}, newSubnet: true},
		"nobody may": {response: fakeDryRun{code: "UnauthorizedOperation", message: "You are not authorized to perform: iam:PassRole on resource: x "},
			problem: "IAM does not allow this role iam:PassRole, and a dry run for an instance of g needs it; grant what quorate iam-policy --apply prints"},
		"nobody may in a subnet without tags":                    {response: fakeDryRun{code: "UnauthorizedOperation", message: "You are not authorized to perform: ec2:RunInstances on resource: "}, newSubnet: true},
		"the default security group stands in for the cluster's": {response: fakeDryRun{code: "UnauthorizedOperation", message: "on resource: arn:aws:ec2:us-east-1:1:security-group/sg-1 "}, newGroup: true},
		"a dry run that lacks a security group only warns":       {response: fakeDryRun{code: "UnauthorizedOperation"}, newGroup: true, warn: "lacked the resources that are still to be created"},
		"a new profile is not known yet":                         {response: fakeDryRun{code: "InvalidParameterValue", message: "Invalid IAM Instance Profile name "}},
		"Organizations denies it":                                {response: fakeDryRun{code: "UnauthorizedOperation", message: "with an explicit deny in a service control policy "}, warn: "a service control policy denied"},
		"this role only looks":                                   {response: fakeDryRun{code: "UnauthorizedOperation"}, readOnly: true},
	} {
		t.Run(name, func(t *testing.T) {
			in := Input{Region: "us-east-1", Want: want, ReadOnly: c.readOnly, Changes: []Change{{Ref: template.Ref(), Want: template, Have: template, Fields: []string{"image"}}}}
			in.Have.Bindings = topology.Bindings{{Kind: topology.KindImage, Name: template.Image}: template.Image}
			if !c.newSubnet {
				in.Have.Bindings[subnet.Ref()] = "subnet-1"
			}
			if !c.newGroup {
				in.Have.Bindings[securityGroup.Ref()] = "sg-2"
			}
			var found Findings
			if err := checkLaunches(t.Context(), fakeClients(c.response), in, &found); err != nil {
				t.Fatal(err)
			}
			for _, finding := range []struct{ got, want string }{{strings.Join(reasons(found), "\n"), c.problem}, {strings.Join(found.Warnings, "\n"), c.warn}} {
				if (finding.got == "") != (finding.want == "") || !strings.Contains(finding.got, finding.want) {
					t.Errorf("got %q, want %q", finding.got, finding.want)
				}
			}
		})
	}
}
