package kubetest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// mirrorInterval is how often the simulated API, which has no watches, is read.
const mirrorInterval = 200 * time.Millisecond

// MirrorNodes runs a kubelet for each Ready node of a simulated cluster's API, until ctx ends. It also copies the static pods,
// and the annotations in which kops records addons. Everything else is left to the real control plane.
func (c *ControlPlane) MirrorNodes(ctx context.Context, simulated kubernetes.Interface) error {
	kubelets := map[string]*Kubelet{}
	for {
		err := errors.Join(c.mirrorNodes(ctx, simulated, kubelets), c.mirrorAddons(ctx, simulated))
		if err != nil && ctx.Err() == nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(mirrorInterval):
		}
	}
}

func (c *ControlPlane) mirrorNodes(ctx context.Context, simulated kubernetes.Interface, kubelets map[string]*Kubelet) error {
	nodes, err := simulated.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("list the simulated nodes: %w", err)
	}
	gone := maps.Clone(kubelets)
	isReady := func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	}
	for _, n := range nodes.Items {
		if !slices.ContainsFunc(n.Status.Conditions, isReady) {
			continue
		}
		delete(gone, n.Name)
		if kubelets[n.Name] != nil {
			continue
		}
		kubelets[n.Name], err = c.Register(ctx, n.Name, n.Labels[corev1.LabelTopologyZone], path.Base(n.Spec.ProviderID), n.Labels, n.Spec.Taints...)
		if err != nil {
			return fmt.Errorf("register %s: %w", n.Name, err)
		}
		if err := c.mirrorStaticPods(ctx, simulated, n.Name); err != nil {
			return fmt.Errorf("copy the static pods of %s: %w", n.Name, err)
		}
	}
	for name, kubelet := range gone {
		kubelet.Terminate() //nolint:contextcheck // it has its own timeout
		delete(kubelets, name)
	}
	return nil
}

func (c *ControlPlane) mirrorStaticPods(ctx context.Context, simulated kubernetes.Interface, node string) error {
	pods, err := simulated.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=" + node})
	if err != nil {
		return err
	}
	for _, static := range pods.Items {
		if static.Annotations[corev1.MirrorPodAnnotationKey] == "" {
			continue
		}
		pod := &corev1.Pod{Spec: PodSpec()}
		pod.ObjectMeta = metav1.ObjectMeta{Name: static.Name, Labels: static.Labels, Annotations: static.Annotations}
		pod.Spec.NodeName = node
		pod.Spec.PriorityClassName = static.Spec.PriorityClassName
		if _, err := c.Client.CoreV1().Pods(metav1.NamespaceSystem).Create(ctx, pod, metav1.CreateOptions{}); err != nil {
			return err
		}
	}
	return nil
}

func (c *ControlPlane) mirrorAddons(ctx context.Context, simulated kubernetes.Interface) error {
	from, err := simulated.CoreV1().Namespaces().Get(ctx, metav1.NamespaceSystem, metav1.GetOptions{})
	if err != nil {
		return err
	}
	to, err := c.Client.CoreV1().Namespaces().Get(ctx, metav1.NamespaceSystem, metav1.GetOptions{})
	if err != nil || maps.Equal(from.Annotations, to.Annotations) {
		return err
	}
	to.Annotations = from.Annotations
	_, err = c.Client.CoreV1().Namespaces().Update(ctx, to, metav1.UpdateOptions{})
	return err
}
