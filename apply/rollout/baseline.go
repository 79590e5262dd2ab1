package rollout

import (
	"cmp"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// A Baseline is the state of the cluster before the first change of a rollout. Failures that it lists are only warnings, until their
// subjects have been seen healthy.
type Baseline struct {
	// Instances has the IDs of the instances that existed. Templates has the digests of the launch templates that were in use.
	Instances map[string]bool `json:"instances,omitempty"`
	Templates map[string]bool `json:"templates,omitempty"`
	// Observed is false until Kubernetes has answered, and Failing is empty until then.
	Observed bool `json:"observed,omitempty"`
	// Rebuilt is set if the baseline was taken in the middle of the rollout, because the record was lost.
	Rebuilt bool `json:"rebuilt,omitempty"`
	// Failing counts failures by these keys:
	//
	//	INSTANCE            the node was not ready
	//	WORKLOAD            this many of the workload's pods were failing
	//	WORKLOAD@*          all of its pods were failing
	//	WORKLOAD@INSTANCE   its pod on that node was failing; only for DaemonSets and static pods
	//	WORKLOAD@GROUP      its pods on all nodes of that Auto Scaling group were failing; same restriction
	//	check/NAME          the check was failing
	Failing map[string]int `json:"failing,omitempty"`
}

func newBaseline(instances []topology.Instance, groups []trackedGroup) Baseline {
	baseline := Baseline{Instances: map[string]bool{}, Templates: map[string]bool{}}
	for _, instance := range instances {
		baseline.Instances[instance.ID] = true
		baseline.Templates[instance.Template] = true
	}
	for _, group := range groups {
		baseline.Templates[group.Template] = true
	}
	return baseline
}

// recordFailures fills in Failing. If Kubernetes was down when the rollout began, new instances may exist by now. Their
// failures are caused by the rollout, so they are left out.
func (b *Baseline) recordFailures(cluster health.Cluster, checks []actual.CheckResult) {
	b.Observed = true
	b.Failing = map[string]int{}

	for _, failure := range health.Validate(cluster) {
		if failure.Pod.Name == "" && b.Instances[failure.Instance.ID] {
			b.Failing[failure.Instance.ID] = 1
		}
	}

	b.recordPodFailures(cluster)

	for _, check := range checks {
		if check.State == actual.CheckFailing {
			b.Failing[checkPrefix+check.Name] = 1
		}
	}
}

// recordPodFailures counts the failing critical pods in Failing. A key that stands for a set of pods is kept only if all pods
// of the set are failing.
func (b *Baseline) recordPodFailures(cluster health.Cluster) {
	ready := cluster.ReadyNodes()
	working := map[string]bool{}
	for _, pod := range append(cluster.MissingPods(), cluster.Pods...) {
		// A broken pod of a Deployment counts even if its node has just been lost: it will be as broken on the next node.
		instance, onReadyNode := ready[pod.Node]
		attributedToNode := onReadyNode || (pod.PerNode && pod.Node != "")
		outsideBaseline := attributedToNode && !b.Instances[instance.ID]
		if !pod.Critical || outsideBaseline {
			continue
		}

		for _, key := range append(baselineKeys(pod, instance), pod.Workload) {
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

// endExcuses removes from Failing what is healthy now. failures are all that the cluster has.
//
// Say that an alarm fires for a minute just when the commit arrives. If that excused it for the whole rollout, the change could break
// what the alarm watches, and still be a success.
func (b *Baseline) endExcuses(cluster health.Cluster, failures []health.Failure, checks []actual.CheckResult, now time.Time) {
	if len(b.Failing) == 0 {
		return
	}

	isFailing := map[string]bool{}
	for _, failure := range failures {
		isFailing[cmp.Or(failure.Pod.Workload, failure.Instance.ID)] = true
	}

	ready := cluster.ReadyNodes()
	for _, instance := range ready {
		if !isFailing[instance.ID] {
			delete(b.Failing, instance.ID)
		}
	}

	// A new pod in a crash loop has no restarts yet, and may be ready for a moment.
	working, others := lists.Partition(cluster.Pods, func(pod kube.Pod) bool {
		return pod.Ready && !pod.IsCrashing() && now.Sub(pod.Created) >= kube.StartupTime
	})

	// Say a workload's broken pod is lost with its node. Until the successor has started nothing fails, but nothing has recovered.
	for _, pod := range others {
		hasEnded := !pod.Ready && pod.Problem == "" && !pod.Terminating // it may stay in the list for days
		if !hasEnded {
			isFailing[pod.Workload] = true
		}
	}

	for _, pod := range working {
		for _, key := range baselineKeys(pod, ready[pod.Node]) {
			delete(b.Failing, key)
		}
		if !isFailing[pod.Workload] {
			delete(b.Failing, pod.Workload)
		}
	}

	for _, check := range checks {
		if check.State == actual.CheckPassing {
			delete(b.Failing, checkPrefix+check.Name)
		}
	}
}

// baselineKeys returns the keys of [Baseline.Failing] for the sets of pods that this pod belongs to. If all pods of one such
// set were failing before the rollout, a failure of this pod is not a regression.
func baselineKeys(pod kube.Pod, instance topology.Instance) []string {
	keys := []string{pod.Workload + "@*"}
	if pod.PerNode && instance.ID != "" {
		group := cmp.Or(instance.Group.Name, instance.Detached.Name, instance.NodePool)
		keys = append(keys, pod.Workload+"@"+instance.ID, pod.Workload+"@"+group)
	}
	return keys
}

// splitFailures separates regressions, the failures that are new, from the failures that existed before the rollout.
func (b Baseline) splitFailures(failures []health.Failure) (regressions, known []health.Failure) {
	counts := map[string]int{}
	for _, failure := range failures {
		counts[failure.Pod.Workload]++
	}

	for _, failure := range failures {
		if b.coversFailure(failure, counts[failure.Pod.Workload]) {
			known = append(known, failure)
		} else {
			regressions = append(regressions, failure)
		}
	}
	return regressions, known
}

// coversFailure reports whether the failure is no worse than the baseline. failing is the number of pods of the same workload
// that are failing now.
func (b Baseline) coversFailure(failure health.Failure, failing int) bool {
	if failure.Pod.Name == "" {
		return b.Failing[failure.Instance.ID] > 0
	}

	for _, key := range baselineKeys(failure.Pod, failure.Instance) {
		if b.Failing[key] > 0 {
			return true
		}
	}

	boundToNode := failure.Pod.PerNode && failure.Instance.ID != ""
	return !boundToNode && failing <= b.Failing[failure.Pod.Workload]
}
