//go:build integration

package scenario

import (
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/branch/authorization"
)

func (o operator) createVPC(cidr string, tags topology.Tags) string {
	o.Helper()
	out, err := o.EC2.CreateVpc(o.Context(), &ec2.CreateVpcInput{CidrBlock: &cidr, TagSpecifications: tagSpecifications(ec2types.ResourceTypeVpc, tags)})
	o.must(err)
	return *out.Vpc.VpcId
}

func (o operator) createInternetGateway(vpc string) {
	o.Helper()
	out, err := o.EC2.CreateInternetGateway(o.Context(), &ec2.CreateInternetGatewayInput{})
	o.must(err)
	_, err = o.EC2.AttachInternetGateway(o.Context(), &ec2.AttachInternetGatewayInput{InternetGatewayId: out.InternetGateway.InternetGatewayId, VpcId: &vpc})
	o.must(err)
}

func (o operator) createSubnet(vpc, zone, cidr string, tags topology.Tags) string {
	o.Helper()
	out, err := o.EC2.CreateSubnet(o.Context(), &ec2.CreateSubnetInput{
		VpcId: &vpc, AvailabilityZone: &zone, CidrBlock: &cidr, TagSpecifications: tagSpecifications(ec2types.ResourceTypeSubnet, tags),
	})
	o.must(err)
	return *out.Subnet.SubnetId
}

func tagSpecifications(kind ec2types.ResourceType, tags topology.Tags) []ec2types.TagSpecification {
	if len(tags) == 0 {
		return nil
	}
	return []ec2types.TagSpecification{{ResourceType: kind, Tags: ec2Tags(tags)}}
}

// itemsByName returns the region's resources of one type, keyed by their Name tag.
func itemsByName(sim *sim, kind string) map[string]awssim.Item {
	found := map[string]awssim.Item{}
	for _, item := range sim.region.Inventory() {
		if item.Type == kind {
			found[item.Tags[topology.TagName]] = item
		}
	}
	return found
}

func TestTwoResourcesOfOneNameStopTheReconcileBeforeItsFirstChange(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, small)
		o := newOperator(t, sim)
		first := itemsByName(sim, "subnet")["us-east-1a."+clusterName]
		second := o.createSubnet(itemsByName(sim, "vpc")[clusterName].ID, "us-east-1a", "172.20.200.0/24", first.Tags)
		before := inventory(sim.region)

		proc := &serviceProcess{region: sim.region}
		sim.region.ResetCalls()
		result := proc.reconcile(t, sim, large, "large")
		for _, part := range []string{"subnet/us-east-1a." + clusterName, first.ID, second} {
			if result.Err == nil || !strings.Contains(result.Err.Error(), part) {
				t.Errorf("want an error that contains %q, got %v", part, result.Err)
			}
		}
		isBaseline := func(url string) bool { return strings.HasSuffix(url, "/"+authorization.StoredFile) }
		hasBaseline := slices.ContainsFunc(sim.region.ListObjects("s3://state.example.com/.quorate/"), isBaseline)
		if n := sim.region.MutatingCalls(); n != 1 || !hasBaseline {
			t.Errorf("got %d mutating calls, want only the one with which the poll stores the rules", n)
		}
		if d := cmp.Diff(before, inventory(sim.region)); d != "" {
			t.Errorf("the inventory changed (-before +after):\n%s", d)
		}
	})
}

// TestPartiallyCreatedClusterIsCompletedWithoutDuplicates starts from what an interrupted `kops update` might leave: a VPC without DHCP
// options, and one of three subnets.
func TestPartiallyCreatedClusterIsCompletedWithoutDuplicates(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		reference := newSimWithCluster(t, small)
		sim := newSim(t)
		o := newOperator(t, sim)
		subnet := itemsByName(reference, "subnet")["us-east-1b."+clusterName]
		vpc := o.createVPC("172.20.0.0/16", itemsByName(reference, "vpc")[clusterName].Tags)
		o.createSubnet(vpc, "us-east-1b", "172.20.64.0/19", subnet.Tags)

		noCrash.apply(t, sim, small, "small")
		if d := cmp.Diff(inventory(reference.region), inventory(sim.region)); d != "" {
			t.Errorf("inventory (-want +got):\n%s", d)
		}
		if got := itemsByName(sim, "vpc")[clusterName].ID; got != vpc {
			t.Errorf("the cluster's VPC is %s, want the existing %s", got, vpc)
		}
	})
}

