package kube

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/printable"
)

// Node is the status of the Kubernetes node that runs on an EC2 instance.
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
	// Since is when the node's Ready condition last changed. It is zero if the kubelet never reported.
	Since time.Time
	// Reason says why a node is not ready.
	Reason string

	// Schedulable is false for a cordoned node.
	Schedulable bool
	// Version is the kubelet's version.
	Version string

	// Draining is when Quorate began to drain the node; zero if it did not.
	Draining time.Time
	// drainedAt is when that drain first found no pod left to evict.
	drainedAt time.Time
	// ProtectedAsSurge is set while Quorate keeps the cluster autoscaler from removing the node.
	ProtectedAsSurge bool
	// DrainPostponed is set if the node could not be drained, and is retried after the other nodes.
	DrainPostponed bool
	// NeedsUpdate is set if the node has the annotation kops.k8s.io/needs-update, which requests its replacement.
	NeedsUpdate bool
	// Tainted is set while the node has the taint with which Quorate keeps pods off nodes that it is about to remove.
	Tainted bool
	// Stale is set by package apply/node for a node that predates a restore of etcd. A restore resets revisions, so the kubelet
	// may be watching from a revision far in the future. It then reports Ready, but neither starts nor stops pods.
	Stale bool

	// Labels and Taints are those of the Node object. Callers must not modify them.
	Labels map[string]string
	Taints []corev1.Taint
	// MilliCPU and Memory, in bytes, are what it can allocate to pods.
	MilliCPU, Memory int64

	// priorCordon lists the parts of a cordon (see [cordonParts]) that the node had before the drain, separated by commas.
	priorCordon string
	// podsToEvict has the hashes of the pods that the drain evicts. It is nil until the drain has listed them.
	podsToEvict []string
	// formatErr is set if a newer release has annotated the node. A kubelet can forge that, so it protects only this node.
	formatErr error
}

// Annotations of nodes.
const (
	drainingSinceAnnotation     = "quorate.dev/draining-since"
	drainPostponedAnnotation    = "quorate.dev/drain-set-aside"
	priorCordonAnnotation       = "quorate.dev/set-before-drain"
	drainingPodsAnnotation      = "quorate.dev/draining-pods"
	drainedAtAnnotation         = "quorate.dev/drained-at"
	surgeAnnotation             = "quorate.dev/surge"
	scaleDownDisabledAnnotation = "cluster-autoscaler.kubernetes.io/scale-down-disabled"
	needsUpdateAnnotation       = "kops.k8s.io/needs-update"
)

// Nodes returns the nodes by EC2 instance ID. It skips nodes without an instance, such as virtual nodes. Two nodes with the
// same instance ID are an error.
func (c Cluster) Nodes(ctx context.Context) (map[string]Node, error) {
	list := func(ctx context.Context, options metav1.ListOptions) (page *corev1.NodeList, err error) {
		err = c.readNodes(ctx, func(ctx context.Context) error {
			page, err = c.api.CoreV1().Nodes().List(ctx, options)
			return err
		})
		return page, err
	}

	var listed []Node
	if err := listEach(ctx, list, "", func(n *corev1.Node) { listed = append(listed, convertNode(*n)) }); err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}

	nodes := map[string]Node{}
	for _, node := range listed {
		if node.Instance == "" {
			continue
		}
		if other, duplicate := nodes[node.Instance]; duplicate {
			return nil, fmt.Errorf("nodes %s and %s both have the provider ID of instance %s; delete the stale node",
				other.Name, node.Name, node.Instance)
		}
		nodes[node.Instance] = node
	}
	return nodes, nil
}

// Node returns the node with this name, or the zero Node if there is none.
func (c Cluster) Node(ctx context.Context, name string) (Node, error) {
	var found *corev1.Node
	err := c.readNodes(ctx, func(ctx context.Context) (err error) {
		found, err = c.api.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
		return err
	})
	if err != nil {
		return Node{}, ignoreNotFound(err, "get node "+name)
	}
	return convertNode(*found), nil
}

// An API server that has lost etcd accepts requests and lets them hang. Each stage of a reconcile then asks again, so after
// one timeout further requests fail immediately for hungAPIRetryDelay. Otherwise they would use up the reconcile's time, and
// the AWS calls would time out and be reported as the cause.
const (
	nodePageTimeout   = 15 * time.Second
	hungAPIRetryDelay = time.Minute
)

// readNodes sends one request for nodes. It fails without sending it if one has timed out within hungAPIRetryDelay.
func (c Cluster) readNodes(ctx context.Context, send func(context.Context) error) error {
	if at := c.timedOut.Load(); at != nil && time.Since(*at) <= hungAPIRetryDelay {
		return c.timeoutError()
	}

	limited, cancel := context.WithTimeout(ctx, c.pageTimeout)
	defer cancel()

	// If the caller's context has ended too, the API server is not to blame.
	err := send(limited)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		c.timedOut.Store(new(time.Now()))
		return c.timeoutError()
	}
	return err
}

func (c Cluster) timeoutError() error {
	return fmt.Errorf("the Kubernetes API did not answer within %s", printable.Duration(c.pageTimeout))
}

