package validation

import (
	"cmp"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// A Baseline is the cluster before the first change of a rollout. What it lists as failing is only a warning.
type Baseline struct {
	// Instances are ids, and Templates the digests of the launch templates that were in use.
	Instances map[string]bool `json:"instances,omitempty"`
	Templates map[string]bool `json:"templates,omitempty"`
	// Observed is false until Kubernetes has answered, and Failing is empty until then.
	Observed bool `json:"observed,omitempty"`
	// Failing counts failures by these keys:
	//
	//	INSTANCE            the node was not ready
	//	WORKLOAD            so many of its pods were failing
	//	WORKLOAD@*          all of its pods were
	//	WORKLOAD@INSTANCE   its pod on that node was; only for DaemonSets and static pods
	//	WORKLOAD@GROUP      its pods on all nodes of that Auto Scaling group were; likewise
	//	check/NAME          the check was failing
	Failing map[string]int `json:"failing,omitempty"`
}

func newBaseline(instances []topology.Instance, groups []Group) Baseline {
	b := Baseline{Instances: map[string]bool{}, Templates: map[string]bool{}}
	for _, m := range instances {
		b.Instances[m.ID] = true
		b.Templates[m.Template] = true
	}
	for _, g := range groups {
		b.Templates[g.Template] = true
	}
	return b
}

// recordFailures fills in Failing. If Kubernetes was down when the rollout began, there can be new instances by now; their
// failures are the rollout's.
func (b *Baseline) recordFailures(c health.Cluster, checks []CheckResult) {
	b.Observed = true
	b.Failing = map[string]int{}
	for _, f := range health.Validate(c) {
		if f.Pod.Name == "" && b.Instances[f.Instance.ID] {
			b.Failing[f.Instance.ID] = 1
		}
	}
	b.recordPodFailures(c)
	for _, check := range checks {
		if check.State == Failing {
			b.Failing[check.id()] = 1
		}
	}
}

func (b *Baseline) recordPodFailures(c health.Cluster) {
	ready := c.ReadyNodes()
	working := map[string]bool{}
	for _, pod := range append(c.MissingPods(), c.Pods...) {
		// A broken pod of a Deployment counts wherever it is: if its node has just been lost, it will be as broken on the next.
		m, onReadyNode := ready[pod.Node]
		if !pod.Critical || (onReadyNode || pod.PerNode && pod.Node != "") && !b.Instances[m.ID] {
			continue
		}
		for _, key := range append(baselineKeys(pod, m), pod.Workload) {
			if pod.Problem != "" || pod.Restarting { // a pod in a crash loop is ready now and then
				b.Failing[key]++
			} else if key != pod.Workload {
				working[key] = true
			}
		}
	}
	for key := range working {
		delete(b.Failing, key)
	}
}

// baselineKeys name the sets of pods that this one belongs to. If all pods of such a set were failing, this one may fail.
func baselineKeys(pod kube.Pod, m topology.Instance) []string {
	keys := []string{pod.Workload + "@*"}
	if pod.PerNode && m.ID != "" {
		keys = append(keys, pod.Workload+"@"+m.ID, pod.Workload+"@"+cmp.Or(m.Group.Name, m.Detached.Name, m.NodePool))
	}
	return keys
}

// split separates what has got worse from what was failing before.
func (b Baseline) split(failures []health.Failure) (regressions, known []health.Failure) {
	counts := map[string]int{}
	for _, f := range failures {
		counts[f.Pod.Workload]++
	}
	for _, f := range failures {
		if b.covers(f, counts[f.Pod.Workload]) {
			known = append(known, f)
		} else {
			regressions = append(regressions, f)
		}
	}
	return regressions, known
}

// covers reports whether the failure is no worse than before. failing is how many pods of its workload fail now.
func (b Baseline) covers(f health.Failure, failing int) bool {
	if f.Pod.Name == "" {
		return b.Failing[f.Instance.ID] > 0
	}
	for _, key := range baselineKeys(f.Pod, f.Instance) {
		if b.Failing[key] > 0 {
			return true
		}
	}
	boundToNode := f.Pod.PerNode && f.Instance.ID != ""
	return !boundToNode && failing <= b.Failing[f.Pod.Workload]
}
