package kopsnode

import (
	"encoding/json"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/quorate/quorate/sim/kubesim"
)

// apiHandler serves the simulated part of the Kubernetes API. A client with a certificate from the cluster's CA may do
// anything. Anonymous access is disabled, even for the health endpoints.
func (n *node) apiHandler() http.Handler {
	routes := n.routes()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.TLS.PeerCertificates) == 0 {
			kubesim.WriteError(w, apierrors.NewUnauthorized("Unauthorized"))
			return
		}
		routes.ServeHTTP(w, r)
	})
}

// API returns a cluster's Kubernetes API without authentication. The handler responds with 503 if no API server of the cluster
// is up.
func (all *Nodes) API(cluster string) http.Handler {
	if servers := all.cluster(cluster).servingNodes(); len(servers) > 0 {
		return servers[0].routes()
	}
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		kubesim.WriteError(w, apierrors.NewServiceUnavailable("no API server of "+cluster+" works"))
	})
}

// routes adds what needs the network or etcd to the API of package kubesim.
func (n *node) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/api/v1/namespaces/{namespace}/pods/{name}/portforward", n.forwardPort)
	mux.HandleFunc("GET /api/v1/namespaces/{namespace}/pods/{name}/proxy/{path...}", n.proxyToPod)
	mux.HandleFunc("/", n.serveObjects)
	return mux
}

func (n *node) serveObjects(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet && r.Method != http.MethodDelete && n.rejectsWrites(r.Context()) {
		kubesim.WriteError(w, errNoSpace)
		return
	}

	// Always answer in JSON, so that a script can read and rewrite the responses in a proxy.
	r.Header.Del("Accept")
	n.kubernetes.ServeHTTP(w, r)
}

func writeJSON(w http.ResponseWriter, object any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(object) // fails if the client is gone
}

func podNotFound(name string) *apierrors.StatusError {
	return apierrors.NewNotFound(corev1.Resource("pods"), name)
}

// proxyToPod forwards a request to a port of a pod, given as POD:PORT. Control-plane pods have the address of their node.
func (n *node) proxyToPod(w http.ResponseWriter, r *http.Request) {
	name, port, _ := strings.Cut(r.PathValue("name"), ":")
	podNode := n.cluster.locatePod(r.PathValue("namespace"), name)
	if podNode == nil {
		kubesim.WriteError(w, podNotFound(name))
		return
	}
	reverseProxy := httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.SetURL(&url.URL{Scheme: "http", Host: net.JoinHostPort(podNode.host.PrivateIP.String(), port)})
			p.Out.URL.Path = "/" + r.PathValue("path")
		},
		Transport: &http.Transport{DialContext: n.config.Network.DialContext, DisableKeepAlives: true},
		// An API server also responds with 502 if the node is down. The default handler would log each error to the demo's
		// terminal.
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}
	reverseProxy.ServeHTTP(w, r)
}
