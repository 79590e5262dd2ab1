package discovery

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// Targets returns the state of each instance, by instance ID, for each target group or Classic load balancer in refs.
func (r AWSReader) Targets(ctx context.Context, refs []topology.Ref, ids topology.Bindings) (actual.Targets, error) {
	return fetchByKey(ctx, refs, func(ctx context.Context, ref topology.Ref) (map[string]actual.TargetState, error) {
		id, ok := ids.ID(ref)
		if !ok {
			return nil, fmt.Errorf("%s has no id yet", ref)
		}

		// An external target group is given by its ARN, and an external Classic load balancer by its name.
		isExternalClassic := ref.Kind == topology.KindGiven && !strings.HasPrefix(id, "arn:")
		if ref.Kind == topology.KindClassicELB || isExternalClassic {
			return ReadClassicHealth(ctx, r.Clients.ClassicELB, id)
		}
		return ReadTargetHealth(ctx, r.Clients.ELB, id)
	})
}

// ReadTargetHealth returns the state of each instance in a target group, by instance ID.
func ReadTargetHealth(ctx context.Context, api elb.DescribeTargetHealthAPIClient, arn string) (map[string]actual.TargetState, error) {
	balancer := actual.Balancer{ID: arn}
	err := readTargetGroup(ctx, api, &balancer)
	return balancer.Targets, err
}

// readTargetGroup fills in the targets of a target group, and their ports.
func readTargetGroup(ctx context.Context, api elb.DescribeTargetHealthAPIClient, balancer *actual.Balancer) error {
	out, err := api.DescribeTargetHealth(ctx, &elb.DescribeTargetHealthInput{TargetGroupArn: &balancer.ID})
	if err != nil {
		return fmt.Errorf("read the target health of %s: %w", balancer.ID, err)
	}

	balancer.Targets = map[string]actual.TargetState{}
	for _, description := range out.TargetHealthDescriptions {
		if description.Target == nil || description.TargetHealth == nil {
			continue
		}

		id, state := aws.ToString(description.Target.Id), convertTargetState(*description.TargetHealth)
		if address, err := netip.ParseAddr(id); err == nil && balancer.TargetsPods {
			balancer.Addresses = append(balancer.Addresses, actual.AddressTarget{Address: address, State: state})
		} else if other, isListed := balancer.Targets[id]; !isListed || rankTargetState(state) > rankTargetState(other) {
			balancer.Targets[id] = state
		}
		balancer.Ports = append(balancer.Ports, int(aws.ToInt32(description.Target.Port)))
	}

	slices.Sort(balancer.Ports)
	balancer.Ports = slices.Compact(balancer.Ports)
	return nil
}

// rankTargetState orders the states of an instance that is registered with several ports, which AWS lists in no known order. The port
// that serves most stands for the instance. Say its Service has got a new node port: the old one drains, and the instance still serves.
func rankTargetState(state actual.TargetState) int {
	return slices.Index([]actual.TargetState{
		actual.TargetDraining, actual.TargetUnused, "unavailable", "initial", actual.TargetUnhealthy, actual.TargetHealthy,
	}, state)
}

// convertTargetState resolves "unhealthy.draining", which AWS reports for a target that fails its checks and keeps its connections. It
// can last 100 hours, and the target is still registered: if that counted as draining, a drain would wait, and never deregister it.
//
// AWS does not say whether the reason changes when such a target is deregistered. If it does not, each reconcile deregisters the target
// again, which changes nothing, and then waits as for any that drains.
func convertTargetState(health elbtypes.TargetHealth) actual.TargetState {
	switch {
	case health.State != elbtypes.TargetHealthStateEnumUnhealthyDraining:
		return actual.TargetState(health.State)
	case health.Reason == elbtypes.TargetHealthReasonEnumDeregistrationInProgress:
		return actual.TargetDraining
	}
	return actual.TargetUnhealthy
}

// classicDraining is the description of an instance whose connections are being drained. There is no state for this: the
// instance stays InService (docs.aws.amazon.com/elasticloadbalancing/latest/APIReference/API_InstanceState.html).
const classicDraining = "Instance deregistration currently in progress."

// classicUnused is the description of an instance in a zone that the load balancer lacks. It is OutOfService, however well it works.
const classicUnused = "Instance is in the EC2 Availability Zone for which LoadBalancer is not configured to route traffic to."

