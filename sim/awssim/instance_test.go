package awssim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/sim/awssim"
)

// network is a VPC with a subnet in each of three zones and one security group.
type network struct {
	vpc, group string
	subnets    []string
}

func (w *world) network(t *testing.T) network {
	t.Helper()
	vpc := w.createVPC(t, "172.20.0.0/16")
	n := network{vpc: vpc, group: w.createSecurityGroup(t, vpc, "masters")}
	for i, cidr := range []string{"172.20.32.0/19", "172.20.64.0/19", "172.20.96.0/19"} {
		n.subnets = append(n.subnets, w.createSubnet(t, vpc, cidr, "us-east-1"+string(rune('a'+i))))
	}
	return n
}

// instance launches an instance in a subnet and advances the clock until it is running.
func (w *world) instance(t *testing.T, subnet string, tagPairs ...string) string {
	t.Helper()
	in := launchInput(subnet)
	if len(tagPairs) > 0 {
		in.TagSpecifications = tagSpecs(types.ResourceTypeInstance, tagPairs...)
	}
	id := *call(w.ec2.RunInstances(t.Context(), in)).must(t).Instances[0].InstanceId
	w.clock.Advance(30 * time.Second)
	return id
}

func launchInput(subnet string) *ec2.RunInstancesInput {
	return &ec2.RunInstancesInput{MinCount: aws.Int32(1), MaxCount: aws.Int32(1), SubnetId: &subnet,
		ImageId: aws.String("ami-0123456789abcdef0"), InstanceType: "t3.medium"}
}

func (w *world) describedInstance(t *testing.T, id string) types.Instance {
	t.Helper()
	return call(w.ec2.DescribeInstances(t.Context(), &ec2.DescribeInstancesInput{InstanceIds: []string{id}})).must(t).Reservations[0].Instances[0]
}

func (w *world) terminate(t *testing.T, id string) {
	t.Helper()
	call(w.ec2.TerminateInstances(t.Context(), &ec2.TerminateInstancesInput{InstanceIds: []string{id}})).must(t)
}

func TestInstanceIsLaunchedFromItsTemplate(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	net := w.network(t)
	template := w.template(t, "master", controlPlaneData(net.group))
	in := &ec2.RunInstancesInput{MinCount: aws.Int32(1), MaxCount: aws.Int32(1), SubnetId: &net.subnets[1], ClientToken: aws.String("once"),
		LaunchTemplate: &types.LaunchTemplateSpecification{LaunchTemplateId: &template, Version: aws.String("1")}, InstanceType: "t3.large"}
	id := *call(w.ec2.RunInstances(ctx, in)).must(t).Instances[0].InstanceId
	if again := *call(w.ec2.RunInstances(ctx, in)).must(t).Instances[0].InstanceId; again != id {
		t.Errorf("launched %s, then %s, want the same instance for the same client token", id, again)
	}
	i := w.describedInstance(t, id)
	if i.State.Name != types.InstanceStateNamePending || i.InstanceType != "t3.large" || *i.Placement.AvailabilityZone != "us-east-1b" || i.InstanceLifecycle != "spot" {
		t.Errorf("instance = %+v, want a pending t3.large spot instance in us-east-1b", i)
	}
	if *i.PrivateIpAddress != "172.20.64.4" || i.PublicIpAddress == nil || *i.PrivateDnsName != "ip-172-20-64-4.ec2.internal" {
		t.Errorf("private IP %s, public IP %s, DNS name %s; want 172.20.64.4, any public IP, and ip-172-20-64-4.ec2.internal", *i.PrivateIpAddress, aws.ToString(i.PublicIpAddress), *i.PrivateDnsName)
	}
	if g := i.SecurityGroups; len(g) != 1 || *g[0].GroupId != net.group || *g[0].GroupName != "masters" {
		t.Errorf("security groups = %+v, want only the template's group", g)
	}
	got := map[string]string{}
	for _, tag := range i.Tags {
		got[*tag.Key] = *tag.Value
	}
	if got["Name"] != "master-us-east-1a.masters.ha.example.com" || got["aws:ec2launchtemplate:id"] != template || got["aws:ec2launchtemplate:version"] != "1" {
		t.Errorf("tags = %v, want the template's Name tag, ID and version", got)
	}
	root := w.describeVolume(t, *i.BlockDeviceMappings[0].Ebs.VolumeId)
	if *root.Size != 64 || !*root.Encrypted || len(root.Tags) != 1 {
		t.Errorf("root volume = %+v, want 64 GiB, encrypted, with one tag", root)
	}
	w.clock.Advance(30 * time.Second)
	if got := w.describedInstance(t, id).State.Name; got != types.InstanceStateNameRunning {
		t.Errorf("state after 30 s = %s, want running", got)
	}
}

