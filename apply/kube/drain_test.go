package kube_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/quorate/quorate/apply/kube"
	"github.com/quorate/quorate/topology"
)

// TestKubernetesNodesAreDrained has the answers of a real API server.
func TestADrainEvictsThePodsThatKubectlWould(t *testing.T) {
	for name, tc := range map[string]struct {
		apiVersion, kind, owner string
		static                  bool
		phase                   corev1.PodPhase
		evicted, blocked        bool
	}{
		"a pod of a ReplicaSet":              {apiVersion: "apps/v1", kind: "ReplicaSet", owner: "web", evicted: true},
		"a pod of a DaemonSet":               {apiVersion: "apps/v1", kind: "DaemonSet", owner: "agent"},
		"a pod of a DaemonSet that is gone":  {apiVersion: "apps/v1", kind: "DaemonSet", owner: "deleted", evicted: true},
		"a failed pod of a DaemonSet":        {apiVersion: "apps/v1", kind: "DaemonSet", owner: "agent", phase: corev1.PodFailed, evicted: true},
		"a pod of another group's DaemonSet": {apiVersion: "apps.example.com/v1", kind: "DaemonSet", owner: "agent", evicted: true},
		"a static pod":                       {static: true},
		"a pod without a controller":         {blocked: true},
		"a finished pod without one":         {phase: corev1.PodSucceeded, evicted: true},
	} {
		t.Run(name, func(t *testing.T) {
			pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "pod"}, Status: corev1.PodStatus{Phase: tc.phase}}
			if tc.kind != "" {
				pod.OwnerReferences = []metav1.OwnerReference{{APIVersion: tc.apiVersion, Kind: tc.kind, Name: tc.owner, Controller: new(true)}}
			}
			if tc.static {
				pod.Annotations = map[string]string{corev1.MirrorPodAnnotationKey: "hash"}
			}
			api := fake.NewClientset(pod,
				&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node"}},
				&appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "agent"}},
			)
			evicted := false
			api.PrependReactor("create", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
				evicted = action.GetSubresource() == "eviction"
				return true, nil, nil
			})
			progress, err := kube.New(api, nil).Drain(t.Context(), kube.Node{Name: "node", Ready: true}, topology.RollingUpdate{})
			if blocked := len(progress.Blocked) > 0; err != nil || evicted != tc.evicted || blocked != tc.blocked {
				t.Errorf("evicted: %t, blocked: %t, error: %v; want %t, %t and none", evicted, blocked, err, tc.evicted, tc.blocked)
			}
		})
	}
}
