package fleet

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/version"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
)

const kubernetesVersion = "v1.34.8"

// routeKubernetes returns a handler for the requests that health checks and drains send. Any other request fails the test, so
// that no benchmark measures an error path.
func (s *servers) routeKubernetes() http.Handler {
	mux := http.NewServeMux()
	for pattern, handle := range map[string]func(*cluster, *http.Request) (any, error){
		"GET /version": func(*cluster, *http.Request) (any, error) { return version.Info{GitVersion: kubernetesVersion}, nil }, //nolint:unparam // the map's type requires the error result
		"GET /api/v1/namespaces/kube-system/pods/{name}/proxy/readyz": (*cluster).getReadiness,
		"GET /api/v1/namespaces/kube-system":                          (*cluster).getNamespace,
		"GET /api/v1/nodes":                                           (*cluster).getNodes,
		"GET /api/v1/nodes/{name}":                                    (*cluster).getNode,
		"PATCH /api/v1/nodes/{name}":                                  (*cluster).patchNode,
		"GET /api/v1/namespaces/shop/pods/{name}":                     (*cluster).getWorkloadPod,
		"GET /apis/apps/v1/namespaces/shop/replicasets/{name}":        getEmptyObject,
		"GET /apis/apps/v1/{workloads}":                               getEmptyObject,
		"GET /apis/apps/v1/namespaces/kube-system/{workloads}":        getEmptyObject,
		"GET /api/v1/pods":                                            (*cluster).getPods,
		"GET /api/v1/namespaces/kube-system/pods":                     (*cluster).getPods,
		"GET /apis/policy/v1/poddisruptionbudgets":                    (*cluster).getBudgets,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if clusterOf(r).currentFaults().leader() == "" {
				writeError(w, apierrors.NewInternalError(errors.New("etcdserver: no leader")))
				return
			}
			object, err := handle(clusterOf(r), r)
			if err != nil {
				http.Error(w, err.Error(), http.StatusNotFound)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(object) // fails if the client is gone
		})
	}
	mux.HandleFunc("/api/v1/namespaces/kube-system/pods/{name}/portforward", s.forwardPorts)
	mux.HandleFunc("POST /api/v1/namespaces/shop/pods/{name}/eviction", refuseEviction)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		s.t.Errorf("the fleet's API servers do not implement %s %s", r.Method, r.URL)
		http.NotFound(w, r)
	})
	return mux
}

func getEmptyObject(*cluster, *http.Request) (any, error) { return struct{}{}, nil }

func clusterOf(r *http.Request) *cluster {
	return r.Context().Value(http.LocalAddrContextKey).(endpoint).cluster
}

func (s *servers) forwardPorts(w http.ResponseWriter, r *http.Request) {
	for _, n := range clusterOf(r).listNodes() {
		if !strings.HasSuffix(r.PathValue("name"), n.host.InstanceID) {
			continue
		}
		_ = kopsnode.ForwardPorts(s.t.Context(), w, r, func(client io.ReadWriter, port uint16) error { //nolint:contextcheck // streams end with the test, and the client gets the error
			member, err := s.connectEtcd(&n, fmt.Sprint(port))
			if err != nil {
				return err
			}
			defer member.Close()
			go func() {
				defer member.Close()
				_, _ = io.Copy(member, client)
			}()
			_, _ = io.Copy(client, member)
			return nil
		})
		return
	}
	http.NotFound(w, r)
}

// listAddons returns the annotations in which kops records the addons of a bootstrap channel as installed.
func listAddons(t testing.TB, channel string) map[string]string {
	t.Helper()
	var parsed struct {
		Spec struct {
			Addons []struct {
				Name string `yaml:"name"`
				Hash string `yaml:"manifestHash"`
			} `yaml:"addons"`
		} `yaml:"spec"`
	}
	check(t, yaml.Unmarshal([]byte(channel), &parsed))
	annotations := map[string]string{}
	for _, a := range parsed.Spec.Addons {
		annotations["addons.k8s.io/"+a.Name] = fmt.Sprintf(`{"manifestHash":%q}`, a.Hash)
	}
	return annotations
}

