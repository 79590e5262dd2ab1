package controlplane

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/apply/quorum"
)

func TestStatusReportsEachNodeWithItsMembers(t *testing.T) {
	s := healthyStatus("1a", "1b", "1c")
	s.Etcd[1].Leader = "a"
	s.Etcd[1].Reasons, s.Etcd[1].RaftLag = map[string]string{"b": "it is 900 log entries behind"}, map[string]uint64{"b": 900}
	s.Etcd[0].Leader = "c"
	s.withHealth(1, "b", quorum.Unhealthy).withAWSProblem("c", "volume/c.etcd-main is not attached").deriveReadiness()

	a, b, c := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	if !a.Ready() || !slices.Equal(a.LedEtcdClusters(), []string{"main"}) {
		t.Errorf("node a: ready = %v, leads %v; want it ready and leading main", a.Ready(), a.LedEtcdClusters())
	}
	if b.Ready() || len(b.FailedChecks) > 0 || !strings.Contains(b.NotReady[0].String(), "900 log entries") || b.Members[1].Reason != "it is 900 log entries behind" || b.Members[1].RaftLag != 900 {
		t.Errorf("node b = %+v, want it not ready only because its member of main lags", b)
	}
	if c.Ready() || !reflect.DeepEqual(c.FailedChecks, c.NotReady) || !slices.Equal(c.LedEtcdClusters(), []string{"events"}) {
		t.Errorf("node c = %+v, want it not ready because of its volume, and leading events", c)
	}
	if answer := s.CheckRemoval(a.Group).Answer; answer != quorum.Wait {
		t.Errorf("CheckRemoval(a) = %s, want wait", answer)
	}
}

func TestUnknownLeaderDoesNotMatchAnUnnamedMember(t *testing.T) {
	s := healthyStatus("1a")
	s.Nodes[0].Members = append(s.Nodes[0].Members, Member{Etcd: "main"}) // a member without a name
	s.deriveReadiness()
	if led := s.Nodes[0].LedEtcdClusters(); len(led) > 0 {
		t.Errorf("LedEtcdClusters() = %v, want none", led)
	}
}
