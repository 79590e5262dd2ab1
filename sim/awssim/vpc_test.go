package awssim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

func TestNewVPCHasDefaultResources(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	id := w.createVPC(t, "172.20.0.0/16")

	tables := call(w.ec2.DescribeRouteTables(ctx, &ec2.DescribeRouteTablesInput{Filters: filterBy("vpc-id", id)})).must(t).RouteTables
	if len(tables) != 1 || !*tables[0].Associations[0].Main {
		t.Errorf("route tables = %+v, want only the main table", tables)
	}
	if r := tables[0].Routes; len(r) != 1 || *r[0].GatewayId != "local" || *r[0].DestinationCidrBlock != "172.20.0.0/16" || r[0].Origin != "CreateRouteTable" {
		t.Errorf("routes = %+v, want only the local route", r)
	}
	groups := call(w.ec2.DescribeSecurityGroups(ctx, &ec2.DescribeSecurityGroupsInput{Filters: filterBy("vpc-id", id)})).must(t).SecurityGroups
	if len(groups) != 1 || *groups[0].GroupName != "default" || len(groups[0].IpPermissions) != 1 || len(groups[0].IpPermissionsEgress) != 1 {
		t.Errorf("security groups = %+v, want only the default group, with one rule in each direction", groups)
	}
	acls := call(w.ec2.DescribeNetworkAcls(ctx, &ec2.DescribeNetworkAclsInput{Filters: filterBy("vpc-id", id)})).must(t).NetworkAcls
	if len(acls) != 1 || !*acls[0].IsDefault {
		t.Errorf("network ACLs = %+v, want only the default ACL", acls)
	}
	v := w.describeVPC(t, id)
	options := call(w.ec2.DescribeDhcpOptions(ctx, &ec2.DescribeDhcpOptionsInput{DhcpOptionsIds: []string{*v.DhcpOptionsId}})).must(t).DhcpOptions
	if len(options) != 1 || *options[0].DhcpConfigurations[0].Values[0].Value != "ec2.internal" {
		t.Errorf("DHCP options = %+v, want one set with the domain ec2.internal", options)
	}
	if items := w.Inventory(); len(items) != 1 || items[0].ID != id {
		t.Errorf("inventory = %+v, want only the VPC", items)
	}

	call(w.ec2.DeleteVpc(ctx, &ec2.DeleteVpcInput{VpcId: &id})).must(t)
	if left := call(w.ec2.DescribeRouteTables(ctx, nil)).must(t).RouteTables; len(left) != 0 {
		t.Errorf("route tables after DeleteVpc = %+v, want none", left)
	}
	if left := call(w.ec2.DescribeSecurityGroupRules(ctx, nil)).must(t).SecurityGroupRules; len(left) != 0 {
		t.Errorf("security group rules after DeleteVpc = %+v, want none", left)
	}
}

func (w *world) describeVPC(t *testing.T, id string) types.Vpc {
	t.Helper()
	return call(w.ec2.DescribeVpcs(t.Context(), &ec2.DescribeVpcsInput{VpcIds: []string{id}})).must(t).Vpcs[0]
}

func TestVPCBlocks(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	id := w.createVPC(t, "172.20.5.5/16")
	if v := w.describeVPC(t, id); *v.CidrBlock != "172.20.0.0/16" || v.State != types.VpcStateAvailable {
		t.Errorf("CIDR block = %s, state = %s; want 172.20.0.0/16 and available", *v.CidrBlock, v.State)
	}
	associate := func(cidr string) func() error {
		return func() error {
			return errOf(w.ec2.AssociateVpcCidrBlock(ctx, &ec2.AssociateVpcCidrBlockInput{VpcId: &id, CidrBlock: &cidr}))
		}
	}
	runErrorCases(t, []errorCase{
		{"a second block may be associated", associate("172.21.0.0/16"), ""},
		{"but not one that overlaps", associate("172.21.128.0/17"), "CidrConflict"},
		{"a block may not be too large", associate("10.0.0.0/8"), "InvalidVpc.Range"},
		{"a block has to be one", associate("ten"), "InvalidParameterValue"},
		{"the primary block stays", func() error {
			return errOf(w.ec2.DisassociateVpcCidrBlock(ctx, &ec2.DisassociateVpcCidrBlockInput{
				AssociationId: w.describeVPC(t, id).CidrBlockAssociationSet[0].AssociationId}))
		}, "OperationNotPermitted"},
		{"no subnet fits into a block that is still being associated", func() error {
			cidr := "172.21.1.0/24"
			return errOf(w.ec2.CreateSubnet(ctx, &ec2.CreateSubnetInput{VpcId: &id, CidrBlock: &cidr}))
		}, "InvalidSubnet.Range"},
		{"a block in use stays", func() error {
			w.clock.Advance(time.Minute)
			w.createSubnet(t, id, "172.21.1.0/24", "us-east-1a")
			return errOf(w.ec2.DisassociateVpcCidrBlock(ctx, &ec2.DisassociateVpcCidrBlockInput{
				AssociationId: w.describeVPC(t, id).CidrBlockAssociationSet[1].AssociationId}))
		}, "DependencyViolation"},
	})
}