// ReadClassicHealth returns the state of each instance behind a Classic load balancer, by instance ID. The states are translated to
// those of target groups. A description can have several of AWS's messages.
func ReadClassicHealth(ctx context.Context, api classicelb.DescribeInstanceHealthAPIClient, name string) (map[string]actual.TargetState, error) {
	out, err := api.DescribeInstanceHealth(ctx, &classicelb.DescribeInstanceHealthInput{LoadBalancerName: &name})
	if err != nil {
		return nil, fmt.Errorf("read the instance health of %s: %w", name, err)
	}

	byInstance := map[string]actual.TargetState{}
	for _, instance := range out.InstanceStates {
		state := actual.TargetUnhealthy
		switch description := aws.ToString(instance.Description); {
		case strings.Contains(description, classicDraining):
			state = actual.TargetDraining
		case strings.Contains(description, classicUnused):
			state = actual.TargetUnused
		case aws.ToString(instance.State) == "InService":
			state = actual.TargetHealthy
		}
		byInstance[aws.ToString(instance.InstanceId)] = state
	}
	return byInstance, nil
}

// WorkerBalancers reads the load balancers that are attached to groups without etcd members, and those with which a controller may
// have registered the cluster's nodes. One that cannot be read has its error, and hides no other.
func (r AWSReader) WorkerBalancers(ctx context.Context, state actual.State) []actual.Balancer {
	balancers := ListAttachedBalancers(state)
	for _, group := range state.Facts.ServiceTargetGroups {
		balancers = append(balancers, actual.Balancer{Ref: topology.Given(group.ARN), ID: group.ARN, TargetsPods: group.TargetsPods})
	}
	for i, balancer := range balancers {
		balancers[i].BalancerSettings = state.Facts.TargetGroups[balancer.ID]
	}

	pages := classicelb.NewDescribeLoadBalancersPaginator(r.Clients.ClassicELB, &classicelb.DescribeLoadBalancersInput{PageSize: page400})
	classics, listErr := awsapi.CollectPages(ctx, pages, func(p *classicelb.DescribeLoadBalancersOutput) []classictypes.LoadBalancerDescription {
		return p.LoadBalancerDescriptions
	})
	balancers = r.ReadBalancers(ctx, addClassicELBs(balancers, classics, state))

	if listErr != nil {
		err := fmt.Errorf("list the region's Classic load balancers: %w", listErr)
		balancers = append(balancers, actual.Balancer{Ref: topology.Given("classic"), Err: err})
	}
	return balancers
}

// ReadBalancers fills in the targets of load balancers whose IDs are known, and returns them.
func (r AWSReader) ReadBalancers(ctx context.Context, balancers []actual.Balancer) []actual.Balancer {
	var reads errgroup.Group
	reads.SetLimit(maxBalancerReads)
	for i := range balancers {
		reads.Go(func() error {
			defer condition.Recover(&balancers[i].Err)
			balancers[i].Err = r.readTargets(ctx, &balancers[i])
			return nil
		})
	}
	_ = reads.Wait() // each balancer has its own error
	return balancers
}

// maxBalancerReads bounds the requests at one moment. A cluster may have a hundred Services.
const maxBalancerReads = 8

// ListAttachedBalancers returns the load balancers of the groups without etcd members, each with all groups that share it.
func ListAttachedBalancers(state actual.State) (balancers []actual.Balancer) {
	var refs []topology.Ref
	attached := map[topology.Ref][]topology.Ref{}
	for _, group := range topology.Of[topology.AutoScalingGroup](state.Topology) {
		for _, ref := range group.Balancers() {
			attached[ref] = append(attached[ref], group.Ref())
		}
		if group.Role != topology.ControlPlane {
			refs = append(refs, group.Balancers()...)
		}
	}

	for _, ref := range topology.SortRefs(refs) {
		id, _ := state.Bindings.ID(ref)
		balancers = append(balancers, actual.Balancer{Ref: ref, ID: id, Groups: attached[ref]})
	}
	return balancers
}

