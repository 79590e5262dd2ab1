package kopsnode

import (
	"encoding/json"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/version"
)

// apiHandler serves the simulated part of the Kubernetes API. A client with a certificate from the cluster's CA may do
// anything. Anonymous access is disabled, even for the health endpoints.
func (n *node) apiHandler() http.Handler {
	routes := n.routes()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.TLS.PeerCertificates) == 0 {
			writeError(w, apierrors.NewUnauthorized("Unauthorized"))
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
		writeError(w, apierrors.NewServiceUnavailable("no API server of "+cluster+" works"))
	})
}

func (n *node) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /readyz", n.serveHealthcheck)
	mux.HandleFunc("GET /livez", n.serveHealthcheck)
	mux.HandleFunc("GET /healthz", n.serveHealthcheck)
	mux.HandleFunc("GET /metrics", n.serveMetrics)
	mux.HandleFunc("GET /version", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, version.Info{GitVersion: "v" + strings.TrimPrefix(n.nodeup.KubernetesVersion, "v")})
	})
	mux.HandleFunc("/api/v1/namespaces/{namespace}/pods/{name}/portforward", n.forwardPort)
	mux.HandleFunc("GET /api/v1/namespaces/{namespace}/pods/{name}/proxy/{path...}", n.proxyToPod)
	for pattern, handle := range handlers {
		mux.HandleFunc(pattern, n.serveObjects(handle))
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		writeError(w, apierrors.NewGenericServerResponse(http.StatusNotFound, r.Method, schema.GroupResource{}, "", "the simulated region does not have "+r.URL.Path, 0, true))
	})
	return mux
}

func writeJSON(w http.ResponseWriter, object any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(object) // fails if the client is gone
}

func writeError(w http.ResponseWriter, err *apierrors.StatusError) {
	status := err.Status()
	status.APIVersion, status.Kind = "v1", "Status"
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(int(status.Code))
	_ = json.NewEncoder(w).Encode(status)
}

func notFound(resource, name string) *apierrors.StatusError {
	return apierrors.NewNotFound(schema.GroupResource{Resource: resource}, name)
}

// request is an API request whose body has been read.
type request struct {
	*http.Request
	body []byte
}

func (r request) name() string      { return r.PathValue("name") }
func (r request) namespace() string { return r.PathValue("namespace") }

// key returns NAMESPACE/NAME of the object in the path.
func (r request) key() string { return r.namespace() + "/" + r.name() }

// selector returns the filter of a list request: its namespace, labelSelector and fieldSelector.
func (r request) selector() func(object metav1.Object, extra fields.Set) bool {
	byLabel, labelErr := labels.Parse(r.FormValue("labelSelector"))
	byField, fieldErr := fields.ParseSelector(r.FormValue("fieldSelector"))
	return func(object metav1.Object, extra fields.Set) bool {
		all := fields.Set{"metadata.name": object.GetName(), "metadata.namespace": object.GetNamespace()}
		maps.Copy(all, extra)
		return labelErr == nil && fieldErr == nil && (r.namespace() == "" || r.namespace() == object.GetNamespace()) &&
			byLabel.Matches(labels.Set(object.GetLabels())) && byField.Matches(all)
	}
}

// A handler runs with the cluster locked, and returns the object to send.
type handler func(*cluster, request) (any, *apierrors.StatusError)

