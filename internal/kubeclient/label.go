package kubeclient

import "context"

// SetLabels sets and removes labels of the named node, and leaves its others alone. A node that is gone is no error.
func (c Cluster) SetLabels(ctx context.Context, node string, set map[string]string, remove []string) error {
	labels := map[string]any{}
	for key, value := range set {
		labels[key] = value
	}
	for _, key := range remove {
		labels[key] = nil
	}

	if err := c.sendNodePatch(ctx, node, map[string]any{"metadata": map[string]any{"labels": labels}}); err != nil {
		return ignoreNotFound(err, "update the labels of node "+node)
	}
	return nil
}
