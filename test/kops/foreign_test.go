//go:build integration

package kops

import (
	"flag"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/test/framework/kopstest"
)

var oneByOne = flag.Bool("one-by-one", false, "run kops and Quorate after each foreign change, and not once after all")

// A foreignChange is a change that another team or tool makes to a cluster. Calls use the syntax of [callAWS].
type foreignChange struct {
	name string
	// calls are separated by newlines. The change is present while the response to read contains marker.
	calls, read, marker string
	// kopsKeeps is true if the change survives kops update cluster --yes. The table in docs/reference/drift.md#what-quorate-removes is based
	// on this field.
	kopsKeeps bool
}

const (
	kept, removed = true, false

	workers      = "nodes-us-east-1a." + name
	batch        = "batch." + name
	controlPlane = "control-plane-us-east-1a.masters." + name
	accountRole  = "web.default.sa." + name // has policyARNs
	addonRole    = "aws-cloud-controller-manager.kube-system.sa." + name
	allowS3      = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:PutObject","Resource":"*"}]}`
	clusterTags  = " TagSpecification.1.Tag.1.Key=KubernetesCluster TagSpecification.1.Tag.1.Value=" + name +
		" TagSpecification.1.Tag.2.Key=kubernetes.io/cluster/" + name + " TagSpecification.1.Tag.2.Value=owned TagSpecification.1.Tag.3.Key=Name TagSpecification.1.Tag.3.Value="
)

func ingressChange(what, group, permission, marker string) foreignChange {
	id := "GroupId=<security-group/" + group + ">"
	return foreignChange{what, "ec2 AuthorizeSecurityGroupIngress " + id + strings.ReplaceAll(" "+permission, " ", " IpPermissions.1."),
		"ec2 DescribeSecurityGroupRules Filter.1.Name=group-id Filter.1.Value.1=<security-group/" + group + ">", marker, kept}
}

func portChange(what, group, protocol, from, to, cidr string) foreignChange {
	return ingressChange(what, group, "IpProtocol="+protocol+" FromPort="+from+" ToPort="+to+" IpRanges.1.CidrIp="+cidr, cidr)
}

func ec2TagChange(what, resource string, kopsKeeps bool) foreignChange {
	return foreignChange{what, "ec2 CreateTags ResourceId.1=<" + resource + "> Tag.1.Key=cost-center Tag.1.Value=shop",
		"ec2 DescribeTags Filter.1.Name=resource-id Filter.1.Value.1=<" + resource + ">", "cost-center", kopsKeeps}
}

func elbTagChange(what, resource string, kopsKeeps bool) foreignChange {
	return foreignChange{what, "elbv2 AddTags ResourceArns.member.1=<" + resource + "> Tags.member.1.Key=cost-center Tags.member.1.Value=shop",
		"elbv2 DescribeTags ResourceArns.member.1=<" + resource + ">", "cost-center", kopsKeeps}
}

func groupChange(what, group, action, parameters, marker string, kopsKeeps bool) foreignChange {
	return foreignChange{what, "autoscaling " + action + " AutoScalingGroupName=" + group + " " + parameters,
		"autoscaling DescribeAutoScalingGroups AutoScalingGroupNames.member.1=" + group, marker, kopsKeeps}
}

func roleChange(what, role, action, parameters, read, marker string, kopsKeeps bool) foreignChange {
	return foreignChange{what, "iam " + action + " RoleName=" + role + " " + parameters, "iam " + read + " RoleName=" + role, marker, kopsKeeps}
}

func attachPolicyChange(what, role string, kopsKeeps bool) foreignChange {
	return roleChange(what, role, "AttachRolePolicy", "PolicyArn=arn:aws:iam::aws:policy/AdministratorAccess", "ListAttachedRolePolicies", "AdministratorAccess", kopsKeeps)
}

func (c foreignChange) after(calls string) foreignChange {
	c.calls = calls + "\n" + c.calls
	return c
}

func (c foreignChange) readBy(read string) foreignChange {
	c.read = read
	return c
}

