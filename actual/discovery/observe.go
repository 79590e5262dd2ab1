package discovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/instancetype"
	"github.com/quorate/quorate/internal/topology"
)

// Scope selects the cluster to observe, and what to read about it.
type Scope struct {
	// Cluster is the cluster's DNS name.
	Cluster string
	// Region is the AWS region that the clients talk to.
	Region string

	// Shared are the existing resources that the manifest refers to by ID. Each Name is the AWS ID: the name for key pairs and
	// instance profiles, the ARN for target groups, and the VPC ID for an internet gateway.
	Shared []topology.Ref
	// Owned are the desired resources that the cluster creates. Each keeps its name, even if Shared also has its ID.
	Owned []topology.Ref
	// NamedInManifest are the desired resources that are only read, or only recognized as the cluster's, if the manifest names
	// them: IAM roles, instance profiles, OIDC providers, Classic load balancers, additional VPC CIDR blocks and egress-only
	// internet gateways.
	NamedInManifest []topology.Ref

	// Images are the names or AMI ids that the manifest uses for instance images.
	Images []string
	// ImageByTemplate maps each launch template to the entry of Images that it uses.
	ImageByTemplate map[topology.Ref]string
	// InstanceTypes are the names of the instance types to describe.
	InstanceTypes []string

	// LiteralIPv6Subnets are the subnets for which the manifest has a literal IPv6 CIDR, rather than the "/64#K" notation.
	LiteralIPv6Subnets []topology.Ref
	// NATGateways are the desired ones. The routes to a gateway that differs are read, because its replacement would break them.
	NATGateways []topology.NATGateway
	// Zone selects the hosted zone for the cluster's DNS records. It is zero if the cluster has none.
	Zone topology.HostedZone
	// Records are the desired DNS records.
	Records []topology.Ref

	// APIAddresses also reads the addresses of the API load balancer, which instances of clusters without DNS need at boot.
	APIAddresses bool
	// DeletesCluster is set if the cluster is being deleted. The observation then includes what blocks the deletion and what will
	// remain after it; see leftovers.go.
	DeletesCluster bool

	// Lifecycles are the cluster's kops lifecycle overrides. They determine which IAM roles and instance profiles are managed
	// externally, and whether they must be readable.
	Lifecycles topology.LifecycleOverrides

	// Balancers is shared by the clusters of an account and region. It may be nil.
	Balancers *Balancers
	// HealthOnly observes only what health checks and repairs need: instances, their groups, launch templates and default routes,
	// etcd volumes and load balancers. It needs no other field but Cluster and Region.
	HealthOnly bool
	// IgnoresDamagedTags lets the observation succeed without the tags that cannot be parsed. It is for finding what is safe whatever
	// they held.
	IgnoresDamagedTags bool
	// Cache stores the content of launch template versions, which is immutable. It may be zero.
	Cache durable.EncryptedCache
}

// Observe reads the cluster's state from AWS. It sends its calls in up to three concurrent rounds. The errors of all calls in a
// round are joined, so that a user sees all missing permissions at once. They wrap the SDK's errors.
func Observe(ctx context.Context, clients awsapi.Clients, scope Scope) (actual.State, error) {
	o, err := newDiscovery(clients, scope)
	if err != nil {
		return actual.State{}, err
	}

	for round := range maxRounds {
		if err := o.runRound(ctx, round); err != nil {
			return actual.State{}, err
		}
	}

	state, err := o.buildState()
	if err != nil {
		return actual.State{}, err
	}
	if state.Facts.Users, err = o.findUsers(ctx); err != nil {
		return actual.State{}, err
	}
	return state, nil
}

// runRound runs the calls of all kinds for one round concurrently.
func (o *discovery) runRound(ctx context.Context, round int) error {
	var calls []func() error
	for _, observer := range o.selectObservers() {
		if round < len(observer.calls) && observer.calls[round] != nil {
			calls = append(calls, func() error { return observer.calls[round](ctx, o) })
		}
	}

	err := awsapi.RunConcurrently(calls...)

	// Once the context is done, every call fails for that reason. It is reported only once.
	if ctx.Err() != nil {
		return fmt.Errorf("observe %s: %w", o.scope.Cluster, ctx.Err())
	}
	return err
}

