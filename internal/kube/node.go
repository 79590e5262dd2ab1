package kube

import (
	"context"
	"fmt"
	"net"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/quorate/quorate/internal/printable"
)

// Cluster is the Kubernetes API of one cluster.
type Cluster struct {
	api   kubernetes.Interface
	now   func() time.Time
	guard func(ctx context.Context, operation string) error // nil allows everything
	until func() time.Time
	// pageTimeout bounds each request for nodes, and timedOut is when one last ran into it.
	pageTimeout time.Duration
	timedOut    *atomic.Pointer[time.Time]
}

// New makes no call. A nil clock is the computer's.
func New(api kubernetes.Interface, now func() time.Time) Cluster {
	if now == nil {
		now = time.Now
	}
	return Cluster{api: api, now: now, pageTimeout: nodePageTimeout, timedOut: new(atomic.Pointer[time.Time])}
}

// Guarded asks guard before each request that changes a node or removes a pod. After an error the request is not sent. It is
// given up at the moment that until names. The guard must not call the API server: it also runs while a request is written.
func (c Cluster) Guarded(guard func(ctx context.Context, operation string) error, until func() time.Time) Cluster {
	c.guard = guard
	c.until = until
	return c
}

// change sends one such request. It asks the guard again before the body goes to the socket: client-go retries by itself, and
// a process that was stopped goes on before its timers fire.
func (c Cluster) change(ctx context.Context, operation string, send func(context.Context) error) error {
	if c.guard == nil {
		return send(ctx)
	}
	if err := c.guard(ctx, operation); err != nil {
		return err
	}
	ctx, cancel := context.WithDeadline(ctx, c.until())
	defer cancel()
	var conn atomic.Pointer[net.Conn]
	return send(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(got httptrace.GotConnInfo) { conn.Store(&got.Conn) },
		WroteHeaders: func() {
			if open := conn.Load(); open != nil && c.guard(ctx, operation) != nil {
				_ = (*open).Close()
			}
		},
	}))
}

// Node is what Kubernetes knows of an instance.
type Node struct {
	Name string
	// Instance is the EC2 instance id, the last part of the node's provider id.
	Instance string
	// Ready is true only if the kubelet says so, and the node's network is not reported as unavailable.
	Ready bool
	// WasReady is set for a node that is not ready, and is known to have been.
	WasReady bool
	// Deleting is set for a node that an autoscaler or a termination handler is about to remove.
	Deleting bool
	// Since is when it became ready, or stopped being so; zero if its kubelet never reported.
	Since time.Time
	// Reason says why a node is not ready.
	Reason string
	// Schedulable is false for a cordoned node.
	Schedulable bool
	// Version is the kubelet's.
	Version string
	// Draining is when Quorate began to drain the node; zero if it did not.
	Draining time.Time
	// SetAside means that it could not be drained, and waits until others are done.
	SetAside bool
	// Marked asks for replacement, by kops's annotation.
	Marked bool
	// Tainted is set while the node has the taint of [Cluster.SetTaint].
	Tainted bool
	// Stale is set by the caller for a node from before a restore of etcd. Revisions start over then, so its kubelet may be watching
	// from one that lies far ahead: it reports that it is ready, and neither starts nor stops a pod.
	Stale bool
	// Surplus is set by the caller for a node that is removed without a successor in its group.
	Surplus bool
	// Labels and Taints are all that the node has. Callers must not change them.
	Labels map[string]string
	Taints []corev1.Taint

	// preset lists the parts of a cordon that others had set before the drain, separated by commas.
	preset string
	// listed are the hashes of the pods that the drain evicts; nil until it has listed them.
	listed []string
}

// annotations of nodes. The first four are ours; the next is the cluster autoscaler's; the last is kops's.
const (
	drainingSince     = "quorate.dev/draining-since"
	drainingSetAside  = "quorate.dev/drain-set-aside"
	drainingPreset    = "quorate.dev/set-before-drain"
	drainingPods      = "quorate.dev/draining-pods"
	scaleDownDisabled = "cluster-autoscaler.kubernetes.io/scale-down-disabled"
	needsUpdate       = "kops.k8s.io/needs-update"
)

// nodePage bounds the answers of the API server; it is kubectl's default.
const nodePage = 500

// Nodes lists the nodes by the id of their instance. Nodes without an instance, such as virtual ones, are left out. Two
// nodes with the same instance are an error, for it is unclear which of them is meant.
func (c Cluster) Nodes(ctx context.Context) (map[string]Node, error) {
	nodes := map[string]Node{}
	options := metav1.ListOptions{Limit: nodePage}
	for {
		page, err := c.listNodes(ctx, options)
		if err != nil {
			return nil, fmt.Errorf("list nodes: %w", err)
		}
		for _, n := range page.Items {
			node := nodeOf(n)
			if node.Instance == "" {
				continue
			}
			if other, twice := nodes[node.Instance]; twice {
				return nil, fmt.Errorf("nodes %s and %s both say that they are instance %s; delete the one that is not", other.Name, node.Name, node.Instance)
			}
			nodes[node.Instance] = node
		}
		if page.Continue == "" {
			return nodes, nil
		}
		options.Continue = page.Continue
	}
}

