//go:build integration

package kubeclient_test

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/rest"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/test/framework/kubetest"
)

// A fixture is a namespace with nodes that only its own pods run on.
type fixture struct {
	*testing.T
	k8s       *kubetest.ControlPlane
	cluster   kubeclient.Cluster
	namespace string
	// now is the fake clock, which tests advance.
	now time.Time
}

func newFixture(t *testing.T, k8s *kubetest.ControlPlane, nodes int) *fixture {
	t.Helper()
	words := regexp.MustCompile(`[a-z]+`).FindAllString(t.Name()[strings.LastIndexByte(t.Name(), '/')+1:], 5)
	name := strings.Join(words, "-")
	s := &fixture{T: t, k8s: k8s, namespace: name, now: time.Date(2026, 8, 1, 12, 0, 0, 0, time.UTC)}
	s.cluster = kubeclient.New(k8s.Client, func() time.Time { return s.now })
	_, err := k8s.Client.CoreV1().Namespaces().Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
	s.must(err)
	for n := range nodes {
		letter := string(rune('a' + n))
		k8s.Join(t, name+"-"+letter, "us-east-1"+letter, "i-"+name+"-"+letter, map[string]string{"test": name})
	}
	return s
}

func (s *fixture) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// node reads one of the fixture's nodes from Kubernetes.
func (s *fixture) node(letter string) kube.Node {
	s.Helper()
	nodes, err := s.cluster.Nodes(s.Context())
	s.must(err)
	n, found := nodes["i-"+s.namespace+"-"+letter]
	if !found {
		s.Fatalf("there is no node %s", letter)
	}
	return n
}

// deploy runs a Deployment on the fixture's nodes, and waits until it is ready. It adds a PodDisruptionBudget unless
// minAvailable is negative.
func (s *fixture) deploy(app string, replicas int32, minAvailable int) {
	s.Helper()
	d := kubetest.Deployment(app, replicas)
	d.Spec.Template.Spec.NodeSelector = map[string]string{"test": s.namespace}
	_, err := s.k8s.Client.AppsV1().Deployments(s.namespace).Create(s.Context(), d, metav1.CreateOptions{})
	s.must(err)
	if minAvailable >= 0 {
		_, err = s.k8s.Client.PolicyV1().PodDisruptionBudgets(s.namespace).Create(s.Context(), kubetest.Budget(app, minAvailable), metav1.CreateOptions{})
		s.must(err)
	}
	s.k8s.Await(s, app+" serves, and its budget knows", func(ctx context.Context) (bool, error) {
		d, err := s.k8s.Client.AppsV1().Deployments(s.namespace).Get(ctx, app, metav1.GetOptions{})
		if err != nil || d.Status.ReadyReplicas != replicas {
			return false, err
		}
		if minAvailable < 0 {
			return true, nil
		}
		b, err := s.k8s.Client.PolicyV1().PodDisruptionBudgets(s.namespace).Get(ctx, app, metav1.GetOptions{})
		return err == nil && b.Status.ObservedGeneration == b.Generation && b.Status.CurrentHealthy == replicas, err
	})
}

func (s *fixture) runPod(name string, owned bool) {
	s.Helper()
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"app": name}}, Spec: kubetest.PodSpec()}
	pod.Spec.NodeSelector = map[string]string{"test": s.namespace}
	if owned {
		yes := true
		pod.OwnerReferences = []metav1.OwnerReference{{APIVersion: "example.dev/v1", Kind: "Database", Name: "db", UID: "1", Controller: &yes}}
	}
	s.k8s.Await(s, "the namespace has the account that pods run as", func(ctx context.Context) (bool, error) {
		_, err := s.k8s.Client.CoreV1().Pods(s.namespace).Create(ctx, pod, metav1.CreateOptions{})
		return err == nil, err
	})
	s.k8s.Await(s, "pod "+name+" runs", func(ctx context.Context) (bool, error) {
		p, err := s.k8s.Client.CoreV1().Pods(s.namespace).Get(ctx, name, metav1.GetOptions{})
		return err == nil && p.Status.Phase == corev1.PodRunning, err
	})
}

func (s *fixture) dryRunDrain(nodes ...kube.Node) []kube.DrainBlocker {
	s.Helper()
	found, err := s.cluster.DryRunDrain(s.Context(), []kube.NodeGroup{{Nodes: nodes}})
	s.must(err)
	return found[0]
}

// drainFully calls Drain until the node is drained.
func (s *fixture) drainFully(letter string, options kubeclient.DrainOptions) {
	s.Helper()
	s.k8s.Await(s, "node "+letter+" is empty", func(ctx context.Context) (bool, error) {
		progress, err := s.cluster.Drain(ctx, s.node(letter), options)
		return err == nil && progress.IsDrained(), err
	})
}