func TestVPCGetsAnAmazonProvidedIPv6Block(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	id := *call(w.ec2.CreateVpc(ctx, &ec2.CreateVpcInput{CidrBlock: aws.String("172.20.0.0/16"), AmazonProvidedIpv6CidrBlock: aws.Bool(true)})).must(t).Vpc.VpcId
	if first := w.describeVPC(t, id).Ipv6CidrBlockAssociationSet; len(first) != 1 || first[0].Ipv6CidrBlockState.State != types.VpcCidrBlockStateCodeAssociating {
		t.Fatalf("IPv6 blocks = %+v, want one in state associating", first)
	}
	w.clock.Advance(time.Minute)
	blocks := w.describeVPC(t, id).Ipv6CidrBlockAssociationSet
	if len(blocks) != 1 || blocks[0].Ipv6CidrBlockState.State != types.VpcCidrBlockStateCodeAssociated {
		t.Fatalf("IPv6 blocks after a minute = %+v, want one in state associated", blocks)
	}
	call(w.ec2.DisassociateVpcCidrBlock(ctx, &ec2.DisassociateVpcCidrBlockInput{AssociationId: blocks[0].AssociationId})).must(t)
	if left := w.describeVPC(t, id).Ipv6CidrBlockAssociationSet; len(left) != 0 {
		t.Errorf("IPv6 blocks after the disassociation = %+v, want none", left)
	}
}

func TestVPCAttributes(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	id := w.createVPC(t, "172.20.0.0/16")
	on, off := &types.AttributeBooleanValue{Value: aws.Bool(true)}, &types.AttributeBooleanValue{Value: aws.Bool(false)}
	hostnames := func() bool {
		return *call(w.ec2.DescribeVpcAttribute(ctx, &ec2.DescribeVpcAttributeInput{VpcId: &id, Attribute: types.VpcAttributeNameEnableDnsHostnames})).must(t).EnableDnsHostnames.Value
	}
	if hostnames() {
		t.Error("DNS hostnames are enabled in a new VPC, want them disabled")
	}
	call(w.ec2.ModifyVpcAttribute(ctx, &ec2.ModifyVpcAttributeInput{VpcId: &id, EnableDnsHostnames: on})).must(t)
	if !hostnames() {
		t.Error("DNS hostnames are still disabled after ModifyVpcAttribute")
	}
	call(w.ec2.ModifyVpcAttribute(ctx, &ec2.ModifyVpcAttributeInput{VpcId: &id, EnableDnsSupport: off})).wantCode(t, "InvalidParameterCombination")
	call(w.ec2.ModifyVpcAttribute(ctx, &ec2.ModifyVpcAttributeInput{VpcId: &id, EnableDnsSupport: on, EnableDnsHostnames: on})).wantCode(t, "InvalidParameterCombination")
}

