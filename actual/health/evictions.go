package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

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
		Remedy:  "kubectl -n " + namespaceOf(id) + " get events",
	}, true
}

func namespaceOf(workload string) string {
	namespace, _, _ := strings.Cut(workload, "/")
	return namespace
}

// An Eviction is a workload that has not got back the pods that Quorate's drains took from it. It is stored as JSON.
type Eviction struct {
	// Ready is the number of ready pods that it had before.
	Ready int `json:"ready"`
	// Since is when it began to lack pods, or when one more of them last moved. Limit is how long it has from then, in nanoseconds.
	Since time.Time     `json:"since"`
	Limit time.Duration `json:"limit"`
}

// IsOverdue reports whether the workload has had its time to recover.
func (e Eviction) IsOverdue(now time.Time) bool { return now.Sub(e.Since) > e.Limit }

// isRecent reports whether the workload's pods may only be starting. In a large rollout that is true of every namespace, so health
// does not read them yet.
func (e Eviction) isRecent(now time.Time) bool {
	return now.Sub(e.Since) < min(e.Limit, kube.StartupTime)
}

// Evictions is keyed by NAMESPACE/KIND/NAME.
type Evictions map[string]Eviction

// ListNamespaces returns the namespaces whose pods an observation needs to assess the evictions, sorted.
func (all Evictions) ListNamespaces(now time.Time) []string {
	namespaces := map[string]bool{}
	for id, eviction := range all {
		if !eviction.isRecent(now) {
			namespaces[namespaceOf(id)] = true
		}
	}
	return slices.Sorted(maps.Keys(namespaces))
}

// checkEvictions adds a finding for each evicted workload that still lacks pods. The record only says what to expect, so the
// finding begins and ends without a reconcile.
func (a *assessment) checkEvictions() {
	if len(a.Unrecovered) == 0 {
		return
	}

	workloads := IndexWorkloads(a.Pods, a.Replicas)
	degraded := a.listDegradedSubjects()
	for _, id := range slices.Sorted(maps.Keys(a.Unrecovered)) {
		eviction := a.Unrecovered[id]
		if eviction.isRecent(a.At) {
			continue // its pods may not have been read
		}

		failure, isShort := workloads[id].FindShortfall(id, eviction.Ready)
		isReportedAsSystemPod := degraded[id]
		if !isShort || isReportedAsSystemPod || a.isIgnored(id) {
			continue
		}

		finding := condition.Of(condition.WorkloadNotRecovered, "why", failure.Summary, "first", runFirst(failure.Remedy), "id", id)
		needed := min(eviction.Ready, workloads[id].Wanted)
		missing := needed - len(workloads[id].Ready)
		isDown := missing == needed && needed > 1

		// A finding is notified again when its cases double, or when it becomes another one.
		if isDown {
			finding = condition.Of(condition.WorkloadDown, "why", failure.Summary, "first", runFirst(failure.Remedy), "id", id)
		} else if missing > 1 {
			finding = finding.Suffix(fmt.Sprintf("; %d of its %d pods are missing", missing, needed))
			finding.Cases = slices.Repeat([]condition.Case{{About: id, Since: eviction.Since}}, missing)
		}

		finding = finding.WithSubject(subject(id)).WithSince(eviction.Since)
		if isDown || eviction.IsOverdue(a.At) {
			a.addFinding(Degraded, finding)
		} else {
			a.addPending(finding)
		}
	}
}

// isIgnored reports whether quorate.dev/ignore-health lists a workload.
func (a *assessment) isIgnored(workload string) bool {
	for _, settings := range a.Rolling {
		if slices.Contains(settings.IgnoreHealth, workload) {
			return true
		}
	}
	return false
}
