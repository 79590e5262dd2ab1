package actual_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"github.com/aws/aws-sdk-go-v2/service/eventbridge"
	ebtypes "github.com/aws/aws-sdk-go-v2/service/eventbridge/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/inventory"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/topology"
)

// These tests cover actual/inventory. They are in this package because a baseline consists of the reads of actual.Observe.

const (
	neighbor    = "other.example.com"
	workerGroup = "nodes-us-east-1a." + cluster
)

// An account is a simulated region with its inventory. A neighbor cluster has a VPC, a security group and a DNS record in it.
type account struct {
	*world
	inventory *inventory.Account
	// scope and neighborScope are used to record the baselines.
	scope, neighborScope actual.Scope
	// zoneID is the ID of the hosted zone example.com, which both clusters use.
	zoneID, neighborVPC string
}

func newAccount(t *testing.T) *account {
	t.Helper()
	a := &account{world: newSimulatorWorld(t)}
	a.inventory = inventory.New("us-east-1", func(context.Context, string) (awsapi.Clients, error) { return a.Clients, nil })
	a.scope = actual.Scope{Cluster: cluster, Region: "us-east-1", Images: []string{image}, Zone: enclosingZone}
	a.neighborScope = actual.Scope{Cluster: neighbor, Region: "us-east-1", Zone: topology.HostedZone{Name: neighbor, Enclosing: true}}
	a.zoneID, a.neighborVPC = a.createHostedZone("example.com", ""), a.createVPC("10.1.0.0/16", topology.BaseTags(neighbor, neighbor))
	a.createSecurityGroup(a.neighborVPC, "nodes."+neighbor, topology.BaseTags(neighbor, "nodes."+neighbor))
	a.createRecord(a.zoneID, addressRecord("api."+neighbor, "192.0.2.1"))
	a.settle()
	return a
}

// recordBaseline observes a cluster as a routine reconcile does.
func (a *account) recordBaseline(scope actual.Scope) *inventory.Baseline {
	a.t.Helper()
	ctx, recorder := a.inventory.Record(a.t.Context(), scope.Cluster)
	scope.Balancers, scope.OnlyBalancers = must[[]string](a.world)(recorder.FindBalancers(ctx)), true
	must[actual.State](a.world)(actual.Observe(ctx, a.Clients, scope))
	return must[*inventory.Baseline](a.world)(recorder.Baseline(scope.RecordNames()))
}

// A finding says which check first detects a change, and with what reason. It is zero if no check detects one.
type finding struct{ everyCheck, hourly string }

func (a *account) check(baselines ...*inventory.Baseline) []finding {
	a.t.Helper()
	ctx, rotation := a.t.Context(), a.inventory.NewRotation()
	listed := must[map[*inventory.Baseline]string](a.world)(a.inventory.Compare(ctx, baselines))
	rotated := must[map[*inventory.Baseline]string](a.world)(a.inventory.CompareRotating(ctx, baselines))
	found := make([]finding, len(baselines))
	for i, b := range baselines {
		switch {
		case listed[b] != "":
			found[i].everyCheck = listed[b]
		case rotated[b] != "":
			found[i].hourly = rotated[b]
		default:
			found[i].hourly = rotation.Reread(ctx, b)
		}
	}
	return found
}

// findID returns the ID of the cluster's first resource of the given kind.
func (a *account) findID(kind topology.Kind) string {
	a.t.Helper()
	state := must[actual.State](a.world)(actual.Observe(a.t.Context(), a.Clients, a.scope))
	for ref := range state.Topology.All() {
		if ref.Kind == kind {
			return state.Bindings[ref]
		}
	}
	a.t.Fatalf("the cluster has no %s", kind)
	return ""
}

