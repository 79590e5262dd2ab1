package kopsnode

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/quorate/quorate/sim/keyset"
	"github.com/quorate/quorate/sim/kubesim"
)

// bootstrapRequest is a worker's request to kops-controller. It has only the fields that the simulation uses.
type bootstrapRequest struct {
	APIVersion        string            `json:"apiVersion"`
	KeypairIDs        map[string]string `json:"keypairIDs"`
	IncludeNodeConfig bool              `json:"includeNodeConfig"`
}

const bootstrapVersion = "bootstrap.kops.k8s.io/v1alpha1"

type bootstrapResponse struct {
	NodeConfig struct {
		Text string `json:"nodeupConfig"`
	} `json:"nodeConfig"`
}

// authPrefix starts the Authorization header of a worker. A real worker appends a signed STS request. The simulated region
// checks no signatures, so a simulated worker appends its instance ID and its role.
const authPrefix = "x-aws-sts "

// controllerHandler simulates kops-controller. It reads the state store on behalf of workers, which have no access to it.
func (n *node) controllerHandler() http.Handler {
	mux := http.NewServeMux()
	// kops 1.36 added /healthz. A node keeps the kops-controller version that it booted with, because the DaemonSet's update
	// strategy is OnDelete.
	if version, _ := n.host.Read(strings.TrimSuffix(n.boot.Store, "/") + "/kops-version.txt"); !bytes.HasPrefix(version, []byte("1.35.")) {
		mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("ok")) })
	}
	mux.HandleFunc("POST /bootstrap", n.serveBootstrap)
	return mux
}

func (n *node) serveBootstrap(w http.ResponseWriter, r *http.Request) {
	instance, role, _ := strings.Cut(strings.TrimPrefix(r.Header.Get("Authorization"), authPrefix), " ")
	group, known := n.instanceGroupOf(instance)
	if !known || !n.kubernetes.Admits(role) {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	var in bootstrapRequest
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil || in.APIVersion != bootstrapVersion {
		http.Error(w, "unexpected request", http.StatusBadRequest)
		return
	}
	for name, id := range in.KeypairIDs {
		// The control plane signs with the keys of its own configuration, which may be older.
		if own := n.nodeup.KeypairIDs[name]; own != id {
			http.Error(w, fmt.Sprintf("keypair %s has the id %s here, and not %s", name, own, id), http.StatusBadRequest)
			return
		}
	}
	var out bootstrapResponse
	if in.IncludeNodeConfig {
		data, err := n.host.Read(kubesim.NodeConfigURL(n.boot.Store, kubesim.RoleNode, group))
		if err != nil {
			http.Error(w, "no configuration for "+group, http.StatusBadRequest)
			return
		}
		out.NodeConfig.Text = string(data)
	}
	writeJSON(w, out)
}

// instanceGroupOf returns the instance group of a running instance of this cluster, from the instance's tags.
func (n *node) instanceGroupOf(instance string) (group string, known bool) {
	i, found := n.host.FindInstance(instance)
	if !found || i.State != "running" || i.Tags["KubernetesCluster"] != n.boot.Cluster {
		return "", false
	}
	return i.Tags["kops.k8s.io/instancegroup"], true
}

// join requests the node's configuration from kops-controller, and then certificates. The second request succeeds only if the
// node and kops-controller have the same keypair IDs.
func (n *node) join(ctx context.Context) error {
	for _, server := range n.boot.Server.URLs {
		var first, second bootstrapResponse
		if err := n.requestBootstrap(ctx, server, bootstrapRequest{IncludeNodeConfig: true}, &first); err != nil {
			n.log.Info("kops-controller gives no configuration", "server", server, "error", err)
			continue
		}
		var c nodeConfig
		if err := n.boot.DecodeNodeConfig([]byte(first.NodeConfig.Text), &c); err != nil {
			return err
		}
		if err := n.requestBootstrap(ctx, server, bootstrapRequest{KeypairIDs: c.KeypairIDs}, &second); err != nil {
			return err
		}
		n.nodeup = c
		return nil
	}
	return errors.New("no kops-controller has a configuration for this node")
}

// joinByGossip joins a worker that read its configuration from the state store, as in a gossip cluster whose load balancer does
// not serve kops-controller. The worker cannot read keys, so it still requests certificates.
func (n *node) joinByGossip(ctx context.Context, c nodeConfig) error {
	n.nodeup, n.boot.Server.CAs = c, c.CAs["kubernetes-ca"]
	server := fmt.Sprintf("https://kops-controller.internal.%s:%d/", n.boot.Cluster, controllerPort)
	return n.requestBootstrap(ctx, server, bootstrapRequest{KeypairIDs: c.KeypairIDs}, &bootstrapResponse{})
}

// requestBootstrap retries a request at the same address until it gets a response, with unbounded exponential backoff. kops's
// client does the same, which is why a worker hangs while the first address in its list is down.
func (n *node) requestBootstrap(ctx context.Context, server string, in bootstrapRequest, out *bootstrapResponse) error {
	in.APIVersion = bootstrapVersion
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	client, err := n.controllerClient(server)
	if err != nil {
		return err
	}
	for pause := time.Second; ; pause *= 2 {
		response, err := n.postBootstrap(ctx, client, server, body)
		if err != nil {
			if err := n.config.Wait(ctx, pause); err != nil {
				return err
			}
			continue
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			text, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10))
			return fmt.Errorf("kops-controller answers %s: %s", response.Status, bytes.TrimSpace(text))
		}
		return json.NewDecoder(response.Body).Decode(out)
	}
}

func (n *node) postBootstrap(ctx context.Context, client *http.Client, server string, body []byte) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(server, "/")+"/bootstrap", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", authPrefix+n.host.InstanceID+" "+n.host.Role)
	return client.Do(request)
}

// controllerClient returns an HTTP client for kops-controller. Like nodeup, it fails immediately if the server's name does not
// resolve yet.
func (n *node) controllerClient(server string) (*http.Client, error) {
	u, err := url.Parse(server)
	if err != nil {
		return nil, err
	}
	host, tlsName := u.Hostname(), n.boot.Server.TLSName
	if tlsName == "" {
		tlsName = host
	}
	if net.ParseIP(host) == nil {
		// dns-controller points the name at the nodes whose API server is up.
		up := n.cluster.servingNodes()
		if len(up) == 0 {
			return nil, errors.New(host + " has no address yet")
		}
		host = up[0].host.PrivateIP.String()
	}
	return &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return n.config.Network.DialContext(ctx, network, net.JoinHostPort(host, u.Port()))
		},
		TLSClientConfig: &tls.Config{RootCAs: keyset.Pool([]byte(n.boot.Server.CAs)), ServerName: tlsName, MinVersion: tls.VersionTLS12},
	}}, nil
}