func TestDHCPOptionsInUseCannotBeDeleted(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	vpc := w.createVPC(t, "172.20.0.0/16")
	id := *call(w.ec2.CreateDhcpOptions(ctx, &ec2.CreateDhcpOptionsInput{
		DhcpConfigurations: []types.NewDhcpConfiguration{{Key: aws.String("domain-name"), Values: []string{"ec2.internal"}}},
		TagSpecifications:  tagSpecs(types.ResourceTypeDhcpOptions, "Name", "ha.example.com"),
	})).must(t).DhcpOptions.DhcpOptionsId
	call(w.ec2.AssociateDhcpOptions(ctx, &ec2.AssociateDhcpOptionsInput{VpcId: &vpc, DhcpOptionsId: &id})).must(t)
	if got := *w.describeVPC(t, vpc).DhcpOptionsId; got != id {
		t.Errorf("the VPC has DHCP options %s, want the new set", got)
	}
	call(w.ec2.DeleteDhcpOptions(ctx, &ec2.DeleteDhcpOptionsInput{DhcpOptionsId: &id})).wantCode(t, "DependencyViolation")
	call(w.ec2.AssociateDhcpOptions(ctx, &ec2.AssociateDhcpOptionsInput{VpcId: &vpc, DhcpOptionsId: aws.String("default")})).must(t)
	call(w.ec2.DeleteDhcpOptions(ctx, &ec2.DeleteDhcpOptionsInput{DhcpOptionsId: &id})).must(t)
}

func TestVPCWithDependenciesCannotBeDeleted(t *testing.T) {
	for _, c := range []struct {
		name string
		fill func(*world, string)
	}{
		{"a subnet", func(w *world, vpc string) { w.createSubnet(t, vpc, "172.20.1.0/24", "us-east-1a") }},
		{"an internet gateway", func(w *world, vpc string) { w.createGateway(t, vpc) }},
		{"a security group", func(w *world, vpc string) { w.createSecurityGroup(t, vpc, "masters") }},
		{"a route table", func(w *world, vpc string) {
			call(w.ec2.CreateRouteTable(t.Context(), &ec2.CreateRouteTableInput{VpcId: &vpc})).must(t)
		}},
		{"an egress-only gateway", func(w *world, vpc string) {
			call(w.ec2.CreateEgressOnlyInternetGateway(t.Context(), &ec2.CreateEgressOnlyInternetGatewayInput{VpcId: &vpc})).must(t)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			vpc := w.createVPC(t, "172.20.0.0/16")
			c.fill(w, vpc)
			call(w.ec2.DeleteVpc(t.Context(), &ec2.DeleteVpcInput{VpcId: &vpc})).wantCode(t, "DependencyViolation")
		})
	}
}

// createGateway creates an internet gateway and attaches it to the VPC.
func (w *world) createGateway(t *testing.T, vpc string) string {
	t.Helper()
	id := call(w.ec2.CreateInternetGateway(t.Context(), nil)).must(t).InternetGateway.InternetGatewayId
	call(w.ec2.AttachInternetGateway(t.Context(), &ec2.AttachInternetGatewayInput{VpcId: &vpc, InternetGatewayId: id})).must(t)
	return *id
}

func TestInternetGatewayAttachmentIsValidated(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	one, two := w.createVPC(t, "172.20.0.0/16"), w.createVPC(t, "172.21.0.0/16")
	id := w.createGateway(t, one)
	spare := *call(w.ec2.CreateInternetGateway(ctx, nil)).must(t).InternetGateway.InternetGatewayId
	attach := func(id, vpc string) func() error {
		return func() error {
			return errOf(w.ec2.AttachInternetGateway(ctx, &ec2.AttachInternetGatewayInput{VpcId: &vpc, InternetGatewayId: &id}))
		}
	}
	runErrorCases(t, []errorCase{
		{"an attached gateway stays where it is", attach(id, two), "Resource.AlreadyAssociated"},
		{"a VPC has one gateway", attach(spare, one), "InvalidParameterValue"},
		{"an unknown VPC has none", attach(spare, "vpc-0000000000000000f"), "InvalidVpcID.NotFound"},
		{"what is not attached cannot be detached", func() error {
			return errOf(w.ec2.DetachInternetGateway(ctx, &ec2.DetachInternetGatewayInput{VpcId: &one, InternetGatewayId: &spare}))
		}, "Gateway.NotAttached"},
		{"an attached gateway is not deleted", func() error {
			return errOf(w.ec2.DeleteInternetGateway(ctx, &ec2.DeleteInternetGatewayInput{InternetGatewayId: &id}))
		}, "DependencyViolation"},
	})
	found := call(w.ec2.DescribeInternetGateways(ctx, &ec2.DescribeInternetGatewaysInput{Filters: filterBy("attachment.vpc-id", one)})).must(t).InternetGateways
	if len(found) != 1 || *found[0].InternetGatewayId != id || *found[0].Attachments[0].VpcId != one {
		t.Errorf("gateways of the VPC = %+v, want only the attached gateway", found)
	}
}

