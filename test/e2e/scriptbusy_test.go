//go:build integration && soak

package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/quorate/quorate/test/framework/kubetest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// A busyRun is one script of [TestBusyClusters]. Its methods are the script's commands.
type busyRun struct {
	t       *testing.T
	cluster busyCluster
	api     *kubetest.ControlPlane
	outcome busyOutcome
	// instancesBefore counts the instances before the change.
	instancesBefore int
}

// startMirroredKubernetes starts a real control plane for the region's nodes, and points KUBECONFIG at it.
func startMirroredKubernetes(t *testing.T, ts *testscript.TestScript) *kubetest.ControlPlane {
	api := kubetest.StartNow(t)
	api.KubeletVersion = "v1.34.2" // as in small.yaml
	simulated, err := kubernetes.NewForConfig(&rest.Config{Host: ts.Getenv("AWS_ENDPOINT_URL") + "/_kubernetes/small.example.com", QPS: -1})
	ts.Check(err)
	runDuringScript(t, ts, func(ctx context.Context) error { return api.MirrorNodes(ctx, simulated) })

	ts.Setenv("KUBECONFIG", api.Kubeconfig(t))
	ts.Check(ts.Exec(testprocess.Path("kubernetes/kubectl"), "config", "rename-context", "test", "small.example.com"))
	return api
}

// runDuringScript calls run in the background, with a context that ends with the script. An error fails the test.
func runDuringScript(t *testing.T, ts *testscript.TestScript, run func(context.Context) error) {
	ctx, stop := context.WithCancel(t.Context())
	result := make(chan error, 1)
	go func() { result <- run(ctx) }()
	ts.Defer(func() {
		stop()
		if err := <-result; err != nil {
			t.Error(err)
		}
	})
}

// startKubernetes starts a real control plane and the workloads, and sets up the hazard.
func (r *busyRun) startKubernetes(ts *testscript.TestScript) {
	r.api = startMirroredKubernetes(r.t, ts)
	r.api.RemoveImage("broken")
	r.instancesBefore = countInstances(ts)

	kubectl := testprocess.Path("kubernetes/kubectl")
	ts.Check(ts.Exec(kubectl, "create", "--validate=false", "-f", "workloads.yaml"))
	r.awaitIntact(ts)
	switch r.cluster.Hazard {
	case slowPod:
		r.api.RemoveImage("prometheus")
	case missingImage:
		r.api.RemoveImage("web")
	case fullQuota:
		ts.Check(ts.Exec(kubectl, "create", "quota", "full", "--hard=pods=0"))
		ts.Check(ts.Exec(kubectl, "wait", "quota/full", "--for=jsonpath={.status.used.pods}"))
	case noHazard, newTaint, lostLabel:
	}
}

// countInstances counts the instances that the region has ever launched, by their scaling activities.
func countInstances(ts *testscript.TestScript) int {
	ts.Check(ts.Exec("awscall", "autoscaling", "DescribeScalingActivities"))
	return strings.Count(ts.ReadFile("stdout"), "Launching a new EC2 instance")
}

// observe returns the number of ready pods of each app, and a text that changes whenever a pod moves or a node joins or leaves.
func (r *busyRun) observe(ts *testscript.TestScript) (ready map[string]int, placement string) {
	pods, err := r.api.Client.CoreV1().Pods("").List(r.t.Context(), metav1.ListOptions{LabelSelector: "app"})
	ts.Check(err)
	ready = map[string]int{}
	for _, pod := range pods.Items {
		if pod.Status.Phase == corev1.PodRunning && pod.DeletionTimestamp == nil {
			ready[pod.Labels["app"]]++
		}
		placement += fmt.Sprintln(pod.Name, pod.Spec.NodeName, pod.Status.Phase)
	}
	return ready, placement
}

func (r *busyRun) awaitIntact(ts *testscript.TestScript) {
	for deadline := time.Now().Add(waitTimeout); ; <-time.After(10 * watchInterval) {
		ready, placement := r.observe(ts)
		if r.cluster.isIntact(ready) {
			return
		}
		if time.Now().After(deadline) {
			ts.Fatalf("ready pods = %v, want %v:\n%s", ready, r.cluster.readyPods(), placement)
		}
	}
}

func (r *busyRun) recordOutcome(ts *testscript.TestScript, finished bool) {
	ready, _ := r.observe(ts)
	r.outcome = busyOutcome{finished: finished, launched: countInstances(ts) - r.instancesBefore, ready: ready}
}

// followKops is: follow-kops ARG…
func (r *busyRun) followKops(ts *testscript.TestScript, _ bool, args []string) {
	err := ts.Exec("kops", args...)
	if r.cluster.Hazard == noHazard || r.cluster.Hazard == slowPod {
		ts.Check(errors.Join(err, r.api.RestoreImage(r.t.Context(), "prometheus")))
		r.awaitIntact(ts) // kops does not wait for the pods of the last node
	}
	r.recordOutcome(ts, err == nil)
}

// followQuorate is: follow-quorate SERVICE
//
// If the rollout stalls, its time limits are expired. Only after Quorate has reacted to that does the slow pod start. A harmful
// manifest is reverted at the end, which must bring all pods back.
func (r *busyRun) followQuorate(ts *testscript.TestScript, _ bool, args []string) {
	service := args[0]
	finished := r.awaitEndOrStall(ts, service)
	if !finished {
		expireCommand(ts, false, []string{service, "small.example.com"})
		finished = r.awaitEndOrStall(ts, service)
	}
	if !finished && r.cluster.Hazard == slowPod {
		ts.Check(r.api.RestoreImage(r.t.Context(), "prometheus"))
		finished = r.awaitEndOrStall(ts, service)
	}
	log := ts.ReadFile(service + ".log")
	last, _, _ := strings.Cut(log[strings.LastIndex(log, "msg=reconciled"):], "\n")
	r.t.Log(last)
	r.recordOutcome(ts, finished)

	if r.cluster.Hazard == lostLabel || r.cluster.Hazard == newTaint {
		ts.Check(ts.Exec("cp", "before.yaml", "clusters/cluster.yaml"))
		pushCommand(ts, false, []string{"clusters", "Revert the change"})
		if !r.awaitEndOrStall(ts, service) {
			ts.Fatalf("the revert has stalled")
		}
		r.awaitIntact(ts)
	}
}

// stallReconciles is the number of reconciles without a change in Kubernetes after which a rollout counts as stalled. Validating a
// node, and then the pods that moved to it, takes six.
const stallReconciles = 12

// awaitEndOrStall counts a rollout as finished once only the five minutes of its evicted workloads on the new nodes are left.
func (r *busyRun) awaitEndOrStall(ts *testscript.TestScript, service string) (finished bool) {
	var last string
	for idle := 0; idle < stallReconciles; idle++ {
		log := ts.ReadFile(service + ".log")
		if strings.Contains(log, "sync=Synced") || strings.Contains(log, "the nodes are done") {
			return true
		}
		awaitFile(ts, "msg=reconciled", service+".log", len(log))
		if _, placement := r.observe(ts); placement != last {
			last = placement
			idle = 0
		}
	}
	return false
}
