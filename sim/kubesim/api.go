package kubesim

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/kubernetes/scheme"
)

// Handler returns the cluster's API, without authentication. It responds with 503 while no API server is up.
func (c *Cluster) Handler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		server := c.findAPIServer()
		if server == nil {
			WriteError(w, apierrors.NewServiceUnavailable("no API server is up"))
			return
		}
		server.ServeHTTP(w, r)
	})
}

// ServeHTTP serves a request as this node's API server. The caller decides whether the server can be reached.
func (n *Node) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	routes.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), serverKey{}, n)))
}

// serverKey is the context key of the *Node that serves a request.
type serverKey struct{}

// routes is shared by all API servers, because tests create thousands of them.
var routes = newRoutes()

func newRoutes() *http.ServeMux {
	mux := http.NewServeMux()
	route := func(pattern string, serve func(*Node, http.ResponseWriter, *http.Request)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			serve(r.Context().Value(serverKey{}).(*Node), w, r)
		})
	}

	route("GET /readyz", (*Node).ServeHealthcheck)
	route("GET /livez", (*Node).ServeHealthcheck)
	route("GET /healthz", (*Node).ServeHealthcheck)
	route("GET /metrics", (*Node).serveMetrics)
	route("GET /version", (*Node).serveVersion)
	route("GET /api/v1/namespaces/kube-system/pods/{name}/proxy/readyz", (*Node).proxyHealthcheck)
	for pattern, handle := range handlers {
		route(pattern, handle.serve)
	}

	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		WriteError(w, apierrors.NewGenericServerResponse(http.StatusNotFound, r.Method, schema.GroupResource{}, "", "the simulated region does not have "+r.URL.Path, 0, true))
	})
	return mux
}

// Implements reports whether the simulated API has a route for the request.
func Implements(r *http.Request) bool {
	_, pattern := routes.Handler(r)
	return pattern != "/"
}

func (n *Node) serveVersion(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, version.Info{GitVersion: n.version()})
}

// ServeHealthcheck answers as /readyz of this node's API server does.
func (n *Node) ServeHealthcheck(w http.ResponseWriter, _ *http.Request) {
	if !n.isServing() {
		http.Error(w, "[-]etcd failed: reason withheld\nreadyz check failed", http.StatusInternalServerError)
		return
	}
	_, _ = w.Write([]byte("ok"))
}

// proxyHealthcheck answers for the API server in another pod, given as POD:PORT.
func (n *Node) proxyHealthcheck(w http.ResponseWriter, r *http.Request) {
	pod, _, _ := strings.Cut(r.PathValue("name"), ":")
	name := strings.TrimPrefix(pod, "kube-apiserver-")

	c := n.cluster
	c.lock()
	target := c.nodes[name]
	exists := c.objects[name] != nil && target.machine.isControlPlane()
	c.unlock()

	if !exists {
		WriteError(w, notFound("pods", pod))
		return
	}
	target.ServeHealthcheck(w, r)
}

var protobufSerializer = protobuf.NewSerializer(scheme.Scheme, scheme.Scheme)

// writeObject answers in protobuf if the client prefers it, because that is much cheaper to decode.
func writeObject(w http.ResponseWriter, r *http.Request, object runtime.Object) {
	if !strings.HasPrefix(r.Header.Get("Accept"), runtime.ContentTypeProtobuf) {
		writeJSON(w, object)
		return
	}

	w.Header().Set("Content-Type", runtime.ContentTypeProtobuf)
	_ = protobufSerializer.Encode(object, w) // fails if the client is gone
}

func writeJSON(w http.ResponseWriter, object any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(object) // fails if the client is gone
}