func TestTagsCanBeReadChangedAndSearched(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	out := call(w.ec2.CreateVpc(ctx, &ec2.CreateVpcInput{CidrBlock: aws.String("172.20.0.0/16"),
		TagSpecifications: tagSpecs(types.ResourceTypeVpc, "Name", "ha", "kubernetes.io/cluster/ha", "owned")})).must(t)
	id := *out.Vpc.VpcId
	other := w.createVPC(t, "172.21.0.0/16")
	find := func(f []types.Filter) []string {
		var ids []string
		for _, v := range call(w.ec2.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{Filters: f})).must(t).Vpcs {
			ids = append(ids, *v.VpcId)
		}
		return ids
	}
	for _, c := range []struct {
		name   string
		filter []types.Filter
		want   []string
	}{
		{"by key and value", filterBy("tag:Name", "ha"), []string{id}},
		{"by any of several values", filterBy("tag:Name", "x", "ha"), []string{id}},
		{"by pattern", filterBy("tag:Name", "h*"), []string{id}},
		{"by key", filterBy("tag-key", "kubernetes.io/cluster/ha"), []string{id}},
		{"by two that do not both match", append(filterBy("tag:Name", "ha"), filterBy("vpc-id", other)...), nil},
		{"by a value it has not", filterBy("tag:Name", "hb"), nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := find(c.filter); !slices.Equal(got, c.want) {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}

	call(w.ec2.CreateTags(ctx, &ec2.CreateTagsInput{Resources: []string{id, other}, Tags: tags("Name", "new", "more", "")})).must(t)
	if got := find(filterBy("tag:Name", "new")); len(got) != 2 {
		t.Errorf("VPCs with the new tag = %v, want both", got)
	}
	call(w.ec2.DeleteTags(ctx, &ec2.DeleteTagsInput{Resources: []string{id}, Tags: []types.Tag{
		{Key: aws.String("more")}, {Key: aws.String("Name"), Value: aws.String("not its value")}}})).must(t)
	var left []string
	for _, tag := range call(w.ec2.DescribeTags(ctx, &ec2.DescribeTagsInput{Filters: filterBy("resource-id", id)})).must(t).Tags {
		left = append(left, *tag.Key+"="+*tag.Value+" on a "+string(tag.ResourceType))
	}
	if want := []string{"Name=new on a vpc", "kubernetes.io/cluster/ha=owned on a vpc"}; !slices.Equal(left, want) {
		t.Errorf("remaining tags = %q, want %q", left, want)
	}
}

func TestInvalidEC2TagsAreRejected(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	id := w.createVPC(t, "172.20.0.0/16")
	tag := func(resource string, tags []types.Tag) func() error {
		return func() error {
			return errOf(w.ec2.CreateTags(ctx, &ec2.CreateTagsInput{Resources: []string{resource}, Tags: tags}))
		}
	}
	var many []string
	for i := range 51 {
		many = append(many, string(rune('A'+i)), "")
	}
	runErrorCases(t, []errorCase{
		{"aws: is reserved", tag(id, tags("aws:x", "y")), "InvalidParameterValue"},
		{"a key may not come twice", tag(id, tags("a", "1", "a", "2")), "InvalidParameterValue"},
		{"what does not exist has no tags", tag("vpc-0123456789abcdef0", tags("a", "1")), "InvalidVpcID.NotFound"},
		{"what is no id has none either", tag("xyz-1", tags("a", "1")), "InvalidID"},
		{"fifty are enough", tag(id, tags(many...)), "TagLimitExceeded"},
		{"a tag specification is for the right type", func() error {
			return errOf(w.ec2.CreateVpc(ctx, &ec2.CreateVpcInput{CidrBlock: aws.String("172.20.0.0/16"), TagSpecifications: tagSpecs(types.ResourceTypeSubnet, "a", "b")}))
		}, "InvalidParameterValue"},
	})
}