var foreignChanges = []foreignChange{
	portChange("node ports", "nodes."+name, "tcp", "30000", "32767", "10.1.0.0/16"),
	portChange("node ports, UDP", "nodes."+name, "udp", "30000", "32767", "10.2.0.0/16"),
	portChange("a port of the workers", "nodes."+name, "tcp", "9100", "9100", "10.3.0.0/16"),
	portChange("SSH to the workers", "nodes."+name, "tcp", "22", "22", "10.4.0.0/16"),
	portChange("SSH to the control plane", "masters."+name, "tcp", "22", "22", "10.5.0.0/16"),
	portChange("the API on the control plane", "masters."+name, "tcp", "443", "443", "10.6.0.0/16"),
	portChange("the API on its load balancer", "api-elb."+name, "tcp", "443", "443", "10.7.0.0/16"),
	portChange("etcd's client port", "masters."+name, "tcp", "4001", "4001", "10.8.0.0/16"),
	portChange("etcd's peer port", "masters."+name, "tcp", "2380", "2380", "10.9.0.0/16"),
	portChange("path MTU discovery", "nodes."+name, "icmp", "3", "4", "10.10.0.0/16"),
	portChange("all traffic to the control plane", "masters."+name, "-1", "-1", "-1", "10.11.0.0/16"),
	ingressChange("a rule between the cluster's groups", "masters."+name, "IpProtocol=tcp FromPort=9555 ToPort=9555 Groups.1.GroupId=<security-group/api-elb."+name+">", "9555"),
	ingressChange("a rule from another group", "nodes."+name, "IpProtocol=tcp FromPort=9666 ToPort=9666 Groups.1.GroupId=<security-group/shop>", "9666").
		after("ec2 CreateSecurityGroup VpcId=<vpc/" + name + "> GroupName=shop GroupDescription=shop TagSpecification.1.ResourceType=security-group TagSpecification.1.Tag.1.Key=Name TagSpecification.1.Tag.1.Value=shop"),
	{"an egress rule", "ec2 AuthorizeSecurityGroupEgress GroupId=<security-group/nodes." + name + "> IpPermissions.1.IpProtocol=tcp IpPermissions.1.FromPort=5432 IpPermissions.1.ToPort=5432 IpPermissions.1.IpRanges.1.CidrIp=10.12.0.0/16",
		"ec2 DescribeSecurityGroupRules", "10.12.0.0/16", kept},
	{"a rule with the cluster's tags", "ec2 AuthorizeSecurityGroupIngress GroupId=<security-group/nodes." + name + "> IpPermissions.1.IpProtocol=tcp IpPermissions.1.FromPort=80 IpPermissions.1.ToPort=80 IpPermissions.1.IpRanges.1.CidrIp=10.13.0.0/16 TagSpecification.1.ResourceType=security-group-rule" + clusterTags + "web",
		"ec2 DescribeSecurityGroupRules", "10.13.0.0/16", kept},

	{"a security group with the cluster's tags", "ec2 CreateSecurityGroup VpcId=<vpc/" + name + "> GroupName=db." + name + " GroupDescription=db TagSpecification.1.ResourceType=security-group" + clusterTags + "db." + name, "ec2 DescribeSecurityGroups", "db." + name, kept},
	{"a subnet with the cluster's tags", "ec2 CreateSubnet VpcId=<vpc/" + name + "> AvailabilityZone=us-east-1b CidrBlock=172.20.250.0/24 TagSpecification.1.ResourceType=subnet" + clusterTags + "db." + name, "ec2 DescribeSubnets", "172.20.250.0/24", kept},
	{"a route table with the cluster's tags", "ec2 CreateRouteTable VpcId=<vpc/" + name + "> TagSpecification.1.ResourceType=route-table" + clusterTags + "db." + name, "ec2 DescribeRouteTables", "db." + name, kept},
	{"an elastic IP with the cluster's tags", "ec2 AllocateAddress Domain=vpc TagSpecification.1.ResourceType=elastic-ip" + clusterTags + "vpn." + name, "ec2 DescribeAddresses", "vpn." + name, kept},
	{"a volume with the cluster's tags", "ec2 CreateVolume AvailabilityZone=us-east-1a Size=7 TagSpecification.1.ResourceType=volume" + clusterTags + "data." + name, "ec2 DescribeVolumes", "data." + name, kept},
	{"a launch template with the cluster's tags", "ec2 CreateLaunchTemplate LaunchTemplateName=ci." + name + " LaunchTemplateData.InstanceType=t3.small TagSpecification.1.ResourceType=launch-template" + clusterTags + "ci." + name, "ec2 DescribeLaunchTemplates", "ci." + name, kept},
	{"a route", "ec2 CreateRoute RouteTableId=<route-table/" + name + "> DestinationCidrBlock=10.14.0.0/16 GatewayId=<internet-gateway/" + name + ">", "ec2 DescribeRouteTables", "10.14.0.0/16", kept},
	{"another range of the VPC", "ec2 AssociateVpcCidrBlock VpcId=<vpc/" + name + "> CidrBlock=100.99.0.0/16", "ec2 DescribeVpcs Filter.1.Name=cidr-block-association.cidr-block Filter.1.Value.1=100.99.0.0/16", "100.99.0.0/16", removed},
	{"an IPv6 range of a subnet", "ec2 AssociateSubnetCidrBlock SubnetId=<subnet/us-east-1a." + name + "> Ipv6CidrBlock=<ipv6/>", "ec2 DescribeSubnets", "<ipv6/>", removed},

	ec2TagChange("a tag on the VPC", "vpc/"+name, kept),
	ec2TagChange("a tag on a subnet", "subnet/us-east-1a."+name, kept),
	ec2TagChange("a tag on a route table", "route-table/"+name, kept),
	ec2TagChange("a tag on the internet gateway", "internet-gateway/"+name, kept),
	ec2TagChange("a tag on a security group", "security-group/nodes."+name, kept),
	ec2TagChange("a tag on a launch template", "launch-template/"+workers, kept),
	ec2TagChange("a tag on an etcd volume", "volume/a.etcd-main."+name, removed),
	elbTagChange("a tag on the load balancer", "load-balancer/api."+name, removed),
	elbTagChange("a tag on a target group", "target-group/tcp-", kept),
	roleChange("a tag on a role", "masters."+name, "TagRole", "Tags.member.1.Key=cost-center Tags.member.1.Value=shop", "ListRoleTags", "cost-center", removed),
	{"a tag on an instance profile", "iam TagInstanceProfile InstanceProfileName=nodes." + name + " Tags.member.1.Key=cost-center Tags.member.1.Value=shop", "iam GetInstanceProfile InstanceProfileName=nodes." + name, "cost-center", removed},
	{"a tag on a group", "autoscaling CreateOrUpdateTags Tags.member.1.ResourceId=" + batch + " Tags.member.1.ResourceType=auto-scaling-group Tags.member.1.Key=cost-center Tags.member.1.Value=shop Tags.member.1.PropagateAtLaunch=true",
		"autoscaling DescribeAutoScalingGroups AutoScalingGroupNames.member.1=" + batch, "cost-center", removed},

	groupChange("a target group on the workers", workers, "AttachLoadBalancerTargetGroups", "TargetGroupARNs.member.1=<target-group/shop>", "targetgroup/shop/", kept).
		after("elbv2 CreateTargetGroup Name=shop Protocol=TCP Port=30443 VpcId=<vpc/" + name + "> Tags.member.1.Key=Name Tags.member.1.Value=shop"),
	groupChange("a target group on the control plane", controlPlane, "AttachLoadBalancerTargetGroups", "TargetGroupARNs.member.1=<target-group/vpn>", "targetgroup/vpn/", kept).
		after("elbv2 CreateTargetGroup Name=vpn Protocol=TCP Port=443 VpcId=<vpc/" + name + "> Tags.member.1.Key=Name Tags.member.1.Value=vpn"),
	groupChange("a Classic load balancer on the workers", batch, "AttachLoadBalancers", "LoadBalancerNames.member.1=legacy", ">legacy<", removed).
		after("elb CreateLoadBalancer LoadBalancerName=legacy Subnets.member.1=<subnet/us-east-1a." + name + "> Listeners.member.1.Protocol=TCP Listeners.member.1.LoadBalancerPort=80 Listeners.member.1.InstancePort=30080"),
	groupChange("another metric of a group", workers, "EnableMetricsCollection", "Granularity=1Minute Metrics.member.1=GroupInServiceCapacity", "GroupInServiceCapacity", kept),
	groupChange("capacity rebalancing", workers, "UpdateAutoScalingGroup", "CapacityRebalance=true", "<CapacityRebalance>true<", kept),
	groupChange("the health check type ELB on the workers", workers, "UpdateAutoScalingGroup", "HealthCheckType=ELB HealthCheckGracePeriod=600", "<HealthCheckType>ELB<", kept),
	groupChange("a suspended process", batch, "SuspendProcesses", "ScalingProcesses.member.1=AZRebalance", "AZRebalance", removed),
	groupChange("a maximum instance lifetime", batch, "UpdateAutoScalingGroup", "MaxInstanceLifetime=604800", "604800", removed),
	groupChange("protection from scale-in", batch, "UpdateAutoScalingGroup", "NewInstancesProtectedFromScaleIn=true", "<NewInstancesProtectedFromScaleIn>true<", removed),
	groupChange("a warm pool", batch, "PutWarmPool", "MinSize=0 MaxGroupPreparedCapacity=0", "<WarmPoolConfiguration>", removed),
	groupChange("a lifecycle hook", workers, "PutLifecycleHook", "LifecycleHookName=ship-logs LifecycleTransition=autoscaling:EC2_INSTANCE_TERMINATING", "ship-logs", kept).
		readBy("autoscaling DescribeLifecycleHooks AutoScalingGroupName=" + workers),
	groupChange("a scaling policy", workers, "PutScalingPolicy", "PolicyName=busy PolicyType=TargetTrackingScaling TargetTrackingConfiguration.TargetValue=60 TargetTrackingConfiguration.PredefinedMetricSpecification.PredefinedMetricType=ASGAverageCPUUtilization", ">busy<", kept).
		readBy("autoscaling DescribePolicies AutoScalingGroupName=" + workers),
	groupChange("a scheduled action", workers, "PutScheduledUpdateGroupAction", "ScheduledActionName=sale StartTime=2999-01-01T00:00:00Z MaxSize=9", ">sale<", kept).
		readBy("autoscaling DescribeScheduledActions AutoScalingGroupName=" + workers),

	roleChange("an inline policy", "nodes."+name, "PutRolePolicy", "PolicyName=uploads PolicyDocument="+allowS3, "ListRolePolicies", "uploads", kept),
	roleChange("an inline policy with kops's name", "masters."+name, "PutRolePolicy", "PolicyName=additional.masters."+name+" PolicyDocument="+allowS3, "ListRolePolicies", "additional.", removed),
	roleChange("an inline policy of a service account", accountRole, "PutRolePolicy", "PolicyName=uploads PolicyDocument="+allowS3, "ListRolePolicies", "uploads", kept),
	roleChange("a permissions boundary", "nodes."+name, "PutRolePermissionsBoundary", "PermissionsBoundary=arn:aws:iam::aws:policy/AdministratorAccess", "GetRole", "AdministratorAccess", kept),
	attachPolicyChange("a managed policy of the workers", "nodes."+name, removed),
	attachPolicyChange("a managed policy of a service account with policyARNs", accountRole, removed),
	attachPolicyChange("a managed policy of an addon", addonRole, kept),
	{"an audience of the OIDC provider", "iam AddClientIDToOpenIDConnectProvider OpenIDConnectProviderArn=<iam-oidc-provider/> ClientID=vault", "iam GetOpenIDConnectProvider OpenIDConnectProviderArn=<iam-oidc-provider/>", ">vault<", removed},

	{"a listener on the load balancer", "elbv2 CreateTargetGroup Name=metrics Protocol=TCP Port=9443 VpcId=<vpc/" + name + "> Tags.member.1.Key=Name Tags.member.1.Value=metrics\n" +
		"elbv2 CreateListener LoadBalancerArn=<load-balancer/api." + name + "> Protocol=TCP Port=9443 DefaultActions.member.1.Type=forward DefaultActions.member.1.TargetGroupArn=<target-group/metrics>",
		"elbv2 DescribeListeners LoadBalancerArn=<load-balancer/api." + name + ">", ">9443<", kept},
	{"a security group on the load balancer", "elbv2 SetSecurityGroups LoadBalancerArn=<load-balancer/api." + name + "> SecurityGroups.member.1=<security-group/api-elb." + name + "> SecurityGroups.member.2=<security-group/shop>",
		"elbv2 DescribeLoadBalancers LoadBalancerArns.member.1=<load-balancer/api." + name + ">", "<security-group/shop>", removed},
	{"deletion protection of the load balancer", "elbv2 ModifyLoadBalancerAttributes LoadBalancerArn=<load-balancer/api." + name + "> Attributes.member.1.Key=deletion_protection.enabled Attributes.member.1.Value=true",
		"elbv2 DescribeLoadBalancerAttributes LoadBalancerArn=<load-balancer/api." + name + ">", "deletion_protection.enabled</Key><Value>true", kept},
	{"access logs of the load balancer", "elbv2 ModifyLoadBalancerAttributes LoadBalancerArn=<load-balancer/api." + name + "> Attributes.member.1.Key=access_logs.s3.enabled Attributes.member.1.Value=true Attributes.member.2.Key=access_logs.s3.bucket Attributes.member.2.Value=" + logBucket,
		"elbv2 DescribeLoadBalancerAttributes LoadBalancerArn=<load-balancer/api." + name + ">", "access_logs.s3.enabled</Key><Value>true", removed},

	{"a tag on the queue", `sqs TagQueue {"QueueUrl":"` + queueURL + `","Tags":{"cost-center":"shop"}}`, `sqs ListQueueTags {"QueueUrl":"` + queueURL + `"}`, "cost-center", kept},
	{"another policy of the queue", `sqs SetQueueAttributes {"QueueUrl":"` + queueURL + `","Attributes":{"Policy":"{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\",\"Principal\":{\"Service\":\"sns.amazonaws.com\"},\"Action\":\"sqs:SendMessage\",\"Resource\":\"*\"}]}"}}`,
		`sqs GetQueueAttributes {"QueueUrl":"` + queueURL + `","AttributeNames":["Policy"]}`, "sns.amazonaws.com", kept},
	{"a target of an event rule", `events PutTargets {"Rule":"` + name + `-SpotInterruption","Targets":[{"Id":"pager","Arn":"arn:aws:sns:us-east-1:123456789012:pager"}]}`,
		`events ListTargetsByRule {"Rule":"` + name + `-SpotInterruption"}`, "pager", kept},
}

