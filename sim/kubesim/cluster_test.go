package kubesim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/quorate/quorate/sim/awssim"
)

func TestNodeJoinsOnlyIfItsBootFilesMatch(t *testing.T) {
	for _, c := range []struct {
		name, role string
		meanwhile  func(*fixture)
		wantErr    string
	}{
		{"a worker", RoleNode, func(*fixture) {}, ""},
		{"a worker of an old template", RoleNode, func(f *fixture) { f.launch("later", RoleNode, "1.37.0") }, "has the hash"},
		{"a control-plane node of an old template", RoleControlPlane, func(f *fixture) { f.launch("later", RoleControlPlane, "1.37.0") }, "has the hash"},
		{"deleted files", RoleNode, func(f *fixture) { clear(f.store) }, "does not exist"},
		{"a worker without a control plane", RoleNode, func(f *fixture) { f.nodes["cp"].Stop() }, "no kops-controller"},
		{"the only control-plane node", RoleControlPlane, func(f *fixture) { f.nodes["cp"].Stop() }, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t, Config{})
			host := f.launch("new", c.role, "1.36.0")
			c.meanwhile(f)

			_, err := f.cluster.Join(host)
			if want := cmp.Or(c.wantErr, "<nil>"); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("Join() = %v, want %s", err, want)
			}
			if joined := len(f.cluster.Nodes()) == 4; joined != (c.wantErr == "") {
				t.Errorf("joined = %t, want the opposite", joined)
			}
		})
	}
}

func TestStoppedNodeStaysUntilItsInstanceIsTerminated(t *testing.T) {
	f := newFixture(t, Config{})
	instance := awssim.Instance{ID: "new", State: "shutting-down"}
	host := f.launch("new", RoleNode, "1.36.0")
	host.FindInstance = func(string) (awssim.Instance, bool) { return instance, true }
	f.join(host)
	nodes := f.cluster.Clientset().CoreV1().Nodes()

	f.nodes["new"].Stop()
	node, err := nodes.Get(t.Context(), "new", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if IsNodeReady(*node) {
		t.Error("the stopped node is ready")
	}

	instance.State = "terminated"
	if _, err := nodes.Get(t.Context(), "new", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("after the termination, Get() = %v, want NotFound", err)
	}

	f.nodes["cp"].SetAPIServer(false)
	if _, err := nodes.Get(t.Context(), "a", metav1.GetOptions{}); !apierrors.IsServiceUnavailable(err) {
		t.Errorf("without an API server, Get() = %v, want ServiceUnavailable", err)
	}
}

func TestEvictionFromACordonedNode(t *testing.T) {
	for _, c := range []struct {
		name        string
		faults      Faults
		wantPods    string
		wantDrained bool
	}{
		{"the pod moves", Faults{}, "b:Ready", true},
		{"it hangs", Faults{HangTerminations: true}, "a:Unready,b:Ready", false},
		{"it returns", Faults{ReturnEvictedPods: true}, "a:Ready", false},
		{"it finds no room", Faults{HasNoRoom: func(string, int) bool { return true }}, ":Pending", true},
		{"it fails its probe", Faults{FailsReadiness: func(corev1.Pod) bool { return true }}, "b:Unready", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			now := time.Now()
			var evicted []string
			f := newFixture(t, Config{
				Now:         func() time.Time { return now },
				PodShutdown: time.Minute,
				NoCoreDNS:   true,
				OnEviction:  func(pod corev1.Pod) { evicted = append(evicted, pod.Name) },
			})
			client := f.cluster.Clientset()
			if _, err := client.AppsV1().Deployments("shop").Create(t.Context(), NewDeployment("shop", "web", 1), metav1.CreateOptions{}); err != nil {
				t.Fatal(err)
			}
			pod := f.cluster.Pods("shop")[0]

			f.cluster.SetFaults(c.faults)
			f.cluster.UpdateNode("a", func(node *corev1.Node) { node.Spec.Unschedulable = true })
			if err := client.PolicyV1().Evictions("shop").Evict(t.Context(), &policyv1.Eviction{ObjectMeta: pod.ObjectMeta}); err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(evicted, []string{pod.Name}) {
				t.Errorf("the hook saw %v, want %s", evicted, pod.Name)
			}
			if f.cluster.IsDrained("a") {
				t.Error("the node is drained while its pod is terminating")
			}

			now = now.Add(time.Minute)
			f.expectPods("app=web", c.wantPods)
			if got := f.cluster.IsDrained("a"); got != c.wantDrained {
				t.Errorf("IsDrained() = %t, want the opposite", got)
			}
		})
	}
}

func BenchmarkListNodesAndPods(b *testing.B) {
	cluster := New(Config{})
	for i, role := range slices.Repeat([]string{RoleControlPlane, RoleNode}, 3) {
		cluster.AddNode(Machine{Host: awssim.Guest{InstanceID: fmt.Sprint("i-", i)}, Config: NewNodeConfig(role, "1.36.0")}).Register()
	}
	client := cluster.Clientset().CoreV1()

	for b.Loop() {
		if _, err := client.Nodes().List(b.Context(), metav1.ListOptions{}); err != nil {
			b.Fatal(err)
		}
		if _, err := client.Pods("").List(b.Context(), metav1.ListOptions{}); err != nil {
			b.Fatal(err)
		}
	}
}
