package discovery

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// WorkerBalancers reads the load balancers that are attached to groups without etcd members, and those with which a controller may
// have registered the cluster's nodes. One that cannot be read has its error, and hides no other.
func (r AWSReader) WorkerBalancers(ctx context.Context, state actual.State) []actual.Balancer {
	balancers := listAttachedBalancers(state)
	for _, arn := range state.Facts.ServiceTargetGroups {
		balancers = append(balancers, actual.Balancer{Ref: topology.Given(arn), ID: arn})
	}

	pages := classicelb.NewDescribeLoadBalancersPaginator(r.Clients.ClassicELB, &classicelb.DescribeLoadBalancersInput{PageSize: page400})
	classics, listErr := awsapi.CollectPages(ctx, pages, func(p *classicelb.DescribeLoadBalancersOutput) []classictypes.LoadBalancerDescription {
		return p.LoadBalancerDescriptions
	})
	balancers = addClassicELBs(balancers, classics, state)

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

	if listErr != nil {
		err := fmt.Errorf("list the region's Classic load balancers: %w", listErr)
		balancers = append(balancers, actual.Balancer{Ref: topology.Given("classic"), Err: err})
	}
	return balancers
}

// maxBalancerReads bounds the requests at one moment. A cluster may have a hundred Services.
const maxBalancerReads = 8

// listAttachedBalancers returns the load balancers of the groups without etcd members, each with all groups that share it.
func listAttachedBalancers(state actual.State) (balancers []actual.Balancer) {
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

// addClassicELBs adds the Classic load balancers that have one of the cluster's workers, and gives all Classic ones their ports.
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

		name := aws.ToString(classic.LoadBalancerName)
		hasWorker := slices.ContainsFunc(classic.Instances, func(i classictypes.Instance) bool { return isWorker[aws.ToString(i.InstanceId)] })
		if i := slices.IndexFunc(balancers, func(b actual.Balancer) bool { return b.ID == name }); i >= 0 {
			balancers[i].Ports = ports
		} else if hasWorker {
			balancers = append(balancers, actual.Balancer{Ref: topology.Given(name), ID: name, Ports: ports})
		}
	}
	return balancers
}

// readTargets fills in the targets of a load balancer. One that has been deleted has none.
func (r AWSReader) readTargets(ctx context.Context, balancer *actual.Balancer) (err error) {
	if balancer.Kind() == topology.KindTargetGroup {
		balancer.Targets, balancer.Ports, err = readTargetGroup(ctx, r.Clients.ELB, balancer.ID)
	} else {
		balancer.Targets, err = ReadClassicHealth(ctx, r.Clients.ClassicELB, balancer.ID)
	}

	if awscall.IsNotFound(err) {
		return nil
	}
	return err
}

// collectServiceTargetGroups returns [actual.Facts.ServiceTargetGroups]. Tags only rule a target group out: a TargetGroupBinding of the AWS
// Load Balancer Controller registers nodes with one that has none.
func (o *discovery) collectServiceTargetGroups() (arns []string) {
	for _, group := range o.targetGroups.found {
		arn := aws.ToString(group.TargetGroupArn)
		servesInstances := group.TargetType == elbtypes.TargetTypeEnumInstance && len(group.LoadBalancerArns) > 0
		if !servesInstances || isOfOtherCluster(o.loadBalancers.tags[arn], o.scope.Cluster) {
			continue
		}

		isInVPC := slices.ContainsFunc(o.ec2Instances, func(i ec2types.Instance) bool { return aws.ToString(i.VpcId) == aws.ToString(group.VpcId) })
		isAttached := slices.ContainsFunc(o.groups.found, func(g asgtypes.AutoScalingGroup) bool { return slices.Contains(g.TargetGroupARNs, arn) })
		if isInVPC && !isAttached {
			arns = append(arns, arn)
		}
	}
	return arns
}

// tagControllerCluster is set by the AWS Load Balancer Controller on what it creates.
const tagControllerCluster = "elbv2.k8s.aws/cluster"

func isOfOtherCluster(tags topology.Tags, cluster string) bool {
	for _, key := range []string{topology.TagCluster, tagControllerCluster} {
		if tags[key] != "" {
			return tags[key] != cluster
		}
	}
	return false
}
