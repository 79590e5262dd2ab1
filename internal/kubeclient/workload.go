package kubeclient

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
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

// Replicas returns spec.replicas of every Deployment and StatefulSet, by [kube.Pod.Workload].
func (c Cluster) Replicas(ctx context.Context) (map[string]int, error) {
	replicas := map[string]int{}

	err := listEach(ctx, c.api.AppsV1().Deployments(metav1.NamespaceAll).List, "", func(d *appsv1.Deployment) {
		replicas[kube.WorkloadID(d.Namespace, kube.KindDeployment, d.Name)] = int(*d.Spec.Replicas)
	})
	if err != nil {
		return nil, fmt.Errorf("list deployments: %w", err)
	}

	err = listEach(ctx, c.api.AppsV1().StatefulSets(metav1.NamespaceAll).List, "", func(s *appsv1.StatefulSet) {
		replicas[kube.WorkloadID(s.Namespace, "StatefulSet", s.Name)] = int(*s.Spec.Replicas)
	})
	if err != nil {
		return nil, fmt.Errorf("list statefulsets: %w", err)
	}
	return replicas, nil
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
