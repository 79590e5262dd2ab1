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

// Scope says which cluster to check.
type Scope struct {
	// Cluster is the cluster's DNS name.
	Cluster string
	// Region is the AWS region that the clients talk to.
	Region string
	// Shared are the resources that the manifest gives by id. Their Name is the AWS
	// id: the name for key pairs and instance profiles, the ARN for target groups,
	// and the id of its VPC for an internet gateway.
	Shared []topology.Ref
	// Named are wanted resources that cannot be told from others, or are not searched
	// for, unless the manifest names them: IAM's roles, instance profiles and OIDC
	// providers, Classic load balancers, additional ranges of VPCs, and egress-only
	// internet gateways.
	Named []topology.Ref
	// Images are the names or AMI ids that the manifest uses for instance images.
	Images []string
	// Spelled is the entry of Images that each launch template uses.
	Spelled map[topology.Ref]string
	// InstanceTypes are the names of the types that AWS is to describe.
	InstanceTypes []string
	// WrittenIPv6 are the subnets whose IPv6 range the manifest writes out, and not by its
	// place in the block of the VPC.
	WrittenIPv6 []topology.Ref
	// Zone is the hosted zone that the cluster keeps its records in; zero if it
	// keeps none.
	Zone topology.HostedZone
	// Records are those that the manifest wants.
	Records []topology.Ref
	// APIAddresses asks for the addresses of the load balancer in front of the API servers, which instances of
	// clusters without DNS boot from.
	APIAddresses bool
	// Ends asks also for what stands in the way of the cluster's end, and for what stays
	// after it; see leftovers.go.
	Ends bool
	// Lifecycles say which IAM roles and instance profiles others create, and whether they must be readable.
	Lifecycles topology.LifecycleOverrides
	// OnlyBalancers reads the load balancers and target groups with the ARNs in Balancers, instead of all of the account. If one is
	// gone, all are read.
	OnlyBalancers bool
	Balancers     []string
	// HealthOnly observes only what health checks and repairs need: instances, their groups and launch templates, etcd
	// volumes and load balancers. It needs no other field but Cluster and Region.
	HealthOnly bool
	// Cache holds what AWS never changes: the content of launch template versions. It may be zero.
	Cache durable.SealedCache
}

// State is what AWS has of a cluster at one moment.
type State struct {
	Topology topology.Topology
	// Bindings are the AWS ids behind the topology, and the facts that are no
	// resources: AMI ids, root devices, newest launch template versions, the hosted zone.
	Bindings topology.Bindings
	// Instances is sorted by instance id. Terminated instances are left out.
	Instances []topology.Instance
	// Leftovers carry the cluster's tags, but are nothing that a topology holds.
	Leftovers []Leftover
	// Lacking is what an operator must repair before AWS can be what the manifest says.
	Lacking []Lack
	// Facts are what else the answers tell: whether AWS can give what is wanted.
	Facts Facts
}

// Facts come from the answers of AWS and are in no topology. They tell whether AWS can give what is wanted.
type Facts struct {
	// Architectures are those of the images, by the names that the manifest uses. An
	// image that AWS does not have is missing.
	Architectures map[string]string
	// RootSizes are the GiB that the root device of each of these images takes at least.
	RootSizes map[string]int
	// AMIs has every id that was observed: those that [Scope.Images] resolve to or name, and those of launch templates.
	AMIs map[string]AMI
	// TemplateAMIs lists, for each launch template, the AMIs of its newest version and of those that groups and instances use.
	TemplateAMIs map[topology.Ref][]string
	// InstanceTypes are those of [Scope.InstanceTypes] that the region has.
	InstanceTypes map[string]instancetype.Type
	// FreeAddresses counts the unused IPv4 addresses of each subnet found.
	FreeAddresses map[topology.Ref]int
	// NetworkLoadBalancers counts all of the region, unless [Scope.OnlyBalancers].
	NetworkLoadBalancers int
	// API is where the API servers' load balancer is reached.
	API APIEndpoint
	// Marks are the tags of groups by which the service remembers what it did about them.
	Marks map[topology.Ref]topology.Tags
	// Desired is the desired capacity of each Auto Scaling group.
	Desired map[topology.Ref]int
	// Holders are the ids of the instances that etcd volumes are attached to.
	Holders map[topology.Ref]string
	// RetiredVolumes were those of etcd members. They are among [State.Leftovers], too.
	RetiredVolumes []topology.RetiredVolume
	// Unreadable are the kinds whose resources are only assumed to exist: AWS denies reading them, and [Scope.Lifecycles] allows that.
	Unreadable []topology.Kind
}

