package sync

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/review/proposals"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

func TestAPullRequestCannotMakeTheServiceReadAnotherStateStore(t *testing.T) {
	region := stateBucket(t)
	s := newService(t, Config{Access: access.Config{Environment: access.Environment{Renderer: sketchtest.New(t).Renderer}}})
	planner := &proposals.Planner{Access: s.pullRequestAccess()}
	if _, err := planner.Plan(t.Context(), planning.Merge{Result: exampleCluster(t)}, false); err == nil || !strings.Contains(err.Error(), "no merged manifest names the state store") {
		t.Errorf("error = %v, want a refusal to read the state store", err)
	}
	for _, call := range region.Calls() {
		if strings.EqualFold(call.Service, "s3") {
			t.Errorf("the service called S3 (%s), want no calls", call.Operation)
		}
	}
}

func TestPullRequestsAreReadWithTheExternalID(t *testing.T) {
	own := access.Config{ExternalID: "all", ExternalIDs: map[string]string{"b": "own"}}
	s := &Service{access: access.New(own)}
	s.cfg.Access = own

	for cluster, want := range map[string]string{"a": "all", "b": "own"} {
		if got := s.pullRequestAccess().AccountOf(desired.Cluster{Name: cluster}).ExternalID; got != want {
			t.Errorf("the external ID of %s = %q, want %q", cluster, got, want)
		}
	}
}
