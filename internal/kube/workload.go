package kube

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A Workload is a Deployment or a DaemonSet, with the number of pods that it wants.
type Workload struct {
	Namespace, Kind, Name string
	// Replicas is spec.replicas of a Deployment, and status.desiredNumberScheduled of a DaemonSet.
	Replicas int
	// IsDNS is set if its pods have the label k8s-app=kube-dns, which the cluster's DNS Service selects.
	IsDNS bool
}

// The values of [Workload.Kind].
const (
	KindDeployment = "Deployment"
	KindDaemonSet  = "DaemonSet"
)

// ID returns the value that its pods have in [Pod.Workload].
func (w Workload) ID() string { return workloadID(w.Namespace, w.Kind, w.Name) }

func workloadID(namespace, kind, name string) string { return namespace + "/" + kind + "/" + name }

// CriticalWorkloads returns the workloads whose pods have a system-critical priority class. An empty namespace means all.
func (c Cluster) CriticalWorkloads(ctx context.Context, namespace string) ([]Workload, error) {
	deployments, err := c.api.AppsV1().Deployments(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list deployments in %s: %w", describeNamespace(namespace), err)
	}
	daemonSets, err := c.api.AppsV1().DaemonSets(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list daemonsets in %s: %w", describeNamespace(namespace), err)
	}

	var workloads []Workload
	add := func(kind string, meta metav1.ObjectMeta, pods corev1.PodTemplateSpec, replicas int32) {
		if !isCritical(pods.Spec) || meta.DeletionTimestamp != nil {
			return
		}
		workloads = append(workloads, Workload{
			Namespace: meta.Namespace,
			Kind:      kind,
			Name:      meta.Name,
			Replicas:  int(replicas),
			IsDNS:     pods.Labels["k8s-app"] == "kube-dns",
		})
	}

	for _, d := range deployments.Items {
		add(KindDeployment, d.ObjectMeta, d.Spec.Template, *d.Spec.Replicas) // the API server sets the default
	}
	for _, d := range daemonSets.Items {
		add(KindDaemonSet, d.ObjectMeta, d.Spec.Template, d.Status.DesiredNumberScheduled)
	}
	return workloads, nil
}

func isCritical(pod corev1.PodSpec) bool {
	return pod.PriorityClassName == "system-cluster-critical" || pod.PriorityClassName == "system-node-critical"
}

// Replicas returns spec.replicas of every Deployment and StatefulSet, by [Pod.Workload].
func (c Cluster) Replicas(ctx context.Context) (map[string]int, error) {
	deployments, err := c.api.AppsV1().Deployments(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list deployments: %w", err)
	}
	sets, err := c.api.AppsV1().StatefulSets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list statefulsets: %w", err)
	}

	replicas := map[string]int{}
	for _, d := range deployments.Items {
		replicas[workloadID(d.Namespace, KindDeployment, d.Name)] = int(*d.Spec.Replicas)
	}
	for _, s := range sets.Items {
		replicas[workloadID(s.Namespace, "StatefulSet", s.Name)] = int(*s.Spec.Replicas)
	}
	return replicas, nil
}
