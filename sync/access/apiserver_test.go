//go:build integration

package access

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/quorate/quorate/test/framework/kubetest"
)

func TestKubernetesClientUsesStateStoreKeysOnlyIfAllowed(t *testing.T) {
	k8s := kubetest.Start(t)
	k8s.Join(t, "one", "us-east-1a", "i-1", nil)
	region := stateBucket(t, map[string]string{"pki/private/kubernetes-ca/keyset.yaml": string(k8s.Authority.Keyset(true))})
	cluster := exampleCluster(t)
	var dialed []string
	r := New(Config{Environment: Environment{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		dialed = append(dialed, address)
		var d net.Dialer
		return d.DialContext(ctx, network, strings.TrimPrefix(k8s.Config.Host, "https://"))
	}}})

	if k, err := r.connector.openKubernetes(t.Context(), cluster); k != nil || err != nil || len(region.Calls()) > 0 {
		t.Fatalf("without UseKeys: client = %v, error = %v, AWS calls = %v; want none", k, err, region.Calls())
	}
	r.connector.cfg.UseKeys = true
	for range 2 {
		k, err := r.connector.openKubernetes(t.Context(), cluster)
		if err != nil {
			t.Fatal(err)
		}
		nodes, err := k.Nodes(t.Context())
		if err != nil || nodes["i-1"].Name != "one" {
			t.Fatalf("nodes = %v, error = %v; want node one on i-1", nodes, err)
		}
	}
	if len(dialed) != 1 || dialed[0] != "api.ha.example.com:443" {
		t.Errorf("dialled %v, want the API's name once", dialed)
	}
	for _, call := range region.Calls() {
		if call.Count > 2 || call.Operation != "GetBucketLocation" && call.Operation != "GetObject" {
			t.Errorf("%d calls of %s; the key and the settings are read once each, and nothing else", call.Count, call.Operation)
		}
	}
}
