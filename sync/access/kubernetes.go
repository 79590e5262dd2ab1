package access

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/kubeclient"
)

// openKubernetes opens the cluster's Kubernetes API. It uses --kubeconfig, or else a client certificate signed with the CA in the
// state store. It returns nil if neither is allowed or has credentials for the cluster. It never falls back to a default
// kubeconfig, because a service must not act with credentials that it merely finds.
func (c *connector) openKubernetes(ctx context.Context, cluster desired.Cluster) (*kubeclient.Cluster, error) {
	config, err := c.loadKubeconfig(cluster.Name)
	if err != nil {
		return nil, fmt.Errorf("--kubeconfig: %w", err)
	}

	if config == nil && c.cfg.UseKeys {
		config, err = c.loadAdminConfig(ctx, cluster)
		if err != nil {
			return nil, err
		}
	}
	if config == nil {
		return nil, nil
	}

	config.UserAgent = "quorate"
	config.QPS = -1 // no client-side rate limit; the API server throttles requests itself
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		c.transports.Store(cluster.Name, next)
		return blockingTransport{next: quickRetryTransport{next: next}}
	})

	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("open the Kubernetes API of %s: %w", cluster.Name, err)
	}

	api := kubeclient.New(client, c.cfg.Environment.Now)
	return &api, nil
}

// loadAdminConfig returns a configuration that authenticates with the CA in the state store. It returns nil if there is no CA, or
// if its key may not be read and is not required.
func (c *connector) loadAdminConfig(ctx context.Context, cluster desired.Cluster) (*rest.Config, error) {
	admin, err := c.loadAdminAccess(ctx, cluster)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil // the CA does not exist yet, so there are no instances
	case awscall.IsNotFound(err):
		return &rest.Config{Host: "https://api." + cluster.Name}, nil // unreachable until the load balancer is created
	case err != nil:
		return nil, c.keyError(err)
	}
	return rest.CopyConfig(&admin.config), nil
}

// keyError converts an error from reading CA keys for the user. It returns nil if access was denied and RequireKeys is not set,
// because the caller that needs the keys reports their absence. Otherwise it prefixes the error with --keys-from-state, unless it
// is a general AWS failure that any other call would have had too.
func (c *connector) keyError(err error) error {
	if awscall.IsOutage(err) {
		return err // a condition would hide from the caller that AWS is down
	}

	_, denied := awscall.DeniedAction(err)
	if denied && !c.cfg.RequireKeys {
		return nil
	}

	isOtherAWSError := !denied && awscall.Code(err) != ""
	if awscall.IsCredentialsError(err) || isOtherAWSError {
		return condition.Fail(awscall.Reason(err))
	}
	return condition.Fail(awscall.Reason(err).Prefix("--keys-from-state: "))
}

// adminAccess is administrator access to the Kubernetes API, based on the CA from the state store. config contains no certificate
// or key. Those are generated in memory and are valid for one hour.
type adminAccess struct {
	// pem returns the trusted certificates, a client certificate and its key.
	pem    func() (trusted, certificate, key []byte, err error)
	config rest.Config
	// servers are the candidate URLs of the API, from the currently running one to the desired one. There are several only while
	// the endpoint is being changed.
	servers []string
}

// loadAdminAccess returns the cluster's cached adminAccess, with config.Host set to the first server that is reachable.
func (c *connector) loadAdminAccess(ctx context.Context, cluster desired.Cluster) (adminAccess, error) {
	admin, err := readThroughCache(ctx, c.accounts, adminCacheKey(cluster), func() (adminAccess, error) { return c.newAdminAccess(ctx, cluster) })
	if err != nil {
		return adminAccess{}, err
	}

	admin.config.Host = firstReachableServer(ctx, admin.config.Transport, admin.servers)
	return admin, nil
}

// adminCacheKey has the settings that choose the CA and the endpoint, so that a change of either is not served from the cache.
func adminCacheKey(cluster desired.Cluster) string {
	return fmt.Sprint("kubernetes/", cluster.Name, cluster.ConfigBase, cluster.API, cluster.Balancer())
}

// newAdminAccess reads the cluster's CA, and finds the URLs of its API.
func (c *connector) newAdminAccess(ctx context.Context, cluster desired.Cluster) (adminAccess, error) {
	authority, err := c.openCA(ctx, cluster, kopskeys.Kubernetes)
	if err != nil {
		return adminAccess{}, err
	}

	servers, err := c.apiServers(ctx, cluster)
	if err != nil {
		return adminAccess{}, err
	}

	proxy, err := c.chooseAPIProxy(cluster.Name)
	if err != nil {
		return adminAccess{}, err
	}

	transport := authority.Transport(apiServerName(cluster), nil, proxy, time.Now)
	if dial := c.cfg.Environment.Dial; dial != nil { // a simulated network has no proxy
		transport = authority.Transport(apiServerName(cluster), dial, nil, time.Now)
	}

	return adminAccess{
		pem:     authority.PEMSource(time.Now),
		config:  rest.Config{Transport: transport, Proxy: proxy},
		servers: servers,
	}, nil
}

// streamConfig returns the client configuration for streaming connections such as port forwarding. client-go accepts no custom
// transport for those, so the configuration carries the certificates itself.
func (c *connector) streamConfig(ctx context.Context, cluster desired.Cluster) (*rest.Config, error) {
	config, err := c.loadKubeconfig(cluster.Name)
	if err != nil {
		return nil, fmt.Errorf("--kubeconfig: %w", err)
	}
	if config != nil {
		return config, nil
	}

	admin, err := c.loadAdminAccess(ctx, cluster)
	if err != nil {
		return nil, err
	}

	trusted, certificate, key, err := admin.pem()
	if err != nil {
		return nil, fmt.Errorf("create credentials for the Kubernetes API: %w", err)
	}

	return &rest.Config{
		Host:  admin.config.Host,
		Proxy: admin.config.Proxy,
		TLSClientConfig: rest.TLSClientConfig{
			ServerName: apiServerName(cluster),
			CAData:     trusted,
			CertData:   certificate,
			KeyData:    key,
		},
	}, nil
}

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
