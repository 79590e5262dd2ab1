//go:build integration

package scenario

import (
	"context"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/test/framework/kubetest"
)

// TestKubernetesWorkersAreDrainedBeforeTermination replaces six simulated workers that are registered with a real Kubernetes control
// plane. A disruption budget allows one eviction at a time.
func TestKubernetesWorkersAreDrainedBeforeTermination(t *testing.T) {
	k8s := kubetest.Start(t)
	sim := newRealTimeSim(t)
	sim.joinKubernetes = func(host awssim.Guest, role topology.Role) func() {
		kubelet, err := k8s.Register(context.WithoutCancel(t.Context()), host.InstanceID, host.Zone, host.InstanceID, nil)
		if err == nil && role == topology.ControlPlane {
			_, err = k8s.Client.CoreV1().Nodes().Patch(t.Context(), host.InstanceID, types.MergePatchType, []byte(`{"spec":{"unschedulable":true}}`), metav1.PatchOptions{})
		}
		if err != nil {
			t.Errorf("instance %s failed to join: %v", host.InstanceID, err)
			return func() {}
		}
		return kubelet.Terminate
	}
	noCrash.apply(t, sim, sixWorkers, "small")
	const replicas, budget = 12, 11
	_, err := k8s.Client.AppsV1().Deployments("default").Create(t.Context(), kubetest.Deployment("web", replicas), metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := k8s.Client.PolicyV1().PodDisruptionBudgets("default").Create(t.Context(), kubetest.Budget("web", budget), metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	k8s.Await(t, "all pods serve", func(ctx context.Context) (bool, error) {
		d, err := k8s.Client.AppsV1().Deployments("default").Get(ctx, "web", metav1.GetOptions{})
		return err == nil && d.Status.ReadyReplicas == replicas, err
	})

	// The slow start would watch the first moved pods for five minutes, in real time.
	large := strings.Replace(sixLarge, "  role: Node\n", "  role: Node\n  rollingUpdate: {maxSurge: 1}\n", 1)
	want := clusterOf(t, large)
	proc := &serviceProcess{region: sim.region}
	checkDrainWarnings(t, k8s, proc.planner(t, want), want)

	ctx, stop := context.WithCancel(t.Context())
	fewestPods := make(chan int, 1)
	go func() { fewestPods <- k8s.FewestRunning(ctx, "default", "web", replicas) }()
	reported := map[string]bool{}
	k8s.Await(t, "the workers are replaced", func(ctx context.Context) (bool, error) {
		result := proc.run(t, dependencies{Etcd: sim, nodes: new(kubeclient.New(k8s.Client, nil))}, revision{message: "large", manifest: large})
		for _, o := range result.Report.Outcomes {
			if strings.Contains(o.Reason.String(), "The disruption budget web needs 11 healthy pods") {
				reported["budget"] = true
			}
			if o.State == apply.Failed {
				t.Fatalf("step %s failed: %s", o.Ref, o.Reason)
			}
		}
		return result.Status.Reconcile.Finished, result.Err // the success would wait for the trial, in real time
	})
	stop()
	if n := <-fewestPods; n < budget {
		t.Errorf("only %d of %d pods ran at some time; the budget wants %d", n, replicas, budget)
	}
	if !reported["budget"] {
		t.Error("no outcome named the disruption budget that a drain waited for")
	}
	nodes, err := kubeclient.New(k8s.Client, nil).Nodes(t.Context())
	if err != nil || len(nodes) != 9 {
		t.Fatalf("%d nodes are left, want 6 workers and 3 control-plane nodes (%v)", len(nodes), err)
	}
	cordoned := 0 // this test cordons the control-plane nodes
	for _, n := range nodes {
		if !n.Schedulable {
			cordoned++
		}
		if !n.Ready || !n.Draining.IsZero() {
			t.Errorf("node %s = %+v, want it ready and not draining", n.Name, n)
		}
	}
	if cordoned != 3 {
		t.Errorf("%d nodes are cordoned, want 3", cordoned)
	}
}

// checkDrainWarnings checks the plan's warnings without access to Kubernetes, and with a workload that can never be evicted. It
// deletes that workload afterwards.
func checkDrainWarnings(t *testing.T, k8s *kubetest.ControlPlane, planner planning.Planner, want desired.Cluster) {
	t.Helper()
	without, err := planner.Plan(t.Context(), want)
	if err != nil || len(without.Warnings) != 1 || !strings.Contains(without.Warnings[0], "unless the Cluster has quorate.dev/cloud-only; give --keys-from-state") {
		t.Errorf("without Kubernetes, warnings = %q (error: %v), want one about quorate.dev/cloud-only", without.Warnings, err)
	}
	if _, err := k8s.Client.AppsV1().Deployments("default").Create(t.Context(), kubetest.Deployment("db", 1), metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := k8s.Client.PolicyV1().PodDisruptionBudgets("default").Create(t.Context(), kubetest.Budget("db", 1), metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	planner.Kubernetes = kubeclient.New(k8s.Client, nil)
	k8s.Await(t, "the plan names the budget", func(ctx context.Context) (bool, error) {
		planned, err := planner.Plan(ctx, want)
		return slices.ContainsFunc(planned.Warnings, func(note string) bool {
			return strings.HasPrefix(note, "the rollout of "+workers+" can never finish: PodDisruptionBudget default/db")
		}), err
	})
	for _, err := range []error{
		k8s.Client.AppsV1().Deployments("default").Delete(t.Context(), "db", metav1.DeleteOptions{}),
		k8s.Client.PolicyV1().PodDisruptionBudgets("default").Delete(t.Context(), "db", metav1.DeleteOptions{}),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
}
