package kubetest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
)

// serverVersion is the version of Kubernetes in hack/tools/kubernetes/go.mod.
const serverVersion = "v1.36.3"

// A Kubelet is a fake kubelet for one node. It registers the node, starts the pods that are scheduled to it, and removes
// terminating pods.
type Kubelet struct {
	Node          string
	version       string
	client        kubernetes.Interface
	missingImages *sync.Map
	// address is how kops finds the node of a pod. Nothing listens there.
	address string
	stop    context.CancelFunc
	done    chan struct{}
}

// Join registers a node for the instance, and runs its kubelet until the test ends.
func (c *ControlPlane) Join(t testing.TB, node, zone, instance string, labels map[string]string) *Kubelet {
	t.Helper()
	k, err := c.Register(context.WithoutCancel(t.Context()), node, zone, instance, labels)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(k.Terminate)
	return k
}

// Register is like [ControlPlane.Join], for an instance that terminates before the test ends. The caller must call
// [Kubelet.Terminate].
func (c *ControlPlane) Register(ctx context.Context, node, zone, instance string, labels map[string]string, taints ...corev1.Taint) (*Kubelet, error) {
	k := &Kubelet{Node: node, version: cmp.Or(c.KubeletVersion, serverVersion), client: c.Client, missingImages: &c.missingImages, done: make(chan struct{})}
	number := c.nodeCount.Add(1)
	k.address = fmt.Sprintf("127.255.%d.%d", number/256, number%256)
	object := &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: node, Labels: map[string]string{"topology.kubernetes.io/zone": zone, "kubernetes.io/hostname": node}},
		Spec:       corev1.NodeSpec{ProviderID: "aws:///" + zone + "/" + instance},
	}
	maps.Copy(object.Labels, labels)
	if _, err := c.Client.CoreV1().Nodes().Create(ctx, object, metav1.CreateOptions{}); err != nil {
		return nil, err
	}
	// The API server adds a not-ready taint to every new node. The node lifecycle controller would remove it, but that
	// controller does not run here: it relies on heartbeats, which are too slow for tests.
	patch, err := json.Marshal(map[string]any{"spec": map[string]any{"taints": taints}})
	if err != nil {
		return nil, err
	}
	if _, err := k.client.CoreV1().Nodes().Patch(ctx, k.Node, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
		return nil, err
	}
	if err := k.reportReady(ctx, corev1.ConditionTrue); err != nil {
		return nil, err
	}
	ctx, k.stop = context.WithCancel(ctx)
	go func() {
		defer close(k.done)
		k.watchPods(ctx)
	}()
	return k, nil
}

// Hang stops the kubelet. Its node and its pods remain, including terminating pods.
func (k *Kubelet) Hang() {
	k.stop()
	<-k.done
}

// Terminate stops the kubelet and deletes its node and pods, as the cloud controller manager and the garbage collector do when an
// instance is terminated.
func (k *Kubelet) Terminate() {
	k.Hang()
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	noGracePeriod := int64(0)
	// Errors are ignored, because at the end of a test the API server may have stopped already.
	_ = k.client.CoreV1().Nodes().Delete(ctx, k.Node, metav1.DeleteOptions{})
	pods, err := k.client.CoreV1().Pods(metav1.NamespaceAll).List(ctx, k.podListOptions())
	if err != nil {
		return
	}
	for _, p := range pods.Items {
		_ = k.client.CoreV1().Pods(p.Namespace).Delete(ctx, p.Name, metav1.DeleteOptions{GracePeriodSeconds: &noGracePeriod})
	}
}

func (k *Kubelet) podListOptions() metav1.ListOptions {
	return metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector("spec.nodeName", k.Node).String()}
}

func (k *Kubelet) status(status corev1.ConditionStatus) corev1.NodeStatus {
	size := corev1.ResourceList{
		corev1.ResourceCPU:              resource.MustParse("4"),
		corev1.ResourceMemory:           resource.MustParse("8Gi"),
		corev1.ResourceEphemeralStorage: resource.MustParse("17Gi"), // about what pods get of the 20 GiB of a default EKS node
		corev1.ResourcePods:             resource.MustParse("110"),
	}
	return corev1.NodeStatus{
		Capacity: size, Allocatable: size, NodeInfo: corev1.NodeSystemInfo{KubeletVersion: k.version},
		Addresses:  []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: k.address}},
		Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: status, LastHeartbeatTime: metav1.Now(), LastTransitionTime: metav1.Now()}},
	}
}

// SetReady writes the Ready condition.
func (k *Kubelet) SetReady(t testing.TB, status corev1.ConditionStatus) {
	t.Helper()
	if err := k.reportReady(t.Context(), status); err != nil {
		t.Fatal(err)
	}
}

func (k *Kubelet) reportReady(ctx context.Context, status corev1.ConditionStatus) error {
	node, err := k.client.CoreV1().Nodes().Get(ctx, k.Node, metav1.GetOptions{})
	if err != nil {
		return err
	}
	node.Status = k.status(status)
	_, err = k.client.CoreV1().Nodes().UpdateStatus(ctx, node, metav1.UpdateOptions{})
	return err
}

// watchPods syncs the node's pods until ctx ends.
func (k *Kubelet) watchPods(ctx context.Context) {
	for ctx.Err() == nil {
		watcher, err := k.client.CoreV1().Pods(metav1.NamespaceAll).Watch(ctx, k.podListOptions())
		if err != nil {
			select {
			case <-ctx.Done():
			case <-time.After(100 * time.Millisecond):
			}
			continue
		}
		for event := range watcher.ResultChan() {
			if pod, ok := event.Object.(*corev1.Pod); ok && event.Type != watch.Deleted {
				k.syncPod(ctx, pod)
			}
		}
		watcher.Stop()
	}
}

// syncPod marks a pod as running, or deletes it if it is terminating. If a write conflicts, another watch event follows.
func (k *Kubelet) syncPod(ctx context.Context, pod *corev1.Pod) {
	if pod.Labels[ProcessLabel] != "" {
		return
	}
	if pod.DeletionTimestamp != nil {
		noGracePeriod := int64(0)
		_ = k.client.CoreV1().Pods(pod.Namespace).Delete(ctx, pod.Name, metav1.DeleteOptions{GracePeriodSeconds: &noGracePeriod})
		return
	}
	if _, isMissing := k.missingImages.Load(pod.Spec.Containers[0].Image); isMissing || pod.Status.Phase == corev1.PodRunning {
		return
	}
	pod.Status.Phase = corev1.PodRunning
	pod.Status.HostIP = k.address
	pod.Status.Conditions = []corev1.PodCondition{
		{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Now()},
		{Type: corev1.ContainersReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Now()},
	}
	_, _ = k.client.CoreV1().Pods(pod.Namespace).UpdateStatus(ctx, pod, metav1.UpdateOptions{})
}

// RemoveImage keeps the pods of an image pending, unless they already run.
func (c *ControlPlane) RemoveImage(image string) { c.missingImages.Store(image, true) }

// RestoreImage undoes [ControlPlane.RemoveImage].
func (c *ControlPlane) RestoreImage(ctx context.Context, image string) error {
	c.missingImages.Delete(image)
	pods, err := c.Client.CoreV1().Pods("").List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName!="})
	if err != nil {
		return err
	}
	k := Kubelet{client: c.Client, missingImages: &c.missingImages}
	for _, pod := range pods.Items {
		k.syncPod(ctx, &pod)
	}
	return nil
}
