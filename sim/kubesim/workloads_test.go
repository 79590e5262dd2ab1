package kubesim

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/quorate/quorate/sim/awssim"
)

// fixture is a cluster's API without instances or etcd. It has the control-plane node cp and the workers a and b. Each node's
// instance type is the same as its name.
type fixture struct {
	t       *testing.T
	cluster *Cluster
	store   map[string]string
	nodes   map[string]*Node
}

func newFixture(t *testing.T, config Config) *fixture {
	f := &fixture{t: t, cluster: New(config), store: map[string]string{}, nodes: map[string]*Node{}}
	f.join(f.launch("cp", RoleControlPlane, "1.36.0"))
	f.join(f.launch("a", RoleNode, "1.36.0"))
	f.join(f.launch("b", RoleNode, "1.36.0"))
	return f
}

// launch writes the boot files of a role's group, and returns an instance with the matching user data.
func (f *fixture) launch(name, role, version string) awssim.Guest {
	userData, files := RenderBootFiles(BootConfig{Cluster: "c", Store: "s3://b/c", Group: role, Role: role}, version, nil)
	for path, text := range files {
		f.store["s3://b/c/"+path] = text
	}

	return awssim.Guest{
		InstanceID:   name,
		InstanceType: name,
		PrivateIP:    netip.MustParseAddr("10.0.0.1"),
		UserData:     []byte(userData),
		Read: func(url string) ([]byte, error) {
			if text, found := f.store[url]; found {
				return []byte(text), nil
			}
			return nil, fs.ErrNotExist
		},
	}
}

func (f *fixture) join(host awssim.Guest) {
	f.t.Helper()
	node, err := f.cluster.Join(host)
	if err != nil {
		f.t.Fatal(err)
	}
	f.nodes[host.InstanceID] = node
}

func (f *fixture) send(code int, method, path, body string) string {
	f.t.Helper()
	r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", string(types.StrategicMergePatchType))
	if f.cluster.Handler().ServeHTTP(w, r); w.Code != code {
		f.t.Fatalf("%s %s: unexpected status %d: %s", method, path, w.Code, w.Body)
	}
	return w.Body.String()
}

// expectPods checks the nodes and states of the pods with a label, and returns the pods' names.
func (f *fixture) expectPods(label, want string) (names []string) {
	f.t.Helper()
	var list corev1.PodList
	if err := json.Unmarshal([]byte(f.send(http.StatusOK, "GET", "/api/v1/pods?labelSelector="+label, "")), &list); err != nil {
		f.t.Fatal(err)
	}
	var got []string
	for _, pod := range list.Items {
		state := "Unready"
		switch containers := pod.Status.ContainerStatuses; {
		case IsPodReady(pod):
			state = "Ready"
		case len(containers) == 0:
			state = string(pod.Status.Phase)
		case containers[0].State.Waiting != nil:
			state = containers[0].State.Waiting.Reason
		}
		names, got = append(names, pod.Name), append(got, pod.Spec.NodeName+":"+state)
	}
	if slices.Sort(got); strings.Join(got, ",") != want {
		f.t.Fatalf("pods with %s are %v, want %s", label, got, want)
	}
	return names
}

func TestPodsAreRescheduledWithinTheirBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, Config{})
		evict := func(code int, pod string) { f.send(code, "POST", "/api/v1/namespaces/shop/pods/"+pod+"/eviction", "") }
		f.send(200, "POST", "/apis/apps/v1/namespaces/shop/deployments", `{"metadata": {"name": "web"}, "spec": {"replicas": 2, "template": {"metadata": {"labels": {"app": "web"}}}}}`)
		f.send(200, "POST", "/apis/policy/v1/namespaces/shop/poddisruptionbudgets", `{"metadata": {"name": "web"}, "spec": {"maxUnavailable": 1, "selector": {"matchLabels": {"app": "web"}}}}`)
		f.expectPods("app=web", "a:ContainerCreating,b:ContainerCreating")
		time.Sleep(podStartup)
		pods := f.expectPods("app=web", "a:Ready,b:Ready")

		f.send(200, "PATCH", "/api/v1/nodes/a", `{"metadata": {"resourceVersion": "1"}, "spec": {"taints": [{"key": "old", "effect": "PreferNoSchedule"}]}}`)
		f.send(409, "PATCH", "/api/v1/nodes/a", `{"metadata": {"resourceVersion": "1"}, "spec": {"taints": null}}`)
		evict(200, pods[0])
		f.expectPods("app=web", "b:ContainerCreating,b:Ready")
		evict(429, pods[1])
		time.Sleep(podStartup)

		f.cluster.SetFaults(Faults{CrashUserPods: []string{"b"}, RejectUserPods: []string{"a"}})
		f.expectPods("app=web", "b:CrashLoopBackOff,b:CrashLoopBackOff")
		f.expectPods("k8s-app=kube-dns", "a:Ready,b:Ready")
		f.nodes["b"].Stop()
		f.expectPods("k8s-app=kube-dns", "a:Ready,b:Unready")
		time.Sleep(unreachableToleration)
		f.expectPods("app=web", ":Pending,:Pending")

		f.send(200, "DELETE", "/api/v1/nodes/a", "")
		f.expectPods("k8s-app=kube-dns", "cp:ContainerCreating,cp:ContainerCreating")
		f.nodes["a"].Register()
		f.expectPods("k8s-app=kube-dns", "a:Ready,a:Ready")
	})
}

func TestOnlyANewRevisionReplacesPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, Config{})
		f.cluster.ApplyDeployment(NewDeployment("shop", "web", 1))
		time.Sleep(podStartup)
		f.cluster.ApplyDeployment(NewDeployment("shop", "web", 2))
		f.expectPods("pod-template-hash=5d8f7c9b6,app=web", "a:Ready,b:ContainerCreating")

		f.cluster.ReviseDeployment(NewDeployment("shop", "web", 2))
		f.expectPods("pod-template-hash=5d8f7c9b6,app=web", "")
		f.expectPods("pod-template-hash=5d8f7c9b7,app=web", "a:ContainerCreating,b:ContainerCreating")
		f.send(200, "GET", "/apis/apps/v1/namespaces/shop/replicasets/web-5d8f7c9b7", "")
		f.send(404, "GET", "/apis/apps/v1/namespaces/shop/replicasets/web-5d8f7c9b6", "")
	})
}

func TestAddonsAreAppliedFromBootstrapChannel(t *testing.T) {
	f := newFixture(t, Config{})
	f.store["s3://b/c/addons/cni.yaml"] = "apiVersion: apps/v1\nkind: DaemonSet\nmetadata: {name: cni, namespace: kube-system}\n" +
		"spec: {template: {spec: {priorityClassName: system-node-critical, containers: [{name: agent}]}}}\n"
	apply := func(hash, needsRollingUpdate, wantHash string, wantMarked int) {
		t.Helper()
		f.store["s3://b/c/addons/bootstrap-channel.yaml"] = fmt.Sprintf("spec: {addons: [{name: cni, id: k8s, manifest: cni.yaml, manifestHash: %s, needsRollingUpdate: %s}]}", hash, needsRollingUpdate)
		if err := f.nodes["cp"].ApplyChannel(); err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprintf(`"addons.k8s.io/cni":%q`, `{"channel":"s3://b/c/addons/bootstrap-channel.yaml","id":"k8s","manifestHash":"`+wantHash+`","systemGeneration":1}`)
		if got := f.send(200, "GET", "/api/v1/namespaces/kube-system", ""); !strings.Contains(got, want) {
			t.Errorf("the namespace is %s, want %s", got, want)
		}
		if got := strings.Count(f.send(200, "GET", "/api/v1/nodes", ""), "kops.k8s.io/needs-update"); got != wantMarked {
			t.Errorf("%d nodes are marked, want %d", got, wantMarked)
		}
	}
	f.cluster.SetFaults(Faults{BreakAddons: []string{"cni"}})
	apply("first", "all", "first", 0)
	f.expectPods("k8s-app=cni", "a:Ready,b:Ready,cp:Ready")
	apply("second", "control-plane", "second", 0)
	f.expectPods("k8s-app=cni", "a:CrashLoopBackOff,b:CrashLoopBackOff,cp:CrashLoopBackOff")
	apply("third", "workers", "third", 2)
	f.expectPods("k8s-app=cni", "a:Ready,b:Ready,cp:Ready")
	f.cluster.SetFaults(Faults{SkipAddons: true})
	apply("fourth", "all", "third", 2)
	f.cluster.SetFaults(Faults{})
	apply("fourth", "all", "fourth", 3)
}
