package kubeclient

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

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
	if owner.Kind != "ReplicaSet" {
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
