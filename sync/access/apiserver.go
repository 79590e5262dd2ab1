package access

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sync/reconcile/records"
)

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

	found, err := discovery.FindAPIBalancer(ctx, opened.reader.ELB, cluster.Name, balancer.AWSName)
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
