package kubeclient

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
)

// Annotations of nodes.
const (
	drainingSinceAnnotation  = "quorate.dev/draining-since"
	drainPostponedAnnotation = "quorate.dev/drain-set-aside"
	priorCordonAnnotation    = "quorate.dev/set-before-drain"
	drainingPodsAnnotation   = "quorate.dev/draining-pods"
	drainedAtAnnotation      = "quorate.dev/drained-at"
	surgeAnnotation          = "quorate.dev/surge"
	needsUpdateAnnotation    = "kops.k8s.io/needs-update"
)

// Nodes returns the nodes by EC2 instance ID. It skips nodes without an instance, such as virtual nodes. Two nodes with the
// same instance ID are an error.
func (c Cluster) Nodes(ctx context.Context) (map[string]kube.Node, error) {
	list := func(ctx context.Context, options metav1.ListOptions) (page *corev1.NodeList, err error) {
		err = c.readNodes(ctx, func(ctx context.Context) error {
			page, err = c.api.CoreV1().Nodes().List(ctx, options)
			return err
		})
		return page, err
	}

	var listed []kube.Node
	if err := listEach(ctx, list, "", func(n *corev1.Node) { listed = append(listed, convertNode(*n)) }); err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}

	nodes := map[string]kube.Node{}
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
func (c Cluster) Node(ctx context.Context, name string) (kube.Node, error) {
	var found *corev1.Node
	err := c.readNodes(ctx, func(ctx context.Context) (err error) {
		found, err = c.api.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
		return err
	})
	if err != nil {
		return kube.Node{}, ignoreNotFound(err, "get node "+name)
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

// convertNode extracts a [kube.Node] from the API object.
func convertNode(n corev1.Node) kube.Node {
	node := kube.Node{
		Name:        n.Name,
		Instance:    parseInstanceID(n.Spec.ProviderID),
		Schedulable: !n.Spec.Unschedulable,
		Version:     n.Status.NodeInfo.KubeletVersion,
		Reason:      "its kubelet has not reported yet",
		Volumes:     len(n.Status.VolumesAttached),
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
	node.DrainedAt, _ = time.Parse(time.RFC3339, n.Annotations[drainedAtAnnotation])
	_, node.ProtectedAsSurge = n.Annotations[surgeAnnotation]
	if hashes, has := n.Annotations[drainingPodsAnnotation]; has {
		node.PodsToEvict = strings.Split(hashes, ",")
	}
	if reason := condition.First(format.FindNewerTag("node "+n.Name, n.Annotations), findDamagedTime(n, node.Ready)); reason.IsSet() {
		node.FormatErr = condition.Fail(reason)
	}
	node.DrainPostponed = n.Annotations[drainPostponedAnnotation] != ""
	_, node.NeedsUpdate = n.Annotations[needsUpdateAnnotation]

	// During a drain the node carries Quorate's own cordon, so only the annotation knows what it had before.
	node.PriorCordon = n.Annotations[priorCordonAnnotation]
	if node.Draining.IsZero() {
		node.PriorCordon = cordonParts(n)
	}
	return node
}

// findDamagedTime returns a condition if a time of the node's drain cannot be parsed. Taken for no drain, it would leave the node
// cordoned for good. It returns none for a node that is not ready, because that would stop its repair.
func findDamagedTime(n corev1.Node, isReady bool) condition.Condition {
	for _, key := range []string{drainingSinceAnnotation, drainedAtAnnotation} {
		value, found := n.Annotations[key]
		if _, err := time.Parse(time.RFC3339, value); found && isReady && err != nil {
			return condition.Of(condition.AnnotationDamaged, "key", key, "node", n.Name)
		}
	}
	return condition.Condition{}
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

// SetLabels sets and removes labels of the named node, and leaves its others alone. A node that is gone is no error.
func (c Cluster) SetLabels(ctx context.Context, node string, set map[string]string, remove []string) error {
	labels := map[string]any{}
	for key, value := range set {
		labels[key] = value
	}
	for _, key := range remove {
		labels[key] = nil
	}

	err := c.sendNodePatch(ctx, node, map[string]any{"metadata": map[string]any{"labels": labels}})
	return ignoreNotFound(err, "update the labels of node "+node)
}
