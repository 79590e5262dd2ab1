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
)

// bootstrapRequest is what a worker asks of kops-controller, as far as it matters here.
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

// identity begins the header in which a worker proves who it is. A real one adds a signed call of STS; the
// region checks no signatures, so here it is the instance's id.
const identity = "x-aws-sts "

// controller is kops-controller: it reads the store for workers, which may not.
func (n *node) controller() http.Handler {
	mux := http.NewServeMux()
	// The path came with kops 1.36. A node keeps the controller that it began with: the DaemonSet is updated OnDelete.
	if version, _ := n.host.Read(strings.TrimSuffix(n.boot.Store, "/") + "/kops-version.txt"); !bytes.HasPrefix(version, []byte("1.35.")) {
		mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("ok")) })
	}
	mux.HandleFunc("POST /bootstrap", n.bootstrap)
	return mux
}

func (n *node) bootstrap(w http.ResponseWriter, r *http.Request) {
	group, known := n.groupOf(strings.TrimPrefix(r.Header.Get("Authorization"), identity))
	if !known {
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
		data, err := n.host.Read(configPath(n.boot.Store, "Node", group))
		if err != nil {
			http.Error(w, "no configuration for "+group, http.StatusBadRequest)
			return
		}
		out.NodeConfig.Text = string(data)
	}
	answer(w, out)
}

// groupOf finds the group of an instance of this cluster by its tags.
func (n *node) groupOf(instance string) (group string, known bool) {
	for _, i := range n.host.Instances() {
		if i.ID == instance && i.State == "running" && i.Tags["KubernetesCluster"] == n.boot.Cluster {
			return i.Tags["kops.k8s.io/instancegroup"], true
		}
	}
	return "", false
}

// join asks a kops-controller for the node's configuration, and then for certificates: these it gets only if
// both agree on the authorities.
func (n *node) join(ctx context.Context) error {
	for _, server := range n.boot.Server.URLs {
		var first, second bootstrapResponse
		if err := n.ask(ctx, server, bootstrapRequest{IncludeNodeConfig: true}, &first); err != nil {
			n.log.Info("kops-controller gives no configuration", "server", server, "error", err)
			continue
		}
		c, err := parseConfig([]byte(first.NodeConfig.Text), n.boot.Hash)
		if err != nil {
			return err
		}
		if err := n.ask(ctx, server, bootstrapRequest{KeypairIDs: c.KeypairIDs}, &second); err != nil {
			return err
		}
		n.nodeup = c
		return nil
	}
	return errors.New("no kops-controller has a configuration for this node")
}

// joinByGossip is for a worker that has read its configuration from the store, as in a gossip cluster whose load
// balancer does not serve kops-controller. It may read no keys, so it still asks for certificates.
func (n *node) joinByGossip(ctx context.Context, c nodeConfig) error {
	n.nodeup, n.boot.Server.CAs = c, c.CAs["kubernetes-ca"]
	server := fmt.Sprintf("https://kops-controller.internal.%s:%d/", n.boot.Cluster, controllerPort)
	return n.ask(ctx, server, bootstrapRequest{KeypairIDs: c.KeypairIDs}, &bootstrapResponse{})
}

// ask repeats a call until somebody answers it, at the same address and with pauses that double without end:
// that is what kops's client does, and why a worker hangs while the first address in its list is dead.
func (n *node) ask(ctx context.Context, server string, in bootstrapRequest, out *bootstrapResponse) error {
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
		answer, err := n.call(ctx, client, server, body)
		if err != nil {
			if err := n.config.Wait(ctx, pause); err != nil {
				return err
			}
			continue
		}
		defer answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			text, _ := io.ReadAll(io.LimitReader(answer.Body, 1<<10))
			return fmt.Errorf("kops-controller answers %s: %s", answer.Status, bytes.TrimSpace(text))
		}
		return json.NewDecoder(answer.Body).Decode(out)
	}
}

func (n *node) call(ctx context.Context, client *http.Client, server string, body []byte) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(server, "/")+"/bootstrap", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", identity+n.host.InstanceID)
	return client.Do(request)
}

// controllerClient refuses at once while a name has no address yet, as nodeup does.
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
		// The cluster's DNS controller gives the name to nodes on which the API works.
		up := n.cluster.controllers()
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