// convertNode extracts a [Node] from the API object.
func convertNode(n corev1.Node) Node {
	node := Node{
		Name:        n.Name,
		Instance:    parseInstanceID(n.Spec.ProviderID),
		Schedulable: !n.Spec.Unschedulable,
		Version:     n.Status.NodeInfo.KubeletVersion,
		Reason:      "its kubelet has not reported yet",
		Labels:      n.Labels,
		Taints:      n.Spec.Taints,
		MilliCPU:    n.Status.Allocatable.Cpu().MilliValue(),
		Memory:      n.Status.Allocatable.Memory().Value(),
	}

	for _, reported := range n.Status.Conditions {
		if reported.Type == corev1.NodeReady {
			node.Ready = reported.Status == corev1.ConditionTrue
			node.Reason = notReadyReason(reported)
			node.Since = reported.LastTransitionTime.Time
			node.WasReady = !node.Ready && node.Since.Sub(n.CreationTimestamp.Time) > registrationTime
		}
	}
	if node.Ready && slices.ContainsFunc(n.Status.Conditions, isNetworkUnavailable) {
		node.Ready = false
		node.Reason = "its network is unavailable"
	}

	node.Deleting = n.DeletionTimestamp != nil || slices.ContainsFunc(n.Spec.Taints, isRemovalTaint) || isDrainedByHandler(n)
	node.Tainted = slices.ContainsFunc(n.Spec.Taints, isUpdateTaint)

	node.Draining, _ = time.Parse(time.RFC3339, n.Annotations[drainingSinceAnnotation]) // zero without the annotation
	node.drainedAt, _ = time.Parse(time.RFC3339, n.Annotations[drainedAtAnnotation])
	_, node.ProtectedAsSurge = n.Annotations[surgeAnnotation]
	if hashes, has := n.Annotations[drainingPodsAnnotation]; has {
		node.podsToEvict = strings.Split(hashes, ",")
	}
	if reason := format.FindNewerTag("node "+n.Name, n.Annotations); reason.IsSet() {
		node.formatErr = condition.Fail(reason)
	}
	node.DrainPostponed = n.Annotations[drainPostponedAnnotation] != ""
	_, node.NeedsUpdate = n.Annotations[needsUpdateAnnotation]

	// During a drain the node carries Quorate's own cordon, so only the annotation knows what it had before.
	node.priorCordon = n.Annotations[priorCordonAnnotation]
	if node.Draining.IsZero() {
		node.priorCordon = cordonParts(n)
	}
	return node
}

// registrationTime is how long after a node's creation a change of its Ready condition still counts as part of registration,
// allowing for clock skew. A kubelet registers its node as not ready. A later change to not ready means that the node was
// ready.
const registrationTime = 5 * time.Second

// isRemovalTaint reports whether the cluster autoscaler, Karpenter or aws-node-termination-handler set the taint to announce
// the node's removal.
func isRemovalTaint(t corev1.Taint) bool {
	switch t.Key {
	case "ToBeDeletedByClusterAutoscaler", "karpenter.sh/disrupted":
		return true
	}
	return strings.HasPrefix(t.Key, "aws-node-termination-handler/")
}

// isDrainedByHandler reports whether aws-node-termination-handler has cordoned the node. With kops's defaults it sets no taint, but
// it writes its name into the label that excludes the node from load balancers.
func isDrainedByHandler(n corev1.Node) bool {
	return n.Spec.Unschedulable && n.Labels[corev1.LabelNodeExcludeBalancers] == "aws-node-termination-handler"
}

func isNetworkUnavailable(c corev1.NodeCondition) bool {
	return c.Type == corev1.NodeNetworkUnavailable && c.Status == corev1.ConditionTrue
}

// IsScaleDownDisabled reports whether a user has told the cluster autoscaler to keep the node.
func (n Node) IsScaleDownDisabled() bool { return n.hadBeforeDrain(scaleDownDisabledAnnotation) }

// IsCordonedByOthers reports whether the node has a cordon that is not Quorate's.
func (n Node) IsCordonedByOthers() bool { return n.hadBeforeDrain(unschedulable) }

// hadBeforeDrain reports whether the node had this part of a cordon before Quorate began to drain it.
func (n Node) hadBeforeDrain(part string) bool {
	return slices.Contains(strings.Split(n.priorCordon, ","), part)
}

// notReadyReason explains a node's Ready condition, or returns "" if the node is ready.
func notReadyReason(c corev1.NodeCondition) string {
	switch c.Status {
	case corev1.ConditionTrue:
		return ""
	case corev1.ConditionUnknown:
		return "its kubelet stopped reporting"
	default:
		return "its kubelet says " + strings.TrimSpace(c.Reason+" "+c.Message)
	}
}

// parseInstanceID returns the instance ID in a provider ID such as aws:///us-east-1a/i-0123456789abcdef0. It returns "" for
// other providers.
func parseInstanceID(providerID string) string {
	if !strings.HasPrefix(providerID, "aws:") {
		return ""
	}
	return providerID[strings.LastIndexByte(providerID, '/')+1:]
}
