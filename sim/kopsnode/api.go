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

// api answers what is asked of Kubernetes about instances. Whoever has a certificate of the cluster may do
// everything, and nobody else anything: anonymous access is off, also to its health.
func (n *node) api() http.Handler {
	routes := n.routes()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.TLS.PeerCertificates) == 0 {
			refuse(w, apierrors.NewUnauthorized("Unauthorized"))
			return
		}
		routes.ServeHTTP(w, r)
	})
}

// API is the Kubernetes API of a cluster without authentication. It answers 503 while no API server of the cluster works.
func (all *Nodes) API(cluster string) http.Handler {
	if servers := all.cluster(cluster).controllers(); len(servers) > 0 {
		return servers[0].routes()
	}
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		refuse(w, apierrors.NewServiceUnavailable("no API server of "+cluster+" works"))
	})
}

func (n *node) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /readyz", n.healthcheck)
	mux.HandleFunc("GET /livez", n.healthcheck)
	mux.HandleFunc("GET /healthz", n.healthcheck)
	mux.HandleFunc("GET /metrics", n.serveMetrics)
	mux.HandleFunc("GET /version", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, version.Info{GitVersion: "v" + strings.TrimPrefix(n.nodeup.KubernetesVersion, "v")})
	})
	mux.HandleFunc("/api/v1/namespaces/{namespace}/pods/{name}/portforward", n.forwardPort)
	mux.HandleFunc("GET /api/v1/namespaces/{namespace}/pods/{name}/proxy/{path...}", n.proxy)
	for pattern, handle := range handlers {
		mux.HandleFunc(pattern, n.serveObjects(handle))
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		refuse(w, apierrors.NewGenericServerResponse(http.StatusNotFound, r.Method, schema.GroupResource{}, "", "the simulated region does not have "+r.URL.Path, 0, true))
	})
	return mux
}

func answer(w http.ResponseWriter, object any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(object) // fails if the client is gone
}

func refuse(w http.ResponseWriter, err *apierrors.StatusError) {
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

// key is NAMESPACE/NAME of the object in the path.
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

	"GET /apis/apps/v1/daemonsets":                                   (*cluster).listDaemonSets,
	"GET /apis/apps/v1/namespaces/{namespace}/daemonsets/{name}":     (*cluster).getDaemonSet,
	"GET /apis/apps/v1/namespaces/{namespace}/replicasets/{name}":    (*cluster).getReplicaSet,
	"POST /apis/apps/v1/namespaces/{namespace}/deployments":          (*cluster).createDeployment,
	"GET /apis/apps/v1/namespaces/{namespace}/deployments/{name}":    (*cluster).getDeployment,
	"DELETE /apis/apps/v1/namespaces/{namespace}/deployments/{name}": (*cluster).deleteDeployment,

	"GET /apis/policy/v1/poddisruptionbudgets":                                  (*cluster).listBudgets,
	"POST /apis/policy/v1/namespaces/{namespace}/poddisruptionbudgets":          (*cluster).createBudget,
	"DELETE /apis/policy/v1/namespaces/{namespace}/poddisruptionbudgets/{name}": (*cluster).deleteBudget,
}

// serveObjects runs the controllers and then the handler. It does no I/O under the lock, so a client that stalls
// blocks no other.
func (n *node) serveObjects(handle handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			refuse(w, apierrors.NewBadRequest(err.Error()))
			return
		}
		if r.Method != http.MethodGet && r.Method != http.MethodDelete && n.rejectsWrites(r.Context()) {
			refuse(w, errNoSpace)
			return
		}
		var object any
		var failure *apierrors.StatusError
		n.withCluster(func(c *cluster) { object, failure = handle(c, request{r, body}) })
		if failure != nil {
			refuse(w, failure)
			return
		}
		answer(w, object)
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
func (n *node) locatePod(key string) (on *node) {
	n.withCluster(func(c *cluster) {
		if pod, found := c.findPod(key); found {
			on = c.nodes[pod.Spec.NodeName]
		}
	})
	return on
}

// proxy hands a request on to a port of a pod, named as POD:PORT. Pods of the control plane have the addresses
// of their nodes.
func (n *node) proxy(w http.ResponseWriter, r *http.Request) {
	name, port, _ := strings.Cut(r.PathValue("name"), ":")
	on := n.locatePod(r.PathValue("namespace") + "/" + name)
	if on == nil {
		refuse(w, notFound("pods", name))
		return
	}
	to := httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.SetURL(&url.URL{Scheme: "http", Host: net.JoinHostPort(on.host.PrivateIP.String(), port)})
			p.Out.URL.Path = "/" + r.PathValue("path")
		},
		Transport: &http.Transport{DialContext: n.config.Network.DialContext, DisableKeepAlives: true},
		// As an API server does for a node that is down. The default would also log each one to the terminal of the demo.
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}
	to.ServeHTTP(w, r)
}