func TestInvalidLaunchesAreRejected(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	net := w.network(t)
	foreign := w.createSecurityGroup(t, w.createVPC(t, "172.21.0.0/16"), "masters")
	w.ZoneDown("us-east-1c")
	run := func(adjust func(*ec2.RunInstancesInput)) func() error {
		return func() error {
			in := launchInput(net.subnets[0])
			adjust(in)
			return errOf(w.ec2.RunInstances(ctx, in))
		}
	}
	before := len(w.Inventory())
	runErrorCases(t, []errorCase{
		{"no subnet", run(func(in *ec2.RunInstancesInput) { in.SubnetId = nil }), "MissingInput"},
		{"an unknown subnet", run(func(in *ec2.RunInstancesInput) { in.SubnetId = aws.String("subnet-0") }), "InvalidSubnetID.NotFound"},
		{"an unknown image", run(func(in *ec2.RunInstancesInput) { in.ImageId = aws.String("ami-00000000") }), "InvalidAMIID.NotFound"},
		{"an unknown type", run(func(in *ec2.RunInstancesInput) { in.InstanceType = "m5.huge" }), "InvalidParameterValue"},
		{"a type of another architecture", run(func(in *ec2.RunInstancesInput) { in.InstanceType = "m7g.large" }), "InvalidParameterValue"},
		{"an unknown key", run(func(in *ec2.RunInstancesInput) { in.KeyName = aws.String("k") }), "InvalidKeyPair.NotFound"},
		{"an unknown group", run(func(in *ec2.RunInstancesInput) { in.SecurityGroupIds = []string{"sg-0"} }), "InvalidGroup.NotFound"},
		{"another VPC's group", run(func(in *ec2.RunInstancesInput) { in.SecurityGroupIds = []string{foreign} }), "InvalidParameter"},
		{"an unknown profile", run(func(in *ec2.RunInstancesInput) {
			in.IamInstanceProfile = &types.IamInstanceProfileSpecification{Name: aws.String("p")}
		}), "InvalidParameterValue"},
		{"a zone that is down", run(func(in *ec2.RunInstancesInput) { in.SubnetId = &net.subnets[2] }), "InsufficientInstanceCapacity"},
		{"a root volume of an unknown type", run(func(in *ec2.RunInstancesInput) {
			in.BlockDeviceMappings = []types.BlockDeviceMapping{{DeviceName: aws.String("/dev/xvda"), Ebs: &types.EbsBlockDevice{VolumeType: "gp9"}}}
		}), "UnknownVolumeType"},
	})
	if after := len(w.Inventory()); after != before {
		t.Errorf("inventory had %d items before the failed launches and has %d after, want no change", before, after)
	}
	if left := call(w.ec2.DescribeNetworkInterfaces(ctx, nil)).must(t).NetworkInterfaces; len(left) != 0 {
		t.Errorf("network interfaces = %+v, want none", left)
	}
}