const (
	queueURL  = "https://sqs.us-east-1.amazonaws.com/123456789012/made-example-com-nth"
	logBucket = discoveryBucket
)

// TestKopsKeepsNothingThatQuorateRemoves makes the same foreign changes to two copies of a cluster that kops created. It runs
// kops update cluster --yes on one, and Quorate on the other.
func TestKopsKeepsNothingThatQuorateRemoves(t *testing.T) {
	if len(foreignChanges) < 40 {
		t.Fatalf("got %d foreign changes, want at least 40", len(foreignChanges))
	}
	byKops := survivingChanges(t, func(w *kopstest.World, _ string) func() {
		return func() { w.Run(t, "update", "cluster", "--name="+name, "--yes", "--create-kube-config=false") }
	})
	byQuorate := survivingChanges(t, func(w *kopstest.World, manifest string) func() {
		reconcile := newReconcileFunc(t, w, manifest)
		return func() { reconcileUntilConverged(t, reconcile) }
	})
	for _, c := range foreignChanges {
		t.Logf("%-55s kops keeps it: %-5t  Quorate keeps it: %t", c.name, byKops[c.name], byQuorate[c.name])
		if byKops[c.name] && !byQuorate[c.name] {
			t.Errorf("%s: Quorate removes the change, want it kept because kops keeps it", c.name)
		}
		if byKops[c.name] != c.kopsKeeps {
			t.Errorf("%s: kept by kops = %t, want the opposite; update foreignChanges and docs/reference/drift.md#what-quorate-removes", c.name, byKops[c.name])
		}
	}
}