func (s *fixture) podsOn(letter string) []string {
	s.Helper()
	list, err := s.k8s.Client.CoreV1().Pods(s.namespace).List(s.Context(), metav1.ListOptions{FieldSelector: "spec.nodeName=" + s.namespace + "-" + letter})
	s.must(err)
	var names []string
	for _, p := range list.Items {
		names = append(names, p.Name)
	}
	return names
}

func TestKubernetesNodesAreDrained(t *testing.T) {
	k8s := kubetest.Start(t)
	for name, run := range map[string]func(t *testing.T, k8s *kubetest.ControlPlane){
		"pods move, and never more at once than their budget allows": testDrainRespectsBudget,
		"a budget that is never met is named with its pod and owner": testBlockingBudgetIsReported,
		"after its time a node is drained by force":                  testForcedDrain,
		"a pod that nothing would make again is asked about":         testUnmanagedPodBlocksDrain,
		"pods of daemon sets stay":                                   testDaemonSetPodsStay,
		"a control-plane node keeps its static pods":                 testStaticPodsStay,
		"a node that is to stay is given back":                       testUncordon,
		"two budgets over one pod are found in the rehearsal":        testOverlappingBudgets,
		"no pod is evicted after the lease is lost":                  testNoEvictionAfterLeaseLoss,
		"a deprecated API that was requested is reported":            testDeprecatedAPIIsReported,
		"a silent kubelet is not ready":                              testSilentKubeletIsNotReady,
		"the pods of a dead kubelet get their grace period, no more": testDrainWithDeadKubelet,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(t, k8s)
		})
	}
}

func testDrainRespectsBudget(t *testing.T, k8s *kubetest.ControlPlane) {
	s := newFixture(t, k8s, 3)
	s.deploy("web", 6, 5)
	ctx, stop := context.WithCancel(t.Context())
	fewestRunning := make(chan int)
	go func() { fewestRunning <- k8s.FewestRunning(ctx, s.namespace, "web", 6) }()
	s.drainFully("a", kubeclient.DrainOptions{})
	if left := s.podsOn("a"); len(left) > 0 {
		t.Errorf("node a still runs %v", left)
	}
	k8s.Await(t, "all six serve again", func(ctx context.Context) (bool, error) {
		d, err := k8s.Client.AppsV1().Deployments(s.namespace).Get(ctx, "web", metav1.GetOptions{})
		return err == nil && d.Status.ReadyReplicas == 6, err
	})
	stop()
	if n := <-fewestRunning; n < 5 {
		t.Errorf("only %d of 6 pods were running at one point, want at least 5 as the budget requires", n)
	}
	if n := s.node("a"); n.Schedulable || !n.Draining.Equal(s.now) {
		t.Errorf("node a is %+v, want it cordoned and draining since now", n)
	}
}

func testBlockingBudgetIsReported(t *testing.T, k8s *kubetest.ControlPlane) {
	s := newFixture(t, k8s, 2)
	s.deploy("db", 1, 1)
	letter := "a"
	if len(s.podsOn("a")) == 0 {
		letter = "b"
	}
	pod := s.namespace + "/" + s.podsOn(letter)[0]
	blockers := s.dryRunDrain(s.node("a"), s.node("b"))
	want := []kube.DrainBlocker{{Budget: s.namespace + "/db", Pods: []string{pod}, Permanent: true,
		Reason: "it requires 1 of 1 pods to be healthy at all times, so none can ever be evicted; run more pods or allow one to be unavailable"}}
	if d := cmp.Diff(want, blockers); d != "" {
		t.Error(d)
	}
	owners, err := s.cluster.Owners(t.Context(), []string{pod, pod, s.namespace + "/gone"})
	s.must(err)
	if d := cmp.Diff([]string{"Deployment/db"}, owners); d != "" {
		t.Error(d)
	}
	progress, err := s.cluster.Drain(t.Context(), s.node(letter), kubeclient.DrainOptions{})
	s.must(err)
	if len(progress.Blocked) != 1 {
		t.Fatalf("blocked pods = %v, want 1", progress.Blocked)
	}
	if d := cmp.Diff(kubeclient.BlockedPod{Pod: pod, Owner: "Deployment/db", Reason: "The disruption budget db needs 1 healthy pods and has 1 currently"}, progress.Blocked[0]); d != "" {
		t.Error(d)
	}
	if text := progress.Describe(); !strings.Contains(text, "of Deployment/db") {
		t.Errorf("the description does not name the owner: %s", text)
	}
}

