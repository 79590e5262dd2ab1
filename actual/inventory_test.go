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

// These tests of actual/inventory are here, because a baseline is made of the reads of actual.Observe.

const (
	neighbor    = "other.example.com"
	workerGroup = "nodes-us-east-1a." + cluster
)

// An account has the inventory of a simulated region, in which a neighbor has a VPC, a security group and a DNS record.
type account struct {
	*world
	inventory *inventory.Account
	// scope and neighborScope are what the baselines are recorded with.
	scope, neighborScope actual.Scope
	// zoneID is that of example.com, which both clusters use.
	zoneID, neighborVPC string
}

func newAccount(t *testing.T) *account {
	t.Helper()
	a := &account{world: simulator(t)}
	a.inventory = inventory.New("us-east-1", func(context.Context, string) (awsapi.Clients, error) { return a.Clients, nil })
	a.scope = actual.Scope{Cluster: cluster, Region: "us-east-1", Images: []string{image}, Zone: itsZone}
	a.neighborScope = actual.Scope{Cluster: neighbor, Region: "us-east-1", Zone: topology.HostedZone{Name: neighbor, Enclosing: true}}
	a.zoneID, a.neighborVPC = a.zone("example.com", ""), a.vpc("10.1.0.0/16", topology.BaseTags(neighbor, neighbor))
	a.securityGroup(a.neighborVPC, "nodes."+neighbor, topology.BaseTags(neighbor, "nodes."+neighbor))
	a.record(a.zoneID, address("api."+neighbor, "192.0.2.1"))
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

// A finding is the first part of a check that notices a change, with its reason. It is zero if none does.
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

// findID returns the id of the cluster's first resource of a kind.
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

// require takes the results of a call whose output is of no interest.
func (a *account) require(_ any, err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

// A driftCase is a change by hand, and what must find it. The cases of a test are made one after another in one account.
// Each changes one list only, because Compare names any one of several.
type driftCase struct {
	name   string
	want   finding
	inject func()
}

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
			a.t.Fatalf("%s: the neighbor has changed too: %+v", c.name, got[1])
		}
	}
}

func everyCheck(list string) finding { return finding{everyCheck: list} }

func hourly(reason string) finding { return finding{hourly: reason} }

func (a *account) addTag(kind topology.Kind) func() {
	return func() { a.tag(a.findID(kind), topology.Tags{"by": "hand"}) }
}

