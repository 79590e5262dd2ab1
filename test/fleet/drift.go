package fleet

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// A Drift is a change that a user makes to a cluster outside Git. No Drift disrupts the cluster.
type Drift struct {
	Name string
	// Kind is the kind of resource that a plan must change to correct the drift.
	Kind   topology.Kind
	inject func(client, *cluster)
}

// InjectDrift makes the change in AWS. A drift can be injected into the same cluster again only after it has been corrected.
func (f *Fleet) InjectDrift(cluster string, d Drift) {
	f.t.Helper()
	d.inject(f.api, f.clusters[cluster])
}

// DriftNamed returns the entry of [Drifts] with the given name. It panics if there is none.
func DriftNamed(name string) Drift {
	return Drifts[slices.IndexFunc(Drifts, func(d Drift) bool { return d.Name == name })]
}

// Drifts has at least one drift for each kind of resource in a generated cluster.
var Drifts = []Drift{
	{"security group rule", topology.KindSecurityGroupRule, func(api client, c *cluster) {
		rule := c.created["AuthorizeSecurityGroupIngress"]
		group := findAll(groupID, api.sendForm(ec2API, "DescribeSecurityGroupRules", "SecurityGroupRuleId.1="+rule))[0]
		api.sendForm(ec2API, "RevokeSecurityGroupIngress", "GroupId="+group, "SecurityGroupRuleId.1="+rule)
	}},
	{"group size", topology.KindAutoScalingGroup, func(api client, c *cluster) {
		api.sendForm(scalingAPI, "UpdateAutoScalingGroup", workerGroupParameter(c), "MaxSize=40")
	}},
	{"lifecycle hook", topology.KindLifecycleHook, func(api client, c *cluster) {
		api.sendForm(scalingAPI, "DeleteLifecycleHook", workerGroupParameter(c), "LifecycleHookName=nodes-us-east-1a-NTHLifecycleHook")
	}},
	{"launch template tag", topology.KindLaunchTemplate, removeTag("CreateLaunchTemplate")},
	{"VPC attribute", topology.KindVPC, func(api client, c *cluster) {
		api.sendForm(ec2API, "ModifyVpcAttribute", "VpcId="+c.created["CreateVpc"], "EnableDnsHostnames.Value=false")
	}},
	{"DHCP options tag", topology.KindDHCPOptions, removeTag("CreateDhcpOptions")},
	{"internet gateway tag", topology.KindInternetGateway, removeTag("CreateInternetGateway")},
	{"subnet attribute", topology.KindSubnet, func(api client, c *cluster) {
		api.sendForm(ec2API, "ModifySubnetAttribute", "SubnetId="+c.created["CreateSubnet"], "PrivateDnsHostnameTypeOnLaunch=ip-name")
	}},
	{"route", topology.KindRouteTable, func(api client, c *cluster) {
		api.sendForm(ec2API, "DeleteRoute", "RouteTableId="+c.created["CreateRouteTable"], "DestinationCidrBlock=0.0.0.0/0")
	}},
	{"security group tag", topology.KindSecurityGroup, removeTag("CreateSecurityGroup")},
	{"key pair tag", topology.KindKeyPair, removeTag("ImportKeyPair")},
	{"volume tag", topology.KindVolume, func(api client, c *cluster) {
		api.sendForm(ec2API, "CreateTags", "ResourceId.1="+c.created["CreateVolume"], "Tag.1.Key=owner", "Tag.1.Value=somebody")
	}},
	{"role policy", topology.KindIAMRole, func(api client, c *cluster) {
		api.sendForm(iamAPI, "PutRolePolicy", "RoleName=nodes."+c.name, "PolicyName=nodes."+c.name,
			`PolicyDocument={"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]}`)
	}},
	{"instance profile role", topology.KindInstanceProfile, func(api client, c *cluster) {
		api.sendForm(iamAPI, "RemoveRoleFromInstanceProfile", "RoleName=nodes."+c.name, "InstanceProfileName=nodes."+c.name)
	}},
	{"load balancer attribute", topology.KindLoadBalancer, func(api client, c *cluster) {
		api.sendForm(elbAPI, "ModifyLoadBalancerAttributes", "LoadBalancerArn="+c.created["CreateLoadBalancer"],
			"Attributes.member.1.Key=load_balancing.cross_zone.enabled", "Attributes.member.1.Value=false")
	}},
	{"load balancer tag", topology.KindLoadBalancer, func(api client, c *cluster) {
		api.sendForm(elbAPI, "RemoveTags", "ResourceArns.member.1="+c.created["CreateLoadBalancer"], "TagKeys.member.1=team")
	}},
	{"target group health check", topology.KindTargetGroup, func(api client, c *cluster) {
		api.sendForm(elbAPI, "ModifyTargetGroup", "TargetGroupArn="+c.created["CreateTargetGroup"], "HealthCheckIntervalSeconds=25")
	}},
	{"listener", topology.KindListener, func(api client, c *cluster) {
		listeners := api.sendForm(elbAPI, "DescribeListeners", "LoadBalancerArn="+c.created["CreateLoadBalancer"])
		api.sendForm(elbAPI, "DeleteListener", "ListenerArn="+findAll(listenerARN, listeners)[0])
	}},
	{"queue attribute", topology.KindQueue, func(api client, c *cluster) {
		queue := api.send(http.MethodPost, "/", call{Service: "sqs", Target: "AmazonSQS.GetQueueUrl", Body: fmt.Sprintf(`{"QueueName":%q}`, topology.TerminationQueueName(c.name))})
		body := fmt.Sprintf(`{"QueueUrl":%q,"Attributes":{"MessageRetentionPeriod":"60"}}`, findAll(queueURL, queue)[0])
		api.send(http.MethodPost, "/", call{Service: "sqs", Target: "AmazonSQS.SetQueueAttributes", Body: body})
	}},
	{"event rule state", topology.KindEventRule, func(api client, c *cluster) {
		api.send(http.MethodPost, "/", call{Service: "events", Target: "AWSEvents.DisableRule", Body: fmt.Sprintf(`{"Name":%q}`, topology.EventRuleName(c.name, "SpotInterruption"))})
	}},
	{"state store file", topology.KindStoreFile, func(api client, c *cluster) {
		const path = "addons/coredns.addons.k8s.io/k8s-1.12.yaml"
		api.sendObject(http.MethodPut, c.name, path, api.sendObject(http.MethodGet, c.name, path, "")+"\n---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: extra}}\n")
	}},
	{"state store secret", topology.KindStoreSecret, func(api client, c *cluster) {
		api.sendObject(http.MethodDelete, c.name, "secrets/system:monitoring", "")
	}},
}

func workerGroupParameter(c *cluster) string {
	return "AutoScalingGroupName=nodes-us-east-1a." + c.name
}

// removeTag returns a function that removes the spec.cloudLabels tag from the first resource that an EC2 action created. Adding a
// tag would not count as drift.
func removeTag(action string) func(client, *cluster) {
	return func(api client, c *cluster) {
		api.sendForm(ec2API, "DeleteTags", "ResourceId.1="+c.created[action], "Tag.1.Key=team")
	}
}