func testForcedDrain(t *testing.T, k8s *kubetest.ControlPlane) {
	s := newFixture(t, k8s, 2)
	s.deploy("db", 2, 2)
	options := kubeclient.DrainOptions{ForceAfter: time.Hour}
	progress, err := s.cluster.Drain(t.Context(), s.node("a"), options)
	s.must(err)
	if len(progress.Blocked) == 0 {
		t.Fatal("no pod is blocked, want the budget to block the drain")
	}
	s.now = s.now.Add(59 * time.Minute)
	if progress, err = s.cluster.Drain(t.Context(), s.node("a"), options); err != nil || len(progress.Blocked) == 0 {
		t.Fatalf("Drain = %+v, %v; want it still blocked before ForceAfter", progress, err)
	}
	s.now = s.now.Add(time.Minute)
	s.drainFully("a", options)
}

func testUnmanagedPodBlocksDrain(t *testing.T, k8s *kubetest.ControlPlane) {
	s := newFixture(t, k8s, 1)
	s.runPod("lonely", false)
	s.runPod("kept", true)
	progress, err := s.cluster.Drain(t.Context(), s.node("a"), kubeclient.DrainOptions{})
	s.must(err)
	if len(progress.Blocked) != 1 || progress.Blocked[0].Pod != s.namespace+"/lonely" || !strings.Contains(progress.Blocked[0].Reason, "quorate.dev/drain-unmanaged") {
		t.Errorf("blocked pods = %v, want only the unmanaged pod, with a hint at quorate.dev/drain-unmanaged", progress.Blocked)
	}
	s.drainFully("a", kubeclient.DrainOptions{Unmanaged: true})
}

func testDaemonSetPodsStay(t *testing.T, k8s *kubetest.ControlPlane) {
	s := newFixture(t, k8s, 1)
	labels := map[string]string{"app": "agent"}
	spec := kubetest.PodSpec()
	spec.NodeSelector = map[string]string{"test": s.namespace}
	_, err := k8s.Client.AppsV1().DaemonSets(s.namespace).Create(t.Context(), &appsv1.DaemonSet{
		ObjectMeta: metav1.ObjectMeta{Name: "agent"},
		Spec: appsv1.DaemonSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: spec},
		},
	}, metav1.CreateOptions{})
	s.must(err)
	k8s.Await(t, "the agent runs", func(context.Context) (bool, error) { return len(s.podsOn("a")) == 1, nil })
	s.drainFully("a", kubeclient.DrainOptions{})
	if len(s.podsOn("a")) != 1 {
		t.Error("the drain removed the pod of the DaemonSet")
	}
}

// Static pods appear in the API as mirror pods, which have no controller that would recreate them.
func testStaticPodsStay(t *testing.T, k8s *kubetest.ControlPlane) {
	s := newFixture(t, k8s, 2)
	s.deploy("dns", 2, 1)
	components := []string{"etcd-manager-main", "kube-apiserver"}
	for _, component := range components {
		mirror := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{
			Name: component, Annotations: map[string]string{corev1.MirrorPodAnnotationKey: "1"},
		}, Spec: kubetest.PodSpec()}
		mirror.Spec.NodeName = s.namespace + "-a"
		_, err := k8s.Client.CoreV1().Pods(s.namespace).Create(t.Context(), mirror, metav1.CreateOptions{})
		s.must(err)
	}
	s.drainFully("a", kubeclient.DrainOptions{})
	if left := s.podsOn("a"); !slices.Equal(left, components) {
		t.Errorf("the control-plane node runs %v, want %v", left, components)
	}
}

func testUncordon(t *testing.T, k8s *kubetest.ControlPlane) {
	s := newFixture(t, k8s, 2)
	s.drainFully("a", kubeclient.DrainOptions{})
	s.must(s.cluster.PostponeDrain(t.Context(), s.node("a")))
	if n := s.node("a"); !n.Schedulable || !n.Draining.IsZero() || !n.DrainPostponed {
		t.Errorf("after PostponeDrain, node a is %+v; want it schedulable, not draining, and postponed", n)
	}
	s.must(s.cluster.Uncordon(t.Context(), s.node("a")))
	if n := s.node("a"); !n.Schedulable || !n.Draining.IsZero() || n.DrainPostponed {
		t.Errorf("after Uncordon, node a is %+v; want it schedulable, not draining, and not postponed", n)
	}
	b, err := k8s.Client.CoreV1().Nodes().Get(t.Context(), s.namespace+"-b", metav1.GetOptions{})
	s.must(err)
	b.Spec.Unschedulable = true
	_, err = k8s.Client.CoreV1().Nodes().Update(t.Context(), b, metav1.UpdateOptions{})
	s.must(err)
	s.must(s.cluster.Uncordon(t.Context(), s.node("b")))
	if s.node("b").Schedulable {
		t.Error("Uncordon uncordoned a node that a user had cordoned")
	}
}

