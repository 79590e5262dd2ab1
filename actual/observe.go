package actual

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired/instancetype"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/topology"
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
	// HealthOnly observes only what health checks and repairs need: instances, their groups and launch templates, etcd
	// volumes and load balancers. It needs no other field but Cluster and Region.
	HealthOnly bool
	// Cache stores the content of launch template versions, which is immutable. It may be zero.
	Cache durable.EncryptedCache
}

// State is the observed state of a cluster in AWS. Its Topology is the graph of the resources that the cluster owns or uses.
type State struct {
	Topology topology.Topology
	// Bindings has the AWS IDs of the topology's resources, and also the AMI IDs, root device names, latest launch template
	// versions and hosted zone ID.
	Bindings topology.Bindings
	// Instances is sorted by instance id. Terminated instances are left out.
	Instances []topology.Instance
	// Leftovers are associated with the cluster, but are not part of the topology.
	Leftovers []Leftover
	// UnmetPrerequisites lists the problems that an operator must fix before the manifest can be applied.
	UnmetPrerequisites []UnmetPrerequisite
	// Facts has the remaining data from AWS's responses.
	Facts Facts
}

// Facts is the observed data that is not part of the topology. It is mainly used to check whether AWS can provide the desired
// resources.
type Facts struct {
	// Architectures has the CPU architecture of each image, by its name in the manifest. Images that do not exist have no
	// entry.
	Architectures map[string]string
	// RootSizes has the minimum root volume size of each image in GiB, with the same keys as Architectures.
	RootSizes map[string]int
	// AMIs has an entry for every AMI ID that [Scope.Images] or a launch template refers to.
	AMIs map[string]AMI
	// TemplateAMIs lists, for each launch template, the AMIs of its newest version and of those that groups and instances use.
	TemplateAMIs map[topology.Ref][]string
	// TemplateVersions describes the same versions, and those that the marks of a rollout name, by launch template and number.
	TemplateVersions map[topology.Ref]map[string]TemplateContent
	// InstanceTypes describes the entries of [Scope.InstanceTypes] that the region offers.
	InstanceTypes map[string]instancetype.Type

	// FreeAddresses counts the unused IPv4 addresses of each subnet found.
	FreeAddresses map[topology.Ref]int
	// NetworkLoadBalancers counts the network load balancers in the region.
	NetworkLoadBalancers int
	// API is the address of the API load balancer.
	API APIEndpoint

	// Marks has the tags in which Quorate records the progress of applies, rollouts and repairs, by Auto Scaling group or
	// security group.
	Marks map[topology.Ref]topology.Tags
	// NewerTag is set if a newer release wrote one of the cluster's tags, so that nothing may be changed. Without
	// [Scope.HealthOnly], that is an error instead.
	NewerTag condition.Condition

	// Desired is the desired capacity of each Auto Scaling group.
	Desired map[topology.Ref]int
	// ScheduledActions has the scheduled actions of each Auto Scaling group.
	ScheduledActions map[topology.Ref][]topology.ScheduledAction

	// AttachedTo maps each attached etcd volume to the ID of its instance.
	AttachedTo map[topology.Ref]string
	// RetiredVolumes are the former volumes of etcd members, which Quorate has taken out of use but keeps. They are also in
	// [State.Leftovers].
	RetiredVolumes []topology.RetiredVolume

	// Unreadable are the kinds whose resources are only assumed to exist: AWS denies reading them, and the cluster's lifecycle
	// overrides allow that.
	Unreadable []topology.Kind
}

// UnmetPrerequisite is a prerequisite of the manifest that is not met and that Quorate cannot provide, such as a missing hosted
// zone or a DNS name that is already in use.
type UnmetPrerequisite struct {
	Ref    topology.Ref
	Reason condition.Condition
}

// Leftover is an AWS resource that is associated with the cluster, usually by its tags, but is not part of the topology.
// Quorate only reports leftovers, and never changes them.
type Leftover struct {
	Kind topology.Kind
	ID   string
	// Name is the Name tag; it may be empty.
	Name string
	Tags topology.Tags
	// Created is zero if AWS does not report a creation time.
	Created time.Time
	// Reason explains why the resource is not part of the topology.
	Reason string
	// BlocksDeletion is true if the leftover blocks the deletion of the cluster's resources. It is only set with
	// [Scope.DeletesCluster].
	BlocksDeletion bool
}

// Observe reads the cluster's state from AWS. It sends its calls in up to three concurrent rounds. The errors of all calls in a
// round are joined, so that a user sees all missing permissions at once. They wrap the SDK's errors.
func Observe(ctx context.Context, clients awsapi.Clients, scope Scope) (State, error) {
	o, err := newDiscovery(clients, scope)
	if err != nil {
		return State{}, err
	}

	for round := range maxRounds {
		if err := o.runRound(ctx, round); err != nil {
			return State{}, err
		}
	}
	return o.buildState()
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
func (o *discovery) buildState() (State, error) {
	for _, observer := range o.selectObservers() {
		observer.convert(o)
	}
	if len(o.problems) > 0 {
		return State{}, errors.Join(o.problems...)
	}

	observed, err := topology.New(slices.Collect(maps.Values(o.resources))...)
	if err != nil {
		return State{}, fmt.Errorf("the resources in AWS are inconsistent: %w", err)
	}

	facts := o.collectFacts()
	facts.NewerTag = o.findNewerTag(facts.Marks)
	if facts.NewerTag.IsSet() && !o.scope.HealthOnly {
		return State{}, condition.Fail(facts.NewerTag)
	}

	return State{
		Topology:           observed,
		Bindings:           o.bindings,
		Instances:          o.instances,
		Leftovers:          o.leftovers,
		UnmetPrerequisites: o.unmetPrerequisites,
		Facts:              facts,
	}, nil
}

// collectFacts extracts the Facts from the responses. It must run after the conversions, which assign the references.
func (o *discovery) collectFacts() Facts {
	facts := Facts{
		Architectures:        map[string]string{},
		RootSizes:            map[string]int{},
		FreeAddresses:        map[topology.Ref]int{},
		NetworkLoadBalancers: len(o.loadBalancers.found),
		API:                  o.apiEndpoint(),
		Marks:                o.collectMarks(),
		Desired:              o.desiredCapacities(),
		ScheduledActions:     o.collectScheduledActions(),
		Unreadable:           o.unreadableKinds(),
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