// WriteError sends an error as an API server does.
func WriteError(w http.ResponseWriter, err *apierrors.StatusError) {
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

// decode decodes the body, which is protobuf or JSON.
func (r request) decode(into runtime.Object) error {
	if r.Header.Get("Content-Type") != runtime.ContentTypeProtobuf {
		return json.Unmarshal(r.body, into)
	}

	_, _, err := protobufSerializer.Decode(r.body, nil, into)
	return err
}

// selector returns the filter of a list request: its namespace, labelSelector and fieldSelector.
func (r request) selector() func(metav1.Object) bool {
	byLabel, labelErr := labels.Parse(r.FormValue("labelSelector"))
	byField, fieldErr := fields.ParseSelector(r.FormValue("fieldSelector"))
	if labelErr != nil || fieldErr != nil {
		return func(metav1.Object) bool { return false }
	}

	namespace := r.namespace()
	return func(object metav1.Object) bool {
		hasFields := byField.Empty() || byField.Matches(selectableFields(object))
		return hasFields && isInNamespace(object, namespace) && byLabel.Matches(labels.Set(object.GetLabels()))
	}
}

// filter removes the objects that are not selected, in place. It passes pointers, because the objects are large.
func filter[T any, P interface {
	*T
	metav1.Object
}](objects []T, selected func(metav1.Object) bool) []T {
	kept := objects[:0]
	for i := range objects {
		if selected(P(&objects[i])) {
			kept = append(kept, objects[i])
		}
	}
	return kept
}

func isInNamespace(object metav1.Object, namespace string) bool {
	return namespace == metav1.NamespaceAll || namespace == object.GetNamespace()
}

func selectableFields(object metav1.Object) fields.Set {
	set := fields.Set{"metadata.name": object.GetName(), "metadata.namespace": object.GetNamespace()}
	if pod, isPod := object.(*corev1.Pod); isPod {
		set["spec.nodeName"] = pod.Spec.NodeName
		set["status.phase"] = string(pod.Status.Phase)
	}
	return set
}

// A handler runs with the cluster locked, and returns the object to send.
type handler func(*Cluster, request) (runtime.Object, *apierrors.StatusError)

var handlers = map[string]handler{
	"GET /api/v1":                   (*Cluster).listResources,
	"GET /api/v1/namespaces":        (*Cluster).listNamespaces,
	"GET /api/v1/namespaces/{name}": (*Cluster).getNamespace,

	"GET /api/v1/nodes":           (*Cluster).listNodes,
	"GET /api/v1/nodes/{name}":    (*Cluster).getNode,
	"PATCH /api/v1/nodes/{name}":  (*Cluster).patchNode,
	"DELETE /api/v1/nodes/{name}": (*Cluster).deleteNode,

	"GET /api/v1/pods":                                         (*Cluster).listPods,
	"GET /api/v1/namespaces/{namespace}/pods":                  (*Cluster).listPods,
	"GET /api/v1/namespaces/{namespace}/pods/{name}":           (*Cluster).getPod,
	"POST /api/v1/namespaces/{namespace}/pods":                 (*Cluster).createPod,
	"DELETE /api/v1/namespaces/{namespace}/pods/{name}":        (*Cluster).deletePod,
	"POST /api/v1/namespaces/{namespace}/pods/{name}/eviction": (*Cluster).evictPod,

	"GET /api/v1/services":                                  (*Cluster).listServices,
	"GET /api/v1/namespaces/{namespace}/services":           (*Cluster).listServices,
	"POST /api/v1/namespaces/{namespace}/services":          (*Cluster).createService,
	"GET /api/v1/namespaces/{namespace}/services/{name}":    (*Cluster).getService,
	"DELETE /api/v1/namespaces/{namespace}/services/{name}": (*Cluster).deleteService,

	"GET /apis/apps/v1/statefulsets":                                 (*Cluster).listStatefulSets,
	"GET /apis/apps/v1/daemonsets":                                   (*Cluster).listDaemonSets,
	"GET /apis/apps/v1/deployments":                                  (*Cluster).listDeployments,
	"GET /apis/apps/v1/namespaces/{namespace}/daemonsets":            (*Cluster).listDaemonSets,
	"GET /apis/apps/v1/namespaces/{namespace}/deployments":           (*Cluster).listDeployments,
	"GET /apis/apps/v1/namespaces/{namespace}/daemonsets/{name}":     (*Cluster).getDaemonSet,
	"GET /apis/apps/v1/namespaces/{namespace}/replicasets/{name}":    (*Cluster).getReplicaSet,
	"POST /apis/apps/v1/namespaces/{namespace}/deployments":          (*Cluster).createDeployment,
	"GET /apis/apps/v1/namespaces/{namespace}/deployments/{name}":    (*Cluster).getDeployment,
	"DELETE /apis/apps/v1/namespaces/{namespace}/deployments/{name}": (*Cluster).deleteDeployment,

	"GET /apis/policy/v1/poddisruptionbudgets":                                  (*Cluster).listBudgets,
	"POST /apis/policy/v1/namespaces/{namespace}/poddisruptionbudgets":          (*Cluster).createBudget,
	"DELETE /apis/policy/v1/namespaces/{namespace}/poddisruptionbudgets/{name}": (*Cluster).deleteBudget,
}

// serve runs the controllers and then the handler. It does no I/O under the lock, so a stalled client cannot block other
// clients.
func (h handler) serve(n *Node, w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		WriteError(w, apierrors.NewBadRequest(err.Error()))
		return
	}

	n.cluster.lock()
	object, failure := n.cluster.answer(h, request{r, body})
	n.cluster.unlock()

	if failure != nil {
		WriteError(w, failure)
		return
	}
	if observe := n.cluster.config.OnResponse; observe != nil {
		observe(object)
	}
	writeObject(w, r, object)
}

func newSuccess() *metav1.Status {
	return &metav1.Status{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}, Status: metav1.StatusSuccess}
}

// listResources tells kubectl's drain library that pods can be evicted. Without it, kops would delete them.
func (*Cluster) listResources(request) (runtime.Object, *apierrors.StatusError) {
	return &metav1.APIResourceList{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "APIResourceList"}, GroupVersion: "v1",
		APIResources: []metav1.APIResource{{Name: "pods/eviction", Namespaced: true, Group: "policy", Version: "v1", Kind: "Eviction"}},
	}, nil
}
