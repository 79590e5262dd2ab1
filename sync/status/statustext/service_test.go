package statustext

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/status"
)

func TestClustersAreListedByService(t *testing.T) {
	running := status.Service{State: status.ServiceRunning, Host: "quorate-0", Source: "a.git"}
	all := []status.Status{
		{Name: "a", Service: running},
		{Name: "b", Service: status.Service{State: status.ServiceNone}},
		{Name: "c", Service: running},
		{Name: "d", Service: status.Service{State: status.ServiceStopped, Host: "old", LastSeen: time.Unix(60, 0)}},
		{Name: "e", Service: status.Service{State: status.ServiceStopped}},
		{Name: "f", Service: status.Service{State: status.ServicePlanOnly, Host: "trial"}},
		{Name: "g", Service: status.Service{State: status.ServiceUnknown}},
	}
	const want = `g: it is not known whether a service is running
e: managed by no service; the service has stopped
d: managed by no service; the service on old stopped at 1970-01-01T00:01:00Z
b: managed by no service; to apply commits and repair nodes, start quorate run, or read its log
a, c: managed by the service on quorate-0 (a.git)
f: only planned by the service on trial, which changes and repairs nothing
`

	var got strings.Builder
	if err := WriteServices(&got, all); err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(want, got.String()); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

func TestARemovedClusterIsToldHowToHandItBack(t *testing.T) {
	in := status.Input{Failure: condition.Of(condition.ManifestGone)}
	in.Cluster.Name, in.Cluster.ConfigBase = "ha.example.com", "s3://state/ha.example.com"
	s := status.Build(in)
	s.Service = status.Service{State: status.ServiceRunning, Host: "quorate-0"}.AfterRemoval()

	var out strings.Builder
	if err := WriteCluster(&out, s, time.Now(), NoColor); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"no longer managed by the service on quorate-0, because its manifests were removed",
		"next: put it back, or hand the cluster back: aws s3 rm s3://state/.quorate/ha.example.com/settings.json\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("want %q in\n%s", want, out.String())
		}
	}
}
