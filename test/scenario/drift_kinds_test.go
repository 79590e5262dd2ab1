package scenario

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"github.com/aws/aws-sdk-go-v2/service/eventbridge"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/commitstatus"
)

// A driftCase is one kind of drift: a manual change in AWS, and a way to read the changed value.
type driftCase struct {
	name string
	// risk is the risk of the correction. field is what the drift report must name.
	risk, field string
	inject      func(n *scenario)
	// read returns the value in AWS. It must differ after inject, and be restored after the correction.
	read func(n *scenario) string
}

const (
	subnetARef         = "subnet/us-east-1a.ha.example.com"
	controlPlaneGroupA = "master-us-east-1a.masters.ha.example.com"
	controlPlaneSGRef  = "security-group/masters.ha.example.com"
	targetGroupRef     = "target-group/tcp-ha-example-com-isubkm"
	loadBalancerRef    = "load-balancer/api.ha.example.com"
	workerRole         = "nodes.ha.example.com"
)

var driftCases = []driftCase{
	{"a tag of a subnet is taken away", "metadata", subnetARef + " tags[SubnetType]",
		func(n *scenario) {
			n.mustCall(n.EC2.DeleteTags(n.Context(), &ec2.DeleteTagsInput{Resources: []string{n.id(subnetARef)}, Tags: []ec2types.Tag{{Key: aws.String("SubnetType")}}}))
		}, readTags(subnetARef)},
	{"a route table loses a tag", "metadata", "route-table/ha.example.com tags[kubernetes.io/kops/role]",
		func(n *scenario) {
			n.mustCall(n.EC2.DeleteTags(n.Context(), &ec2.DeleteTagsInput{Resources: []string{n.id("route-table/ha.example.com")}, Tags: []ec2types.Tag{{Key: aws.String("kubernetes.io/kops/role")}}}))
		}, readTags("route-table/ha.example.com")},
	{"an etcd volume gets a stray tag", "metadata", "volume/a.etcd-main.ha.example.com tags[owner]",
		func(n *scenario) {
			n.tag(n.id("volume/a.etcd-main.ha.example.com"), topology.Tags{"owner": "me"})
		}, readTags("volume/a.etcd-main.ha.example.com")},
	{"a role loses a tag", "metadata", "iam-role/nodes.ha.example.com tags[Name]",
		func(n *scenario) {
			n.mustCall(n.IAM.UntagRole(n.Context(), &iam.UntagRoleInput{RoleName: aws.String(workerRole), TagKeys: []string{"Name"}}))
		}, readRoleTags},
	{"a group no longer propagates a tag", "metadata", "autoscaling-group/nodes.ha.example.com tags[Name]",
		func(n *scenario) {
			tags := n.group(workers).Tags
			for _, t := range tags {
				if *t.Key == "Name" {
					n.mustCall(n.AutoScaling.CreateOrUpdateTags(n.Context(), &autoscaling.CreateOrUpdateTagsInput{Tags: groupTag(workers, *t.Key, *t.Value)}))
				}
			}
		}, readGroup(workers)},
	{"DNS host names are turned off", "in place", "vpc/ha.example.com dnsHostnames",
		func(n *scenario) {
			n.mustCall(n.EC2.ModifyVpcAttribute(n.Context(), &ec2.ModifyVpcAttributeInput{VpcId: aws.String(n.id("vpc/ha.example.com")), EnableDnsHostnames: &ec2types.AttributeBooleanValue{Value: aws.Bool(false)}}))
		},
		func(n *scenario) string {
			return formatResponse(n.EC2.DescribeVpcAttribute(n.Context(), &ec2.DescribeVpcAttributeInput{VpcId: aws.String(n.id("vpc/ha.example.com")), Attribute: ec2types.VpcAttributeNameEnableDnsHostnames}))
		}},
	{"other DHCP options are put on the VPC", "in place", "vpc/ha.example.com dhcpOptions",
		func(n *scenario) {
			n.mustCall(n.EC2.AssociateDhcpOptions(n.Context(), &ec2.AssociateDhcpOptionsInput{VpcId: aws.String(n.id("vpc/ha.example.com")), DhcpOptionsId: aws.String("default")}))
		},
		func(n *scenario) string {
			return formatResponse(n.EC2.DescribeVpcs(n.Context(), &ec2.DescribeVpcsInput{VpcIds: []string{n.id("vpc/ha.example.com")}}))
		}},
	{"instances of a subnet are named by their address", "in place", subnetARef + " hostnameType",
		func(n *scenario) {
			n.mustCall(n.EC2.ModifySubnetAttribute(n.Context(), &ec2.ModifySubnetAttributeInput{SubnetId: aws.String(n.id(subnetARef)), PrivateDnsHostnameTypeOnLaunch: ec2types.HostnameTypeIpName}))
		},
		func(n *scenario) string {
			return formatResponse(n.EC2.DescribeSubnets(n.Context(), &ec2.DescribeSubnetsInput{SubnetIds: []string{n.id(subnetARef)}}))
		}},
	{"the way to the internet is removed", "in place", "route-table/ha.example.com routes[0.0.0.0/0]",
		func(n *scenario) {
			n.mustCall(n.EC2.DeleteRoute(n.Context(), &ec2.DeleteRouteInput{RouteTableId: aws.String(n.id("route-table/ha.example.com")), DestinationCidrBlock: aws.String("0.0.0.0/0")}))
		}, readRoutes},
	{"a subnet leaves its route table", "in place", "route-table/ha.example.com subnets[us-east-1a.ha.example.com]",
		func(n *scenario) {
			out, err := n.EC2.DescribeRouteTables(n.Context(), &ec2.DescribeRouteTablesInput{RouteTableIds: []string{n.id("route-table/ha.example.com")}})
			n.must(err)
			for _, a := range out.RouteTables[0].Associations {
				if aws.ToString(a.SubnetId) == n.id(subnetARef) {
					n.mustCall(n.EC2.DisassociateRouteTable(n.Context(), &ec2.DisassociateRouteTableInput{AssociationId: a.RouteTableAssociationId}))
				}
			}
		},
		func(n *scenario) string {
			out, err := n.EC2.DescribeRouteTables(n.Context(), &ec2.DescribeRouteTablesInput{RouteTableIds: []string{n.id("route-table/ha.example.com")}})
			n.must(err)
			return fmt.Sprint(len(out.RouteTables[0].Associations))
		}},
	{"workers may no longer talk to control-plane nodes", "in place", "security-group-rule/masters.ha.example.com-ingress-udp-1to65535-from-nodes.ha.example.com",
		func(n *scenario) {
			n.revokeIngress(controlPlaneSGRef, "security-group-rule/masters.ha.example.com-ingress-udp-1to65535-from-nodes.ha.example.com")
		},
		readRules(controlPlaneSGRef)},
	{"the maximum of a group is raised", "in place", "autoscaling-group/nodes.ha.example.com max",
		func(n *scenario) {
			n.updateWorkerGroup(func(in *autoscaling.UpdateAutoScalingGroupInput) { in.MaxSize = aws.Int32(40) })
		}, readGroup(workers)},
	{"the minimum of a group is lowered", "in place", "autoscaling-group/nodes.ha.example.com min",
		func(n *scenario) {
			n.updateWorkerGroup(func(in *autoscaling.UpdateAutoScalingGroupInput) { in.MinSize = aws.Int32(0) })
		}, readGroup(workers)},
	{"instances of a group live no longer than a week", "in place", "autoscaling-group/nodes.ha.example.com maxInstanceLifetime",
		func(n *scenario) {
			n.updateWorkerGroup(func(in *autoscaling.UpdateAutoScalingGroupInput) { in.MaxInstanceLifetime = aws.Int32(7 * 86400) })
		}, readGroup(workers)},
	{"new instances are protected from scaling in", "in place", "autoscaling-group/nodes.ha.example.com protectFromScaleIn",
		func(n *scenario) {
			n.updateWorkerGroup(func(in *autoscaling.UpdateAutoScalingGroupInput) {
				in.NewInstancesProtectedFromScaleIn = aws.Bool(true)
			})
		}, readGroup(workers)},
	{"a group is told to launch no instances", "in place", "autoscaling-group/nodes.ha.example.com suspendedProcesses",
		func(n *scenario) { n.suspend(workers, "Launch") }, readGroup(workers)},
	{"nobody measures a group any more", "in place", "autoscaling-group/nodes.ha.example.com metrics",
		func(n *scenario) {
			n.mustCall(n.AutoScaling.DisableMetricsCollection(n.Context(), &autoscaling.DisableMetricsCollectionInput{AutoScalingGroupName: aws.String(workers)}))
		}, readGroup(workers)},
	{"a control-plane node is taken from its load balancer", "in place", "autoscaling-group/" + controlPlaneGroupA + " targetGroups",
		func(n *scenario) {
			n.mustCall(n.AutoScaling.DetachLoadBalancerTargetGroups(n.Context(), &autoscaling.DetachLoadBalancerTargetGroupsInput{AutoScalingGroupName: aws.String(controlPlaneGroupA), TargetGroupARNs: []string{n.id(targetGroupRef)}}))
		}, readGroup(controlPlaneGroupA)},
	{"a lifecycle hook is removed", "in place", "lifecycle-hook/nodes.ha.example.com/nodes-NTHLifecycleHook",
		func(n *scenario) {
			n.mustCall(n.AutoScaling.DeleteLifecycleHook(n.Context(), &autoscaling.DeleteLifecycleHookInput{AutoScalingGroupName: aws.String(workers), LifecycleHookName: aws.String("nodes-NTHLifecycleHook")}))
		}, readHooks},
	{"a lifecycle hook waits longer", "in place", "lifecycle-hook/nodes.ha.example.com/nodes-NTHLifecycleHook heartbeat",
		func(n *scenario) {
			n.mustCall(n.AutoScaling.PutLifecycleHook(n.Context(), &autoscaling.PutLifecycleHookInput{AutoScalingGroupName: aws.String(workers), LifecycleHookName: aws.String("nodes-NTHLifecycleHook"), LifecycleTransition: aws.String("autoscaling:EC2_INSTANCE_TERMINATING"), HeartbeatTimeout: aws.Int32(7200)}))
		}, readHooks},
	{"a role may do everything", "destructive", "iam-role/nodes.ha.example.com inlinePolicies[nodes.ha.example.com]",
		func(n *scenario) {
			n.mustCall(n.IAM.PutRolePolicy(n.Context(), &iam.PutRolePolicyInput{RoleName: aws.String(workerRole), PolicyName: aws.String(workerRole), PolicyDocument: aws.String(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}`)}))
		}, readRolePolicies},
	{"a managed policy is attached to a role", "destructive", "iam-role/nodes.ha.example.com managedPolicies",
		func(n *scenario) {
			n.mustCall(n.IAM.AttachRolePolicy(n.Context(), &iam.AttachRolePolicyInput{RoleName: aws.String(workerRole), PolicyArn: aws.String("arn:aws:iam::aws:policy/AdministratorAccess")}))
		}, readRolePolicies},
	{"another principal may assume a role", "destructive", "iam-role/nodes.ha.example.com trustPolicy",
		func(n *scenario) {
			n.mustCall(n.IAM.UpdateAssumeRolePolicy(n.Context(), &iam.UpdateAssumeRolePolicyInput{RoleName: aws.String(workerRole), PolicyDocument: aws.String(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"*"},"Action":"sts:AssumeRole"}]}`)}))
		},
		func(n *scenario) string {
			return formatResponse(n.IAM.GetRole(n.Context(), &iam.GetRoleInput{RoleName: aws.String(workerRole)}))
		}},
	{"instances lose their role", "in place", "instance-profile/nodes.ha.example.com role",
		func(n *scenario) {
			n.mustCall(n.IAM.RemoveRoleFromInstanceProfile(n.Context(), &iam.RemoveRoleFromInstanceProfileInput{RoleName: aws.String(workerRole), InstanceProfileName: aws.String(workerRole)}))
		},
		func(n *scenario) string {
			return formatResponse(n.IAM.GetInstanceProfile(n.Context(), &iam.GetInstanceProfileInput{InstanceProfileName: aws.String(workerRole)}))
		}},
	{"notices of spot interruptions are turned off", "in place", "event-rule/ha.example.com-SpotInterruption enabled",
		func(n *scenario) {
			n.mustCall(n.EventBridge.DisableRule(n.Context(), &eventbridge.DisableRuleInput{Name: aws.String("ha.example.com-SpotInterruption")}))
		},
		func(n *scenario) string {
			return formatResponse(n.EventBridge.DescribeRule(n.Context(), &eventbridge.DescribeRuleInput{Name: aws.String("ha.example.com-SpotInterruption")}))
		}},
	{"the queue forgets sooner", "in place", "queue/ha-example-com-nth retention",
		func(n *scenario) { n.setQueueAttribute("MessageRetentionPeriod", "60") }, readQueue},
	{"the queue loses its policy", "in place", "queue/ha-example-com-nth policy",
		func(n *scenario) { n.setQueueAttribute("Policy", "") }, readQueue},
	{"the load balancer asks control-plane nodes less often", "in place", targetGroupRef + " healthInterval",
		func(n *scenario) {
			n.mustCall(n.ELB.ModifyTargetGroup(n.Context(), &elb.ModifyTargetGroupInput{TargetGroupArn: aws.String(n.id(targetGroupRef)), HealthCheckIntervalSeconds: aws.Int32(30)}))
		},
		func(n *scenario) string {
			return formatResponse(n.ELB.DescribeTargetGroups(n.Context(), &elb.DescribeTargetGroupsInput{TargetGroupArns: []string{n.id(targetGroupRef)}}))
		}},
	{"the load balancer crosses zones", "in place", loadBalancerRef + " crossZone",
		func(n *scenario) {
			n.mustCall(n.ELB.ModifyLoadBalancerAttributes(n.Context(), &elb.ModifyLoadBalancerAttributesInput{LoadBalancerArn: aws.String(n.id(loadBalancerRef)), Attributes: []elbtypes.LoadBalancerAttribute{{Key: aws.String("load_balancing.cross_zone.enabled"), Value: aws.String("true")}}}))
		},
		func(n *scenario) string {
			return formatResponse(n.ELB.DescribeLoadBalancerAttributes(n.Context(), &elb.DescribeLoadBalancerAttributesInput{LoadBalancerArn: aws.String(n.id(loadBalancerRef))}))
		}},
	{"the load balancer no longer listens", "in place", "listener/api.ha.example.com:443",
		func(n *scenario) {
			n.mustCall(n.ELB.DeleteListener(n.Context(), &elb.DeleteListenerInput{ListenerArn: aws.String(n.id("listener/api.ha.example.com:443"))}))
		},
		func(n *scenario) string {
			out, err := n.ELB.DescribeListeners(n.Context(), &elb.DescribeListenersInput{LoadBalancerArn: aws.String(n.id(loadBalancerRef))})
			n.must(err)
			return fmt.Sprint(len(out.Listeners))
		}},
	{"the load balancer gets a stray tag", "metadata", loadBalancerRef + " tags[owner]",
		func(n *scenario) {
			n.mustCall(n.ELB.AddTags(n.Context(), &elb.AddTagsInput{ResourceArns: []string{n.id(loadBalancerRef)}, Tags: []elbtypes.Tag{{Key: aws.String("owner"), Value: aws.String("me")}}}))
		},
		func(n *scenario) string {
			return formatResponse(n.ELB.DescribeTags(n.Context(), &elb.DescribeTagsInput{ResourceArns: []string{n.id(loadBalancerRef)}}))
		}},
	{"workers are gone with their group", "in place", "autoscaling-group/nodes.ha.example.com",
		func(n *scenario) {
			n.mustCall(n.AutoScaling.DeleteAutoScalingGroup(n.Context(), &autoscaling.DeleteAutoScalingGroupInput{AutoScalingGroupName: aws.String(workers), ForceDelete: aws.Bool(true)}))
			for range 5 {
				n.advanceMinute()
			}
		},
		func(n *scenario) string {
			out, err := n.AutoScaling.DescribeAutoScalingGroups(n.Context(), &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{workers}})
			n.must(err)
			if len(out.AutoScalingGroups) == 0 {
				return "none"
			}
			return fmt.Sprint(*out.AutoScalingGroups[0].MinSize, *out.AutoScalingGroups[0].MaxSize)
		}},
	{"a control-plane node is gone with its group", "in place", "autoscaling-group/" + controlPlaneGroupA,
		func(n *scenario) {
			n.mustCall(n.AutoScaling.DeleteAutoScalingGroup(n.Context(), &autoscaling.DeleteAutoScalingGroupInput{AutoScalingGroupName: aws.String(controlPlaneGroupA), ForceDelete: aws.Bool(true)}))
			for range 5 {
				n.advanceMinute()
			}
		},
		func(n *scenario) string {
			out, err := n.AutoScaling.DescribeAutoScalingGroups(n.Context(), &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{controlPlaneGroupA}})
			n.must(err)
			if len(out.AutoScalingGroups) == 0 {
				return "none"
			}
			return fmt.Sprint(*out.AutoScalingGroups[0].MinSize, *out.AutoScalingGroups[0].MaxSize)
		}},
	{"workers are made from something else", "rolling", "autoscaling-group/nodes.ha.example.com template",
		func(n *scenario) { n.repin(workers, "launch-template/nodes.ha.example.com") }, readInstanceTypes(workers)},
	{"a control-plane node is made from something else", "quorum-affecting", "autoscaling-group/" + controlPlaneGroupA + " template",
		func(n *scenario) { n.repin(controlPlaneGroupA, "launch-template/"+controlPlaneGroupA) }, readInstanceTypes(controlPlaneGroupA)},
}