// requireNoError fails the test if a call returned an error. It discards the call's output.
func (a *account) requireNoError(_ any, err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

// A driftCase is a manual change and the finding that it must cause. The cases of a test run in order in one account. Each case
// changes only one list, because Compare reports an arbitrary one if several have changed.
type driftCase struct {
	name   string
	want   finding
	inject func()
}

// checkDrift runs the cases, and checks that none of them affects the neighbor's baseline.
func (a *account) checkDrift(cases []driftCase) {
	a.t.Helper()
	other := a.recordBaseline(a.neighborScope)
	for _, c := range cases {
		a.settle()
		own := a.recordBaseline(a.scope)
		if got := a.check(own)[0]; got != (finding{}) {
			a.t.Fatalf("before %s: a new baseline is out of date: %+v", c.name, got)
		}
		c.inject()
		got := a.check(own, other)
		if got[0] != c.want {
			a.t.Errorf("%s: got %+v, want %+v", c.name, got[0], c.want)
		}
		if got[1] != (finding{}) {
			a.t.Fatalf("%s: the neighbor's finding is %+v, want none", c.name, got[1])
		}
	}
}

func everyCheck(list string) finding { return finding{everyCheck: list} }

func hourly(reason string) finding { return finding{hourly: reason} }

func (a *account) addTag(kind topology.Kind) func() {
	return func() { a.createTags(a.findID(kind), topology.Tags{"by": "hand"}) }
}

// The cases follow the table "When drift is found" in docs/how-to/run-many-clusters.md. The cases for the state store and for
// health are in sim/fleet.
func TestInventoryFindsDriftAsDocumented(t *testing.T) {
	a, ctx := newAccount(t), t.Context()
	a.createHACluster()
	a.tagGroup(workerGroup, topology.TagScaling, "true")
	a.tagGroup(workerGroup, topology.TagAlarms, "true")
	a.settle()
	balancer, targets, vpc := a.findID(topology.KindLoadBalancer), a.findID(topology.KindTargetGroup), a.findID(topology.KindVPC)
	role, rule, alarm := aws.String("nodes."+cluster), aws.String(cluster+"-ASGLifecycle"), topology.AlarmPrefix(cluster)+"instances-lost/a"
	a.scope.NamedInManifest = []topology.Ref{
		{Kind: topology.KindIAMRole, Name: *role}, {Kind: topology.KindInstanceProfile, Name: *role}, {Kind: topology.KindEgressOnlyGateway, Name: cluster},
	}
	a.checkDrift([]driftCase{
		{"a security group", everyCheck("security groups"), a.addTag(topology.KindSecurityGroup)},
		{"a rule", everyCheck("security group rules"), func() {
			a.authorizeIngress(a.findID(topology.KindSecurityGroup), fromCIDR(permission("tcp", 22, 22), "0.0.0.0/0"))
		}},
		{"a group", everyCheck("Auto Scaling groups"), func() {
			a.requireNoError(a.AutoScaling.UpdateAutoScalingGroup(ctx, &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: aws.String(workerGroup), MaxSize: aws.Int32(9)}))
		}},
		{"an instance", everyCheck("instances"), func() { a.createTags(a.observe().Instances[0].ID, topology.Tags{"by": "hand"}) }},
		{"a launch template version", everyCheck("launch templates"), func() {
			a.createTemplateVersion(a.findID(topology.KindLaunchTemplate), &ec2types.RequestLaunchTemplateData{ImageId: &a.ami, InstanceType: "m5.large"})
		}},
		{"a volume", everyCheck("volumes"), a.addTag(topology.KindVolume)},
		{"a key pair", everyCheck("key pairs"), func() {
			a.requireNoError(a.EC2.DeleteKeyPair(ctx, &ec2.DeleteKeyPairInput{KeyName: aws.String(a.findID(topology.KindKeyPair))}))
		}},
		{"the VPC", everyCheck("VPCs"), a.addTag(topology.KindVPC)},
		{"a subnet", everyCheck("subnets"), a.addTag(topology.KindSubnet)},
		{"a route", everyCheck("route tables"), func() {
			a.requireNoError(a.EC2.DeleteRoute(ctx, &ec2.DeleteRouteInput{RouteTableId: aws.String(a.findID(topology.KindRouteTable)), DestinationCidrBlock: aws.String("0.0.0.0/0")}))
		}},
		{"the internet gateway", everyCheck("internet gateways"), a.addTag(topology.KindInternetGateway)},
		{"a NAT gateway", everyCheck("NAT gateways"), a.addTag(topology.KindNATGateway)},
		{"an elastic IP", everyCheck("elastic IPs"), a.addTag(topology.KindElasticIP)},
		{"DHCP options", everyCheck("DHCP options"), a.addTag(topology.KindDHCPOptions)},
		{"the load balancer", everyCheck("load balancers"), func() {
			a.requireNoError(a.ELB.SetSecurityGroups(ctx, &elb.SetSecurityGroupsInput{LoadBalancerArn: &balancer, SecurityGroups: []string{a.createSecurityGroup(vpc, "by-hand", nil)}}))
		}},
		{"a health check", everyCheck("load balancers"), func() {
			a.requireNoError(a.ELB.ModifyTargetGroup(ctx, &elb.ModifyTargetGroupInput{TargetGroupArn: &targets, HealthCheckIntervalSeconds: aws.Int32(25)}))
		}},
		{"another target group", everyCheck("load balancers"), func() { a.createTargetGroup(vpc, "another", baseTags("another")) }},
		{"the target group of a Service", finding{}, func() {
			a.createTargetGroup(vpc, "k8s-shop", baseTags("shop").With(topology.Tags{"kubernetes.io/service-name": "default/shop"}))
		}},
		{"a trust policy", everyCheck("IAM roles"), func() {
			a.requireNoError(a.IAM.UpdateAssumeRolePolicy(ctx, &iam.UpdateAssumeRolePolicyInput{RoleName: role, PolicyDocument: aws.String(strings.Replace(trustEC2, "ec2.", "lambda.", 1))}))
		}},
		{"an inline policy", everyCheck("IAM roles"), func() {
			const all = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]}`
			a.requireNoError(a.IAM.PutRolePolicy(ctx, &iam.PutRolePolicyInput{RoleName: role, PolicyName: role, PolicyDocument: aws.String(all)}))
		}},
		{"an attached policy", everyCheck("IAM roles"), func() {
			a.requireNoError(a.IAM.AttachRolePolicy(ctx, &iam.AttachRolePolicyInput{RoleName: role, PolicyArn: aws.String("arn:aws:iam::aws:policy/AmazonSSMManagedInstanceCore")}))
		}},
		{"an event rule", everyCheck("event rules"), func() { a.requireNoError(a.EventBridge.DisableRule(ctx, &eventbridge.DisableRuleInput{Name: rule})) }},

		{"a listener", hourly("DescribeListeners"), func() {
			in := &elb.CreateListenerInput{LoadBalancerArn: &balancer, Port: aws.Int32(8443), Protocol: elbtypes.ProtocolEnumTcp}
			in.DefaultActions = []elbtypes.Action{{Type: elbtypes.ActionTypeEnumForward, TargetGroupArn: &targets}}
			a.requireNoError(a.ELB.CreateListener(ctx, in))
		}},
		{"an attribute of the load balancer", hourly("DescribeLoadBalancerAttributes"), func() {
			changed := []elbtypes.LoadBalancerAttribute{{Key: aws.String("load_balancing.cross_zone.enabled"), Value: aws.String("true")}}
			a.requireNoError(a.ELB.ModifyLoadBalancerAttributes(ctx, &elb.ModifyLoadBalancerAttributesInput{LoadBalancerArn: &balancer, Attributes: changed}))
		}},
		{"an attribute of a target group", hourly("DescribeTargetGroupAttributes"), func() {
			changed := []elbtypes.TargetGroupAttribute{{Key: aws.String("deregistration_delay.timeout_seconds"), Value: aws.String("5")}}
			a.requireNoError(a.ELB.ModifyTargetGroupAttributes(ctx, &elb.ModifyTargetGroupAttributesInput{TargetGroupArn: &targets, Attributes: changed}))
		}},
		{"a tag of the load balancer", hourly("tags of load balancers"), func() {
			a.requireNoError(a.ELB.AddTags(ctx, &elb.AddTagsInput{ResourceArns: []string{balancer}, Tags: elbTags(topology.Tags{"by": "hand"})}))
		}},
		{"a DNS attribute", hourly("DescribeVpcAttribute"), func() {
			a.requireNoError(a.EC2.ModifyVpcAttribute(ctx, &ec2.ModifyVpcAttributeInput{VpcId: &vpc, EnableDnsHostnames: &ec2types.AttributeBooleanValue{Value: aws.Bool(false)}}))
		}},
		{"an egress-only gateway", hourly("DescribeEgressOnlyInternetGateways"), func() {
			tags := tagSpecs(ec2types.ResourceTypeEgressOnlyInternetGateway, baseTags(cluster))
			a.requireNoError(a.EC2.CreateEgressOnlyInternetGateway(ctx, &ec2.CreateEgressOnlyInternetGatewayInput{VpcId: &vpc, TagSpecifications: tags}))
		}},
		{"an instance profile", hourly("GetInstanceProfile"), func() {
			a.requireNoError(a.IAM.TagInstanceProfile(ctx, &iam.TagInstanceProfileInput{InstanceProfileName: role, Tags: iamTags(topology.Tags{"by": "hand"})}))
		}},
		{"the queue", hourly("GetQueueAttributes"), func() {
			url := must[*sqs.GetQueueUrlOutput](a.world)(a.SQS.GetQueueUrl(ctx, &sqs.GetQueueUrlInput{QueueName: aws.String(queueName)})).QueueUrl
			a.requireNoError(a.SQS.SetQueueAttributes(ctx, &sqs.SetQueueAttributesInput{QueueUrl: url, Attributes: map[string]string{"MessageRetentionPeriod": "60"}}))
		}},
		{"a tag of an event rule", hourly("ListTagsForResource"), func() {
			arn := aws.String("arn:aws:events:us-east-1:123456789012:rule/" + *rule)
			a.requireNoError(a.EventBridge.TagResource(ctx, &eventbridge.TagResourceInput{ResourceARN: arn, Tags: []ebtypes.Tag{{Key: aws.String("by"), Value: aws.String("hand")}}}))
		}},
		{"the target of an event rule", hourly("ListRuleNamesByTarget"), func() {
			a.requireNoError(a.EventBridge.RemoveTargets(ctx, &eventbridge.RemoveTargetsInput{Rule: rule, Ids: []string{"1"}}))
		}},
		{"a lifecycle hook", hourly("DescribeLifecycleHooks"), func() { a.createLifecycleHook(workerGroup, "by-hand") }},
		{"a scaling policy", hourly("DescribePolicies"), func() { a.createScalingPolicy(workerGroup, topology.CPUPolicyName, 60) }},
		{"a scheduled action", hourly("DescribeScheduledActions"), func() { a.createScheduledAction(workerGroup, "quorate-0_6_*_*_1-5", "0 6 * * 1-5", 0, 4) }},
		{"an alarm", hourly("DescribeAlarms"), func() {
			a.createAlarm(alarm, topology.NamespaceAutoScaling, "GroupInServiceInstances", topology.Tags{"AutoScalingGroupName": workerGroup}, baseTags(alarm))
		}},
	})
}

func TestInventoryFindsANewerImage(t *testing.T) {
	for operation, name := range map[string]string{
		"DescribeImages": strings.TrimSuffix(image, "20251001") + "*",
		"GetParameter":   "ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id",
	} {
		t.Run(operation, func(t *testing.T) {
			a := newAccount(t)
			a.scope.Images = []string{name}
			a.checkDrift([]driftCase{{"a release", hourly(operation), func() { a.region.SetCatalog(awssim.Catalog{Release: "20260901"}) }}})
		})
	}
}

func TestInventoryFindsDriftInDNS(t *testing.T) {
	a := newAccount(t)
	const outside = "k8s.example.com"
	withZone(enclosingZone, "api."+cluster, outside)(&a.scope)
	change := func(action dnstypes.ChangeAction, r dnstypes.ResourceRecordSet) func() {
		return func() {
			batch := &dnstypes.ChangeBatch{Changes: []dnstypes.Change{{Action: action, ResourceRecordSet: &r}}}
			a.requireNoError(a.Route53.ChangeResourceRecordSets(t.Context(), &route53.ChangeResourceRecordSetsInput{HostedZoneId: &a.zoneID, ChangeBatch: batch}))
		}
	}
	text := addressRecord("api."+cluster, `"owner=external-dns"`)
	text.Type = dnstypes.RRTypeTxt
	a.checkDrift([]driftCase{
		{"a new record", hourly("DNS records"), change(dnstypes.ChangeActionCreate, addressRecord("api."+cluster, "192.0.2.2"))},
		{"another address", hourly("DNS records"), change(dnstypes.ChangeActionUpsert, addressRecord("api."+cluster, "192.0.2.3"))},
		{"a name outside the cluster's", hourly("DNS records"), change(dnstypes.ChangeActionCreate, addressRecord(outside, "192.0.2.3"))},
		{"the record of an application", finding{}, change(dnstypes.ChangeActionCreate, addressRecord("app."+cluster, "192.0.2.4"))},
		{"a record of another type", finding{}, change(dnstypes.ChangeActionCreate, text)},
		{"a deleted record", hourly("DNS records"), change(dnstypes.ChangeActionDelete, addressRecord("api."+cluster, "192.0.2.3"))},
		{"an unrelated zone", finding{}, func() { a.createHostedZone("shop.example.com", "") }},
		{"a zone that fits better", hourly("hosted zones"), func() { a.createHostedZone(cluster, "") }},
	})
}

// The cluster's own zone lookup then spans several pages. Each page has only some of the candidate zones.
func TestInventoryFindsHostedZoneBeyondTheFirstPage(t *testing.T) {
	a := newAccount(t)
	for i := range 120 {
		a.createHostedZone(fmt.Sprintf("a%03d.com", i), "")
		a.createHostedZone(fmt.Sprintf("a%03d.example.com", i), "")
	}
	a.checkDrift([]driftCase{
		{"a zone that fits better", hourly("hosted zones"), func() { a.createHostedZone(cluster, "") }},
		{"a second zone of that name", hourly("hosted zones"), func() { a.createHostedZone(cluster, "") }},
	})
}

func TestInventoryFindsDriftInASharedNetwork(t *testing.T) {
	a := newAccount(t)
	vpc := a.createVPC("10.2.0.0/16", nil)
	gateway, subnet, group := a.createInternetGateway(vpc, nil), a.createSubnet(vpc, zones[0], "10.2.0.0/24", nil), a.createSecurityGroup(vpc, "shared", nil)
	ip, spare := a.allocateElasticIP(nil), a.createSubnet(vpc, zones[1], "10.2.1.0/24", nil)
	nat := a.createNATGateway(subnet, a.allocateElasticIP(nil), nil)
	a.scope.Shared = []topology.Ref{
		{Kind: topology.KindVPC, Name: vpc}, {Kind: topology.KindInternetGateway, Name: vpc}, {Kind: topology.KindSubnet, Name: subnet}, {Kind: topology.KindSubnet, Name: spare},
		{Kind: topology.KindSecurityGroup, Name: group}, {Kind: topology.KindNATGateway, Name: nat}, {Kind: topology.KindElasticIP, Name: ip},
	}
	addTag := func(id string) func() { return func() { a.createTags(id, topology.Tags{"by": "hand"}) } }
	a.checkDrift([]driftCase{
		{"the VPC", everyCheck("VPCs"), addTag(vpc)},
		{"the internet gateway", everyCheck("internet gateways"), addTag(gateway)},
		{"a subnet", everyCheck("subnets"), addTag(subnet)},
		{"a security group", everyCheck("security groups"), addTag(group)},
		{"the NAT gateway", everyCheck("NAT gateways"), addTag(nat)},
		{"a deleted NAT gateway", everyCheck("NAT gateways"), func() {
			a.requireNoError(a.EC2.DeleteNatGateway(t.Context(), &ec2.DeleteNatGatewayInput{NatGatewayId: &nat}))
		}},
		{"a released elastic IP", everyCheck("elastic IPs"), func() {
			a.requireNoError(a.EC2.ReleaseAddress(t.Context(), &ec2.ReleaseAddressInput{AllocationId: &ip}))
		}},
		{"a deleted subnet", everyCheck("subnets"), func() { a.requireNoError(a.EC2.DeleteSubnet(t.Context(), &ec2.DeleteSubnetInput{SubnetId: &spare})) }},
		{"the subnet of others", finding{}, func() { a.createSubnet(vpc, zones[2], "10.2.2.0/24", nil) }},
		{"an address that others take", finding{}, func() { a.createNATGateway(subnet, a.allocateElasticIP(nil), nil) }},
	})
}

func TestInventoryFindsDriftInAClassicLoadBalancer(t *testing.T) {
	a := newAccount(t)
	subnet, group := createClassicELBNetwork(a.world)
	withClassicELBInManifest(&a.scope)
	a.createClassicELB(apiELBName, subnet, group, baseTags("api."+cluster))
	a.checkDrift([]driftCase{
		{"a listener", hourly("DescribeLoadBalancers"), func() {
			a.requireNoError(a.ClassicELB.DeleteLoadBalancerListeners(t.Context(), &classicelb.DeleteLoadBalancerListenersInput{LoadBalancerName: &apiELBName, LoadBalancerPorts: []int32{443}}))
		}},
		{"an attribute", hourly("DescribeLoadBalancerAttributes"), func() {
			changed := &classictypes.LoadBalancerAttributes{ConnectionSettings: &classictypes.ConnectionSettings{IdleTimeout: aws.Int32(60)}}
			a.requireNoError(a.ClassicELB.ModifyLoadBalancerAttributes(t.Context(), &classicelb.ModifyLoadBalancerAttributesInput{LoadBalancerName: &apiELBName, LoadBalancerAttributes: changed}))
		}},
		{"a tag", hourly("DescribeTags"), func() {
			a.requireNoError(a.ClassicELB.AddTags(t.Context(), &classicelb.AddTagsInput{LoadBalancerNames: []string{apiELBName}, Tags: []classictypes.Tag{{Key: aws.String("by")}}}))
		}},
		{"that of others", finding{}, func() { a.createClassicELB("shop", subnet, group, nil) }},
	})
}

func TestInventoryFindsDriftInAnOIDCProvider(t *testing.T) {
	// The list of providers has no tags, so it reveals a deletion only if the issuer URL contains the cluster's name.
	for path, deleted := range map[string]finding{cluster: everyCheck("OIDC providers"), "prod": hourly("GetOpenIDConnectProvider")} {
		t.Run(path, func(t *testing.T) {
			a, issuer := newAccount(t), "https://issuer.example.com/"+path
			arn := a.createOIDCProvider(issuer, baseTags(cluster))
			a.scope.NamedInManifest = []topology.Ref{topology.OIDCProviderRef(issuer)}
			a.checkDrift([]driftCase{
				{"an audience", hourly("GetOpenIDConnectProvider"), func() {
					a.requireNoError(a.IAM.AddClientIDToOpenIDConnectProvider(t.Context(), &iam.AddClientIDToOpenIDConnectProviderInput{OpenIDConnectProviderArn: &arn, ClientID: aws.String("by-hand")}))
				}},
				{"the role of a service account", everyCheck("IAM roles"), func() { a.createServiceAccountRole("a.b.sa."+cluster, arn, baseTags("a.b.sa."+cluster)) }},
				{"the provider of others", finding{}, func() { a.createOIDCProvider("https://ci.example.com", nil) }},
				{"a deleted provider", deleted, func() {
					a.requireNoError(a.IAM.DeleteOpenIDConnectProvider(t.Context(), &iam.DeleteOpenIDConnectProviderInput{OpenIDConnectProviderArn: &arn}))
				}},
			})
		})
	}
}

func TestDeniedListCountsAsChangeAndOtherListsAreCompared(t *testing.T) {
	a := newAccount(t)
	a.createQueue(queueName, baseTags(queueName)) // only a cluster with a queue lists event rules
	own, other := a.recordBaseline(a.scope), a.recordBaseline(a.neighborScope)
	compare := func(wantOwn, wantOther string) {
		t.Helper()
		changed, err := a.inventory.Compare(t.Context(), []*inventory.Baseline{own, other})
		if _, denied := awsapi.DeniedAction(err); !denied || changed[own] != wantOwn || changed[other] != wantOther {
			t.Errorf("got %q and %q, want %q and %q; error: %v", changed[own], changed[other], wantOwn, wantOther, err)
		}
	}
	a.region.SetIntercept(awssim.OnOperation("events", "ListRules", awssim.Deny))
	compare("event rules", "")
	a.createTags(a.neighborVPC, topology.Tags{"by": "hand"})
	compare("event rules", "VPCs")
}

func TestDeniedReadInvalidatesOnlyItsOwnCluster(t *testing.T) {
	a := newAccount(t)
	a.createQueue(queueName, baseTags(queueName))
	own, other := a.recordBaseline(a.scope), a.recordBaseline(a.neighborScope)
	a.region.SetIntercept(awssim.OnOperation("sqs", "ListQueueTags", awssim.Deny))
	if got := a.check(own, other); got[0] != hourly("ListQueueTags") || got[1] != (finding{}) {
		t.Errorf("findings = %+v, want an hourly ListQueueTags for the cluster and none for its neighbor", got)
	}
}

func TestDeletedZoneInvalidatesOnlyItsOwnCluster(t *testing.T) {
	a := newAccount(t)
	zone := a.createHostedZone(cluster, "")
	a.scope.Zone = topology.HostedZone{Name: zone}
	own, other := a.recordBaseline(a.scope), a.recordBaseline(a.neighborScope)
	a.requireNoError(a.Route53.DeleteHostedZone(t.Context(), &route53.DeleteHostedZoneInput{Id: &zone}))
	compare := func(wantOther string) {
		t.Helper()
		changed, err := a.inventory.CompareRotating(t.Context(), []*inventory.Baseline{own, other})
		if err == nil || changed[own] != "DNS records" || changed[other] != wantOther {
			t.Errorf("got %q for the cluster, %q for its neighbor and error %v; want an error, and DNS records where they changed", changed[own], changed[other], err)
		}
	}
	compare("")
	a.createRecord(a.zoneID, addressRecord("api.internal."+neighbor, "192.0.2.2"))
	compare("DNS records")
}

// ELB fails a request for the tags of several target groups if one of them is gone.
func TestTargetGroupDeletedDuringListDoesNotHideOthers(t *testing.T) {
	a := newAccount(t)
	own, other := a.recordBaseline(a.scope), a.recordBaseline(a.neighborScope)
	a.createTargetGroup(a.neighborVPC, "new", topology.BaseTags(neighbor, "new"))
	vanishing := a.createTargetGroup(a.neighborVPC, "vanishing", nil)
	a.region.SetIntercept(func(c awssim.Call) awssim.Outcome {
		if c.Operation == "DescribeTags" {
			a.ELB.DeleteTargetGroup(t.Context(), &elb.DeleteTargetGroupInput{TargetGroupArn: &vanishing})
		}
		return awssim.Proceed
	})
	if got := a.check(own, other); got[0] != (finding{}) || got[1] != everyCheck("load balancers") {
		t.Errorf("findings = %+v, want none for the cluster and load balancers for its neighbor", got)
	}
}
