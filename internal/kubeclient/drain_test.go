package kubeclient_test

import (
	"errors"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
)

// This test uses a fake client. TestKubernetesNodesAreDrained runs against a real API server.
func TestADrainEvictsThePodsThatKubectlWould(t *testing.T) {
	lastReplica := kubeclient.DrainOptions{Keep: kube.KeptPods{LastReplicas: []string{"shop/pod"}}}
	laterWave := kubeclient.DrainOptions{Keep: kube.KeptPods{LaterWaves: []string{"shop/pod"}}}

	for name, tc := range map[string]struct {
		apiVersion, kind, owner string
		static, hasBudget       bool
		nodePool, doNotDisrupt  string
		phase                   corev1.PodPhase
		options                 kubeclient.DrainOptions
		refusal                 error
		evicted, blocked        bool
	}{
		"a pod of a ReplicaSet":              {apiVersion: "apps/v1", kind: "ReplicaSet", owner: "web", evicted: true},
		"a pod of a DaemonSet":               {apiVersion: "apps/v1", kind: "DaemonSet", owner: "agent"},
		"a pod of a DaemonSet that is gone":  {apiVersion: "apps/v1", kind: "DaemonSet", owner: "deleted", evicted: true},
		"a failed pod of a DaemonSet":        {apiVersion: "apps/v1", kind: "DaemonSet", owner: "agent", phase: corev1.PodFailed, evicted: true},
		"a pod of another group's DaemonSet": {apiVersion: "apps.example.com/v1", kind: "DaemonSet", owner: "agent", evicted: true},
		"a pod that is kept":                 {kind: "ReplicaSet", options: lastReplica, hasBudget: true},
		"a pod of a later wave":              {kind: "ReplicaSet", options: laterWave},
		"the same with a budget":             {kind: "ReplicaSet", options: laterWave, hasBudget: true, evicted: true},
		"a pod that its operator moves":      {kind: "StatefulSet", refusal: errors.New(`admission webhook "db" denied the request`), evicted: true, blocked: true},
		"a pod with do-not-disrupt":          {kind: "Job", nodePool: "spot", doNotDisrupt: "true", blocked: true},
		"the same for two hours":             {kind: "Job", nodePool: "spot", doNotDisrupt: "2h", blocked: true},
		"the same after its time":            {kind: "Job", nodePool: "spot", doNotDisrupt: "30m", evicted: true},
		"the same without Karpenter":         {kind: "Job", doNotDisrupt: "true", evicted: true},
		"a static pod":                       {static: true},
		"a pod without a controller":         {blocked: true},
		"the same with drain-unmanaged":      {options: kubeclient.DrainOptions{Unmanaged: true}, evicted: true},
		"a finished pod without one":         {phase: corev1.PodSucceeded, evicted: true},
	} {
		t.Run(name, func(t *testing.T) {
			pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "pod"}, Status: corev1.PodStatus{Phase: tc.phase}}
			if tc.kind != "" {
				pod.OwnerReferences = []metav1.OwnerReference{{APIVersion: tc.apiVersion, Kind: tc.kind, Name: tc.owner, Controller: new(true)}}
			}
			pod.Status.StartTime = new(metav1.NewTime(time.Now().Add(-time.Hour)))
			pod.Annotations = map[string]string{"karpenter.sh/do-not-disrupt": tc.doNotDisrupt}
			if tc.static {
				pod.Annotations = map[string]string{corev1.MirrorPodAnnotationKey: "hash"}
			}
			budget := &policyv1.PodDisruptionBudget{ObjectMeta: pod.ObjectMeta}
			if tc.hasBudget {
				budget.Spec.Selector = &metav1.LabelSelector{} // selects all pods
			}
			api := kubeclient.NewFakeClientset(t, pod, budget,
				&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node"}},
				&appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "agent"}},
			)
			evicted := false
			api.PrependReactor("create", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
				evicted = action.GetSubresource() == "eviction"
				return true, nil, tc.refusal
			})
			node := kube.Node{Name: "node", Ready: true, Labels: map[string]string{"karpenter.sh/nodepool": tc.nodePool}}
			progress, err := kubeclient.New(api, nil).Drain(t.Context(), node, tc.options)
			if blocked := len(progress.Blocked) > 0; err != nil || evicted != tc.evicted || blocked != tc.blocked {
				t.Errorf("evicted: %t, blocked: %t, error: %v; want %t, %t and none", evicted, blocked, err, tc.evicted, tc.blocked)
			}
		})
	}
}

