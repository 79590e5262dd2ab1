package access

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/sync/reconcile/records"
)

// openKubernetes opens the cluster's Kubernetes API. It uses --kubeconfig, or else a client certificate signed with the CA in the
// state store. It returns nil if neither is allowed or has credentials for the cluster. It never falls back to a default
// kubeconfig, because a service must not act with credentials that it merely finds.
func (c *connector) openKubernetes(ctx context.Context, cluster desired.Cluster) (*kube.Cluster, error) {
	config, err := c.loadKubeconfig(cluster.Name)
	if err != nil {
		return nil, fmt.Errorf("--kubeconfig: %w", err)
	}

	if config == nil && c.cfg.UseKeys {
		admin, err := c.loadAdminAccess(ctx, cluster)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil, nil // the CA does not exist yet, so there are no instances
		case awsapi.IsNotFound(err):
			admin.config.Host = "https://api." + cluster.Name // unreachable until the load balancer is created
		case err != nil:
			return nil, c.keyError(err)
		}
		config = rest.CopyConfig(&admin.config)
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

	api := kube.New(client, c.cfg.Environment.Now)
	return &api, nil
}

// keyError converts an error from reading CA keys for the user. It returns nil if access was denied and RequireKeys is not set,
// because the caller that needs the keys reports their absence. Otherwise it prefixes the error with --keys-from-state, unless it
// is a general AWS failure that any other call would have had too.
func (c *connector) keyError(err error) error {
	if awsapi.IsOutage(err) {
		return err // a condition would hide from the caller that AWS is down
	}

	_, denied := awsapi.DeniedAction(err)
	if denied && !c.cfg.RequireKeys {
		return nil
	}

	isOtherAWSError := !denied && awsapi.Code(err) != ""
	if awsapi.IsCredentialsError(err) || isOtherAWSError {
		return condition.Fail(awsapi.Reason(err))
	}
	return condition.Fail(awsapi.Reason(err).Prefix("--keys-from-state: "))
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

// apiServerName returns the one name that the certificates of old and new API servers always share. kops also puts it into a
// kubeconfig, as tls-server-name.
func apiServerName(cluster desired.Cluster) string { return "api.internal." + cluster.Name }

// apiServers returns the candidate URLs of the API: the earlier endpoints first, and the desired one last. A new name or port
// works only after the change that introduces it is applied, and applying that change may need the API.
func (c *connector) apiServers(ctx context.Context, cluster desired.Cluster) (servers []string, err error) {
	var accepted desired.Settings
	if store, err := c.accounts.ClusterStore(ctx, cluster); err == nil {
		accepted, _, _ = records.AcceptedSettings(ctx, store) // the planner reports an error
	}

	for _, endpoint := range []*desired.APIEndpoint{accepted.PreviousAPI, &accepted.APIEndpoint} {
		isKnown := endpoint != nil && accepted.Name != ""
		if !isKnown || *endpoint == cluster.Settings().APIEndpoint {
			continue
		}

		running := desired.Settings{Name: cluster.Name, Region: cluster.Region, APIEndpoint: *endpoint}.Cluster()
		if server, err := c.apiServer(ctx, running); err == nil { // its load balancer may be gone by now
			servers = append(servers, server)
		}
	}

	// The desired endpoint may not exist yet. That only matters if there is no earlier one.
	wanted, err := c.apiServer(ctx, cluster)
	if err == nil {
		servers = append(servers, wanted)
	}
	if len(servers) == 0 {
		return nil, err
	}
	return slices.Compact(servers), nil
}

// reachabilityTimeout limits the request that tests one API server URL. It is much longer than a TLS handshake, and shorter than
// the time after which a reconcile gives up on Kubernetes.
const reachabilityTimeout = 5 * time.Second

// firstReachableServer returns the first server that answers GET /version. The last server is the fallback and is not tested.
func firstReachableServer(ctx context.Context, transport http.RoundTripper, servers []string) string {
	client := http.Client{Transport: transport, Timeout: reachabilityTimeout}
	last := len(servers) - 1
	for _, server := range servers[:last] {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, server+"/version", nil)
		if err != nil {
			continue
		}

		if response, err := client.Do(request); err == nil {
			_ = response.Body.Close() // nothing was read
			if response.StatusCode == http.StatusOK {
				return server
			}
		}
	}
	return servers[last]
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

// tlsPassthroughPort is the port on which kops adds a TLS passthrough listener to a load balancer that terminates TLS on 443. A
// client certificate reaches the API server only through that listener.
const tlsPassthroughPort = 8443

// apiServer returns the API URL as kops writes it into a kubeconfig. It uses the cluster's DNS name, or the load balancer's if
// the cluster has no DNS.
func (c *connector) apiServer(ctx context.Context, cluster desired.Cluster) (string, error) {
	port := ""
	if cluster.Balancer().TerminatesTLS {
		port = fmt.Sprintf(":%d", tlsPassthroughPort)
	}

	if cluster.API != "" {
		return "https://" + cluster.API + port, nil
	}

	host, err := c.lookupBalancerDNSName(ctx, cluster)
	if err != nil {
		return "", err
	}
	return "https://" + host + port, nil
}

// lookupBalancerDNSName returns the DNS name of the load balancer in front of the API servers.
func (c *connector) lookupBalancerDNSName(ctx context.Context, cluster desired.Cluster) (string, error) {
	opened, err := c.accounts.clusterClients(ctx, cluster)
	if err != nil {
		return "", err
	}

	balancer := cluster.Balancer()
	if balancer.AWSName == "" {
		return "", errors.New("the cluster has neither DNS nor a load balancer to reach its API servers by")
	}
	if balancer.Classic {
		return lookupClassicDNSName(ctx, opened.reader, balancer.AWSName)
	}

	found, err := actual.FindAPIBalancer(ctx, opened.reader.ELB, cluster.Name, balancer.AWSName)
	if err != nil {
		return "", err
	}
	return aws.ToString(found.DNSName), nil
}

// lookupClassicDNSName returns the DNS name of a Classic load balancer.
func lookupClassicDNSName(ctx context.Context, reader awsapi.Clients, name string) (string, error) {
	out, err := reader.ClassicELB.DescribeLoadBalancers(ctx, &classicelb.DescribeLoadBalancersInput{
		LoadBalancerNames: []string{name},
	})
	if err != nil {
		return "", fmt.Errorf("describe the load balancer %s: %w", name, err)
	}
	if len(out.LoadBalancerDescriptions) != 1 {
		return "", fmt.Errorf("the load balancer %s does not exist", name)
	}
	return aws.ToString(out.LoadBalancerDescriptions[0].DNSName), nil
}