// survivingChanges creates a cluster with kops, makes the foreign changes, and reports which are still present after an update.
func survivingChanges(t *testing.T, updater func(w *kopstest.World, manifest string) func()) map[string]bool {
	t.Helper()
	w := startWorld(t)
	manifest := applyEdits(t, generateManifest(t, w, oneZone+" "+public+" --network-cidr=172.20.0.0/16 --networking=cilium "+noDNS+" --discovery-store=s3://"+discoveryBucket+"/"+name), []edit{
		{"Cluster", "iam: {serviceAccountExternalPermissions: [{name: web, namespace: default, aws: {policyARNs: ['arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess']}}]}"},
		{"Cluster", "subnets: [{name: us-east-1a, zone: us-east-1a, type: Public, cidr: 172.20.0.0/19}]"},
	}) + "---\napiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: batch, labels: {kops.k8s.io/cluster: " + name + "}}\n" +
		"spec: {role: Node, image: " + image + ", machineType: t3.large, minSize: 0, maxSize: 1, subnets: [us-east-1a]}\n"
	w.CreateCluster(t, name, manifest)
	update, present, size := updater(w, manifest), map[string]bool{}, len(foreignChanges)
	if *oneByOne {
		size = 1
	}
	for changes := range slices.Chunk(foreignChanges, size) {
		for _, c := range changes {
			before := c.isPresent(t, w)
			for line := range strings.SplitSeq(c.calls, "\n") {
				callAWS(t, w, line)
			}
			if before || !c.isPresent(t, w) {
				t.Errorf("%s: want the marker only after the change; response: %s", c.name, callAWS(t, w, c.read))
			}
		}
		update()
		for _, c := range changes {
			present[c.name] = c.isPresent(t, w)
		}
	}
	return present
}