// The cases follow the table "When drift is found" in docs/how-to/run-many-clusters.md. sim/fleet has those of the state store and of health.
func TestInventoryFindsDriftAsDocumented(t *testing.T) {
	a, ctx := newAccount(t), t.Context()
	a.highlyAvailable()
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
			a.allow(a.findID(topology.KindSecurityGroup), fromCIDR(permission("tcp", 22, 22), "0.0.0.0/0"))
		}},
		{"a group", everyCheck("Auto Scaling groups"), func() {
			a.require(a.AutoScaling.UpdateAutoScalingGroup(ctx, &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: aws.String(workerGroup), MaxSize: aws.Int32(9)}))
		}},
		{"an instance", everyCheck("instances"), func() { a.tag(a.observe().Instances[0].ID, topology.Tags{"by": "hand"}) }},
		{"a launch template version", everyCheck("launch templates"), func() {
			a.launchTemplateVersion(a.findID(topology.KindLaunchTemplate), &ec2types.RequestLaunchTemplateData{ImageId: &a.ami, InstanceType: "m5.large"})
		}},
		{"a volume", everyCheck("volumes"), a.addTag(topology.KindVolume)},
		{"a key pair", everyCheck("key pairs"), func() {
			a.require(a.EC2.DeleteKeyPair(ctx, &ec2.DeleteKeyPairInput{KeyName: aws.String(a.findID(topology.KindKeyPair))}))
		}},
		{"the VPC", everyCheck("VPCs"), a.addTag(topology.KindVPC)},
		{"a subnet", everyCheck("subnets"), a.addTag(topology.KindSubnet)},
		{"a route", everyCheck("route tables"), func() {
			a.require(a.EC2.DeleteRoute(ctx, &ec2.DeleteRouteInput{RouteTableId: aws.String(a.findID(topology.KindRouteTable)), DestinationCidrBlock: aws.String("0.0.0.0/0")}))
		}},
		{"the internet gateway", everyCheck("internet gateways"), a.addTag(topology.KindInternetGateway)},
		{"a NAT gateway", everyCheck("NAT gateways"), a.addTag(topology.KindNATGateway)},
		{"an elastic IP", everyCheck("elastic IPs"), a.addTag(topology.KindElasticIP)},
		{"DHCP options", everyCheck("DHCP options"), a.addTag(topology.KindDHCPOptions)},
		{"the load balancer", everyCheck("load balancers"), func() {
			a.require(a.ELB.SetSecurityGroups(ctx, &elb.SetSecurityGroupsInput{LoadBalancerArn: &balancer, SecurityGroups: []string{a.securityGroup(vpc, "by-hand", nil)}}))
		}},
		{"a health check", everyCheck("load balancers"), func() {
			a.require(a.ELB.ModifyTargetGroup(ctx, &elb.ModifyTargetGroupInput{TargetGroupArn: &targets, HealthCheckIntervalSeconds: aws.Int32(25)}))
		}},
		{"another target group", everyCheck("load balancers"), func() { a.targetGroup(vpc, "another", base("another")) }},
		{"the target group of a Service", finding{}, func() {
			a.targetGroup(vpc, "k8s-shop", base("shop").With(topology.Tags{"kubernetes.io/service-name": "default/shop"}))
		}},
		{"a trust policy", everyCheck("IAM roles"), func() {
			a.require(a.IAM.UpdateAssumeRolePolicy(ctx, &iam.UpdateAssumeRolePolicyInput{RoleName: role, PolicyDocument: aws.String(strings.Replace(trustEC2, "ec2.", "lambda.", 1))}))
		}},
		{"an inline policy", everyCheck("IAM roles"), func() {
			const all = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]}`
			a.require(a.IAM.PutRolePolicy(ctx, &iam.PutRolePolicyInput{RoleName: role, PolicyName: role, PolicyDocument: aws.String(all)}))
		}},
		{"an attached policy", everyCheck("IAM roles"), func() {
			a.require(a.IAM.AttachRolePolicy(ctx, &iam.AttachRolePolicyInput{RoleName: role, PolicyArn: aws.String("arn:aws:iam::aws:policy/AmazonSSMManagedInstanceCore")}))
		}},
		{"an event rule", everyCheck("event rules"), func() { a.require(a.EventBridge.DisableRule(ctx, &eventbridge.DisableRuleInput{Name: rule})) }},

		{"a listener", hourly("DescribeListeners"), func() {
			in := &elb.CreateListenerInput{LoadBalancerArn: &balancer, Port: aws.Int32(8443), Protocol: elbtypes.ProtocolEnumTcp}
			in.DefaultActions = []elbtypes.Action{{Type: elbtypes.ActionTypeEnumForward, TargetGroupArn: &targets}}
			a.require(a.ELB.CreateListener(ctx, in))
		}},
		{"an attribute of the load balancer", hourly("DescribeLoadBalancerAttributes"), func() {
			changed := []elbtypes.LoadBalancerAttribute{{Key: aws.String("load_balancing.cross_zone.enabled"), Value: aws.String("true")}}
			a.require(a.ELB.ModifyLoadBalancerAttributes(ctx, &elb.ModifyLoadBalancerAttributesInput{LoadBalancerArn: &balancer, Attributes: changed}))
		}},
		{"an attribute of a target group", hourly("DescribeTargetGroupAttributes"), func() {
			changed := []elbtypes.TargetGroupAttribute{{Key: aws.String("deregistration_delay.timeout_seconds"), Value: aws.String("5")}}
			a.require(a.ELB.ModifyTargetGroupAttributes(ctx, &elb.ModifyTargetGroupAttributesInput{TargetGroupArn: &targets, Attributes: changed}))
		}},
		{"a tag of the load balancer", hourly("tags of load balancers"), func() {
			a.require(a.ELB.AddTags(ctx, &elb.AddTagsInput{ResourceArns: []string{balancer}, Tags: elbTags(topology.Tags{"by": "hand"})}))
		}},
		{"a DNS attribute", hourly("DescribeVpcAttribute"), func() {
			a.require(a.EC2.ModifyVpcAttribute(ctx, &ec2.ModifyVpcAttributeInput{VpcId: &vpc, EnableDnsHostnames: &ec2types.AttributeBooleanValue{Value: aws.Bool(false)}}))
		}},
		{"an egress-only gateway", hourly("DescribeEgressOnlyInternetGateways"), func() {
			tags := tagged(ec2types.ResourceTypeEgressOnlyInternetGateway, base(cluster))
			a.require(a.EC2.CreateEgressOnlyInternetGateway(ctx, &ec2.CreateEgressOnlyInternetGatewayInput{VpcId: &vpc, TagSpecifications: tags}))
		}},
		{"an instance profile", hourly("GetInstanceProfile"), func() {
			a.require(a.IAM.TagInstanceProfile(ctx, &iam.TagInstanceProfileInput{InstanceProfileName: role, Tags: iamTags(topology.Tags{"by": "hand"})}))
		}},
		{"the queue", hourly("GetQueueAttributes"), func() {
			url := must[*sqs.GetQueueUrlOutput](a.world)(a.SQS.GetQueueUrl(ctx, &sqs.GetQueueUrlInput{QueueName: aws.String(queueName)})).QueueUrl
			a.require(a.SQS.SetQueueAttributes(ctx, &sqs.SetQueueAttributesInput{QueueUrl: url, Attributes: map[string]string{"MessageRetentionPeriod": "60"}}))
		}},
		{"a tag of an event rule", hourly("ListTagsForResource"), func() {
			arn := aws.String("arn:aws:events:us-east-1:123456789012:rule/" + *rule)
			a.require(a.EventBridge.TagResource(ctx, &eventbridge.TagResourceInput{ResourceARN: arn, Tags: []ebtypes.Tag{{Key: aws.String("by"), Value: aws.String("hand")}}}))
		}},
		{"the target of an event rule", hourly("ListRuleNamesByTarget"), func() {
			a.require(a.EventBridge.RemoveTargets(ctx, &eventbridge.RemoveTargetsInput{Rule: rule, Ids: []string{"1"}}))
		}},
		{"a lifecycle hook", hourly("DescribeLifecycleHooks"), func() { a.hook(workerGroup, "by-hand") }},
		{"a scaling policy", hourly("DescribePolicies"), func() { a.policy(workerGroup, topology.CPUPolicyName, 60) }},
		{"a scheduled action", hourly("DescribeScheduledActions"), func() { a.action(workerGroup, "quorate-0_6_*_*_1-5", "0 6 * * 1-5", 0, 4) }},
		{"an alarm", hourly("DescribeAlarms"), func() {
			a.alarm(alarm, topology.NamespaceAutoScaling, "GroupInServiceInstances", topology.Tags{"AutoScalingGroupName": workerGroup}, base(alarm))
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
	inZone(itsZone, "api."+cluster, outside)(&a.scope)
	change := func(action dnstypes.ChangeAction, r dnstypes.ResourceRecordSet) func() {
		return func() {
			batch := &dnstypes.ChangeBatch{Changes: []dnstypes.Change{{Action: action, ResourceRecordSet: &r}}}
			a.require(a.Route53.ChangeResourceRecordSets(t.Context(), &route53.ChangeResourceRecordSetsInput{HostedZoneId: &a.zoneID, ChangeBatch: batch}))
		}
	}
	text := address("api."+cluster, `"owner=external-dns"`)
	text.Type = dnstypes.RRTypeTxt
	a.checkDrift([]driftCase{
		{"a new record", hourly("DNS records"), change(dnstypes.ChangeActionCreate, address("api."+cluster, "192.0.2.2"))},
		{"another address", hourly("DNS records"), change(dnstypes.ChangeActionUpsert, address("api."+cluster, "192.0.2.3"))},
		{"a name outside the cluster's", hourly("DNS records"), change(dnstypes.ChangeActionCreate, address(outside, "192.0.2.3"))},
		{"the record of an application", finding{}, change(dnstypes.ChangeActionCreate, address("app."+cluster, "192.0.2.4"))},
		{"a record of another type", finding{}, change(dnstypes.ChangeActionCreate, text)},
		{"a deleted record", hourly("DNS records"), change(dnstypes.ChangeActionDelete, address("api."+cluster, "192.0.2.3"))},
		{"an unrelated zone", finding{}, func() { a.zone("shop.example.com", "") }},
		{"a zone that fits better", hourly("hosted zones"), func() { a.zone(cluster, "") }},
	})
}

// The cluster's own read is then in several pages, each of which shows only some of the zones that it may be in.
func TestInventoryFindsAZoneBehindAFullPage(t *testing.T) {
	a := newAccount(t)
	for i := range 120 {
		a.zone(fmt.Sprintf("a%03d.com", i), "")
		a.zone(fmt.Sprintf("a%03d.example.com", i), "")
	}
	a.checkDrift([]driftCase{
		{"a zone that fits better", hourly("hosted zones"), func() { a.zone(cluster, "") }},
		{"a second zone of that name", hourly("hosted zones"), func() { a.zone(cluster, "") }},
	})
}

func TestInventoryFindsDriftInASharedNetwork(t *testing.T) {
	a := newAccount(t)
	vpc := a.vpc("10.2.0.0/16", nil)
	gateway, subnet, group := a.internetGateway(vpc, nil), a.subnet(vpc, zones[0], "10.2.0.0/24", nil), a.securityGroup(vpc, "shared", nil)
	ip, spare := a.elasticIP(nil), a.subnet(vpc, zones[1], "10.2.1.0/24", nil)
	nat := a.natGateway(subnet, a.elasticIP(nil), nil)
	a.scope.Shared = []topology.Ref{
		{Kind: topology.KindVPC, Name: vpc}, {Kind: topology.KindInternetGateway, Name: vpc}, {Kind: topology.KindSubnet, Name: subnet}, {Kind: topology.KindSubnet, Name: spare},
		{Kind: topology.KindSecurityGroup, Name: group}, {Kind: topology.KindNATGateway, Name: nat}, {Kind: topology.KindElasticIP, Name: ip},
	}
	addTag := func(id string) func() { return func() { a.tag(id, topology.Tags{"by": "hand"}) } }
	a.checkDrift([]driftCase{
		{"the VPC", everyCheck("VPCs"), addTag(vpc)},
		{"the internet gateway", everyCheck("internet gateways"), addTag(gateway)},
		{"a subnet", everyCheck("subnets"), addTag(subnet)},
		{"a security group", everyCheck("security groups"), addTag(group)},
		{"the NAT gateway", everyCheck("NAT gateways"), addTag(nat)},
		{"a deleted NAT gateway", everyCheck("NAT gateways"), func() { a.require(a.EC2.DeleteNatGateway(t.Context(), &ec2.DeleteNatGatewayInput{NatGatewayId: &nat})) }},
		{"a released elastic IP", everyCheck("elastic IPs"), func() { a.require(a.EC2.ReleaseAddress(t.Context(), &ec2.ReleaseAddressInput{AllocationId: &ip})) }},
		{"a deleted subnet", everyCheck("subnets"), func() { a.require(a.EC2.DeleteSubnet(t.Context(), &ec2.DeleteSubnetInput{SubnetId: &spare})) }},
		{"the subnet of others", finding{}, func() { a.subnet(vpc, zones[2], "10.2.2.0/24", nil) }},
		{"an address that others take", finding{}, func() { a.natGateway(subnet, a.elasticIP(nil), nil) }},
	})
}

func TestInventoryFindsDriftInAClassicLoadBalancer(t *testing.T) {
	a := newAccount(t)
	subnet, group := classicSite(a.world)
	wantingClassic(&a.scope)
	a.classicELB(apiELB, subnet, group, base("api."+cluster))
	a.checkDrift([]driftCase{
		{"a listener", hourly("DescribeLoadBalancers"), func() {
			a.require(a.ClassicELB.DeleteLoadBalancerListeners(t.Context(), &classicelb.DeleteLoadBalancerListenersInput{LoadBalancerName: &apiELB, LoadBalancerPorts: []int32{443}}))
		}},
		{"an attribute", hourly("DescribeLoadBalancerAttributes"), func() {
			changed := &classictypes.LoadBalancerAttributes{ConnectionSettings: &classictypes.ConnectionSettings{IdleTimeout: aws.Int32(60)}}
			a.require(a.ClassicELB.ModifyLoadBalancerAttributes(t.Context(), &classicelb.ModifyLoadBalancerAttributesInput{LoadBalancerName: &apiELB, LoadBalancerAttributes: changed}))
		}},
		{"a tag", hourly("DescribeTags"), func() {
			a.require(a.ClassicELB.AddTags(t.Context(), &classicelb.AddTagsInput{LoadBalancerNames: []string{apiELB}, Tags: []classictypes.Tag{{Key: aws.String("by")}}}))
		}},
		{"that of others", finding{}, func() { a.classicELB("shop", subnet, group, nil) }},
	})
}

func TestInventoryFindsDriftInAnOIDCProvider(t *testing.T) {
	// The list of providers has no tags, so it shows a deletion only if the issuer has the cluster's name.
	for path, deleted := range map[string]finding{cluster: everyCheck("OIDC providers"), "prod": hourly("GetOpenIDConnectProvider")} {
		t.Run(path, func(t *testing.T) {
			a, issuer := newAccount(t), "https://issuer.example.com/"+path
			arn := a.oidcProvider(issuer, base(cluster))
			a.scope.NamedInManifest = []topology.Ref{topology.OIDCProviderRef(issuer)}
			a.checkDrift([]driftCase{
				{"an audience", hourly("GetOpenIDConnectProvider"), func() {
					a.require(a.IAM.AddClientIDToOpenIDConnectProvider(t.Context(), &iam.AddClientIDToOpenIDConnectProviderInput{OpenIDConnectProviderArn: &arn, ClientID: aws.String("by-hand")}))
				}},
				{"the role of a service account", everyCheck("IAM roles"), func() { a.accountRole("a.b.sa."+cluster, arn, base("a.b.sa."+cluster)) }},
				{"the provider of others", finding{}, func() { a.oidcProvider("https://ci.example.com", nil) }},
				{"a deleted provider", deleted, func() {
					a.require(a.IAM.DeleteOpenIDConnectProvider(t.Context(), &iam.DeleteOpenIDConnectProviderInput{OpenIDConnectProviderArn: &arn}))
				}},
			})
		})
	}
}

func TestADeniedListHidesNoDrift(t *testing.T) {
	a := newAccount(t)
	a.queue(queueName, base(queueName)) // only a cluster with a queue lists event rules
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
	a.tag(a.neighborVPC, topology.Tags{"by": "hand"})
	compare("event rules", "VPCs")
}

func TestADeniedReadIsAChangeOfItsClusterOnly(t *testing.T) {
	a := newAccount(t)
	a.queue(queueName, base(queueName))
	own, other := a.recordBaseline(a.scope), a.recordBaseline(a.neighborScope)
	a.region.SetIntercept(awssim.OnOperation("sqs", "ListQueueTags", awssim.Deny))
	if got := a.check(own, other); got[0] != hourly("ListQueueTags") || got[1] != (finding{}) {
		t.Errorf("got %+v", got)
	}
}

func TestADeletedZoneIsAChangeOfItsClusterOnly(t *testing.T) {
	a := newAccount(t)
	zone := a.zone(cluster, "")
	a.scope.Zone = topology.HostedZone{Name: zone}
	own, other := a.recordBaseline(a.scope), a.recordBaseline(a.neighborScope)
	a.require(a.Route53.DeleteHostedZone(t.Context(), &route53.DeleteHostedZoneInput{Id: &zone}))
	compare := func(wantOther string) {
		t.Helper()
		changed, err := a.inventory.CompareRotating(t.Context(), []*inventory.Baseline{own, other})
		if err == nil || changed[own] != "DNS records" || changed[other] != wantOther {
			t.Errorf("got %q and %q; error: %v", changed[own], changed[other], err)
		}
	}
	compare("")
	a.record(a.zoneID, address("api.internal."+neighbor, "192.0.2.2"))
	compare("DNS records")
}

// ELB fails a request for the tags of several target groups if one of them is gone.
func TestATargetGroupThatVanishesWhileListedHidesNoOther(t *testing.T) {
	a := newAccount(t)
	own, other := a.recordBaseline(a.scope), a.recordBaseline(a.neighborScope)
	a.targetGroup(a.neighborVPC, "new", topology.BaseTags(neighbor, "new"))
	vanishing := a.targetGroup(a.neighborVPC, "vanishing", nil)
	a.region.SetIntercept(func(c awssim.Call) awssim.Fate {
		if c.Operation == "DescribeTags" {
			a.ELB.DeleteTargetGroup(t.Context(), &elb.DeleteTargetGroupInput{TargetGroupArn: &vanishing})
		}
		return awssim.Proceed
	})
	if got := a.check(own, other); got[0] != (finding{}) || got[1] != everyCheck("load balancers") {
		t.Errorf("got %+v", got)
	}
}
