package rollout

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// maxClockSkew is how far the API server's clock may be behind the one that has timed a change of labels.
const maxClockSkew = 10 * time.Second

// hasStartedFor reports whether a pod is newer than an unfinished change to the labels of its node.
func hasStartedFor(pod kube.Pod, change topology.Relabel) bool {
	return change.IsPending() && !pod.Created.Before(change.Began.Add(-maxClockSkew))
}

// findLabelProblems records a problem for each node on which a DaemonSet's pod has started since its labels changed, and does not work.
func (c *comparison) findLabelProblems() {
	relabeled := map[string]topology.Instance{} // by the name of the node
	for id, instance := range c.instances {
		if node := c.node(id); node.Name != "" && instance.Relabel.IsPending() && !c.in.Dispositions[id].IsOld() {
			relabeled[node.Name] = instance
		}
	}

	for _, pod := range c.in.Kubernetes.Pods {
		instance, isRelabeled := relabeled[pod.Node]
		if !isRelabeled || pod.Problem == "" {
			continue
		}

		if !pod.PerNode || !hasStartedFor(pod, instance.Relabel) {
			continue
		}

		cause := fmt.Sprintf("pod %s %s; it has started for the new labels of node %s", pod.Name, pod.Problem, pod.Node)
		c.addProblem(labelsPrefix+instance.ID, Problem{
			Text:     cause + "; a revert restores the old labels",
			Short:    fmt.Sprintf("pod %s fails under the new node labels (%s)", pod.Name, pod.State),
			IgnoreAs: pod.Workload,
			Starting: !pod.IsCrashing(),
		})
	}
}

// checkRelabeledNodes returns a wait while the new labels of a group may be doing harm: its relabeled nodes or their DaemonSet pods
// fail, or a workload or a check has got worse since the first of them.
func (a *assessment) checkRelabeledNodes(change diff.Change) condition.Condition {
	var began time.Time
	isRelabeled := map[string]bool{}
	failing := 0
	for _, instance := range change.Relabeled {
		if !instance.Relabel.IsPending() {
			continue
		}

		isRelabeled[instance.ID] = true
		if began.IsZero() || instance.Relabel.Began.Before(began) {
			began = instance.Relabel.Began
		}
		if a.subjects.failsWithLabels(instance) {
			failing++
		}
	}

	if len(isRelabeled) == 0 || !change.ChangesNodeLabels() {
		return condition.Condition{}
	}
	if wait := a.CheckPodsKnown(); wait.IsSet() {
		return wait
	}

	// A large cluster always has a failing node. The first node has no such excuse.
	isIsolated := failing <= len(isRelabeled)/workersPerIsolatedFailure

	waits := a.subjects.listWaits(func(s subject) bool {
		if instance := strings.TrimPrefix(s.id, labelsPrefix); isInstance(instance) {
			return isRelabeled[instance] && !isIsolated
		}
		return s.watch.Since.After(began)
	})
	return condition.First(waits...)
}

// failsWithLabels reports whether a node, or a pod that has started for its new labels, does not work.
func (all subjects) failsWithLabels(instance diff.RelabeledInstance) bool {
	return all[instance.ID].watch != nil || all[labelsPrefix+instance.ID].watch != nil
}
