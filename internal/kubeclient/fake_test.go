package kubeclient

import (
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	appsv1 "k8s.io/client-go/kubernetes/typed/apps/v1"
	appsfake "k8s.io/client-go/kubernetes/typed/apps/v1/fake"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	corefake "k8s.io/client-go/kubernetes/typed/core/v1/fake"
	policyv1 "k8s.io/client-go/kubernetes/typed/policy/v1"
	policyfake "k8s.io/client-go/kubernetes/typed/policy/v1/fake"
	clienttesting "k8s.io/client-go/testing"
)

// A FakeClientset has client-go's fakes of the three API groups that the tests use. Compiling those of all groups takes 90 CPU seconds.
type FakeClientset struct {
	kubernetes.Interface
	clienttesting.Fake

	Tracker clienttesting.ObjectTracker
}

func NewFakeClientset(t testing.TB, objects ...runtime.Object) *FakeClientset {
	t.Helper()
	c := &FakeClientset{Tracker: clienttesting.NewObjectTracker(scheme.Scheme, scheme.Codecs.UniversalDecoder())}
	for _, object := range objects {
		if err := c.Tracker.Add(object); err != nil {
			t.Fatal(err)
		}
	}

	c.AddReactor("*", "*", clienttesting.ObjectReaction(c.Tracker))
	return c
}

func (c *FakeClientset) AppsV1() appsv1.AppsV1Interface { return &appsfake.FakeAppsV1{Fake: &c.Fake} }

func (c *FakeClientset) CoreV1() corev1.CoreV1Interface { return &corefake.FakeCoreV1{Fake: &c.Fake} }

func (c *FakeClientset) PolicyV1() policyv1.PolicyV1Interface {
	return &policyfake.FakePolicyV1{Fake: &c.Fake}
}
