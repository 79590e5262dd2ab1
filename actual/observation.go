package actual

import (
	"fmt"
	"slices"
	"sync"

	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/quorate/quorate/desired/instancetype"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// observation is in progress. The calls of a kind write that kind's raw
// answers and may read those of earlier rounds; the conversions run one after another
// when all calls are done, and fill the rest.
type observation struct {
	clients awsapi.Clients
	scope   Scope
	shared  map[topology.Kind][]string // ids by kind

	images          imageAnswers
	instanceTypes   map[string]instancetype.Type
	dhcpOptions     []ec2types.DhcpOptions
	vpcs            vpcAnswers
	gateways        []ec2types.InternetGateway
	egressOnly      egressOnlyGatewayAnswers
	subnets         []ec2types.Subnet
	elasticIPs      []ec2types.Address
	natGateways     []ec2types.NatGateway
	routeTables     []ec2types.RouteTable
	securityGroups  []ec2types.SecurityGroup
	rules           []ec2types.SecurityGroupRule
	oidcProviders   oidcProviderAnswers
	roles           iamRoleAnswers
	strayRoles      strayRoleAnswers
	profiles        []iamtypes.InstanceProfile
	keyPairs        []ec2types.KeyPairInfo
	volumes         []ec2types.Volume
	queues          queueAnswers
	eventRules      eventRuleAnswers
	targetGroups    targetGroupAnswers
	loadBalancers   loadBalancerAnswers
	listeners       []elbtypes.Listener
	classics        []classicAnswer
	zone            hostedZoneAnswers
	records         []dnstypes.ResourceRecordSet
	launchTemplates launchTemplateAnswers
	groups          autoScalingGroupAnswers
	hooks           []asgtypes.LifecycleHook
	policies        []asgtypes.ScalingPolicy
	schedule        []asgtypes.ScheduledUpdateGroupAction
	alarms          alarmAnswers
	described       []ec2types.Instance
	remains         remainsAnswers
	apiAddresses    []string
	denied          sync.Map // has the kinds that AWS did not let us read

	refs      map[string]topology.Ref // by AWS id or ARN
	resources map[topology.Ref]topology.Resource
	applied   map[topology.Ref]string // values of topology.TagApplied
	bindings  topology.Bindings
	instances []topology.Instance
	leftovers []Leftover
	retired   []topology.RetiredVolume
	lacking   []Lack
	problems  []error
}

func newObservation(c awsapi.Clients, s Scope) (*observation, error) {
	o := &observation{
		clients:   c,
		scope:     s,
		shared:    map[topology.Kind][]string{},
		refs:      map[string]topology.Ref{},
		bindings:  topology.Bindings{},
		resources: map[topology.Ref]topology.Resource{},
		applied:   map[topology.Ref]string{},
	}
	for _, ref := range s.Shared {
		if !rows[ref.Kind].canBeShared {
			return nil, fmt.Errorf("observe %s: a resource of this kind cannot be given by id", ref)
		}
		o.shared[ref.Kind] = append(o.shared[ref.Kind], ref.Name)
	}
	return o, nil
}

// add takes a resource into the topology. A second one of the same name is a problem.
func (o *observation) add(id string, r topology.Resource) {
	ref := r.Ref()
	if first, taken := o.bindings[ref]; taken {
		o.problems = append(o.problems, fmt.Errorf("observe %s: both %s and %s have this name and the cluster's tags; "+
			"remove the one that is not in use, or its %s tag", ref, first, id, topology.TagCluster))
		return
	}
	o.bindings[ref] = id
	o.refs[id] = ref
	o.resources[ref] = r
}

// ref resolves an AWS id or ARN that another resource mentions; what is not in the
// topology is given. No id is the zero reference.
func (o *observation) ref(id *string) topology.Ref {
	if id == nil || *id == "" {
		return topology.Ref{}
	}
	if ref, ok := o.refs[*id]; ok {
		return ref
	}
	return topology.Given(*id)
}

// named is [observation.ref] for the kinds that AWS knows by name alone.
func (o *observation) named(kind topology.Kind, name string) topology.Ref {
	if ref := refByName(kind, name); name == "" || o.resources[ref] != nil {
		return ref
	}
	return topology.Given(name)
}

// wanted are the names in the scope of one kind.
func (o *observation) wanted(kind topology.Kind) []string {
	var names []string
	for _, ref := range o.scope.Named {
		if ref.Kind == kind {
			names = append(names, ref.Name)
		}
	}
	return names
}

func (o *observation) isShared(kind topology.Kind, id string) bool {
	return slices.Contains(o.shared[kind], id)
}

// unreadable notes that a part of an answer makes no sense, if err says so. The observation then has no result.
func (o *observation) unreadable(what string, err error) {
	if err != nil {
		o.problems = append(o.problems, fmt.Errorf("observe %s: %w", what, err))
	}
}
