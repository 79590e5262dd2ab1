package kubeclient

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ServerVersion returns the version of the API server, such as "v1.36.3".
func (c Cluster) ServerVersion() (string, error) {
	version, err := c.api.Discovery().ServerVersion()
	if err != nil {
		return "", fmt.Errorf("get the version of the API server: %w", err)
	}
	return version.GitVersion, nil
}

// addonPrefix is the prefix of the annotations in which kops's channels tool records each addon that it has applied.
const addonPrefix = "addons.k8s.io/"

// InstalledAddons returns the manifest hash of each addon that kops has applied in kube-system, by the addon's name. None
// was updated after updatedAt, by the API server's clock.
func (c Cluster) InstalledAddons(ctx context.Context) (hashes map[string]string, updatedAt time.Time, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	namespace, err := c.api.CoreV1().Namespaces().Get(ctx, metav1.NamespaceSystem, metav1.GetOptions{})
	if err != nil {
		return nil, time.Time{}, fmt.Errorf("get namespace %s: %w", metav1.NamespaceSystem, err)
	}

	// kops annotates the namespace after it has applied an addon.
	for _, write := range namespace.ManagedFields {
		if write.Time != nil && write.Time.After(updatedAt) {
			updatedAt = write.Time.Time
		}
	}

	hashes = map[string]string{}
	for key, value := range namespace.Annotations {
		name, isAddon := strings.CutPrefix(key, addonPrefix)
		if !isAddon {
			continue
		}

		var installed struct {
			ManifestHash string `json:"manifestHash"`
		}
		if err := json.Unmarshal([]byte(value), &installed); err != nil {
			continue // kops did not write this annotation
		}
		hashes[name] = installed.ManifestHash
	}
	return hashes, updatedAt, nil
}
