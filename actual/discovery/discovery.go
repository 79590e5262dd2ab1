package discovery

import (
	"fmt"
	"slices"
	"sync"

	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/instancetype"
	"github.com/quorate/quorate/internal/topology"
)

// A discovery is the working state while [Observe] reads one cluster from AWS, in up to three rounds of concurrent calls. The
// calls for each kind of resource store their raw responses here, and may read those of earlier rounds. After the last round, the
// responses are converted, one kind at a time, to the topology: the graph of the cluster's resources.
type discovery struct {
	clients awsapi.Clients
	scope   Scope
	shared  map[topology.Kind][]string // IDs of the existing resources that the manifest names, by kind

	// Raw responses from AWS.
	images             imageResponses
	instanceTypes      map[string]instancetype.Type
	dhcpOptions        []ec2types.DhcpOptions
	vpcs               vpcResponses
	gateways           []ec2types.InternetGateway
	egressOnly         egressOnlyGatewayResponses
	subnets            []ec2types.Subnet
	elasticIPs         []ec2types.Address
	natGateways        []ec2types.NatGateway
	failedCreations    []string
	routeTables        []ec2types.RouteTable
	securityGroups     []ec2types.SecurityGroup
	rules              []ec2types.SecurityGroupRule
	oidcProviders      oidcProviderResponses
	roles              iamRoleResponses
	orphanedRoles      orphanedRoleResponses
	profiles           []iamtypes.InstanceProfile
	keyPairs           []ec2types.KeyPairInfo
	volumes            []ec2types.Volume
	queues             queueResponses
	eventRules         eventRuleResponses
	targetGroups       targetGroupResponses
	loadBalancers      loadBalancerResponses
	listeners          []elbtypes.Listener
	classicELBs        []classicResponse
	zone               hostedZoneResponses
	records            []dnstypes.ResourceRecordSet
	launchTemplates    launchTemplateResponses
	groups             autoScalingGroupResponses
	hooks              []asgtypes.LifecycleHook
	scalingPolicies    []asgtypes.ScalingPolicy
	scheduledActions   []asgtypes.ScheduledUpdateGroupAction
	alarms             alarmResponses
	ec2Instances       []ec2types.Instance
	instanceRoutes     instanceRouteResponses
	leftoverCandidates leftoverResponses
	apiAddresses       []string
	denied             sync.Map // keyed by the kinds that AWS denied access to

	// Results of the conversions.
	refs               map[string]topology.Ref // by AWS id or ARN
	resources          map[topology.Ref]topology.Resource
	applied            map[topology.Ref]string // tag values that mark the cluster as fully applied once
	bindings           topology.Bindings
	instances          []topology.Instance
	leftovers          []actual.Leftover
	retired            []topology.RetiredVolume
	unmetPrerequisites []actual.UnmetPrerequisite
	problems           []error
}

func newDiscovery(clients awsapi.Clients, scope Scope) (*discovery, error) {
	if scope.Balancers == nil {
		scope.Balancers = NewBalancers()
	}

	o := &discovery{
		clients:   clients,
		scope:     scope,
		shared:    map[topology.Kind][]string{},
		refs:      map[string]topology.Ref{},
		bindings:  topology.Bindings{},
		resources: map[topology.Ref]topology.Resource{},
		applied:   map[topology.Ref]string{},
	}

	for _, ref := range scope.Shared {
		if !kindObservers[ref.Kind].canBeShared {
			return nil, fmt.Errorf("observe %s: a resource of this kind cannot be referenced by ID", ref)
		}
		o.shared[ref.Kind] = append(o.shared[ref.Kind], ref.Name)
	}
	return o, nil
}

// addResource adds a resource with its AWS ID to the topology. A second resource with the same name fails the observation.
func (o *discovery) addResource(id string, resource topology.Resource) {
	ref := resource.Ref()
	if existingID, taken := o.bindings[ref]; taken {
		o.problems = append(o.problems, fmt.Errorf("observe %s: both %s and %s have this name and the cluster's tags; "+
			"remove the one that is not in use, or its %s tag", ref, existingID, id, topology.TagCluster))
		return
	}

	o.bindings[ref] = id
	o.refs[id] = ref
	o.resources[ref] = resource
}

// refByID returns the reference for an AWS ID or ARN. If no observed resource has the ID, the reference just holds the raw ID. It
// is zero for a nil or empty ID.
func (o *discovery) refByID(id *string) topology.Ref {
	if id == nil || *id == "" {
		return topology.Ref{}
	}
	if ref, ok := o.refs[*id]; ok {
		return ref
	}
	return topology.Given(*id)
}

// refByName is like [discovery.refByID] for the kinds that AWS identifies by name.
func (o *discovery) refByName(kind topology.Kind, name string) topology.Ref {
	if ref := optionalRef(kind, name); name == "" || o.resources[ref] != nil {
		return ref
	}
	return topology.Given(name)
}

// wantedNames returns the names of the desired resources of a kind that is read by name, such as IAM roles.
func (o *discovery) wantedNames(kind topology.Kind) []string {
	var names []string
	for _, ref := range o.scope.NamedInManifest {
		if ref.Kind == kind {
			names = append(names, ref.Name)
		}
	}
	return names
}

// isShared reports whether the manifest names the existing resource with that ID.
func (o *discovery) isShared(kind topology.Kind, id string) bool {
	return slices.Contains(o.shared[kind], id)
}

// addParseError records a failure to parse part of a response. Any such error fails the observation, once all are known.
func (o *discovery) addParseError(what string, err error) {
	o.problems = append(o.problems, fmt.Errorf("parse %s: %w", what, err))
}

// refsByID converts AWS IDs to sorted references.
func (o *discovery) refsByID(ids []string) []topology.Ref {
	var refs []topology.Ref
	for _, id := range ids {
		refs = append(refs, o.refByID(&id))
	}
	return topology.SortRefs(refs)
}