func TestTerminatedInstanceReleasesAddressAndVolumes(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	net := w.network(t)
	id := w.instance(t, net.subnets[0], "Name", "a")
	data := w.createVolume(t, "us-east-1a")
	call(w.ec2.AttachVolume(ctx, &ec2.AttachVolumeInput{VolumeId: &data, InstanceId: &id, Device: aws.String("/dev/xvdu")})).must(t)
	root := *w.describedInstance(t, id).BlockDeviceMappings[1].Ebs.VolumeId
	if root == data {
		root = *w.describedInstance(t, id).BlockDeviceMappings[0].Ebs.VolumeId
	}
	deleteSubnet := func() error {
		return errOf(w.ec2.DeleteSubnet(ctx, &ec2.DeleteSubnetInput{SubnetId: &net.subnets[0]}))
	}

	w.terminate(t, id)
	if i := w.describedInstance(t, id); i.State.Name != types.InstanceStateNameShuttingDown {
		t.Errorf("state right after TerminateInstances = %s, want shutting-down", i.State.Name)
	}
	wantCode(t, deleteSubnet(), "DependencyViolation")
	if slices.ContainsFunc(w.Inventory(), isType("instance")) {
		t.Error("the inventory lists an instance that is shutting down")
	}
	w.clock.Advance(30 * time.Second)
	if i := w.describedInstance(t, id); i.State.Name != types.InstanceStateNameTerminated || i.PrivateIpAddress != nil || len(i.Tags) != 1 {
		t.Errorf("instance after 30 s = %+v, want it terminated, with its tag and without a private IP", i)
	}
	if v := w.describeVolume(t, data); v.State != types.VolumeStateInUse {
		t.Errorf("data volume right after termination is %s, want in-use", v.State)
	}
	w.clock.Advance(10 * time.Second)
	if v := w.describeVolume(t, data); v.State != types.VolumeStateAvailable {
		t.Errorf("data volume 10 s after termination is %s, want available", v.State)
	}
	call(w.ec2.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{VolumeIds: []string{root}})).wantCode(t, "InvalidVolume.NotFound")
	wantCode(t, deleteSubnet(), "")
	w.terminate(t, id)
	w.clock.Advance(time.Hour)
	call(w.ec2.DescribeInstances(ctx, &ec2.DescribeInstancesInput{InstanceIds: []string{id}})).wantCode(t, "InvalidInstanceID.NotFound")
}

func TestProtectedInstanceIsNotTerminated(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	id := w.instance(t, w.network(t).subnets[0])
	protect := func(on bool) {
		call(w.ec2.ModifyInstanceAttribute(ctx, &ec2.ModifyInstanceAttributeInput{InstanceId: &id, DisableApiTermination: &types.AttributeBooleanValue{Value: &on}})).must(t)
	}
	protect(true)
	call(w.ec2.TerminateInstances(ctx, &ec2.TerminateInstancesInput{InstanceIds: []string{id}})).wantCode(t, "OperationNotPermitted")
	protect(false)
	w.terminate(t, id)
}