// drainTwice drains a node with one pod, calls between to change the pod and the time, and returns the progress of a second
// drain.
func drainTwice(t *testing.T, options kubeclient.DrainOptions, ready bool, between func(*corev1.Pod, *time.Time)) kubeclient.Progress {
	t.Helper()
	now := time.Date(2026, 11, 21, 3, 0, 0, 0, time.UTC)
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0", UID: "1", OwnerReferences: []metav1.OwnerReference{{Kind: "StatefulSet", Controller: new(true)}}}}
	api := kubeclient.NewFakeClientset(t, pod, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node"}, Spec: corev1.NodeSpec{ProviderID: "aws:///a/i-1"}})
	api.PrependReactor("create", "pods", func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, nil })
	cluster := kubeclient.New(api, func() time.Time { return now })
	drain := func() kubeclient.Progress {
		nodes, err := cluster.Nodes(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		node := nodes["i-1"]
		node.Ready = ready
		progress, err := cluster.Drain(t.Context(), node, options)
		if err != nil {
			t.Fatal(err)
		}
		return progress
	}
	drain()
	between(pod, &now)
	if err := api.Tracker.Update(corev1.SchemeGroupVersion.WithResource("pods"), pod, "shop"); err != nil {
		t.Fatal(err)
	}
	return drain()
}

func TestWhatADrainWaitsFor(t *testing.T) {
	terminating := func(grace, since time.Duration) func(*corev1.Pod, *time.Time) {
		return func(pod *corev1.Pod, now *time.Time) {
			pod.DeletionTimestamp, pod.DeletionGracePeriodSeconds = new(metav1.NewTime(now.Add(grace))), new(int64(grace.Seconds()))
			*now = now.Add(since)
		}
	}
	force := kubeclient.DrainOptions{ForceAfter: 10 * time.Minute}
	for name, c := range map[string]struct {
		options  kubeclient.DrainOptions
		notReady bool
		between  func(*corev1.Pod, *time.Time)
		waits    bool
	}{
		"a pod that is still there":            {between: func(*corev1.Pod, *time.Time) {}, waits: true},
		"its successor of the same name":       {between: func(pod *corev1.Pod, _ *time.Time) { pod.UID = "2" }},
		"a pod that never terminates":          {between: terminating(time.Minute, time.Hour), waits: true},
		"the same on a node that is not ready": {between: terminating(time.Minute, time.Hour), notReady: true},
		"the same before the drain is forced":  {between: terminating(time.Minute, 9*time.Minute), options: force, waits: true},
		"the same once it is":                  {between: terminating(time.Minute, 10*time.Minute), options: force},
		"a long grace period, just forced":     {between: terminating(time.Hour, 10*time.Minute), options: force, waits: true},
		"the same two minutes later":           {between: terminating(time.Hour, 12*time.Minute), options: force},
	} {
		if progress := drainTwice(t, c.options, !c.notReady, c.between); progress.IsDrained() == c.waits {
			t.Errorf("%s: progress = %+v, want the opposite value of IsDrained", name, progress)
		}
	}
}

func TestAForcedDrainDeletesAPodWithoutAController(t *testing.T) {
	progress := drainTwice(t, kubeclient.DrainOptions{ForceAfter: time.Hour}, true, func(pod *corev1.Pod, now *time.Time) {
		pod.OwnerReferences, *now = nil, now.Add(time.Hour)
	})
	if len(progress.Blocked) > 0 || len(progress.Terminating) != 1 {
		t.Errorf("progress = %+v, want one terminating pod and none blocked", progress)
	}
}

func TestOnlyAPodBeyondItsGracePeriodNeedsAnOperator(t *testing.T) {
	for left, want := range map[time.Duration]bool{time.Hour: true, -time.Minute: false} {
		progress := drainTwice(t, kubeclient.DrainOptions{}, true, func(pod *corev1.Pod, now *time.Time) {
			pod.DeletionTimestamp = &metav1.Time{Time: now.Add(left)}
		})
		if progress.IsDrained() || progress.EndsByItself() != want {
			t.Errorf("with %s of grace left: progress = %+v, want EndsByItself = %t", left, progress, want)
		}
	}
}

func TestADamagedAnnotationIsAnErrorUnlessTheNodeNeedsARepair(t *testing.T) {
	for ready, wantErr := range map[corev1.ConditionStatus]bool{corev1.ConditionTrue: true, corev1.ConditionUnknown: false} {
		api := kubeclient.NewFakeClientset(t, &corev1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: "node", Annotations: map[string]string{"quorate.dev/draining-since": "noon"}},
			Status:     corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}},
		})

		node, err := kubeclient.New(api, time.Now).Node(t.Context(), "node")
		if err != nil {
			t.Fatal(err)
		}
		if (node.FormatErr != nil) != wantErr {
			t.Errorf("Ready is %s: the node has the error %v, want one: %t", ready, node.FormatErr, wantErr)
		}
	}
}

func TestNewerAnnotationsKeepANodeUntouched(t *testing.T) {
	api := kubeclient.NewFakeClientset(t, &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: "node", Annotations: map[string]string{"quorate.dev/draining-since": "format=99 soon"}},
		Spec:       corev1.NodeSpec{ProviderID: "aws:///us-east-1a/i-1"},
	})
	cluster := kubeclient.New(api, time.Now)

	nodes, err := cluster.Nodes(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	api.ClearActions()

	if _, err := cluster.Drain(t.Context(), nodes["i-1"], kubeclient.DrainOptions{}); !format.IsTooNew(err) {
		t.Errorf("got the error %v, want StateTooNew", err)
	}
	for _, action := range api.Actions() {
		if action.GetVerb() != "list" {
			t.Errorf("the drain has sent %v", action)
		}
	}
}
