package kubeclient

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubectl/pkg/util/podutils"

	"github.com/quorate/quorate/internal/kube"
)

// backOffReset is how long a container must run before the kubelet forgets that it crashed (Kubernetes documentation,
// "Pod Lifecycle").
const backOffReset = 10 * time.Minute

// crashLoopRestarts is the lowest number of restarts that counts as a crash loop.
const crashLoopRestarts = 3

// isRestarting reports whether a container has restarted at least crashLoopRestarts times, and last exited within backOffReset.
func isRestarting(pod corev1.Pod, now time.Time) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		last := c.LastTerminationState.Terminated
		return c.RestartCount >= crashLoopRestarts && last != nil && now.Sub(last.FinishedAt.Time) < backOffReset
	})
}

// shortRun is the longest container run that suggests a crash loop. Twice this time is within the minimum of
// quorate.dev/ready-within, so a single crash cannot halt a rollout.
const shortRun = 2 * time.Minute

// describeRecentCrash describes a container that failed after a short run and has not yet run twice as long since its restart.
// It returns "" if there is none. Without a readiness probe, a container that crashes after a minute is ready for that minute,
// which would be enough for validation to succeed.
func describeRecentCrash(pod corev1.Pod, now time.Time) string {
	for _, container := range pod.Status.ContainerStatuses {
		last := container.LastTerminationState.Terminated
		running := container.State.Running
		if last == nil || running == nil || last.ExitCode == 0 {
			continue
		}

		lastRun := last.FinishedAt.Sub(last.StartedAt.Time)
		currentRun := now.Sub(running.StartedAt.Time)
		if lastRun <= shortRun && currentRun < 2*lastRun {
			return fmt.Sprintf("%s exited with code %d after %s", container.Name, last.ExitCode, lastRun.Round(time.Second))
		}
	}
	return ""
}

// isStarting returns [kube.Pod.Starting] for a pod with this [kube.Pod.State].
func isStarting(pod corev1.Pod, state string, now time.Time) bool {
	if pod.Spec.NodeName == "" || !slices.Contains([]string{"Pending", "ContainerCreating", "PodInitializing", "not ready"}, state) {
		return false
	}

	since := pod.CreationTimestamp.Time
	for _, reported := range pod.Status.Conditions {
		if reported.Type == corev1.PodReady && reported.LastTransitionTime.After(since) {
			since = reported.LastTransitionTime.Time
		}
	}
	return now.Sub(since) < kube.StartupTime
}

// diagnosePod returns [kube.Pod.Problem] and [kube.Pod.State]. Both are empty if the pod is healthy, has completed or is terminating.
func diagnosePod(pod corev1.Pod) (problem, state string) {
	if pod.DeletionTimestamp != nil {
		return "", ""
	}

	containers, state := unreadyContainers(pod)
	switch pod.Status.Phase {
	case corev1.PodSucceeded:
		return "", ""
	case corev1.PodPending:
		detail := cmp.Or(schedulerMessage(pod), containers)
		return withDetail("is pending", detail), cmp.Or(state, "Pending")
	case corev1.PodFailed:
		if owner := metav1.GetControllerOf(&pod); owner != nil && owner.Kind == "ReplicaSet" {
			return "", "" // left over from an eviction by the kubelet; another pod has replaced it
		}
		return strings.TrimSpace("failed " + pod.Status.Message), "Failed"
	case corev1.PodRunning:
		if podutils.IsPodReady(&pod) {
			return "", ""
		}
		return withDetail("is not ready", containers), cmp.Or(state, "not ready")
	default:
		return "is in an unknown phase", "Unknown"
	}
}

// withDetail appends a detail to a text, after a colon, unless the detail is empty.
func withDetail(text, detail string) string {
	if detail == "" {
		return text
	}
	return text + ": " + detail
}

// unreadyContainers lists the containers that are not ready, as in "dns (CrashLoopBackOff), sidecar". state is the first reason
// in the list.
func unreadyContainers(pod corev1.Pod) (list, state string) {
	var names []string
	for _, container := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		if container.Ready {
			continue
		}

		reason := ""
		if container.State.Waiting != nil {
			reason = container.State.Waiting.Reason
		} else if container.State.Terminated != nil {
			reason = container.State.Terminated.Reason
		}

		if reason == "" {
			names = append(names, container.Name)
			continue
		}

		names = append(names, container.Name+" ("+reason+")")
		state = cmp.Or(state, reason)
	}
	return strings.Join(names, ", "), state
}

// schedulerMessage returns why the scheduler cannot place the pod, or "" if it has reported no problem.
func schedulerMessage(pod corev1.Pod) string {
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			return c.Message
		}
	}
	return ""
}