// buildState converts the responses to a State, in dependency order.
func (o *discovery) buildState() (actual.State, error) {
	for _, observer := range o.selectObservers() {
		observer.convert(o)
	}
	if len(o.problems) > 0 {
		return actual.State{}, errors.Join(o.problems...)
	}

	observed, err := topology.New(slices.Collect(maps.Values(o.resources))...)
	if err != nil {
		return actual.State{}, fmt.Errorf("the resources in AWS are inconsistent: %w", err)
	}

	facts := o.collectFacts()
	marks := o.collectMarks()
	for ref, tags := range marks {
		facts.Marks[ref] = groupstatus.ParseMarks(format.MigrateTags(tags))
	}

	// A plan would take the work that such a tag records for drift, and undo it. Health and repairs need no plan.
	tags := o.listTags(marks)
	facts.NewerTag = findNewerTag(tags)
	facts.DamagedTag = findDamagedTag(tags)
	isIgnored := o.scope.HealthOnly || (o.scope.IgnoresDamagedTags && !facts.NewerTag.IsSet())
	if reason := condition.First(facts.NewerTag, facts.DamagedTag); reason.IsSet() && !isIgnored {
		return actual.State{}, condition.Fail(reason)
	}

	return actual.State{
		Topology:           observed,
		Bindings:           o.bindings,
		Instances:          o.instances,
		Leftovers:          o.leftovers,
		UnmetPrerequisites: o.unmetPrerequisites,
		Facts:              facts,
	}, nil
}

// collectFacts extracts the Facts from the responses. It must run after the conversions, which assign the references.
func (o *discovery) collectFacts() actual.Facts {
	facts := actual.Facts{
		Architectures:        map[string]string{},
		RootSizes:            map[string]int{},
		FreeAddresses:        map[topology.Ref]int{},
		NetworkLoadBalancers: len(o.loadBalancers.found),
		ServiceTargetGroups:  o.collectServiceTargetGroups(),
		TargetGroups:         o.collectTargetGroups(),
		DefaultRoutes:        o.collectDefaultRoutes(),
		API:                  o.apiEndpoint(),
		Marks:                map[topology.Ref]groupstatus.Marks{},
		Desired:              map[topology.Ref]int{},
		UsesBalancerHealth:   map[topology.Ref]bool{},
		LaunchedVersions:     map[topology.Ref]string{},
		ScheduledActions:     o.collectScheduledActions(),
		Unreadable:           o.unreadableKinds(),
		FailedCreations:      o.failedCreations,
		RetiredVolumes:       o.retired,
		SpareVolumes:         o.listSpareVolumes(),
		AttachedTo:           o.volumeAttachments(),
		AMIs:                 o.collectAMIs(),
		TemplateAMIs:         o.templateAMIs(),
		TemplateVersions:     o.describeTemplateVersions(),
		InstanceTypes:        o.instanceTypes,
	}

	for _, group := range o.groups.found {
		ref := groupRef(group.AutoScalingGroupName)
		facts.Desired[ref] = int(aws.ToInt32(group.DesiredCapacity))
		facts.LaunchedVersions[ref] = o.launchedVersion(group).number
		if strings.Contains(aws.ToString(group.HealthCheckType), "ELB") {
			facts.UsesBalancerHealth[ref] = true
		}
	}

	for name, image := range o.images.allByName() {
		facts.Architectures[name] = string(image.Architecture)
		facts.RootSizes[name] = rootSize(image)
	}
	for _, subnet := range o.subnets {
		if ref, inTopology := o.refs[aws.ToString(subnet.SubnetId)]; inTopology && subnet.CidrBlock != nil {
			facts.FreeAddresses[ref] = int(aws.ToInt32(subnet.AvailableIpAddressCount))
		}
	}
	return facts
}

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