// mustCall takes the results of an AWS call, and fails the test if the call failed.
func (n *scenario) mustCall(_ any, err error) {
	n.Helper()
	n.must(err)
}

// id returns the AWS ID that a resource had when the cluster was created.
func (n *scenario) id(ref string) string {
	n.Helper()
	var r topology.Ref
	n.must(r.UnmarshalText([]byte(ref)))
	id, known := n.ids.ID(r)
	if !known {
		n.Fatalf("no ID is known for %s", ref)
	}
	return id
}

// formatResponse returns an AWS response as JSON, without the metadata that differs between calls.
func formatResponse(response any, err error) string {
	if err != nil {
		return err.Error()
	}
	b, err := json.Marshal(response)
	if err != nil {
		return err.Error()
	}
	body, _, _ := strings.Cut(string(b), `,"ResultMetadata"`)
	return body
}

func readTags(ref string) func(n *scenario) string {
	return func(n *scenario) string {
		return formatResponse(n.EC2.DescribeTags(n.Context(), &ec2.DescribeTagsInput{Filters: []ec2types.Filter{{Name: aws.String("resource-id"), Values: []string{n.id(ref)}}}}))
	}
}

func readRoleTags(n *scenario) string {
	return formatResponse(n.IAM.ListRoleTags(n.Context(), &iam.ListRoleTagsInput{RoleName: aws.String(workerRole)}))
}

