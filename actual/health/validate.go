package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// A Cluster is what AWS and Kubernetes report at one moment.
type Cluster struct {
	At        time.Time
	Instances []topology.Instance
	// Nodes are keyed by EC2 instance ID.
	Nodes map[string]kube.Node
	Pods  []kube.Pod
}

// A Failure is one reason why a cluster is not healthy.
type Failure struct {
	// Subject names the instance, node or pod. Message says what is wrong with it, and Remedy how to find out more.
	Subject, Message, Remedy string
	// Summary combines the subject and the message in one phrase.
	Summary condition.Long
	// Instance is zero for a pod that is not scheduled.
	Instance topology.Instance
	// Pod is zero if the node itself has failed.
	Pod kube.Pod
}

// isOfNode reports whether a node has failed, as opposed to a pod.
func (f Failure) isOfNode() bool { return f.Pod.Name == "" }

// Validate returns the failures of nodes, and then those of system-critical pods. The pods of a node that has failed are
// left out, and so is everything on an instance that is terminating.
func Validate(c Cluster) []Failure {
	var failures []Failure
	for _, instance := range c.Members() {
		if failure, failed := c.validateNode(instance); failed {
			failures = append(failures, failure)
		}
	}

	ready := c.ReadyNodes()
	for _, pods := range [][]kube.Pod{c.MissingPods(), c.Pods} { // joining them would copy every pod of the cluster
		for _, pod := range pods {
			instance, onReadyNode := ready[pod.Node]
			isFailing := pod.Critical && pod.Problem != ""
			if isFailing && (onReadyNode || pod.Node == "") {
				failures = append(failures, PodFailure(pod, instance))
			}
		}
	}
	return failures
}

// Members returns the instances that should be Kubernetes nodes.
func (c Cluster) Members() []topology.Instance {
	return slices.DeleteFunc(slices.Clone(c.Instances), func(instance topology.Instance) bool {
		return instance.Role == topology.Bastion || instance.IsGone() || instance.IsInWarmPool()
	})
}

// ReadyNodes returns the instances of the ready nodes, keyed by node name.
func (c Cluster) ReadyNodes() map[string]topology.Instance {
	ready := map[string]topology.Instance{}
	for _, instance := range c.Members() {
		if node := c.Nodes[instance.ID]; node.Ready {
			ready[node.Name] = instance
		}
	}
	return ready
}

// validateNode returns a failure and true if the instance has not joined the cluster or its node is not ready.
func (c Cluster) validateNode(instance topology.Instance) (Failure, bool) {
	node, joined := c.Nodes[instance.ID]
	if !joined {
		summary := "instance " + instance.ID + " has no node in Kubernetes"
		return Failure{
			Subject:  instance.ID,
			Instance: instance,
			Summary:  condition.Long{Whole: summary, Short: summary},
			Message: fmt.Sprintf("the instance of %s has not joined as a node, %s after its launch",
				cmp.Or(instance.Group.Name, instance.NodePool), printable.Age(c.At.Sub(instance.Launched))),
			Remedy: "read its boot log: aws ec2 get-console-output --latest --instance-id " + instance.ID,
		}, true
	}
	if node.Ready {
		return Failure{}, false
	}

	summary := "node " + node.Name + " is not ready"
	return Failure{
		Subject:  node.Name,
		Instance: instance,
		Summary:  condition.Long{Whole: summary + ": " + node.Reason, Short: summary},
		Message:  "the node is not ready: " + node.Reason,
		Remedy:   "kubectl describe node " + node.Name,
	}, true
}

// podStateMissing is the state of a static pod that is absent from a control-plane node.
const podStateMissing = "missing"

// MissingPods returns a placeholder pod for each static pod that is absent from a control-plane node.
func (c Cluster) MissingPods() []kube.Pod {
	components := map[string][]string{} // by node
	for _, pod := range c.Pods {
		if pod.Component != "" {
			components[pod.Node] = append(components[pod.Node], pod.Component)
		}
	}

	var pods []kube.Pod
	for _, instance := range c.Members() {
		node := c.Nodes[instance.ID].Name
		if instance.Role != topology.ControlPlane || node == "" {
			continue
		}

		for _, component := range kube.ControlPlaneComponents {
			if slices.Contains(components[node], component) {
				continue
			}

			pods = append(pods, kube.Pod{
				Name:      "kube-system/" + component,
				Node:      node,
				Workload:  "kube-system/Pod/" + component,
				Component: component,
				PerNode:   true,
				Critical:  true,
				Problem:   "is missing",
				State:     podStateMissing,
			})
		}
	}
	return pods
}

// PodFailure describes a pod that has a problem. instance is the one that it runs on, or zero.
func PodFailure(pod kube.Pod, instance topology.Instance) Failure {
	namespace, name, _ := strings.Cut(pod.Name, "/")
	where := ""
	if pod.Node != "" && !strings.HasSuffix(name, pod.Node) { // a static pod's name already ends in the node name
		where = " on " + pod.Node
	}

	failure := Failure{
		Subject:  pod.Name,
		Message:  "it " + pod.Problem,
		Remedy:   "kubectl -n " + namespace + " describe pod " + name,
		Instance: instance,
		Pod:      pod,
		Summary: condition.Long{
			Whole: "pod " + pod.Name + where + " " + pod.Problem,
			Short: name + ": " + pod.State + where,
		},
	}
	if pod.State == podStateMissing {
		failure.Subject = pod.Node
		failure.Message = "the control-plane node has no " + pod.Component + " pod"
		failure.Remedy = "read the kubelet's log on instance " + instance.ID
	}
	return failure
}
