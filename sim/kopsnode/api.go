package kopsnode

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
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
	mux.HandleFunc("GET /version", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, version.Info{GitVersion: "v" + strings.TrimPrefix(n.nodeup.KubernetesVersion, "v")})
	})
	mux.HandleFunc("GET /api/v1/nodes", n.listNodes)
	mux.HandleFunc("GET /api/v1/nodes/{name}", n.getNode)
	mux.HandleFunc("PATCH /api/v1/nodes/{name}", n.patchNode)
	mux.HandleFunc("GET /api/v1/pods", n.listPods)
	mux.HandleFunc("GET /api/v1/namespaces/{namespace}/pods", n.listPods)
	mux.HandleFunc("GET /api/v1/namespaces/{namespace}/pods/{name}", n.getPod)
	mux.HandleFunc("/api/v1/namespaces/{namespace}/pods/{name}/portforward", n.forwardPort)
	mux.HandleFunc("GET /api/v1/namespaces/{namespace}/pods/{name}/proxy/{path...}", n.proxy)
	mux.HandleFunc("POST /api/v1/namespaces/{namespace}/pods", n.createPod)
	mux.HandleFunc("DELETE /api/v1/namespaces/{namespace}/pods/{name}", n.deletePod)
	mux.HandleFunc("POST /api/v1/namespaces/{namespace}/pods/{name}/eviction", n.evictPod)
	mux.HandleFunc("POST /apis/policy/v1/namespaces/{namespace}/poddisruptionbudgets", n.createBudget)
	mux.HandleFunc("GET /apis/policy/v1/poddisruptionbudgets", n.listBudgets)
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

func notFound(w http.ResponseWriter, resource, name string) {
	refuse(w, apierrors.NewNotFound(schema.GroupResource{Resource: resource}, name))
}

// peers are all nodes of the cluster whose instances exist.
func (n *node) peers() []*node {
	exists := map[string]bool{}
	for _, i := range n.host.Instances() {
		exists[i.ID] = i.State != "terminated"
	}
	return n.cluster.all(exists)
}

func (n *node) peer(name string) *node {
	for _, peer := range n.peers() {
		if peer.host.InstanceID == name {
			return peer
		}
	}
	return nil
}

// selected says whether an object is among those that a list is asked for.
func selected(r *http.Request, own map[string]string, is fields.Set) bool {
	byLabel, err := labels.Parse(r.FormValue("labelSelector"))
	if err != nil {
		return false
	}
	byField, err := fields.ParseSelector(r.FormValue("fieldSelector"))
	return err == nil && byLabel.Matches(labels.Set(own)) && byField.Matches(is)
}

func (n *node) listNodes(w http.ResponseWriter, r *http.Request) {
	list := corev1.NodeList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "NodeList"}}
	for _, peer := range n.peers() {
		if object := peer.current(); selected(r, object.Labels, fields.Set{"metadata.name": object.Name}) {
			list.Items = append(list.Items, object)
		}
	}
	answer(w, list)
}

func (n *node) getNode(w http.ResponseWriter, r *http.Request) {
	peer := n.peer(r.PathValue("name"))
	if peer == nil {
		notFound(w, "nodes", r.PathValue("name"))
		return
	}
	answer(w, peer.current())
}

// patchNode takes merge patches, with which clients cordon and mark nodes.
func (n *node) patchNode(w http.ResponseWriter, r *http.Request) {
	peer := n.peer(r.PathValue("name"))
	if peer == nil {
		notFound(w, "nodes", r.PathValue("name"))
		return
	}
	patch, err := io.ReadAll(r.Body)
	if err == nil {
		err = peer.patch(patch)
	}
	if err != nil {
		refuse(w, apierrors.NewBadRequest(err.Error()))
		return
	}
	answer(w, peer.current())
}

func (n *node) patch(patch []byte) error {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	before, err := json.Marshal(n.cluster.objects[n.host.InstanceID])
	if err != nil {
		return err
	}
	after, err := jsonpatch.MergePatch(before, patch)
	if err != nil {
		return err
	}
	var object corev1.Node
	if err := json.Unmarshal(after, &object); err != nil {
		return err
	}
	n.cluster.objects[n.host.InstanceID] = &object
	return nil
}

func (n *node) listPods(w http.ResponseWriter, r *http.Request) {
	list := corev1.PodList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "PodList"}}
	for _, peer := range n.peers() {
		for _, pod := range peer.pods() {
			is := fields.Set{"metadata.name": pod.Name, "metadata.namespace": pod.Namespace, "spec.nodeName": pod.Spec.NodeName, "status.phase": string(pod.Status.Phase)}
			if in := r.PathValue("namespace"); (in == "" || in == pod.Namespace) && selected(r, pod.Labels, is) {
				list.Items = append(list.Items, pod)
			}
		}
	}
	answer(w, list)
}

// findPod gives a pod and its node.
func (n *node) findPod(namespace, name string) (corev1.Pod, *node) {
	for _, peer := range n.peers() {
		for _, pod := range peer.pods() {
			if pod.Namespace == namespace && pod.Name == name {
				return pod, peer
			}
		}
	}
	return corev1.Pod{}, nil
}

func (n *node) getPod(w http.ResponseWriter, r *http.Request) {
	pod, on := n.findPod(r.PathValue("namespace"), r.PathValue("name"))
	if on == nil {
		notFound(w, "pods", r.PathValue("name"))
		return
	}
	answer(w, pod)
}

// proxy hands a request on to a port of a pod, named as POD:PORT. Pods of the control plane have the addresses
// of their nodes.
func (n *node) proxy(w http.ResponseWriter, r *http.Request) {
	name, port, _ := strings.Cut(r.PathValue("name"), ":")
	pod, on := n.findPod(r.PathValue("namespace"), name)
	if on == nil {
		notFound(w, "pods", name)
		return
	}
	to := httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.SetURL(&url.URL{Scheme: "http", Host: net.JoinHostPort(pod.Status.PodIP, port)})
			p.Out.URL.Path = "/" + r.PathValue("path")
		},
		Transport: &http.Transport{DialContext: n.config.Network.DialContext, DisableKeepAlives: true},
	}
	to.ServeHTTP(w, r)
}
