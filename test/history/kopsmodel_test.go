package history

import (
	"context"
	"encoding/json"
	"flag"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbv2types "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"golang.org/x/time/rate"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	clientgo "k8s.io/client-go/kubernetes"

	"github.com/quorate/quorate/sim/kubesim"
)

var limitsKops = flag.Bool("kops-rate-limit", false, "give the model of kops the real one's limit of 20 requests a second to Kubernetes")

// The defaults of kops rolling-update 1.36, and of kubectl's drain library, which it uses.
const (
	kopsNodeInterval   = 15 * time.Second
	kopsPostDrainDelay = 5 * time.Second
	kopsValidateCount  = 2
	kopsAfterSuccess   = 10 * time.Second
	kopsAfterFailure   = 30 * time.Second
	kopsEvictionRetry  = 5 * time.Second
	kopsDeletionPoll   = time.Second
	// These are ControlPlaneInterval in cmd/kops/rolling-update_cluster.go, and the sleep of deregisterInstanceFromTargetGroup in
	// upup/pkg/fi/cloudup/awsup/aws_cloud.go.
	kopsControlPlaneInterval = 15 * time.Second
	kopsDeregistrationPoll   = 5 * time.Second
)

// A kopsModel has the steps, the pauses and the requests to Kubernetes of kops rolling-update with a surge. The real one cannot run
// in simulated time. Without its rate limit, the model is faster than kops; see docs/development/performance.md.
type kopsModel struct {
	*bigCluster
	client clientgo.Interface
}

// rollLikeKops replaces the old nodes, one group after another, and the control plane first.
func (b *bigCluster) rollLikeKops() {
	limiter := rate.NewLimiter(rate.Inf, 0)
	if *limitsKops {
		limiter = rate.NewLimiter(20, 50)
	}

	api := b.api()
	limited := func(response http.ResponseWriter, request *http.Request) {
		time.Sleep(limiter.Reserve().Delay())
		api.ServeHTTP(response, request)
	}
	model := kopsModel{bigCluster: b, client: kubesim.NewClientset(http.HandlerFunc(limited))}
	b.resetCounts()

	var isDone atomic.Bool
	go func() {
		defer isDone.Store(true)
		time.Sleep(137 * time.Microsecond) // its timers must not fire together with the world's
		for _, zone := range zones {
			model.rollControlPlane(b.t.Context(), "cp-"+zone)
		}
		for _, name := range b.shape.groups {
			model.rollGroup(b.t.Context(), name)
		}
	}()
	b.runUntil(24*time.Hour, isDone.Load)
}

// rollControlPlane is rollingUpdateInstanceGroup of pkg/instancegroups for a group that may not surge. kops takes no snapshot, and asks
// neither etcd nor the load balancer about the new node.
func (m kopsModel) rollControlPlane(ctx context.Context, name string) {
	i := find(m.old, func(i *instance) bool { return i.group.name == name })
	if i == nil {
		return
	}

	m.validate(ctx, i.group, 1)
	m.taint(ctx, i)
	m.replace(ctx, i)
	time.Sleep(kopsControlPlaneInterval)
	m.validate(ctx, i.group, kopsValidateCount)
}

// deregister takes a node out of the target groups of its group, and waits until its connections have drained.
func (m kopsModel) deregister(ctx context.Context, i *instance) {
	time.Sleep(2*awsReadTime + awsWriteTime)
	m.act(func() {
		found, err := m.aws.AutoScaling.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{
			AutoScalingGroupNames: []string{i.group.Name},
		})
		m.must(err)

		for _, arn := range found.AutoScalingGroups[0].TargetGroupARNs {
			m.mustCall(m.aws.ELB.DeregisterTargets(ctx, &elbv2.DeregisterTargetsInput{
				TargetGroupArn: &arn,
				Targets:        []elbv2types.TargetDescription{{Id: &i.ID}},
			}))
		}
	})

	for isDraining := true; isDraining; {
		time.Sleep(kopsDeregistrationPoll)
		m.act(func() { isDraining = m.region.Draining(i.ID) })
	}
}

// taint keeps the taints that the node has.
func (m kopsModel) taint(ctx context.Context, i *instance) {
	node, err := m.client.CoreV1().Nodes().Get(ctx, i.ID, metav1.GetOptions{})
	m.must(err)

	taints, err := json.Marshal(append(node.Spec.Taints, corev1.Taint{Key: "kops.k8s.io/scheduled-for-update", Effect: corev1.TaintEffectPreferNoSchedule}))
	m.must(err)
	m.patch(ctx, i, `{"spec": {"taints": `+string(taints)+`}}`)
}