func readRolePolicies(n *scenario) string {
	return formatResponse(n.IAM.ListAttachedRolePolicies(n.Context(), &iam.ListAttachedRolePoliciesInput{RoleName: aws.String(workerRole)})) +
		formatResponse(n.IAM.GetRolePolicy(n.Context(), &iam.GetRolePolicyInput{RoleName: aws.String(workerRole), PolicyName: aws.String(workerRole)}))
}

func readRoutes(n *scenario) string {
	out, err := n.EC2.DescribeRouteTables(n.Context(), &ec2.DescribeRouteTablesInput{RouteTableIds: []string{n.id("route-table/ha.example.com")}})
	n.must(err)
	var all []string
	for _, r := range out.RouteTables[0].Routes {
		all = append(all, formatResponse(r, nil))
	}
	slices.Sort(all)
	return strings.Join(all, "\n")
}

func readHooks(n *scenario) string {
	return formatResponse(n.AutoScaling.DescribeLifecycleHooks(n.Context(), &autoscaling.DescribeLifecycleHooksInput{AutoScalingGroupName: aws.String(workers)}))
}

// readGroup returns a function that reads a group, without what the manifest does not control: instances, desired capacity and
// Quorate's marker tags.
func readGroup(name string) func(n *scenario) string {
	return func(n *scenario) string {
		g := n.group(name)
		g.Instances, g.DesiredCapacity = nil, nil
		g.Tags = slices.DeleteFunc(g.Tags, func(t asgtypes.TagDescription) bool { return topology.IsMarkTag(*t.Key) })
		return formatResponse(g, nil)
	}
}