func testNoEvictionAfterLeaseLoss(t *testing.T, k8s *kubetest.ControlPlane) {
	s := newFixture(t, k8s, 1)
	s.deploy("web", 2, 0)
	errLeaseLost := errors.New("the lease is lost")
	guarded := s.cluster.WithGuard(func(_ context.Context, operation string) error {
		if strings.HasPrefix(operation, "the change of node") { // the lease is lost after the cordon
			return nil
		}
		return errLeaseLost
	}, func() time.Time { return time.Now().Add(time.Hour) })
	if progress, err := guarded.Drain(t.Context(), s.node("a"), kubeclient.DrainOptions{}); !errors.Is(err, errLeaseLost) || len(progress.Terminating) > 0 {
		t.Errorf("error = %v, terminating pods = %v; want the guard's error and no eviction", err, progress.Terminating)
	}
}

func testOverlappingBudgets(t *testing.T, k8s *kubetest.ControlPlane) {
	s := newFixture(t, k8s, 1)
	s.deploy("web", 2, 1)
	second := kubetest.Budget("web", 1)
	second.Name = "again"
	maxUnavailable := intstr.FromInt(1)
	second.Spec.MinAvailable, second.Spec.MaxUnavailable = nil, &maxUnavailable
	_, err := k8s.Client.PolicyV1().PodDisruptionBudgets(s.namespace).Create(t.Context(), second, metav1.CreateOptions{})
	s.must(err)
	blockers := s.dryRunDrain(s.node("a"))
	if len(blockers) != 2 || !blockers[0].Permanent || !strings.Contains(blockers[0].Reason, "several PodDisruptionBudgets") {
		t.Errorf("blockers = %v, want 2 permanent ones because of several budgets", blockers)
	}
	progress, err := s.cluster.Drain(t.Context(), s.node("a"), kubeclient.DrainOptions{})
	s.must(err)
	if len(progress.Blocked) != 2 || !strings.Contains(progress.Blocked[0].Reason, "more than one PodDisruptionBudget") {
		t.Errorf("blocked pods = %v, want 2 because of more than one PodDisruptionBudget", progress.Blocked)
	}
}

func testSilentKubeletIsNotReady(t *testing.T, k8s *kubetest.ControlPlane) {
	s := newFixture(t, k8s, 0)
	kubelet := k8s.Join(t, s.namespace, "us-east-1a", "i-"+s.namespace+"-a", nil)
	if n := s.node("a"); !n.Ready || n.Reason != "" || n.Version != "v1.36.3" {
		t.Errorf("node = %+v, want it ready at v1.36.3", n)
	}
	kubelet.SetReady(t, corev1.ConditionUnknown)
	if n := s.node("a"); n.Ready || n.Reason != "its kubelet stopped reporting" {
		t.Errorf("node = %+v, want it not ready because its kubelet stopped reporting", n)
	}
}

func testDrainWithDeadKubelet(t *testing.T, k8s *kubetest.ControlPlane) {
	s := newFixture(t, k8s, 0)
	kubelet := k8s.Join(t, s.namespace+"-a", "us-east-1a", "i-"+s.namespace+"-a", map[string]string{"test": s.namespace})
	s.deploy("web", 1, -1)
	kubelet.Hang()
	drained := func(after time.Duration, status corev1.ConditionStatus) bool {
		s.now = time.Now().Add(after) // the API server computes the end of the grace period from the real clock
		kubelet.SetReady(t, status)
		progress, err := s.cluster.Drain(t.Context(), s.node("a"), kubeclient.DrainOptions{})
		s.must(err)
		return progress.IsDrained()
	}
	drained(-time.Hour, corev1.ConditionUnknown) // the first drain evicts the pod
	if drained(-time.Hour, corev1.ConditionUnknown) {
		t.Error("the node counts as drained before the pod's grace period has ended")
	}
	if drained(time.Hour, corev1.ConditionTrue) {
		t.Error("the node counts as drained while a ready kubelet is still terminating the pod")
	}
	if !drained(time.Hour, corev1.ConditionUnknown) {
		t.Errorf("the drain still waits for %v, although no kubelet will confirm their termination", s.podsOn("a"))
	}
}

// Port forwarding does not work here, so only the API server that the client is connected to is read.
func testDeprecatedAPIIsReported(t *testing.T, k8s *kubetest.ControlPlane) {
	s := newFixture(t, k8s, 0)
	s.must(k8s.Client.CoreV1().RESTClient().Get().Resource("endpoints").Do(t.Context()).Error())
	ports := kubeclient.PortForwarder{Cluster: s.cluster, Config: func(context.Context) (*rest.Config, error) { return &rest.Config{}, nil }}
	got := ports.ReadDeprecations(t.Context(), []string{"i-a", "i-b"})
	if !slices.Contains(got.APIs, kubeclient.DeprecatedAPI{Name: "v1 endpoints"}) || got.Servers != 1 || got.Err == nil {
		t.Errorf("got %+v; want v1 endpoints from one API server, and an error for the other", got)
	}
}
