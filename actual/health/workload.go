package health

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// A Workload is the movable pods of one Deployment, StatefulSet or other controller. The zero value is one that does not exist.
type Workload struct {
	Ready, Failing []kube.Pod
	// Terminating counts the pods within their grace period. A StatefulSet replaces a pod only after that.
	Terminating int
	// Wanted is how many pods the controller wants. For a kind that Quorate does not read, such as an operator's own, it is the
	// number of pods that exist.
	Wanted int
}

// Workloads is keyed by NAMESPACE/KIND/NAME.
type Workloads map[string]Workload

// IndexWorkloads groups the movable pods by their workload. replicas is [actual.Kubernetes.Replicas].
func IndexWorkloads(pods []kube.Pod, replicas map[string]int) Workloads {
	all := Workloads{}
	for _, pod := range pods {
		if !pod.Movable {
			continue
		}

		workload := all[pod.Workload]
		switch {
		case pod.Ready:
			workload.Ready = append(workload.Ready, pod)
		case pod.Problem != "":
			workload.Failing = append(workload.Failing, pod)
		case pod.Terminating:
			workload.Terminating++
		}
		workload.Wanted = len(workload.Ready) + len(workload.Failing) + workload.Terminating
		all[pod.Workload] = workload
	}

	for id, count := range replicas {
		workload := all[id]
		workload.Wanted = count
		all[id] = workload
	}
	return all
}

// FindShortfall returns a failure if an evicted workload has fewer ready pods than before, and than its controller wants now. The
// failure names a pod that is starting only if there is no other. It has no pod if none was created.
func (workload Workload) FindShortfall(id string, before int) (_ Failure, isShort bool) {
	needed := min(before, workload.Wanted)
	if len(workload.Ready) >= needed {
		return Failure{}, false
	}

	if len(workload.Failing) > 0 {
		worst := max(0, slices.IndexFunc(workload.Failing, func(pod kube.Pod) bool { return !pod.Starting }))
		failure := PodFailure(workload.Failing[worst], topology.Instance{})
		failure.Summary.Whole = "evicted " + failure.Summary.Whole
		return failure, true
	}

	if len(workload.Ready)+workload.Terminating >= needed {
		return Failure{}, false // the replacements are not due yet
	}

	short := fmt.Sprintf("%s has %d of %d pods", id, len(workload.Ready), needed)
	whole := short + ", and the evicted ones were not created again; see its events for a quota or an admission webhook"
	return Failure{
		Subject: id,
		Summary: condition.Long{Whole: whole, Short: short},
		Remedy:  "kubectl -n " + kube.NamespaceOf(id) + " get events",
	}, true
}
