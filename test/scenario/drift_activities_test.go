//go:build integration

package scenario

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/quorate/quorate/internal/topology"
)

// A simulatedDay is a cluster that is also changed by other actors, such as autoscalers and controllers.
type simulatedDay struct {
	*scenario
	rand *rand.Rand
	// cleanups delete the resources that other actors have created, oldest first. The key is the name of the activity.
	cleanups map[string][]func()
	// count makes names unique.
	count int
}

// activities simulate the changes that the rows of docs/reference/drift.md allow.
var activities = map[string]func(d *simulatedDay){
	"capacity": func(d *simulatedDay) {
		g := d.group(workers)
		wanted := *g.MinSize + d.rand.Int32N(*g.MaxSize-*g.MinSize+1)
		d.mustCall(d.AutoScaling.SetDesiredCapacity(d.Context(), &autoscaling.SetDesiredCapacityInput{AutoScalingGroupName: aws.String(workers), DesiredCapacity: &wanted}))
	},
	"scaled-in": func(d *simulatedDay) {
		g := d.group(workers)
		for _, instance := range d.randomWorker() {
			d.mustCall(d.AutoScaling.TerminateInstanceInAutoScalingGroup(d.Context(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{
				InstanceId: &instance, ShouldDecrementDesiredCapacity: aws.Bool(*g.DesiredCapacity > *g.MinSize),
			}))
		}
	},
	"bounds-by-schedule": func(d *simulatedDay) {
		for range 4 * 60 { // four runs of this activity always include one of the two scheduled actions
			d.advanceMinute()
		}
	},
	"protection": func(d *simulatedDay) {
		for _, instance := range d.randomWorker() {
			d.mustCall(d.AutoScaling.SetInstanceProtection(d.Context(), &autoscaling.SetInstanceProtectionInput{
				AutoScalingGroupName: aws.String(workers), InstanceIds: []string{instance}, ProtectedFromScaleIn: aws.Bool(d.rand.IntN(2) == 0),
			}))
		}
	},
	"spot": func(d *simulatedDay) {
		for _, instance := range d.randomWorker() {
			d.terminate(instance)
		}
	},
	"unhealthy": func(d *simulatedDay) {
		for _, instance := range d.randomWorker() {
			d.mustCall(d.AutoScaling.SetInstanceHealth(d.Context(), &autoscaling.SetInstanceHealthInput{
				InstanceId: &instance, HealthStatus: aws.String("Unhealthy"), ShouldRespectGracePeriod: aws.Bool(false),
			}))
		}
	},
	"lost-control-plane": func(d *simulatedDay) {
		if d.isControlPlaneUp() {
			d.terminate(d.instanceOf(controlPlaneGroup(string("abc"[d.rand.IntN(3)]))))
		}
	},
	"termination": func(d *simulatedDay) {
		for _, instance := range d.instancesInState(workers, "Terminating:Wait") {
			d.mustCall(d.AutoScaling.CompleteLifecycleAction(d.Context(), &autoscaling.CompleteLifecycleActionInput{
				AutoScalingGroupName: aws.String(workers), LifecycleHookName: aws.String("nodes-NTHLifecycleHook"), InstanceId: &instance, LifecycleActionResult: aws.String("CONTINUE"),
			}))
		}
		out, err := d.SQS.ReceiveMessage(d.Context(), &sqs.ReceiveMessageInput{QueueUrl: d.queueURL(), MaxNumberOfMessages: 10})
		d.must(err)
		for _, m := range out.Messages {
			d.mustCall(d.SQS.DeleteMessage(d.Context(), &sqs.DeleteMessageInput{QueueUrl: d.queueURL(), ReceiptHandle: m.ReceiptHandle}))
		}
	},
	"instance-tags": func(d *simulatedDay) {
		for _, instance := range d.randomWorker() {
			d.tag(instance, topology.Tags{"node.k8s.amazonaws.com/instance_id": instance, d.uniqueName("note"): "x"})
		}
	},
	"network-tags": func(d *simulatedDay) {
		for _, ref := range []string{subnetARef, "vpc/" + clusterName, "route-table/" + clusterName, controlPlaneSGRef, "internet-gateway/" + clusterName} {
			d.tag(d.id(ref), topology.Tags{"kubernetes.io/role/elb": "1", "kubernetes.io/cluster/other.example.com": "shared", d.pickOne("backup", "cost"): "daily"})
		}
	},
	"aws-tags": func(d *simulatedDay) {
		for _, ref := range []string{subnetARef, controlPlaneSGRef, "volume/a.etcd-main." + clusterName, "launch-template/" + workers} {
			d.sim.region.WriteTags(d.id(ref), map[string]string{"aws:cloudformation:stack-name": "platform", d.pickOne("aws:backup:a", "aws:backup:b"): "x"})
		}
	},
	"service-rules": func(d *simulatedDay) {
		d.createOrDelete("service-rules", func() func() {
			port := 30000 + d.rand.Int32N(2767)
			p := ec2types.IpPermission{IpProtocol: aws.String("tcp"), FromPort: &port, ToPort: &port, IpRanges: []ec2types.IpRange{{
				CidrIp: aws.String("0.0.0.0/0"), Description: aws.String("kubernetes.io/rule/nlb/client=" + d.uniqueName("a")),
			}}}
			if d.rand.IntN(2) == 0 { // a Classic load balancer's rule references its security group, and has no description
				p = ec2types.IpPermission{IpProtocol: aws.String("-1"), UserIdGroupPairs: []ec2types.UserIdGroupPair{{GroupId: aws.String(d.createServiceSecurityGroup())}}}
			}
			group := aws.String(d.id("security-group/nodes." + clusterName))
			d.mustCall(d.EC2.AuthorizeSecurityGroupIngress(d.Context(), &ec2.AuthorizeSecurityGroupIngressInput{GroupId: group, IpPermissions: []ec2types.IpPermission{p}}))
			return func() {
				d.mustCall(d.EC2.RevokeSecurityGroupIngress(d.Context(), &ec2.RevokeSecurityGroupIngressInput{GroupId: group, IpPermissions: []ec2types.IpPermission{p}}))
			}
		})
	},
	"service-groups": func(d *simulatedDay) {
		d.createOrDelete("service-groups", func() func() {
			group := d.createServiceSecurityGroup()
			return func() {
				d.mustCall(d.EC2.DeleteSecurityGroup(d.Context(), &ec2.DeleteSecurityGroupInput{GroupId: &group}))
			}
		})
	},
	"service-balancers": func(d *simulatedDay) {
		d.createOrDelete("service-balancers", func() func() {
			if d.rand.IntN(2) == 0 {
				return d.createClassicLoadBalancer()
			}
			return d.createNetworkLoadBalancer()
		})
	},
	"pod-routes": func(d *simulatedDay) {
		d.createOrDelete("pod-routes", func() func() {
			d.count++
			table, pods := aws.String(d.id("route-table/"+clusterName)), aws.String(fmt.Sprintf("100.96.%d.0/24", d.count%256))
			for _, instance := range d.randomWorker() {
				d.mustCall(d.EC2.CreateRoute(d.Context(), &ec2.CreateRouteInput{RouteTableId: table, DestinationCidrBlock: pods, InstanceId: &instance}))
				return func() {
					d.mustCall(d.EC2.DeleteRoute(d.Context(), &ec2.DeleteRouteInput{RouteTableId: table, DestinationCidrBlock: pods}))
				}
			}
			return nil
		})
	},
	"pod-volumes": func(d *simulatedDay) { d.createOrDelete("pod-volumes", d.createPodVolume) },
	"pod-names": func(d *simulatedDay) {
		zones, err := d.Route53.ListHostedZones(d.Context(), &route53.ListHostedZonesInput{})
		d.must(err)
		address := fmt.Sprintf("172.20.%d.%d", 32+d.rand.IntN(32), 4+d.rand.IntN(200))
		var changes []dnstypes.Change
		for _, name := range []string{"kops-controller.internal." + clusterName, d.uniqueName("app") + "." + clusterName, "api.internal.other." + clusterName} {
			changes = append(changes, dnstypes.Change{Action: dnstypes.ChangeActionUpsert, ResourceRecordSet: &dnstypes.ResourceRecordSet{
				Name: &name, Type: dnstypes.RRTypeA, TTL: aws.Int64(60), ResourceRecords: []dnstypes.ResourceRecord{{Value: &address}},
			}})
		}
		d.mustCall(d.Route53.ChangeResourceRecordSets(d.Context(), &route53.ChangeResourceRecordSetsInput{HostedZoneId: zones.HostedZones[0].Id, ChangeBatch: &dnstypes.ChangeBatch{Changes: changes}}))
	},
	"service-linked-roles": func(d *simulatedDay) {
		d.mustCall(d.IAM.CreateRole(d.Context(), &iam.CreateRoleInput{
			RoleName: aws.String(d.uniqueName("AWSServiceRoleForAutoScaling_")), Path: aws.String("/aws-service-role/autoscaling.amazonaws.com/"),
			AssumeRolePolicyDocument: aws.String(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"autoscaling.amazonaws.com"},"Action":"sts:AssumeRole"}]}`),
		}))
	},
}

// createOrDelete either creates a resource or deletes the activity's oldest one. At most five exist at a time.
func (d *simulatedDay) createOrDelete(activity string, create func() (cleanup func())) {
	d.Helper()
	cleanups := d.cleanups[activity]
	if len(cleanups) > 4 || len(cleanups) > 0 && d.rand.IntN(2) == 0 {
		cleanups[0]()
		d.cleanups[activity] = cleanups[1:]
		return
	}
	if cleanup := create(); cleanup != nil {
		if d.cleanups == nil {
			d.cleanups = map[string][]func(){}
		}
		d.cleanups[activity] = append(cleanups, cleanup)
	}
}

func (d *simulatedDay) uniqueName(prefix string) string {
	d.count++
	return fmt.Sprintf("%s%d", prefix, d.count)
}

func (d *simulatedDay) pickOne(of ...string) string { return of[d.rand.IntN(len(of))] }

// randomWorker returns a slice with one random InService worker, or nil if there is none.
func (d *simulatedDay) randomWorker() []string {
	instances := d.instancesInState(workers, string(asgtypes.LifecycleStateInService))
	if len(instances) == 0 {
		return nil
	}
	return []string{instances[d.rand.IntN(len(instances))]}
}

func (d *simulatedDay) instancesInState(group, state string) []string {
	var instances []string
	for _, i := range d.group(group).Instances {
		if string(i.LifecycleState) == state {
			instances = append(instances, *i.InstanceId)
		}
	}
	slices.Sort(instances)
	return instances
}

// isControlPlaneUp reports whether all control-plane nodes are up.
func (d *simulatedDay) isControlPlaneUp() bool {
	d.sim.mu.Lock()
	defer d.sim.mu.Unlock()
	return len(d.sim.membersUp) == 6
}

// createServiceSecurityGroup creates a security group as the cloud controller does for a Service.
func (d *simulatedDay) createServiceSecurityGroup() string {
	d.Helper()
	out, err := d.EC2.CreateSecurityGroup(d.Context(), &ec2.CreateSecurityGroupInput{
		GroupName: aws.String(d.uniqueName("k8s-elb-a")), Description: aws.String("Security group for Kubernetes ELB"), VpcId: aws.String(d.id("vpc/" + clusterName)),
		TagSpecifications: tagSpecifications(ec2types.ResourceTypeSecurityGroup, clusterTags(nil)),
	})
	d.must(err)
	return *out.GroupId
}

func serviceTags(service string) topology.Tags {
	return clusterTags(topology.Tags{"kubernetes.io/service-name": "default/" + service})
}

func (d *simulatedDay) createClassicLoadBalancer() (cleanup func()) {
	name := aws.String(d.uniqueName("a0123456789abcdef"))
	var tags []classictypes.Tag
	for k, v := range serviceTags(*name) {
		tags = append(tags, classictypes.Tag{Key: &k, Value: &v})
	}
	d.mustCall(d.ClassicELB.CreateLoadBalancer(d.Context(), &classicelb.CreateLoadBalancerInput{
		LoadBalancerName: name, Subnets: []string{d.id(subnetARef)}, SecurityGroups: []string{d.createServiceSecurityGroup()}, Tags: tags,
		Listeners: []classictypes.Listener{{Protocol: aws.String("TCP"), LoadBalancerPort: 80, InstanceProtocol: aws.String("TCP"), InstancePort: aws.Int32(30080)}},
	}))
	return func() {
		d.mustCall(d.ClassicELB.DeleteLoadBalancer(d.Context(), &classicelb.DeleteLoadBalancerInput{LoadBalancerName: name}))
	}
}

func (d *simulatedDay) createNetworkLoadBalancer() (cleanup func()) {
	name := aws.String(d.uniqueName("a0123456789abcdef"))
	var tags []elbtypes.Tag
	for k, v := range serviceTags(*name) {
		tags = append(tags, elbtypes.Tag{Key: &k, Value: &v})
	}
	balancer, err := d.ELB.CreateLoadBalancer(d.Context(), &elb.CreateLoadBalancerInput{Name: name, Type: elbtypes.LoadBalancerTypeEnumNetwork, Subnets: []string{d.id(subnetARef)}, Tags: tags})
	d.must(err)
	targets, err := d.ELB.CreateTargetGroup(d.Context(), &elb.CreateTargetGroupInput{
		Name: aws.String("k8s-" + *name), Protocol: elbtypes.ProtocolEnumTcp, Port: aws.Int32(30080), VpcId: aws.String(d.id("vpc/" + clusterName)), Tags: tags,
	})
	d.must(err)
	arn, group := balancer.LoadBalancers[0].LoadBalancerArn, targets.TargetGroups[0].TargetGroupArn
	d.mustCall(d.ELB.CreateListener(d.Context(), &elb.CreateListenerInput{LoadBalancerArn: arn, Protocol: elbtypes.ProtocolEnumTcp, Port: aws.Int32(80), Tags: tags,
		DefaultActions: []elbtypes.Action{{Type: elbtypes.ActionTypeEnumForward, TargetGroupArn: group}}}))
	for _, instance := range d.randomWorker() {
		d.mustCall(d.ELB.RegisterTargets(d.Context(), &elb.RegisterTargetsInput{TargetGroupArn: group, Targets: []elbtypes.TargetDescription{{Id: &instance}}}))
	}
	return func() {
		d.mustCall(d.ELB.DeleteLoadBalancer(d.Context(), &elb.DeleteLoadBalancerInput{LoadBalancerArn: arn}))
		d.mustCall(d.ELB.DeleteTargetGroup(d.Context(), &elb.DeleteTargetGroupInput{TargetGroupArn: group}))
	}
}

// createPodVolume creates a volume as the EBS CSI driver does, snapshots it, and attaches it to a worker.
func (d *simulatedDay) createPodVolume() (cleanup func()) {
	workers := d.randomWorker()
	if len(workers) == 0 {
		return nil
	}
	instance, err := d.EC2.DescribeInstances(d.Context(), &ec2.DescribeInstancesInput{InstanceIds: workers})
	d.must(err)
	claim := d.uniqueName("pvc-")
	tags := clusterTags(topology.Tags{"Name": clusterName + "-dynamic-" + claim, "CSIVolumeName": claim, "ebs.csi.aws.com/cluster": "true", "kubernetes.io/created-for/pvc/name": claim})
	volume, err := d.EC2.CreateVolume(d.Context(), &ec2.CreateVolumeInput{
		AvailabilityZone: instance.Reservations[0].Instances[0].Placement.AvailabilityZone, Size: aws.Int32(1), VolumeType: ec2types.VolumeTypeGp3,
		TagSpecifications: tagSpecifications(ec2types.ResourceTypeVolume, tags),
	})
	d.must(err)
	d.advanceMinute()
	d.mustCall(d.EC2.CreateSnapshot(d.Context(), &ec2.CreateSnapshotInput{VolumeId: volume.VolumeId, TagSpecifications: tagSpecifications(ec2types.ResourceTypeSnapshot, tags)}))
	if _, err := d.EC2.AttachVolume(d.Context(), &ec2.AttachVolumeInput{VolumeId: volume.VolumeId, InstanceId: &workers[0], Device: aws.String(fmt.Sprintf("/dev/xvd%c%c", 'b'+d.count/26%24, 'a'+d.count%26))}); err != nil && !strings.Contains(err.Error(), "IncorrectState") {
		d.Fatal(err) // IncorrectState is tolerated: the instance may have been terminated by now
	}
	return func() {
		_, err := d.EC2.DetachVolume(d.Context(), &ec2.DetachVolumeInput{VolumeId: volume.VolumeId})
		if err == nil {
			d.advanceMinute()
		}
		d.mustCall(d.EC2.DeleteVolume(d.Context(), &ec2.DeleteVolumeInput{VolumeId: volume.VolumeId}))
	}
}