// TestForeignTagsOnNetworkResourcesAreKept adds tags as backup tools, cost reports and a second cluster in the VPC would. On
// volumes and Auto Scaling groups Quorate owns all tags, as kops does, because other tools act on those tags.
func TestForeignTagsOnNetworkResourcesAreKept(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, small)
		o := newOperator(t, sim)
		foreign := topology.Tags{"backup": "daily", "kubernetes.io/cluster/other.example.com": "shared"}
		for _, item := range sim.region.Inventory() {
			switch item.Type {
			case "vpc", "subnet", "security-group", "route-table", "internet-gateway":
				o.tag(item.ID, foreign)
			}
		}
		proc := &serviceProcess{region: sim.region}
		result := proc.reconcile(t, sim, small, firstCommit)
		if !result.Status.Converged {
			t.Errorf("foreign tags were treated as drift: %v", result.Planned.Plan.Changes)
		}
		if got := itemsByName(sim, "vpc")[clusterName].Tags["backup"]; got != "daily" {
			t.Errorf("backup tag of the VPC = %q, want daily", got)
		}
	})
}

// TestForeignVPCWithTheClusterNameIsNotModified starts with a VPC that has the cluster's name, but is owned by another tool.
func TestForeignVPCWithTheClusterNameIsNotModified(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSim(t)
		o := newOperator(t, sim)
		theirs := o.createVPC("172.20.0.0/16", topology.Tags{topology.TagName: clusterName, "owner": "terraform"})
		o.createSubnet(theirs, "us-east-1a", "172.20.32.0/19", topology.Tags{topology.TagName: "us-east-1a." + clusterName})
		noCrash.apply(t, sim, small, "small")
		var networks []string
		for _, item := range sim.region.Inventory() {
			if item.Type == "vpc" && item.Tags[topology.TagName] == clusterName {
				networks = append(networks, item.ID)
			}
			if item.ID == theirs && len(item.Tags) != 2 {
				t.Errorf("tags of the foreign VPC = %v, want them unchanged", item.Tags)
			}
		}
		if len(networks) != 2 {
			t.Errorf("VPCs = %v, want the foreign one and the cluster's", networks)
		}
	})
}

// inSharedVPC returns the manifest of a cluster that has its own subnets in an existing VPC.
func inSharedVPC(vpc, name, block string) string {
	return strings.NewReplacer(
		clusterName, name,
		"  networkCIDR: 172.20.0.0/16\n", "  networkCIDR: 172.20.0.0/16\n  networkID: "+vpc+"\n",
		"172.20.32.0/19", "172.20."+block+"0.0/24", "172.20.64.0/19", "172.20."+block+"1.0/24", "172.20.96.0/19", "172.20."+block+"2.0/24",
	).Replace(small)
}

func TestTwoClustersInOneNetworkLeaveEachOtherAlone(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSim(t)
		o := newOperator(t, sim)
		vpc := o.createVPC("172.20.0.0/16", topology.Tags{topology.TagName: "platform"})
		o.createInternetGateway(vpc)
		one, two := inSharedVPC(vpc, "one.example.com", "1"), inSharedVPC(vpc, "two.example.com", "2")
		noCrash.apply(t, sim, one, "one")
		alone := inventory(sim.region)
		noCrash.apply(t, sim, two, "two")

		proc := &serviceProcess{region: sim.region}
		if plan, err := proc.planner(t, clusterOf(t, one)).Plan(t.Context(), clusterOf(t, one)); err != nil || !plan.Plan.Empty() {
			t.Errorf("want an empty plan for the first cluster, got changes %v and error %v", plan.Plan.Changes, err)
		}
		wider := strings.Replace(two, "maxSize: 6", "maxSize: 9", 1)
		noCrash.apply(t, sim, strings.Replace(wider, "  - 10.0.0.0/8\n", "  - 10.9.0.0/16\n", 1), "wider")
		for resource, n := range alone {
			if strings.HasSuffix(resource, "one.example.com") && inventory(sim.region)[resource] != n {
				t.Errorf("after a change to the other cluster, got %d, want %d of %s", inventory(sim.region)[resource], n, resource)
			}
		}
		if n := len(itemsByName(sim, "internet-gateway")); n != 1 {
			t.Errorf("got %d internet gateways, want 1", n)
		}
	})
}