// An API server without etcd accepts a request and lets it hang. Every stage of a reconcile lists the nodes, so only the first waits
// for that. Otherwise they would use up the time that the calls to AWS need, and AWS would get the blame.
const (
	nodePageTimeout = 15 * time.Second
	retryHungAPI    = time.Minute
)

func (c Cluster) listNodes(ctx context.Context, options metav1.ListOptions) (*corev1.NodeList, error) {
	if at := c.timedOut.Load(); at == nil || time.Since(*at) > retryHungAPI {
		limited, cancel := context.WithTimeout(ctx, c.pageTimeout)
		defer cancel()
		page, err := c.api.CoreV1().Nodes().List(limited, options)
		if err == nil || limited.Err() == nil || ctx.Err() != nil {
			return page, err
		}
		c.timedOut.Store(new(time.Now()))
	}
	return nil, fmt.Errorf("the Kubernetes API did not answer within %s", printable.Duration(c.pageTimeout))
}

func nodeOf(n corev1.Node) Node {
	node := Node{
		Name: n.Name, Instance: instanceOf(n.Spec.ProviderID), Schedulable: !n.Spec.Unschedulable,
		Version: n.Status.NodeInfo.KubeletVersion, Reason: "its kubelet has not reported yet", Labels: n.Labels, Taints: n.Spec.Taints,
	}
	for _, condition := range n.Status.Conditions {
		if condition.Type == corev1.NodeReady {
			node.Ready = condition.Status == corev1.ConditionTrue
			node.Reason = notReady(condition)
			node.Since = condition.LastTransitionTime.Time
			node.WasReady = !node.Ready && node.Since.Sub(n.CreationTimestamp.Time) > registrationTime
		}
	}
	if node.Ready && slices.ContainsFunc(n.Status.Conditions, isNetworkUnavailable) {
		node.Ready = false
		node.Reason = "its network is unavailable"
	}
	node.Deleting = n.DeletionTimestamp != nil || slices.ContainsFunc(n.Spec.Taints, isRemovalTaint)
	node.Tainted = slices.ContainsFunc(n.Spec.Taints, isUpdateTaint)
	node.Draining, _ = time.Parse(time.RFC3339, n.Annotations[drainingSince])
	if hashes, has := n.Annotations[drainingPods]; has {
		node.listed = strings.Split(hashes, ",")
	}
	node.SetAside = n.Annotations[drainingSetAside] != ""
	_, node.Marked = n.Annotations[needsUpdate]
	if node.preset = n.Annotations[drainingPreset]; node.Draining.IsZero() {
		node.preset = cordonParts(n)
	}
	return node
}

// registrationTime allows for clock skew. A kubelet registers its node as not ready, so a later transition left Ready.
const registrationTime = 5 * time.Second

// isRemovalTaint knows those of the cluster autoscaler, Karpenter and aws-node-termination-handler.
func isRemovalTaint(t corev1.Taint) bool {
	switch t.Key {
	case "ToBeDeletedByClusterAutoscaler", "karpenter.sh/disrupted":
		return true
	}
	return strings.HasPrefix(t.Key, "aws-node-termination-handler/")
}

func isNetworkUnavailable(c corev1.NodeCondition) bool {
	return c.Type == corev1.NodeNetworkUnavailable && c.Status == corev1.ConditionTrue
}

// unschedulable names the part of a cordon that is in the node's spec. The other two are named by their keys.
const unschedulable = "unschedulable"

// cordonParts lists the parts of a cordon that the node has.
func cordonParts(n corev1.Node) string {
	var parts []string
	if n.Spec.Unschedulable {
		parts = append(parts, unschedulable)
	}
	if _, set := n.Labels[corev1.LabelNodeExcludeBalancers]; set {
		parts = append(parts, corev1.LabelNodeExcludeBalancers)
	}
	if n.Annotations[scaleDownDisabled] == "true" {
		parts = append(parts, scaleDownDisabled)
	}
	return strings.Join(parts, ",")
}

func (n Node) hadBeforeDrain(part string) bool {
	return slices.Contains(strings.Split(n.preset, ","), part)
}

func notReady(c corev1.NodeCondition) string {
	switch c.Status {
	case corev1.ConditionTrue:
		return ""
	case corev1.ConditionUnknown:
		return "its kubelet stopped reporting"
	case corev1.ConditionFalse:
	}
	return "its kubelet says " + strings.TrimSpace(c.Reason+" "+c.Message)
}

// instanceOf reads aws:///us-east-1a/i-0123456789abcdef0.
func instanceOf(providerID string) string {
	if !strings.HasPrefix(providerID, "aws:") {
		return ""
	}
	return providerID[strings.LastIndexByte(providerID, '/')+1:]
}
