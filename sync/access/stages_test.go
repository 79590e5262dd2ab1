package access

import (
	"net/http"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/sim/kubesim"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

func TestAReplacedKubernetesAPIIsNotChangedWithoutTheLease(t *testing.T) {
	stateBucket(t, nil)
	server := http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		t.Errorf("%s %s was sent without the lease", request.Method, request.URL.Path)
	})
	api := kubeclient.New(kubesim.NewClientset(server), nil)
	provider := New(Config{Environment: Environment{
		Kubernetes: func(string) *kubeclient.Cluster { return &api },
		Kops:       bootfiles.TopologyBuilder{},
	}})

	cfg, err := provider.newApplyConfig(t.Context(), exampleCluster(t), "c0ffee", nil)
	if err != nil {
		t.Fatal(err)
	}

	const want = "the lease is not held"
	_, err = cfg.Kubernetes.Cordon(t.Context(), kube.Node{Name: "i-a", Schedulable: true})
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("Cordon returned %v, want an error with %q", err, want)
	}
}
