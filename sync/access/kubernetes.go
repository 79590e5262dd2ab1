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
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/sync/reconcile"
)

// kubernetes opens the API of a cluster: through a kubeconfig, or with a certificate signed for us by the
// authority in its state store. It is nil if neither may be used, or has nothing of the cluster: a service
// must not act through whatever configuration lies about.
func (p *Provider) kubernetes(ctx context.Context, cluster desired.Cluster) (*kube.Cluster, error) {
	config, err := p.loadKubeconfig(cluster.Name)
	if err != nil {
		return nil, fmt.Errorf("--kubeconfig: %w", err)
	}
	if config == nil && p.cfg.UseKeys {
		administrator, err := p.administrator(ctx, cluster)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil, nil // no authority is made yet, and so no instance
		case awsapi.NotFound(err):
			administrator.config.Host = "https://api." + cluster.Name // nothing answers until the load balancer is made
		case err != nil:
			return nil, p.keyError(err)
		}
		config = rest.CopyConfig(&administrator.config)
	}
	if config == nil {
		return nil, nil
	}
	config.UserAgent = "quorate"
	config.QPS = -1 // the API server says itself when it has too much to do
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		p.transports.Store(cluster.Name, next)
		return blockingTransport{quickRetries{next}}
	})
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("open the Kubernetes API of %s: %w", cluster.Name, err)
	}
	k := kube.New(client, p.cfg.Environment.Now)
	return &k, nil
}

// keyError is nil for a role that may not open keys and was not told to: the caller that needs them says what they are for. Else it
// names the flag that asked for them, unless AWS would have answered nothing else either.
func (p *Provider) keyError(err error) error {
	_, denied := awsapi.Denied(err)
	if denied && !p.cfg.RequireKeys {
		return nil
	}
	if awsapi.BadCredentials(err) || !denied && awsapi.Code(err) != "" {
		return condition.Fail(awsapi.Reason(err))
	}
	return condition.Fail(awsapi.Reason(err).Prefix("--keys-from-state: "))
}

// loadKubeconfig reads the file anew each time, for secrets change under those who mount them. A file has a
// context of the cluster's name, as `kops export kubeconfig` writes it. A folder has a file for each cluster,
// as secrets are mounted; there the current context counts if none has the name.
func (p *Provider) loadKubeconfig(cluster string) (*rest.Config, error) {
	if p.cfg.Kubeconfig == "" {
		return nil, nil
	}
	found, err := os.Stat(p.cfg.Kubeconfig)
	if err != nil {
		return nil, err
	}
	files := []string{p.cfg.Kubeconfig}
	if found.IsDir() {
		files = []string{filepath.Join(p.cfg.Kubeconfig, cluster), filepath.Join(p.cfg.Kubeconfig, cluster+".yaml")}
	}
	for _, name := range files {
		file, err := clientcmd.LoadFromFile(name)
		switch {
		case found.IsDir() && errors.Is(err, os.ErrNotExist):
		case err != nil:
			return nil, err
		case file.Contexts[cluster] != nil:
			return p.buildConfig(file, cluster, cluster)
		case found.IsDir():
			return p.buildConfig(file, file.CurrentContext, cluster)
		}
	}
	return nil, nil
}

// buildConfig prefers the file's proxy-url to --proxy. With neither, client-go follows HTTPS_PROXY and NO_PROXY.
func (p *Provider) buildConfig(file *clientcmdapi.Config, context, cluster string) (*rest.Config, error) {
	proxy, err := p.findProxy(cluster)
	if err != nil {
		return nil, err
	}
	if entry := findClusterEntry(file, context); entry != nil && entry.ProxyURL != "" {
		proxy, err = parseProxy(entry.ProxyURL)
		if err != nil {
			return nil, fmt.Errorf("proxy-url of %s: %w", cluster, err)
		}
		entry.ProxyURL = "" // client-go's errors would quote it with its password
	}
	config, err := clientcmd.NewNonInteractiveClientConfig(*file, context, nil, nil).ClientConfig()
	if err != nil {
		return nil, err
	}
	if proxy != nil {
		config.Proxy = http.ProxyURL(proxy)
	}
	return config, nil
}

// findClusterEntry returns nil if the file lacks the context or its cluster.
func findClusterEntry(file *clientcmdapi.Config, context string) *clientcmdapi.Cluster {
	if file.Contexts[context] == nil {
		return nil
	}
	return file.Clusters[file.Contexts[context].Cluster]
}

// administrator is access by an authority that was read from a state store. The config has no certificate and no
// key in it: these are made in memory, for an hour at a time.
type administrator struct {
	// pem returns the trusted certificates, a client certificate and its key.
	pem    func() (trusted, certificate, key []byte, err error)
	config rest.Config
	// servers are the URLs of the API: the running one first, and the wanted one last. There are several only during a change.
	servers []string
}

