package kube

import (
	"context"
	"fmt"
	"slices"
	"strings"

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
			return nil, fmt.Errorf("find the owner of pod %s: %w", name, err)
		}

		if owner := c.ownerOf(ctx, *found); owner != "" {
			owners = append(owners, owner)
		}
	}

	slices.Sort(owners)
	return slices.Compact(owners), nil
}
