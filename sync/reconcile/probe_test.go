package reconcile

import (
	"errors"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

func TestAProbeWithoutAWSJudgesOnlyInstancesThatAreCurrent(t *testing.T) {
	read := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	later := read.Add(10 * time.Minute)

	for name, tc := range map[string]struct {
		nodes map[string]kube.Node
		want  health.State
	}{
		"the only worker has failed": {
			nodes: map[string]kube.Node{"i-old": {Since: later}},
			want:  health.Down,
		},
		"the worker has been replaced": {
			nodes: map[string]kube.Node{"i-new": {Ready: true, Since: later}},
			want:  health.Unknown,
		},
		"a node of no group was there before": {
			nodes: map[string]kube.Node{"i-foreign": {Ready: true, Since: read.Add(-time.Hour)}},
			want:  health.Down,
		},
	} {
		t.Run(name, func(t *testing.T) {
			last := healthFacts{report: health.Report{State: health.Healthy}, observed: actual.Observation{At: read}}
			last.observed.Instances = []topology.Instance{{ID: "i-old"}}
			seen := actual.Observation{At: later}
			seen.Kubernetes.Nodes.ByInstance = tc.nodes
			refreshed := healthFacts{report: health.Report{State: health.Down}}

			got := last.withoutAWS(seen, refreshed, errors.New("connection refused"))

			if got.report.State != tc.want {
				t.Errorf("health = %s, want %s", got.report.State, tc.want)
			}
		})
	}
}

func TestAProbeTakesACensusOfTheNodesThatItHasRead(t *testing.T) {
	read := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	last := healthFacts{observed: actual.Observation{At: read}}
	seen := actual.Observation{At: read.Add(time.Minute)}
	seen.Kubernetes.Nodes = actual.Nodes{HasAccess: true, ByInstance: map[string]kube.Node{"i-failed": {}}}

	census := last.withReport(seen, true).report.Census

	if got := census.NodeOf("i-failed"); got != health.NodeNotReady {
		t.Errorf("the node is %q, want NotReady", got)
	}
	if !census.ListedAt.Equal(read) {
		t.Errorf("the instances were listed at %s, want the last read of AWS", census.ListedAt)
	}
}
