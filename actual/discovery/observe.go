package discovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/groupstatus"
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
		facts.Marks[ref] = groupstatus.ParseMarks(tags)
	}

	facts.NewerTag = o.findNewerTag(marks)
	if facts.NewerTag.IsSet() && !o.scope.HealthOnly {
		return actual.State{}, condition.Fail(facts.NewerTag)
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
		DefaultRoutes:        o.collectDefaultRoutes(),
		API:                  o.apiEndpoint(),
		Marks:                map[topology.Ref]groupstatus.Marks{},
		Desired:              o.desiredCapacities(),
		UsesBalancerHealth:   o.collectBalancerHealth(),
		LaunchedVersions:     o.collectLaunchedVersions(),
		ScheduledActions:     o.collectScheduledActions(),
		Unreadable:           o.unreadableKinds(),
		FailedCreations:      o.failedCreations,
		RetiredVolumes:       o.retired,
		AttachedTo:           o.volumeAttachments(),
		AMIs:                 o.collectAMIs(),
		TemplateAMIs:         o.templateAMIs(),
		TemplateVersions:     o.describeTemplateVersions(),
		InstanceTypes:        o.instanceTypes,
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