// addClassicELBs adds the Classic load balancers that have one of the cluster's workers, and gives all Classic ones their ports and settings.
func addClassicELBs(balancers []actual.Balancer, classics []classictypes.LoadBalancerDescription, state actual.State) []actual.Balancer {
	isWorker := map[string]bool{}
	for _, instance := range state.Instances {
		isWorker[instance.ID] = instance.Role == topology.Worker
	}

	for _, classic := range classics {
		var ports []int
		for _, description := range classic.ListenerDescriptions {
			ports = append(ports, int(aws.ToInt32(valueOrZero(description.Listener).InstancePort)))
		}

		check := valueOrZero(classic.HealthCheck)
		settings := actual.BalancerSettings{
			NoticeTime: computeNoticeTime(check.Interval, check.UnhealthyThreshold, check.Timeout),
			Zones:      classic.AvailabilityZones,
		}

		name := aws.ToString(classic.LoadBalancerName)
		hasWorker := slices.ContainsFunc(classic.Instances, func(i classictypes.Instance) bool { return isWorker[aws.ToString(i.InstanceId)] })
		if i := slices.IndexFunc(balancers, func(b actual.Balancer) bool { return b.ID == name }); i >= 0 {
			balancers[i].Ports, balancers[i].BalancerSettings = ports, settings
		} else if hasWorker {
			balancers = append(balancers, actual.Balancer{Ref: topology.Given(name), ID: name, Ports: ports, BalancerSettings: settings})
		}
	}
	return balancers
}

// readTargets fills in the targets of a load balancer. One that has been deleted has none.
func (r AWSReader) readTargets(ctx context.Context, balancer *actual.Balancer) (err error) {
	if balancer.Kind() == topology.KindTargetGroup {
		err = readTargetGroup(ctx, r.Clients.ELB, balancer)
	} else {
		balancer.Targets, err = ReadClassicHealth(ctx, r.Clients.ClassicELB, balancer.ID)
	}

	if awscall.IsNotFound(err) {
		balancer.IsDeleted = true
		return nil
	}
	return err
}

// computeNoticeTime returns [actual.BalancerSettings.NoticeTime]. A target may begin to fail just after a check, and the last of the
// checks that must fail may wait for its timeout.
func computeNoticeTime(interval, threshold, timeout *int32) time.Duration {
	return time.Duration(aws.ToInt32(interval)*aws.ToInt32(threshold)+aws.ToInt32(timeout)) * time.Second
}

// collectTargetGroups returns [actual.Facts.TargetGroups].
func (o *discovery) collectTargetGroups() map[string]actual.BalancerSettings {
	zones := map[string][]string{} // by load balancer
	for _, balancer := range o.loadBalancers.found {
		arn := aws.ToString(balancer.LoadBalancerArn)
		for _, zone := range balancer.AvailabilityZones {
			zones[arn] = append(zones[arn], aws.ToString(zone.ZoneName))
		}
	}

	all := map[string]actual.BalancerSettings{}
	for _, group := range o.targetGroups.found {
		if !o.hasInstanceIn(aws.ToString(group.VpcId)) {
			continue
		}

		settings := actual.BalancerSettings{
			NoticeTime: computeNoticeTime(group.HealthCheckIntervalSeconds, group.UnhealthyThresholdCount, group.HealthCheckTimeoutSeconds),
		}
		for _, arn := range group.LoadBalancerArns {
			settings.Zones = append(settings.Zones, zones[arn]...)
		}
		all[aws.ToString(group.TargetGroupArn)] = settings
	}
	return all
}

func (o *discovery) hasInstanceIn(vpc string) bool {
	return slices.ContainsFunc(o.ec2Instances, func(instance ec2types.Instance) bool { return aws.ToString(instance.VpcId) == vpc })
}

// collectServiceTargetGroups returns [actual.Facts.ServiceTargetGroups]. Tags rule none out: a TargetGroupBinding of the AWS Load
// Balancer Controller also registers targets with one that Terraform, or another cluster, has created.
func (o *discovery) collectServiceTargetGroups() (groups []actual.ServiceTargetGroup) {
	for _, group := range o.targetGroups.found {
		targetsPods := group.TargetType == elbtypes.TargetTypeEnumIp
		canServe := targetsPods || group.TargetType == elbtypes.TargetTypeEnumInstance
		if !canServe || len(group.LoadBalancerArns) == 0 {
			continue
		}

		arn := aws.ToString(group.TargetGroupArn)
		isAttached := slices.ContainsFunc(o.groups.found, func(g asgtypes.AutoScalingGroup) bool { return slices.Contains(g.TargetGroupARNs, arn) })
		if o.hasInstanceIn(aws.ToString(group.VpcId)) && !isAttached {
			tags := o.loadBalancers.tags[arn]
			isTagged := cmp.Or(tags[topology.TagCluster], tags[tagControllerCluster]) == o.scope.Cluster
			groups = append(groups, actual.ServiceTargetGroup{ARN: arn, TargetsPods: targetsPods, IsTagged: isTagged})
		}
	}
	return groups
}

// tagControllerCluster is set by the AWS Load Balancer Controller on what it creates.
const tagControllerCluster = "elbv2.k8s.aws/cluster"