// readRules returns a function that reads the ingress rules of a security group, without their IDs.
func readRules(ref string) func(n *scenario) string {
	return func(n *scenario) string {
		out, err := n.EC2.DescribeSecurityGroups(n.Context(), &ec2.DescribeSecurityGroupsInput{GroupIds: []string{n.id(ref)}})
		n.must(err)
		rules := map[string]bool{}
		for _, p := range out.SecurityGroups[0].IpPermissions {
			for _, r := range p.IpRanges {
				rules[fmt.Sprint(*p.IpProtocol, aws.ToInt32(p.FromPort), aws.ToInt32(p.ToPort), *r.CidrIp)] = true
			}
			for _, g := range p.UserIdGroupPairs {
				rules[fmt.Sprint(*p.IpProtocol, aws.ToInt32(p.FromPort), aws.ToInt32(p.ToPort), *g.GroupId)] = true
			}
		}
		return fmt.Sprint(rules) // fmt sorts map keys
	}
}

// readInstanceTypes returns a function that reads the instance types of a group's instances and of its launch template.
func readInstanceTypes(group string) func(n *scenario) string {
	return func(n *scenario) string {
		g := n.group(group)
		types := map[string]bool{}
		for _, i := range g.Instances {
			if !strings.HasPrefix(string(i.LifecycleState), "Terminating") {
				types[aws.ToString(i.InstanceType)] = true
			}
		}
		out, err := n.EC2.DescribeLaunchTemplateVersions(n.Context(), &ec2.DescribeLaunchTemplateVersionsInput{LaunchTemplateId: g.LaunchTemplate.LaunchTemplateId, Versions: []string{*g.LaunchTemplate.Version}})
		n.must(err)
		return fmt.Sprint(types, " next ", out.LaunchTemplateVersions[0].LaunchTemplateData.InstanceType)
	}
}

