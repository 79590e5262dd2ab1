package kubeclient

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/quorate/quorate/internal/kube"
)

// CriticalWorkloads returns the workloads whose pods have a system-critical priority class. An empty namespace means all.
func (c Cluster) CriticalWorkloads(ctx context.Context, namespace string) ([]kube.Workload, error) {
	var workloads []kube.Workload
	add := func(kind string, meta metav1.ObjectMeta, pods corev1.PodTemplateSpec, replicas int32) {
		if !isCritical(pods.Spec) || meta.DeletionTimestamp != nil {
			return
		}
		workloads = append(workloads, kube.Workload{
			Namespace: meta.Namespace,
			Kind:      kind,
			Name:      meta.Name,
			Replicas:  int(replicas),
			IsDNS:     pods.Labels["k8s-app"] == "kube-dns",
		})
	}

	err := listEach(ctx, c.api.AppsV1().Deployments(namespace).List, "", func(d *appsv1.Deployment) {
		add(kube.KindDeployment, d.ObjectMeta, d.Spec.Template, *d.Spec.Replicas) // the API server sets the default
	})
	if err != nil {
		return nil, fmt.Errorf("list deployments in %s: %w", describeNamespace(namespace), err)
	}

	err = listEach(ctx, c.api.AppsV1().DaemonSets(namespace).List, "", func(d *appsv1.DaemonSet) {
		add(kube.KindDaemonSet, d.ObjectMeta, d.Spec.Template, d.Status.DesiredNumberScheduled)
	})
	if err != nil {
		return nil, fmt.Errorf("list daemonsets in %s: %w", describeNamespace(namespace), err)
	}
	return workloads, nil
}

func isCritical(pod corev1.PodSpec) bool {
	return pod.PriorityClassName == "system-cluster-critical" || pod.PriorityClassName == "system-node-critical"
}

// Replicas returns spec.replicas and status.readyReplicas of every Deployment and StatefulSet, by [kube.Pod.Workload].
func (c Cluster) Replicas(ctx context.Context) (wanted, ready map[string]int, _ error) {
	wanted, ready = map[string]int{}, map[string]int{}

	err := listEach(ctx, c.api.AppsV1().Deployments(metav1.NamespaceAll).List, "", func(d *appsv1.Deployment) {
		id := kube.WorkloadID(d.Namespace, kube.KindDeployment, d.Name)
		wanted[id], ready[id] = int(*d.Spec.Replicas), int(d.Status.ReadyReplicas)
	})
	if err != nil {
		return nil, nil, fmt.Errorf("list deployments: %w", err)
	}

	err = listEach(ctx, c.api.AppsV1().StatefulSets(metav1.NamespaceAll).List, "", func(s *appsv1.StatefulSet) {
		id := kube.WorkloadID(s.Namespace, kube.KindStatefulSet, s.Name)
		wanted[id], ready[id] = int(*s.Spec.Replicas), int(s.Status.ReadyReplicas)
	})
	if err != nil {
		return nil, nil, fmt.Errorf("list statefulsets: %w", err)
	}
	return wanted, ready, nil
}

// ReplicaSetSize returns spec.replicas of the ReplicaSet with this [kube.Pod.Workload], or zero if it has been deleted.
func (c Cluster) ReplicaSetSize(ctx context.Context, id string) (int, error) {
	set, err := c.api.AppsV1().ReplicaSets(kube.NamespaceOf(id)).Get(ctx, path.Base(id), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("get %s: %w", id, err)
	}
	return int(*set.Spec.Replicas), nil
}

// LocalServices returns the Services with externalTrafficPolicy: Local.
func (c Cluster) LocalServices(ctx context.Context) ([]kube.Service, error) {
	var services []kube.Service
	err := listEach(ctx, c.api.CoreV1().Services(metav1.NamespaceAll).List, "", func(s *corev1.Service) {
		if s.Spec.ExternalTrafficPolicy != corev1.ServiceExternalTrafficPolicyLocal {
			return
		}

		service := kube.Service{Namespace: s.Namespace, Selector: s.Spec.Selector}
		for _, port := range s.Spec.Ports {
			service.NodePorts = append(service.NodePorts, int(port.NodePort))
		}
		services = append(services, service)
	})
	if err != nil {
		return nil, fmt.Errorf("list services: %w", err)
	}
	return services, nil
}

// Owners returns the controllers of the pods as KIND/NAME, sorted and without duplicates. The pods are given as NAMESPACE/NAME.
// Pods that no longer exist or have no controller are skipped.
func (c Cluster) Owners(ctx context.Context, pods []string) ([]string, error) {
	var owners []string
	for _, name := range pods {
		namespace, pod, _ := strings.Cut(name, "/")
		found, err := c.api.CoreV1().Pods(namespace).Get(ctx, pod, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("get pod %s to find its controller: %w", name, err)
		}

		if owner := c.ownerOf(ctx, &DrainCache{}, *found); owner != "" {
			owners = append(owners, owner)
		}
	}

	slices.Sort(owners)
	return slices.Compact(owners), nil
}

// ownerOf returns KIND/NAME of the pod's controller, or "" if it has none. It resolves a ReplicaSet to its Deployment, which is
// the object that users manage.
func (c Cluster) ownerOf(ctx context.Context, cache *DrainCache, pod corev1.Pod) string {
	owner := metav1.GetControllerOf(&pod)
	if owner == nil {
		return ""
	}

	name := owner.Kind + "/" + owner.Name
	if owner.Kind != kube.KindReplicaSet {
		return name
	}

	resolved, err := cache.owners.get(pod.Namespace+"/"+owner.Name, func() (string, error) {
		set, err := c.api.AppsV1().ReplicaSets(pod.Namespace).Get(ctx, owner.Name, metav1.GetOptions{})
		if err != nil {
			return "", err
		}
		if deployment := metav1.GetControllerOf(set); deployment != nil {
			return deployment.Kind + "/" + deployment.Name, nil
		}
		return name, nil
	})
	if err != nil {
		return name // good enough for a message
	}
	return resolved
}