var handlers = map[string]handler{
	"GET /api/v1":                   (*cluster).listResources,
	"GET /api/v1/namespaces":        (*cluster).listNamespaces,
	"GET /api/v1/namespaces/{name}": (*cluster).getNamespace,

	"GET /api/v1/nodes":           (*cluster).listNodes,
	"GET /api/v1/nodes/{name}":    (*cluster).getNode,
	"PATCH /api/v1/nodes/{name}":  (*cluster).patchNode,
	"DELETE /api/v1/nodes/{name}": (*cluster).deleteNode,

	"GET /api/v1/pods":                                         (*cluster).listPods,
	"GET /api/v1/namespaces/{namespace}/pods":                  (*cluster).listPods,
	"GET /api/v1/namespaces/{namespace}/pods/{name}":           (*cluster).getPod,
	"POST /api/v1/namespaces/{namespace}/pods":                 (*cluster).createPod,
	"DELETE /api/v1/namespaces/{namespace}/pods/{name}":        (*cluster).deletePod,
	"POST /api/v1/namespaces/{namespace}/pods/{name}/eviction": (*cluster).evictPod,

	"GET /apis/apps/v1/statefulsets":                                 (*cluster).listStatefulSets,
	"GET /apis/apps/v1/daemonsets":                                   (*cluster).listDaemonSets,
	"GET /apis/apps/v1/deployments":                                  (*cluster).listDeployments,
	"GET /apis/apps/v1/namespaces/{namespace}/daemonsets":            (*cluster).listDaemonSets,
	"GET /apis/apps/v1/namespaces/{namespace}/deployments":           (*cluster).listDeployments,
	"GET /apis/apps/v1/namespaces/{namespace}/daemonsets/{name}":     (*cluster).getDaemonSet,
	"GET /apis/apps/v1/namespaces/{namespace}/replicasets/{name}":    (*cluster).getReplicaSet,
	"POST /apis/apps/v1/namespaces/{namespace}/deployments":          (*cluster).createDeployment,
	"GET /apis/apps/v1/namespaces/{namespace}/deployments/{name}":    (*cluster).getDeployment,
	"DELETE /apis/apps/v1/namespaces/{namespace}/deployments/{name}": (*cluster).deleteDeployment,

	"GET /apis/policy/v1/poddisruptionbudgets":                                  (*cluster).listBudgets,
	"POST /apis/policy/v1/namespaces/{namespace}/poddisruptionbudgets":          (*cluster).createBudget,
	"DELETE /apis/policy/v1/namespaces/{namespace}/poddisruptionbudgets/{name}": (*cluster).deleteBudget,
}

// serveObjects runs the controllers and then the handler. It does no I/O under the lock, so a stalled client cannot block other
// clients.
func (n *node) serveObjects(handle handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			writeError(w, apierrors.NewBadRequest(err.Error()))
			return
		}
		if r.Method != http.MethodGet && r.Method != http.MethodDelete && n.rejectsWrites(r.Context()) {
			writeError(w, errNoSpace)
			return
		}
		var object any
		var failure *apierrors.StatusError
		n.withCluster(func(c *cluster) { object, failure = handle(c, request{r, body}) })
		if failure != nil {
			writeError(w, failure)
			return
		}
		writeJSON(w, object)
	}
}

var success = metav1.Status{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}, Status: metav1.StatusSuccess}

// listResources tells kubectl's drain library that pods can be evicted. Without it, kops would delete them.
func (*cluster) listResources(request) (any, *apierrors.StatusError) {
	return metav1.APIResourceList{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "APIResourceList"}, GroupVersion: "v1",
		APIResources: []metav1.APIResource{{Name: "pods/eviction", Namespaced: true, Group: "policy", Version: "v1", Kind: "Eviction"}},
	}, nil
}

// locatePod returns the node of the pod with this NAMESPACE/NAME, or nil.
func (n *node) locatePod(key string) (podNode *node) {
	n.withCluster(func(c *cluster) {
		if pod, found := c.findPod(key); found {
			podNode = c.nodes[pod.Spec.NodeName]
		}
	})
	return podNode
}

// proxyToPod forwards a request to a port of a pod, given as POD:PORT. Control-plane pods have the address of their node.
func (n *node) proxyToPod(w http.ResponseWriter, r *http.Request) {
	name, port, _ := strings.Cut(r.PathValue("name"), ":")
	podNode := n.locatePod(r.PathValue("namespace") + "/" + name)
	if podNode == nil {
		writeError(w, notFound("pods", name))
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