func readQueue(n *scenario) string {
	return formatResponse(n.SQS.GetQueueAttributes(n.Context(), &sqs.GetQueueAttributesInput{QueueUrl: n.queueURL(), AttributeNames: []sqstypes.QueueAttributeName{"Policy", "MessageRetentionPeriod"}}))
}

func (n *scenario) queueURL() *string {
	n.Helper()
	out, err := n.SQS.GetQueueUrl(n.Context(), &sqs.GetQueueUrlInput{QueueName: aws.String("ha-example-com-nth")})
	n.must(err)
	return out.QueueUrl
}

func (n *scenario) setQueueAttribute(attribute, value string) {
	n.Helper()
	n.mustCall(n.SQS.SetQueueAttributes(n.Context(), &sqs.SetQueueAttributesInput{QueueUrl: n.queueURL(), Attributes: map[string]string{attribute: value}}))
}

func (n *scenario) updateWorkerGroup(set func(*autoscaling.UpdateAutoScalingGroupInput)) {
	n.Helper()
	in := autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: aws.String(workers)}
	set(&in)
	n.mustCall(n.AutoScaling.UpdateAutoScalingGroup(n.Context(), &in))
}

func (n *scenario) allowIngress(group string, port int32, from string) {
	n.Helper()
	n.mustCall(n.EC2.AuthorizeSecurityGroupIngress(n.Context(), &ec2.AuthorizeSecurityGroupIngressInput{GroupId: aws.String(n.id(group)), IpPermissions: []ec2types.IpPermission{
		{IpProtocol: aws.String("tcp"), FromPort: &port, ToPort: &port, IpRanges: []ec2types.IpRange{{CidrIp: &from}}},
	}}))
}