func (c *cluster) getReadiness(r *http.Request) (any, error) {
	for _, n := range c.listNodes() {
		if strings.Contains(r.PathValue("name"), n.host.InstanceID) && c.currentFaults().isDead(n.member) {
			return nil, errRefused
		}
	}
	return "ok", nil
}

func (c *cluster) getNamespace(*http.Request) (any, error) {
	return corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: metav1.NamespaceSystem, Annotations: c.addons}}, nil
}

func newNodeObject(host awssim.Guest) *corev1.Node {
	return &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: host.InstanceID, Labels: map[string]string{corev1.LabelTopologyZone: host.Zone}},
		Spec:       corev1.NodeSpec{ProviderID: "aws:///" + host.Zone + "/" + host.InstanceID},
		Status: corev1.NodeStatus{
			NodeInfo:   corev1.NodeSystemInfo{KubeletVersion: kubernetesVersion},
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(host.Now())}},
		},
	}
}

// getNodes lists the nodes. It also acts as the node termination handler, which lets a drained instance terminate.
func (c *cluster) getNodes(*http.Request) (any, error) {
	var list corev1.NodeList
	for _, n := range c.listNodes() {
		if list.Items = append(list.Items, c.currentFaults().applyToNode(n)); n.object.Spec.Unschedulable {
			group := n.host.Tags["aws:autoscaling:groupName"]
			instanceGroup, _, _ := strings.Cut(group, ".")
			_ = n.host.Complete(group, instanceGroup+"-NTHLifecycleHook", n.host.InstanceID) // fails until the instance is waiting on the hook
		}
	}
	return list, nil
}

func (c *cluster) getNode(r *http.Request) (any, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.nodes[r.PathValue("name")]; n != nil {
		return c.currentFaults().applyToNode(*n), nil
	}
	return nil, fmt.Errorf("node %s not found", r.PathValue("name"))
}

func (c *cluster) patchNode(r *http.Request) (any, error) {
	patch, err := io.ReadAll(r.Body)
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.nodes[r.PathValue("name")]
	if n == nil || err != nil {
		return nil, cmp.Or(err, fmt.Errorf("node %s not found", r.PathValue("name")))
	}
	document, err := json.Marshal(n.object)
	if err == nil {
		document, err = jsonpatch.MergePatch(document, patch)
	}
	if err != nil {
		return nil, err
	}
	n.object = &corev1.Node{}
	return n.object, json.Unmarshal(document, n.object)
}

func (c *cluster) getPods(r *http.Request) (any, error) {
	byLabel, labelErr := labels.Parse(r.FormValue("labelSelector"))
	byField, fieldErr := fields.ParseSelector(r.FormValue("fieldSelector"))
	if err := cmp.Or(labelErr, fieldErr); err != nil {
		return nil, err
	}
	var list corev1.PodList
	for _, n := range c.listNodes() {
		components := []string{"kube-proxy"}
		if n.member != "" {
			components = append(components, "kube-apiserver", "kube-controller-manager", "kube-scheduler")
		}
		if n.member != "" && !c.hidesEtcdPods.Load() {
			components = append(components, "etcd-manager-main", "etcd-manager-events")
		}
		pods := c.currentFaults().listPods(n)
		for _, component := range components {
			pods = append(pods, newStaticPod(component, n.host.InstanceID))
		}
		for _, pod := range pods {
			if byLabel.Matches(labels.Set(pod.Labels)) && byField.Matches(fields.Set{"spec.nodeName": pod.Spec.NodeName}) {
				list.Items = append(list.Items, pod)
			}
		}
	}
	return list, nil
}

func newStaticPod(component, node string) corev1.Pod {
	return corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Name: component + "-" + node, Namespace: metav1.NamespaceSystem,
			Labels: map[string]string{"k8s-app": component}, Annotations: map[string]string{corev1.MirrorPodAnnotationKey: component},
		},
		Spec:   corev1.PodSpec{NodeName: node, PriorityClassName: "system-cluster-critical"},
		Status: corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}},
	}
}