// Lack is something that a manifest relies on and that Quorate never makes: it must be there, or be free to take.
type Lack struct {
	Ref    topology.Ref
	Reason condition.Condition
}

// Leftover is something tagged as the cluster's own that no kind recognises. Nothing
// is ever done about it; it is only reported.
type Leftover struct {
	Kind topology.Kind
	ID   string
	// Name is the Name tag; it may be empty.
	Name string
	Tags topology.Tags
	// Created is zero where AWS does not tell.
	Created time.Time
	// Reason says why it is not taken for the cluster's resource.
	Reason string
	// InTheWay keeps resources of the cluster from being removed; told if [Scope.Ends].
	InTheWay bool
}

// Observe checks everything that AWS has of the cluster. Errors of all calls are
// joined, so that a role that lacks five permissions is told all five; they wrap the
// SDK's errors.
func Observe(ctx context.Context, c awsapi.Clients, s Scope) (State, error) {
	o, err := newObservation(c, s)
	if err != nil {
		return State{}, err
	}
	for round := range rounds {
		if err := o.round(ctx, round); err != nil {
			return State{}, err
		}
	}
	return o.state()
}

// round observes all kinds that belong to one round side by side.
func (o *observation) round(ctx context.Context, round int) error {
	_, err := awsapi.Each(ctx, o.rows(), func(ctx context.Context, r row) (done bool, err error) {
		if round < len(r.calls) && r.calls[round] != nil {
			err = r.calls[round](ctx, o)
		}
		if err != nil {
			err = fmt.Errorf("observe %s: %w", r.what, err)
		}
		return true, err
	})
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("observe %s: %w", o.scope.Cluster, err)
	}
	return err
}

// state turns the answers into values, parents before children.
func (o *observation) state() (State, error) {
	for _, row := range o.rows() {
		row.convert(o)
	}
	if len(o.problems) > 0 {
		return State{}, errors.Join(o.problems...)
	}
	t, err := topology.New(slices.Collect(maps.Values(o.resources))...)
	if err != nil {
		return State{}, fmt.Errorf("the resources in AWS are inconsistent: %w", err)
	}
	return State{Topology: t, Bindings: o.bindings, Instances: o.instances, Leftovers: o.leftovers, Lacking: o.lacking, Facts: o.facts()}, nil
}

// facts are read off the answers when all resources have their names.
func (o *observation) facts() Facts {
	f := Facts{Architectures: map[string]string{}, RootSizes: map[string]int{}, FreeAddresses: map[topology.Ref]int{}, NetworkLoadBalancers: len(o.loadBalancers.found), API: o.apiEndpoint(), Marks: o.marks(), Desired: o.desiredCapacities()}
	f.Unreadable, f.RetiredVolumes, f.Holders = o.unreadableKinds(), o.retired, o.holders()
	f.AMIs, f.TemplateAMIs, f.InstanceTypes = o.amis(), o.templateAMIs(), o.instanceTypes
	for name, image := range o.images.known() {
		f.Architectures[name], f.RootSizes[name] = string(image.Architecture), rootSize(image)
	}
	for _, s := range o.subnets {
		if ref, named := o.refs[aws.ToString(s.SubnetId)]; named && s.CidrBlock != nil {
			f.FreeAddresses[ref] = int(aws.ToInt32(s.AvailableIpAddressCount))
		}
	}
	return f
}
