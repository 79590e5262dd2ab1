package kubeclient_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/test/framework/kubetest"
)

func TestReadinessInterpretsReadyzResponse(t *testing.T) {
	for name, c := range map[string]struct {
		status       int
		text         string
		known, ready bool
		reason       string
	}{
		"ready":                        {http.StatusOK, "ok", true, true, ""},
		"without etcd":                 {http.StatusInternalServerError, "[+]ping ok\n[-]etcd failed: reason withheld\n[-]etcd-readiness failed: reason withheld\n", true, false, "etcd, etcd-readiness"},
		"out of reach of all others":   {http.StatusServiceUnavailable, "error trying to reach service: dial tcp: i/o timeout", true, false, "not ready"},
		"not there yet":                {http.StatusNotFound, "", false, false, "could not be checked"},
		"not to be asked by everybody": {http.StatusForbidden, "", false, false, "get on pods/proxy"},
		"starting": {
			http.StatusForbidden, `{"kind": "Status", "status": "Failure", "reason": "Forbidden", "code": 403,
			"message": "forbidden: User \"kube-apiserver-healthcheck\" cannot get path \"/readyz\""}`, true, false, "is starting",
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, client := kubetest.FakeControlPlaneAPI{Readyz: func(instance string) (int, string) {
				if instance != "i-a" {
					t.Errorf("readyz was requested for %s, want i-a", instance)
				}
				return c.status, c.text
			}}.Start(t)
			got := kubeclient.New(client, nil).Readiness(t.Context(), "i-a")
			if got.Known != c.known || got.Ready != c.ready || !strings.Contains(got.Reason, c.reason) {
				t.Errorf("Readiness = %+v, which does not match the response of /readyz", got)
			}
		})
	}
}