func (c foreignChange) isPresent(t *testing.T, w *kopstest.World) bool {
	t.Helper()
	return strings.Contains(callAWS(t, w, c.read), expandIDs(t, w, c.marker))
}

// callAWS sends "SERVICE ACTION PARAMETER=VALUE…" or "SERVICE ACTION JSON" and returns the response. It uses no product code.
func callAWS(t *testing.T, w *kopstest.World, line string) string {
	t.Helper()
	words := strings.Fields(expandIDs(t, w, line))
	service, form := words[0], url.Values{"Action": {words[1]}}
	for _, parameter := range words[2:] {
		key, value, _ := strings.Cut(parameter, "=")
		form.Set(key, value)
	}
	if version := map[string]string{"elb": "2012-06-01", "elbv2": "2015-12-01"}[service]; version != "" {
		service, form["Version"] = "elasticloadbalancing", []string{version}
	}
	header, body := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}, form.Encode()
	if target := map[string]string{"sqs": "AmazonSQS.", "events": "AWSEvents."}[service]; target != "" {
		header, body = http.Header{"Content-Type": {"application/x-amz-json-1.0"}, "X-Amz-Target": {target + words[1]}}, words[2]
	}
	header.Set("Authorization", "AWS4-HMAC-SHA256 Credential=alice/20260101/us-east-1/"+service+"/aws4_request, SignedHeaders=host, Signature=0")
	request := must(http.NewRequestWithContext(t.Context(), http.MethodPost, w.URL, strings.NewReader(body))).of(t)
	request.Header = header
	response := must(http.DefaultClient.Do(request)).of(t) //nolint:bodyclose // it is closed below
	defer response.Body.Close()
	text := string(must(io.ReadAll(response.Body)).of(t))
	if response.StatusCode != http.StatusOK {
		t.Errorf("%s failed: %s", line, text)
	}
	return text
}

var resourceName = regexp.MustCompile(`<([a-z0-9-]+)/([^<>]*)>`)

// expandIDs replaces each <TYPE/NAME> with the ID of the resource of that type whose name starts with NAME. It replaces <ipv6/>
// with the first subnet of the VPC's IPv6 range.
func expandIDs(t *testing.T, w *kopstest.World, text string) string {
	t.Helper()
	return resourceName.ReplaceAllStringFunc(text, func(found string) string {
		parts := resourceName.FindStringSubmatch(found)
		if parts[1] == "ipv6" {
			return regexp.MustCompile(`([0-9a-f:]+)/56`).FindStringSubmatch(callAWS(t, w, "ec2 DescribeVpcs"))[1] + "/64"
		}
		for _, item := range w.Region.Inventory() {
			if item.Type == parts[1] && strings.HasPrefix(item.Name, parts[2]) {
				return item.ID
			}
		}
		t.Fatalf("no resource matches %s", found)
		return ""
	})
}