func TestDescribeInstancesFilters(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	net := w.network(t)
	controlPlane := w.instance(t, net.subnets[0], "k8s.io/role/master", "1", "Name", "a")
	node := w.instance(t, net.subnets[1], "k8s.io/role/node", "1")
	for _, c := range []struct {
		name    string
		filters []types.Filter
		want    []string
	}{
		{"running", filterBy("instance-state-name", "pending", "running"), []string{controlPlane, node}},
		{"terminated", filterBy("instance-state-name", "terminated"), nil},
		{"by tag key", filterBy("tag-key", "k8s.io/role/master"), []string{controlPlane}},
		{"by subnet", filterBy("subnet-id", net.subnets[1]), []string{node}},
		{"by VPC", filterBy("vpc-id", net.vpc), []string{controlPlane, node}},
		{"by zone", filterBy("availability-zone", "us-east-1a"), []string{controlPlane}},
		{"by address", filterBy("private-ip-address", "172.20.64.4"), []string{node}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got []string
			for _, r := range call(w.ec2.DescribeInstances(ctx, &ec2.DescribeInstancesInput{Filters: c.filters})).must(t).Reservations {
				for _, i := range r.Instances {
					got = append(got, *i.InstanceId)
				}
			}
			slices.Sort(got)
			slices.Sort(c.want)
			if !slices.Equal(got, c.want) {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}

func TestReplacementInstanceGetsNewAddress(t *testing.T) {
	w := newWorld(t)
	net := w.network(t)
	first := w.instance(t, net.subnets[0])
	ip := *w.describedInstance(t, first).PrivateIpAddress
	w.terminate(t, first)
	w.clock.Advance(minutes(1))
	second := w.instance(t, net.subnets[0])
	if got := *w.describedInstance(t, second).PrivateIpAddress; got == ip {
		t.Errorf("the new instance reuses the address %s of the terminated one", ip)
	}
}

func TestStatusChecksFailInAZoneThatIsDown(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	net := w.network(t)
	inZone, otherZone := w.instance(t, net.subnets[0]), w.instance(t, net.subnets[1])
	w.ZoneDown("us-east-1a")
	status := func() map[string]types.SummaryStatus {
		got := map[string]types.SummaryStatus{}
		for _, s := range call(w.ec2.DescribeInstanceStatus(ctx, nil)).must(t).InstanceStatuses {
			got[*s.InstanceId] = s.SystemStatus.Status
		}
		return got
	}
	if got := status(); got[inZone] != types.SummaryStatusImpaired || got[otherZone] != types.SummaryStatusOk {
		t.Errorf("system status = %v, want impaired in the failed zone and ok in the other", got)
	}
	id := w.createVolume(t, "us-east-1a")
	call(w.ec2.AttachVolume(ctx, &ec2.AttachVolumeInput{VolumeId: &id, InstanceId: &inZone, Device: aws.String("/dev/xvdu")})).wantCode(t, "Unavailable")
	w.ZoneUp("us-east-1a")
	if got := status(); got[inZone] != types.SummaryStatusOk {
		t.Errorf("system status after ZoneUp = %v, want ok", got)
	}
}

func TestLaunchFailsIfSubnetIsFull(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	small := w.createSubnet(t, w.createVPC(t, "172.20.0.0/16"), "172.20.0.0/28", "us-east-1a")
	in := launchInput(small)
	in.MinCount, in.MaxCount = aws.Int32(11), aws.Int32(11)
	tooMany := *in
	tooMany.MinCount, tooMany.MaxCount = aws.Int32(12), aws.Int32(12)
	call(w.ec2.RunInstances(ctx, &tooMany)).wantCode(t, "InsufficientFreeAddressesInSubnet")
	if items := w.Inventory(); slices.ContainsFunc(items, isType("instance")) || slices.ContainsFunc(items, isType("volume")) {
		t.Errorf("inventory after the failed launch = %+v, want no instances or volumes", items)
	}
	out := call(w.ec2.RunInstances(ctx, in)).must(t)
	if len(out.Instances) != 11 {
		t.Errorf("launched %d instances, want 11", len(out.Instances))
	}
	call(w.ec2.RunInstances(ctx, launchInput(small))).wantCode(t, "InsufficientFreeAddressesInSubnet")
	if got := *call(w.ec2.DescribeSubnets(ctx, &ec2.DescribeSubnetsInput{SubnetIds: []string{small}})).must(t).Subnets[0].AvailableIpAddressCount; got != 0 {
		t.Errorf("the subnet has %d free addresses, want 0", got)
	}
}

func TestSameSeedGivesTheSameIDs(t *testing.T) {
	ids := func(seed uint64) string {
		w := newWorld(t, func(c *awssim.Config) { c.Seed = seed })
		return w.createVPC(t, "172.20.0.0/16")
	}
	for _, c := range []struct {
		one, other uint64
		same       bool
	}{{7, 7, true}, {7, 8, false}, {0, 0, false}} {
		if a, b := ids(c.one), ids(c.other); (a == b) != c.same {
			t.Errorf("seeds %d and %d give IDs %s and %s, want equal IDs only for equal non-zero seeds", c.one, c.other, a, b)
		}
	}
}
