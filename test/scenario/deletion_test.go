//go:build integration

package scenario

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/reconcile"
)

var deletionManifest = annotateCluster(small, "deletion", clusterName)

// withEtcdSnapshots returns the inventory plus the etcd snapshots that a deleted HA cluster leaves.
func withEtcdSnapshots(before map[string]int) map[string]int {
	after := maps.Clone(before)
	for _, etcd := range []string{"main", "events"} {
		for _, member := range []string{"a", "b", "c"} {
			after["snapshot "+member+".etcd-"+etcd+".ha.example.com"] = 1
		}
	}
	return after
}

// TestKilledDeletionFinishesAndKeepsEtcdSnapshots deletes the HA cluster, and kills the process at mutating calls.
func TestKilledDeletionFinishesAndKeepsEtcdSnapshots(t *testing.T) {
	t.Parallel()
	forEachCrash(t, func(t *testing.T, point crashPoint) (*sim, map[string]int) {
		before := inventory(newSim(t).region)
		sim := newSimWithCluster(t, small)
		point.apply(t, sim, deletionManifest, "ended")
		if d := cmp.Diff(withEtcdSnapshots(before), inventory(sim.region)); d != "" {
			t.Errorf("inventory after the deletion (-want +got):\n%s", d)
		}
		checkSnapshots(t, sim.region)
		return sim, inventory(sim.region)
	})
}

// checkSnapshots checks that every snapshot has the retired tag and the cluster tag.
func checkSnapshots(t *testing.T, region *awssim.Region) {
	t.Helper()
	for _, item := range region.Inventory() {
		if item.Type != "snapshot" {
			continue
		}
		if item.Tags[topology.TagRetired] == "" || item.Tags[topology.TagCluster] == "" {
			t.Errorf("snapshot of %s has the tags %v, want the retired tag and the cluster tag", item.Name, item.Tags)
		}
	}
}

// TestDeletionReportsAndKeepsResourcesCreatedByKubernetes deletes a cluster that has a Service's load balancer and security group,
// a PersistentVolumeClaim's volume, a volume that outlived its instance, and an instance outside its group.
func TestDeletionReportsAndKeepsResourcesCreatedByKubernetes(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		g := newBareSim(t, "us-east-1")
		proc := &serviceProcess{region: g.region}
		proc.reconcileUntil(t, g, small, isCreated)
		o := newOperator(t, g)
		kubernetes := topology.Tags{topology.OwnershipTag(clusterName): "owned", "kubernetes.io/service-name": "shop/web"}
		vpc, subnet := itemsByName(g, "vpc")[clusterName].ID, itemsByName(g, "subnet")["us-east-1a."+clusterName].ID
		group, err := o.EC2.CreateSecurityGroup(t.Context(), &ec2.CreateSecurityGroupInput{
			GroupName: aws.String("k8s-elb-a1b2"), Description: aws.String("of a Service"), VpcId: &vpc, TagSpecifications: tagSpecifications(ec2types.ResourceTypeSecurityGroup, kubernetes),
		})
		o.must(err)
		balancer, err := o.ELB.CreateLoadBalancer(t.Context(), &elb.CreateLoadBalancerInput{
			Name: aws.String("a1b2"), Type: elbtypes.LoadBalancerTypeEnumNetwork, Subnets: []string{subnet},
			Tags: []elbtypes.Tag{{Key: aws.String(topology.OwnershipTag(clusterName)), Value: aws.String("owned")}, {Key: aws.String("kubernetes.io/service-name"), Value: aws.String("shop/web")}},
		})
		o.must(err)
		volume, err := o.EC2.CreateVolume(t.Context(), &ec2.CreateVolumeInput{
			AvailabilityZone: aws.String("us-east-1a"), Size: aws.Int32(8), VolumeType: ec2types.VolumeTypeGp3,
			TagSpecifications: tagSpecifications(ec2types.ResourceTypeVolume, topology.BaseTags(clusterName, clusterName+"-dynamic-pvc-1").With(topology.Tags{
				"kubernetes.io/created-for/pvc/name": "orders", "kubernetes.io/created-for/pvc/namespace": "shop",
			})),
		})
		o.must(err)
		outlived, err := o.EC2.CreateVolume(t.Context(), &ec2.CreateVolumeInput{
			AvailabilityZone: aws.String("us-east-1a"), Size: aws.Int32(8), VolumeType: ec2types.VolumeTypeGp3,
			TagSpecifications: tagSpecifications(ec2types.ResourceTypeVolume, topology.BaseTags(clusterName, "nodes."+clusterName)),
		})
		o.must(err)
		stray := o.launch("nodes."+clusterName, subnet)
		kept := g.region.Inventory()

		stuck := proc.reconcileUntil(t, g, deletionManifest, func(r reconcile.Result) bool {
			return strings.HasPrefix(r.Status.SyncReason().String(), "the deletion is blocked by ") && !r.Report.Acted() || isDeleted(r)
		})
		for _, part := range []string{"load-balancer a1b2: Kubernetes created it for shop/web", "security-group " + *group.GroupId + ": Kubernetes created the group k8s-elb-a1b2"} {
			if !strings.Contains(stuck.Status.SyncReason().String(), part) {
				t.Errorf("the reason lacks %q: %s", part, stuck.Status.SyncReason().String())
			}
		}
		if m := itemsByName(g, "instance"); len(m) > 0 {
			t.Errorf("instances remain: %v, want none, not even %s, which is outside its group", m, stray)
		}
		for _, item := range kept {
			if foreign := item.ID == *group.GroupId || item.ID == *balancer.LoadBalancers[0].LoadBalancerArn || item.ID == *volume.VolumeId || item.ID == *outlived.VolumeId; foreign && !slices.ContainsFunc(g.region.Inventory(), func(i awssim.Item) bool { return i.ID == item.ID }) {
				t.Errorf("%s %s was deleted, although Quorate does not own it", item.Type, item.ID)
			}
		}

		_, err = o.ELB.DeleteLoadBalancer(t.Context(), &elb.DeleteLoadBalancerInput{LoadBalancerArn: balancer.LoadBalancers[0].LoadBalancerArn})
		o.must(err)
		advance(10 * time.Minute)
		_, err = o.EC2.DeleteSecurityGroup(t.Context(), &ec2.DeleteSecurityGroupInput{GroupId: group.GroupId})
		o.must(err)
		end := proc.reconcileUntil(t, g, deletionManifest, isDeleted)
		leftovers := reconcile.DescribeLeftovers(end.Planned.State.Leftovers)
		if !strings.HasPrefix(leftovers, "deleted; 6 snapshots of its etcd volumes are kept; left to you: ") ||
			!strings.Contains(leftovers, "volume "+*volume.VolumeId) || !strings.Contains(leftovers, "volume "+*outlived.VolumeId) {
			t.Errorf("leftovers = %q, want the snapshots and both volumes", leftovers)
		}
	})
}

