package scenario

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kubesim"
)

// startKubernetes creates a cluster that has no pods to evict, until a test adds some.
func (g *sim) startKubernetes() {
	g.kubelets = map[string]*kubesim.Node{}
	g.podStartup = func() time.Duration { return 90 * time.Second } // so that one reconcile sees the pod starting
	g.onEviction = func(corev1.Pod) {}
	g.onKubernetesRequest = func(*http.Request) {}

	g.kubernetes = kubesim.New(kubesim.Config{
		PodStartup:  func() time.Duration { return g.podStartup() },
		PodShutdown: corev1.DefaultTerminationGracePeriodSeconds * time.Second,
		NoCoreDNS:   true,
		OnEviction:  func(pod corev1.Pod) { g.onEviction(pod) },
	})
	g.client = kubeclient.New(kubesim.NewClientset(http.HandlerFunc(g.serveKubernetes)), nil)
}

func (g *sim) serveKubernetes(w http.ResponseWriter, r *http.Request) {
	g.onKubernetesRequest(r)
	if g.isAPIDown.Load() {
		http.Error(w, "no API server answers", http.StatusServiceUnavailable)
		return
	}
	g.kubernetes.Handler().ServeHTTP(w, r)
}

// exampleKubernetesVersion is the version in the HA example.
const exampleKubernetesVersion = "1.34.2"

// runNodeup waits until the state store matches the instance's user data. An instance whose template has no boot files gets the
// defaults of its role.
func (g *sim) runNodeup(ctx context.Context, host awssim.Guest) (kubesim.Machine, error) {
	for {
		machine, err := kubesim.Configure(host, "")
		if errors.Is(err, kubesim.ErrNotKops) {
			return kubesim.Machine{Host: host, Config: kubesim.NewNodeConfig(kopsRole(host.Tags), exampleKubernetesVersion)}, nil
		}
		if err == nil {
			return machine, nil
		}

		if err := g.sleep(ctx, 30*time.Second); err != nil {
			return kubesim.Machine{}, err
		}
	}
}

func kopsRole(tags topology.Tags) string {
	if topology.RoleOf(tags) == topology.ControlPlane {
		return kubesim.RoleControlPlane
	}
	return kubesim.RoleNode
}

func (g *sim) startKubelet(machine kubesim.Machine, role topology.Role) {
	kubelet := g.kubernetes.AddNode(machine)

	g.mu.Lock()
	g.kubelets[machine.Host.InstanceID] = kubelet
	isRejected := g.rejectsWorkers && role == topology.Worker
	g.mu.Unlock()

	if !isRejected {
		kubelet.Register()
	}
}

func (g *sim) stopKubelet(instance string) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if kubelet := g.kubelets[instance]; kubelet != nil {
		kubelet.Stop()
		delete(g.kubelets, instance)
	}
}

// registerNodes creates the missing Node of each instance that is up, and lets later workers register too.
func (g *sim) registerNodes() {
	g.mu.Lock()
	g.rejectsWorkers = false
	kubelets := maps.Clone(g.kubelets)
	g.mu.Unlock()

	for _, kubelet := range kubelets {
		kubelet.Register()
	}
}

// blockDrains gives every node a pod that a disruption budget protects.
func (g *sim) blockDrains() {
	g.kubernetes.ApplyBudget(kubesim.NewExhaustedBudget("batch", "report"))
	for _, node := range g.kubernetes.Nodes() {
		g.kubernetes.CreatePod(kubesim.NewJobPod("batch", "report", node.Name))
	}
}

// unblockDrains removes the pods of [sim.blockDrains].
func (g *sim) unblockDrains() {
	g.kubernetes.DeleteBudget("batch", "report")
	g.kubernetes.DeletePods("batch")
}

// nodes returns the nodes as the product sees them, by instance.
func (n *scenario) nodes() map[string]kube.Node {
	n.Helper()
	nodes, err := n.sim.client.Nodes(n.Context())
	n.must(err)
	return nodes
}

// cordon leaves a node as a service does that has begun to drain it.
func (n *scenario) cordon(instance string) {
	n.Helper()
	n.mustCall(n.sim.client.Cordon(n.Context(), n.nodes()[instance]))
}