func (m kopsModel) rollGroup(ctx context.Context, name string) {
	old := slices.DeleteFunc(slices.Clone(m.old), func(i *instance) bool { return i.group.name != name })
	if len(old) == 0 {
		return
	}

	g := old[0].group
	m.validate(ctx, g, 1)
	for _, i := range old {
		m.taint(ctx, i)
	}

	// The first new node is validated alone.
	surge := min(max(1, m.shape.surge), len(old))
	for n := 1; n <= surge; n++ {
		m.detach(ctx, old[len(old)-n])
		if n == 1 || n == surge {
			time.Sleep(kopsNodeInterval)
			m.validate(ctx, g, kopsValidateCount)
		}
	}

	// Once all slots are taken, kops waits for one drain and for the whole group, and then refills the slots that are free.
	ended := make(chan struct{}, len(old))
	busy := 0
	for _, i := range old {
		busy++
		go func() {
			m.replace(ctx, i)
			time.Sleep(kopsNodeInterval)
			ended <- struct{}{}
		}()
		if busy < surge {
			continue
		}

		<-ended
		m.validate(ctx, g, kopsValidateCount)
		for busy--; len(ended) > 0; busy-- {
			<-ended
		}
	}

	for range busy {
		<-ended
	}
	if busy > 0 {
		m.validate(ctx, g, kopsValidateCount)
	}
}

func (m kopsModel) validate(ctx context.Context, g *group, times int) {
	for successes := 0; ; {
		if !m.isValid(ctx, g) {
			successes = 0
			time.Sleep(kopsAfterFailure)
			continue
		}

		successes++
		if successes == times {
			return
		}
		time.Sleep(kopsAfterSuccess)
	}
}

// isValid lists all nodes and all pods, as kops validate cluster does.
func (m kopsModel) isValid(ctx context.Context, g *group) (isValid bool) {
	m.act(func() {
		isValid = m.count(g, func(i *instance) bool { return i.countsAsCapacity() && i.isReady() }) >= g.Desired
	})
	m.mustCall(m.client.CoreV1().Nodes().List(ctx, metav1.ListOptions{}))

	for options := (metav1.ListOptions{Limit: 500}); ; {
		page, err := m.client.CoreV1().Pods("").List(ctx, options)
		m.must(err)

		isPending := func(pod corev1.Pod) bool {
			return pod.Spec.PriorityClassName != "" && pod.Status.Phase == corev1.PodPending
		}
		isValid = isValid && !slices.ContainsFunc(page.Items, isPending)

		options.Continue = page.Continue
		if options.Continue == "" {
			return isValid
		}
	}
}

func (m kopsModel) patch(ctx context.Context, i *instance, patch string) {
	m.mustCall(m.client.CoreV1().Nodes().Patch(ctx, i.ID, types.MergePatchType, []byte(patch), metav1.PatchOptions{}))
}

func (m kopsModel) detach(ctx context.Context, i *instance) {
	time.Sleep(2 * awsWriteTime) // it tags the instance first
	m.act(func() {
		m.mustCall(m.aws.AutoScaling.DetachInstances(ctx, &autoscaling.DetachInstancesInput{
			AutoScalingGroupName:           &i.group.Name,
			InstanceIds:                    []string{i.ID},
			ShouldDecrementDesiredCapacity: new(false),
		}))
	})
}

func (m kopsModel) replace(ctx context.Context, i *instance) {
	m.patch(ctx, i, `{"spec": {"unschedulable": true}}`)
	if i.isControlPlane() {
		m.deregister(ctx, i)
	}

	pods, err := m.client.CoreV1().Pods("").List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=" + i.ID})
	m.must(err)

	var evictions sync.WaitGroup
	for _, pod := range pods.Items {
		if pod.OwnerReferences[0].Kind == "ReplicaSet" {
			evictions.Go(func() { m.evict(ctx, pod) })
		}
	}
	evictions.Wait()
	time.Sleep(kopsPostDrainDelay + awsWriteTime)

	// kops terminates through EC2, which Auto Scaling takes a while to notice. The model is not charged for that.
	m.act(func() {
		if !i.countsAsCapacity() {
			m.terminate(i)
			return
		}
		m.mustCall(m.aws.AutoScaling.TerminateInstanceInAutoScalingGroup(ctx, &autoscaling.TerminateInstanceInAutoScalingGroupInput{
			InstanceId:                     &i.ID,
			ShouldDecrementDesiredCapacity: new(false),
		}))
	})
}

func (m kopsModel) evict(ctx context.Context, pod corev1.Pod) {
	eviction := &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name}}
	for apierrors.IsTooManyRequests(m.client.PolicyV1().Evictions(pod.Namespace).Evict(ctx, eviction)) {
		time.Sleep(kopsEvictionRetry)
	}

	for {
		_, err := m.client.CoreV1().Pods(pod.Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return
		}
		m.must(err)
		time.Sleep(kopsDeletionPoll)
	}
}