func (n *scenario) revokeIngress(group, rule string) {
	n.Helper()
	n.mustCall(n.EC2.RevokeSecurityGroupIngress(n.Context(), &ec2.RevokeSecurityGroupIngressInput{GroupId: aws.String(n.id(group)), SecurityGroupRuleIds: []string{n.id(rule)}}))
}

// repin points a group at a new launch template version with another instance type.
func (n *scenario) repin(group, template string) {
	n.Helper()
	g := n.group(group)
	made, err := n.EC2.CreateLaunchTemplateVersion(n.Context(), &ec2.CreateLaunchTemplateVersionInput{
		LaunchTemplateId: aws.String(n.id(template)), SourceVersion: g.LaunchTemplate.Version,
		LaunchTemplateData: &ec2types.RequestLaunchTemplateData{InstanceType: "m5.2xlarge"},
	})
	n.must(err)
	g.LaunchTemplate.LaunchTemplateName = nil
	g.LaunchTemplate.Version = aws.String(fmt.Sprint(*made.LaunchTemplateVersion.VersionNumber))
	n.mustCall(n.AutoScaling.UpdateAutoScalingGroup(n.Context(), &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &group, LaunchTemplate: g.LaunchTemplate}))
}

// groupTag returns a group tag that is not propagated to instances.
func groupTag(group, key, value string) []asgtypes.Tag {
	return []asgtypes.Tag{{
		ResourceId: &group, ResourceType: aws.String("auto-scaling-group"), Key: &key, Value: &value, PropagateAtLaunch: aws.Bool(false),
	}}
}