func TestKarpenterInstancesAreKeptUntilTheClusterIsDeleted(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		g := newBareSim(t, "us-east-1")
		manifest := small + karpenterPool
		proc := &serviceProcess{region: g.region}
		proc.reconcileUntil(t, g, manifest, isCreated)
		o := newOperator(t, g)
		out, err := o.EC2.RunInstances(t.Context(), &ec2.RunInstancesInput{ // Karpenter has removed its template by now
			ImageId: aws.String("ami-0123456789abcdef0"), InstanceType: "t3.medium", MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
			SubnetId:          aws.String(itemsByName(g, "subnet")["us-east-1a."+clusterName].ID),
			TagSpecifications: tagSpecifications(ec2types.ResourceTypeInstance, topology.BaseTags(clusterName, "pool."+clusterName).With(topology.Tags{topology.TagNodePool: "pool", topology.TagRoleNode: "1"})),
		})
		o.must(err)
		for range 3 { // longer than an instance of an Auto Scaling group has to join
			advance(10 * time.Minute)
			seen := proc.reconcileUntil(t, g, manifest, isCreated).Planned.State.Instances
			if !slices.ContainsFunc(seen, func(m topology.Instance) bool { return m.ID == *out.Instances[0].InstanceId && m.State == "running" }) {
				t.Fatal("the Karpenter instance was terminated")
			}
		}
		proc.reconcileUntil(t, g, annotateCluster(manifest, "deletion", clusterName), isDeleted)
	})
}

// launch launches an instance from a group's launch template, outside the group.
func (o operator) launch(template, subnet string) string {
	o.Helper()
	out, err := o.EC2.RunInstances(o.Context(), &ec2.RunInstancesInput{
		LaunchTemplate: &ec2types.LaunchTemplateSpecification{LaunchTemplateName: &template},
		MinCount:       aws.Int32(1), MaxCount: aws.Int32(1), NetworkInterfaces: []ec2types.InstanceNetworkInterfaceSpecification{{DeviceIndex: aws.Int32(0), SubnetId: &subnet}},
		TagSpecifications: tagSpecifications(ec2types.ResourceTypeInstance, topology.BaseTags(clusterName, template)),
	})
	o.must(err)
	return *out.Instances[0].InstanceId
}

// TestRevertedDeletionRecreatesTheClusterOnItsOldVolumes removes the deletion annotation when only the volumes are left.
func TestRevertedDeletionRecreatesTheClusterOnItsOldVolumes(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		g := newBareSim(t, "us-east-1")
		proc := &serviceProcess{region: g.region}
		proc.reconcileUntil(t, g, small, isCreated)
		volumes := itemsByName(g, "volume")

		proc.reconcileUntil(t, g, deletionManifest, func(r reconcile.Result) bool {
			return len(itemsByName(g, "vpc")) == 0 && len(itemsByName(g, "snapshot")) > 0
		})
		c := clusterOf(t, small)
		planned, err := proc.planner(t, c).Plan(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		for _, change := range planned.Plan.Changes {
			if change.Ref.Kind == topology.KindVolume && !strings.Contains(change.Reason.String(), "was cancelled") {
				t.Errorf("reason of %s %s = %q, want it to mention the cancelled deletion", change.Effect, change.Ref, change.Reason)
			}
		}
		proc.reconcileUntil(t, g, small, isCreated)
		for name, v := range itemsByName(g, "volume") {
			if volumes[name].ID != v.ID || v.Tags[topology.TagRetired] != "" {
				t.Errorf("volume %s is %s with the tags %v, want %s without the retired tag", name, v.ID, v.Tags, volumes[name].ID)
			}
		}
	})
}
