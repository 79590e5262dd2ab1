package kubeclient

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubectl/pkg/util/podutils"

	"github.com/quorate/quorate/internal/kube"
)

// Pods returns the pods of one namespace, or of all if it is "", sorted by name.
func (c Cluster) Pods(ctx context.Context, namespace string) ([]kube.Pod, error) {
	var pods []kube.Pod
	err := listEach(ctx, c.api.CoreV1().Pods(namespace).List, "", func(pod *corev1.Pod) {
		pods = append(pods, convertPod(*pod, c.now()))
	})
	if err != nil {
		return nil, fmt.Errorf("list pods in %s: %w", describeNamespace(namespace), err)
	}

	slices.SortFunc(pods, func(a, b kube.Pod) int { return strings.Compare(a.Name, b.Name) })
	return pods, nil
}

// describeNamespace names the scope of a list request, for its error.
func describeNamespace(namespace string) string {
	if namespace == metav1.NamespaceAll {
		return "all namespaces"
	}
	return "namespace " + namespace
}

// convertPod extracts a [kube.Pod] from the API object.
func convertPod(pod corev1.Pod, now time.Time) kube.Pod {
	result := kube.Pod{
		Name:        namespacedName(pod),
		Node:        pod.Spec.NodeName,
		Created:     pod.CreationTimestamp.Time,
		Restarting:  isRestarting(pod, now),
		Terminating: isInGracePeriod(pod, now),
		Critical:    isCritical(pod.Spec),
		RunsQuorate: pod.Labels["app.kubernetes.io/name"] == "quorate",
		Ready:       pod.DeletionTimestamp == nil && podutils.IsPodReady(&pod),
	}
	if pod.Namespace == metav1.NamespaceSystem {
		result.Component = pod.Labels["k8s-app"]
	}

	if pod.Status.Phase != corev1.PodSucceeded && pod.Status.Phase != corev1.PodFailed { // another pod may have its address by now
		result.Address, _ = netip.ParseAddr(pod.Status.PodIP)
	}

	result.Problem, result.State = diagnosePod(pod)
	result.Starting = !result.Restarting && isStarting(pod, result.State, now)
	if crash := describeRecentCrash(pod, now); result.Ready && crash != "" {
		result.Ready = false
		result.Problem = "has restarted: " + crash
		result.State = "restarted"
	}

	setWorkload(&result, pod)
	if result.Movable || result.PerNode {
		result.Placement = placementOf(pod)
	}
	if result.Movable {
		result.Labels = pod.Labels
		result.HostPorts = listHostPorts(pod)
	}
	return result
}

// listHostPorts returns the ports of its node at which a pod listens. For a pod with hostNetwork, the API server has copied each
// containerPort to hostPort.
func listHostPorts(pod corev1.Pod) (ports []int) {
	for _, container := range pod.Spec.Containers {
		for _, port := range container.Ports {
			if port.HostPort != 0 {
				ports = append(ports, int(port.HostPort))
			}
		}
	}
	return ports
}

// setWorkload sets Workload, PerNode and Movable from the controller of the API object.
func setWorkload(p *kube.Pod, pod corev1.Pod) {
	id := func(kind, name string) string { return kube.WorkloadID(pod.Namespace, kind, name) }
	owner := metav1.GetControllerOf(&pod)
	templateHash := pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey]
	p.Revision = pod.Labels[appsv1.ControllerRevisionHashLabelKey]
	p.RestartedAt, _ = time.Parse(time.RFC3339, pod.Annotations["kubectl.kubernetes.io/restartedAt"]) // zero without a restart

	switch {
	case pod.Annotations[corev1.MirrorPodAnnotationKey] != "": // the kubelet appends the node's name to that of a static pod
		p.Workload = id("Pod", strings.TrimSuffix(pod.Name, "-"+pod.Spec.NodeName))
		p.PerNode = true
	case owner == nil:
		p.Workload = id("Pod", pod.Name)
	case owner.Kind == kube.KindDaemonSet:
		p.Workload = id(owner.Kind, owner.Name)
		p.PerNode = true
	case owner.Kind == "Job":
		p.Workload = id(owner.Kind, owner.Name)
	case owner.Kind == kube.KindReplicaSet && templateHash != "": // a Deployment appends the hash to the name of its ReplicaSet
		p.Workload = id(kube.KindDeployment, strings.TrimSuffix(owner.Name, "-"+templateHash))
		p.Revision = templateHash
		p.Movable = true
	default:
		policy := pod.Spec.RestartPolicy
		runsToCompletion := policy == corev1.RestartPolicyNever || policy == corev1.RestartPolicyOnFailure
		p.Workload = id(owner.Kind, owner.Name)
		p.Movable = !runsToCompletion
	}
}

func isInGracePeriod(pod corev1.Pod, now time.Time) bool {
	return pod.DeletionTimestamp != nil && now.Before(pod.DeletionTimestamp.Time)
}

func isFinished(pod corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

func namespacedName(pod corev1.Pod) string { return pod.Namespace + "/" + pod.Name }

func placementOf(pod corev1.Pod) kube.Placement {
	placement := kube.Placement{NodeSelector: pod.Spec.NodeSelector, Affinity: pod.Spec.Affinity, Tolerations: pod.Spec.Tolerations}
	for _, volume := range pod.Spec.Volumes {
		if volume.PersistentVolumeClaim != nil {
			placement.Claims = append(placement.Claims, pod.Namespace+"/"+volume.PersistentVolumeClaim.ClaimName)
		}
	}
	return placement
}

// ZonalClaims returns the PersistentVolumeClaims, as NAMESPACE/NAME, whose volumes can be used in only one zone.
func (c Cluster) ZonalClaims(ctx context.Context) (map[string]bool, error) {
	zonal := map[string]bool{}
	err := listEach(ctx, c.api.CoreV1().PersistentVolumes().List, "", func(volume *corev1.PersistentVolume) {
		if claim := volume.Spec.ClaimRef; claim != nil && isZonal(volume.Spec.NodeAffinity) {
			zonal[claim.Namespace+"/"+claim.Name] = true
		}
	})
	if err != nil {
		return nil, fmt.Errorf("list persistentvolumes: %w", err)
	}
	return zonal, nil
}

// isZonal reports whether a volume's node affinity allows exactly one zone.
func isZonal(affinity *corev1.VolumeNodeAffinity) bool {
	if affinity == nil || affinity.Required == nil || len(affinity.Required.NodeSelectorTerms) != 1 {
		return false
	}

	requirements := affinity.Required.NodeSelectorTerms[0].MatchExpressions
	return slices.ContainsFunc(requirements, func(r corev1.NodeSelectorRequirement) bool {
		return slices.Contains(kube.ZoneLabels, r.Key) && r.Operator == corev1.NodeSelectorOpIn && len(r.Values) == 1
	})
}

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
		if owner := metav1.GetControllerOf(&pod); owner != nil && owner.Kind == kube.KindReplicaSet {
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