func (p *Provider) administrator(ctx context.Context, cluster desired.Cluster) (administrator, error) {
	a, err := cached(ctx, p, fmt.Sprint("kubernetes/", cluster.Name, cluster.ConfigBase, cluster.API, cluster.Balancer()), func() (administrator, error) {
		authority, err := p.openCA(ctx, cluster, kopskeys.Kubernetes)
		if err != nil {
			return administrator{}, err
		}
		servers, err := p.apiServers(ctx, cluster)
		if err != nil {
			return administrator{}, err
		}
		proxy, err := p.chooseAPIProxy(cluster.Name)
		if err != nil {
			return administrator{}, err
		}
		transport := authority.Transport(nil, proxy, time.Now)
		if dial := p.cfg.Environment.Dial; dial != nil { // a simulated network has no proxy
			transport = authority.Transport(dial, nil, time.Now)
		}
		return administrator{authority.PEM(time.Now), rest.Config{Transport: transport, Proxy: proxy}, servers}, nil
	})
	if err == nil {
		a.config.Host = firstThatAnswers(ctx, a.config.Transport, a.servers)
	}
	return a, err
}

// apiServers is [administrator.servers]. A new name or port works only when the change that brings it is applied, and that
// may need the API.
func (p *Provider) apiServers(ctx context.Context, cluster desired.Cluster) (servers []string, err error) {
	var accepted desired.Settings
	if store, err := p.ClusterStore(ctx, cluster); err == nil {
		accepted, _, _ = reconcile.AcceptedSettings(awsapi.WithConfiguration(ctx), store) // the planner reports an error
	}
	for _, endpoint := range []*desired.APIEndpoint{accepted.PreviousAPI, &accepted.APIEndpoint} {
		if endpoint == nil || accepted.Name == "" || *endpoint == cluster.Settings().APIEndpoint {
			continue
		}
		running := desired.Settings{Name: cluster.Name, Region: cluster.Region, APIEndpoint: *endpoint}.Cluster()
		if server, err := p.apiServer(ctx, running); err == nil { // its load balancer may be gone by now
			servers = append(servers, server)
		}
	}
	wanted, err := p.apiServer(ctx, cluster)
	if err == nil {
		servers = append(servers, wanted)
	}
	if len(servers) == 0 {
		return nil, err
	}
	return slices.Compact(servers), nil
}

// answerTimeout is far above the time of a TLS handshake, and below that in which a reconcile gives up on Kubernetes.
const answerTimeout = 5 * time.Second

// firstThatAnswers returns the last server, without a request, if no other answers.
func firstThatAnswers(ctx context.Context, transport http.RoundTripper, servers []string) string {
	client := http.Client{Transport: transport, Timeout: answerTimeout}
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

// streamConfig is for connections that carry streams, to which the library takes no transport of ours.
func (p *Provider) streamConfig(ctx context.Context, cluster desired.Cluster) (*rest.Config, error) {
	if config, err := p.loadKubeconfig(cluster.Name); config != nil || err != nil {
		return config, err
	}
	known, err := p.administrator(ctx, cluster)
	if err != nil {
		return nil, err
	}
	config := &rest.Config{Host: known.config.Host, Proxy: known.config.Proxy}
	config.CAData, config.CertData, config.KeyData, err = known.pem()
	return config, err
}

// portDirect is where kops has TLS passthrough on a load balancer that terminates TLS at 443: a client
// certificate gets no further than where TLS is terminated.
const portDirect = 8443

// apiServer is the URL of the API servers, as kops puts it into a kubeconfig: by name, or by the load
// balancer's where the cluster has no DNS.
func (p *Provider) apiServer(ctx context.Context, cluster desired.Cluster) (string, error) {
	host := cluster.API
	port := ""
	if cluster.Balancer().EndsTLS {
		port = fmt.Sprintf(":%d", portDirect)
	}
	if host == "" {
		var err error
		if host, err = p.balancerName(ctx, cluster); err != nil {
			return "", err
		}
	}
	return "https://" + host + port, nil
}

// balancerName asks AWS for the address of the load balancer in front of the API servers.
func (p *Provider) balancerName(ctx context.Context, cluster desired.Cluster) (string, error) {
	a, err := p.clients(ctx, cluster)
	if err != nil {
		return "", err
	}
	lb := cluster.Balancer()
	switch {
	case lb.AWSName == "":
		return "", errors.New("the cluster has neither DNS nor a load balancer to reach its API servers by")
	case lb.Classic:
		out, err := a.reader.ClassicELB.DescribeLoadBalancers(ctx, &classicelb.DescribeLoadBalancersInput{LoadBalancerNames: []string{lb.AWSName}})
		if err != nil || len(out.LoadBalancerDescriptions) != 1 {
			return "", errors.Join(fmt.Errorf("the load balancer %s is not there", lb.AWSName), err)
		}
		return aws.ToString(out.LoadBalancerDescriptions[0].DNSName), nil
	}
	out, err := a.reader.ELB.DescribeLoadBalancers(ctx, &elb.DescribeLoadBalancersInput{Names: []string{lb.AWSName}})
	if err != nil || len(out.LoadBalancers) != 1 {
		return "", errors.Join(fmt.Errorf("the load balancer %s is not there", lb.AWSName), err)
	}
	return aws.ToString(out.LoadBalancers[0].DNSName), nil
}