// newDriftScenario returns a scenario whose cluster is recorded as fully applied, so that later changes in AWS count as drift.
func newDriftScenario(t *testing.T, manifest string) *scenario {
	t.Helper()
	n := newScenario(t, manifest)
	n.until("it is noted that the cluster is built", time.Hour, func() bool { return n.isConverged() && n.wasApplied() })
	n.ids = n.last.Planned.State.Bindings
	return n
}

func (n *scenario) wasApplied() bool {
	return n.last.Planned.Drift != nil && n.last.Planned.Drift.PreviouslyApplied
}

// driftedFields returns the drifted fields that the last reconcile found.
func (n *scenario) driftedFields() []string {
	var names []string
	for _, f := range n.last.Planned.Drift.Findings {
		names = append(names, strings.TrimSpace(f.Ref.String()+" "+f.Path))
	}
	return names
}

func (n *scenario) driftState() commitstatus.State {
	state, _ := n.last.Planned.Drift.Status(clusterName)
	return state
}

// countMutations counts the mutating calls so far, apart from writes of Quorate's own state.
func (n *scenario) countMutations() int {
	return n.sim.region.MutatingCalls() - int(n.process.stateWrites.Load())
}

// withDriftPolicy returns the HA example with the given drift policy.
func withDriftPolicy(policy string) string {
	return strings.Replace(small, "metadata:\n", "metadata:\n  annotations:\n    quorate.dev/drift: \""+policy+"\"\n", 1)
}
