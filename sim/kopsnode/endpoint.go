package kopsnode

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/quorate/quorate/sim/keyset"
)

// The ports that the components of a control-plane node listen on.
const (
	apiPort         = 443
	controllerPort  = 3988
	healthcheckPort = 3990
)

// endpoint is an HTTP server that can be started and stopped repeatedly.
type endpoint struct {
	port    uint16
	handler http.Handler
	tls     *tls.Config // nil for plain HTTP

	server *http.Server // nil while down
}

// endpointInterval is the wall time between two checks of whether the API server should be up.
const endpointInterval = 250 * time.Millisecond

// serve runs the node's servers until ctx ends. The API server is up while etcd serves on this node. So is kops-controller,
// which needs the API server.
func (n *node) serve(ctx context.Context) {
	endpoints, err := n.endpoints()
	if err != nil {
		n.log.Error("the API server has no certificate", "error", err)
		return
	}
	healthcheck := &endpoint{port: healthcheckPort, handler: http.HandlerFunc(n.kubernetes.ServeHealthcheck)}
	ticker := time.NewTicker(endpointInterval)
	defer ticker.Stop()
	for {
		healthcheck.setRunning(ctx, n, true)
		serving := n.isServing()
		for _, e := range endpoints {
			e.setRunning(ctx, n, serving)
		}
		if serving {
			n.handleTerminations()
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			for _, e := range append(endpoints, healthcheck) {
				e.setRunning(ctx, n, false)
			}
			return
		}
	}
}

func (n *node) endpoints() ([]*endpoint, error) {
	authority := n.authorities["kubernetes-ca"]
	config := func(s keyset.Subject) (*tls.Config, error) {
		s.Usages = keyset.Server
		pair, err := authority.Key.Issue(s)
		if err != nil {
			return nil, err
		}
		certificate, err := pair.TLS()
		return &tls.Config{
			Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS12,
			ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: keyset.Pool(authority.Trusted),
		}, err
	}
	api, err := config(keyset.Subject{Name: "kubernetes-master", Names: n.apiNames()})
	if err != nil {
		return nil, err
	}
	// Workers of kops 1.35 connect to the load balancer's address and expect that address in the certificate. Workers of kops
	// 1.36 expect the DNS name.
	controller, err := config(keyset.Subject{Name: "kops-controller", Names: append([]string{"kops-controller.internal." + n.boot.Cluster}, n.boot.Addresses...)})
	if err != nil {
		return nil, err
	}
	return []*endpoint{
		{port: apiPort, handler: n.apiHandler(), tls: api},
		{port: controllerPort, handler: n.controllerHandler(), tls: controller},
	}, nil
}

// apiNames returns the SANs of the API server's certificate. They do not include the node's own address.
func (n *node) apiNames() []string {
	names := []string{
		"kubernetes", "kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc.cluster.local", "127.0.0.1",
		"api.internal." + n.boot.Cluster, n.nodeup.APIServer.API.PublicName,
	}
	names = append(names, n.nodeup.APIServer.API.Names...)
	return append(names, n.nodeup.BalancerNames...)
}

func (e *endpoint) setRunning(ctx context.Context, n *node, up bool) {
	switch {
	case up && e.server == nil:
		l, err := n.config.Network.Listen(ctx, netip.AddrPortFrom(n.host.PrivateIP, e.port))
		if err != nil {
			n.log.Error("a server cannot listen", "error", err)
			return
		}
		e.serve(l)
	case !up && e.server != nil:
		e.server.Close()
		e.server = nil
	}
}

func (e *endpoint) serve(l net.Listener) {
	if e.tls != nil {
		l = tls.NewListener(l, e.tls)
	}
	// Discard the error log: a load balancer's TCP health check would show up as a failed handshake.
	e.server = &http.Server{Handler: e.handler, ReadHeaderTimeout: 10 * time.Second, ErrorLog: log.New(io.Discard, "", 0)}
	go e.server.Serve(l)
}
