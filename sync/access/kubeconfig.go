package access

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// loadKubeconfig returns the cluster's configuration from --kubeconfig, or nil if there is none. It rereads the file on every
// call, because mounted secrets change.
//
// A single file must have a context named after the cluster, as `kops export kubeconfig` writes it. A directory has one file for
// each cluster, like a mounted secret. If such a file has no context with the cluster's name, its current context is used.
func (c *connector) loadKubeconfig(cluster string) (*rest.Config, error) {
	if c.cfg.Kubeconfig == "" {
		return nil, nil
	}

	info, err := os.Stat(c.cfg.Kubeconfig)
	if err != nil {
		return nil, err
	}
	files := []string{c.cfg.Kubeconfig}
	if info.IsDir() {
		files = []string{filepath.Join(c.cfg.Kubeconfig, cluster), filepath.Join(c.cfg.Kubeconfig, cluster+".yaml")}
	}

	for _, name := range files {
		file, err := clientcmd.LoadFromFile(name)
		if info.IsDir() && errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("load %s: %w", name, err)
		}

		// As in kubectl, a relative path starts at the kubeconfig's folder.
		if err := clientcmd.ResolveLocalPaths(file); err != nil {
			return nil, fmt.Errorf("resolve the paths in %s: %w", name, err)
		}

		if file.Contexts[cluster] != nil {
			return c.buildConfig(file, cluster, cluster)
		}
		if info.IsDir() {
			return c.buildConfig(file, file.CurrentContext, cluster)
		}
	}
	return nil, nil
}

// buildConfig builds the client configuration for one context of a kubeconfig. The file's proxy-url takes precedence over
// --proxy. With neither, client-go follows HTTPS_PROXY and NO_PROXY.
func (c *connector) buildConfig(file *clientcmdapi.Config, contextName, cluster string) (*rest.Config, error) {
	proxy, err := c.findProxy(cluster)
	if err != nil {
		return nil, err
	}

	if entry := findClusterEntry(file, contextName); entry != nil && entry.ProxyURL != "" {
		proxy, err = parseProxy(entry.ProxyURL)
		if err != nil {
			return nil, fmt.Errorf("proxy-url of %s: %w", cluster, err)
		}
		entry.ProxyURL = "" // client-go's errors would quote it with its password
	}

	config, err := clientcmd.NewNonInteractiveClientConfig(*file, contextName, nil, nil).ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("use the context %q: %w", contextName, err)
	}
	if proxy != nil {
		config.Proxy = http.ProxyURL(proxy)
	}
	return config, nil
}

// findClusterEntry returns the kubeconfig's cluster entry for a context, or nil if the context or the entry is missing.
func findClusterEntry(file *clientcmdapi.Config, contextName string) *clientcmdapi.Cluster {
	if file.Contexts[contextName] == nil {
		return nil
	}
	return file.Clusters[file.Contexts[contextName].Cluster]
}
