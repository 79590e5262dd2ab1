package access

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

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
	// The key has the settings that choose the CA and the endpoint, so that a change of either is not served from the cache.
	key := fmt.Sprint("kubernetes/", cluster.Name, cluster.ConfigBase, cluster.API, cluster.Balancer())
	admin, err := readThroughCache(ctx, c.accounts, key, func() (adminAccess, error) { return c.newAdminAccess(ctx, cluster) })
	if err != nil {
		return adminAccess{}, err
	}

	admin.config.Host = firstReachableServer(ctx, admin.config.Transport, admin.servers)
	return admin, nil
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
