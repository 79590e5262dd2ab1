package planning

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

func TestRefusedPlanReportsAllProblemsOnOneLine(t *testing.T) {
	problems := []desired.Problem{{File: "cluster.yaml", Line: 3, Message: "the first"}, {File: "cluster.yaml", Line: 3, Message: "the second"}}
	plan := refusedPlan(desired.Cluster{}, bootfiles.RefusalError{Problems: problems})
	if reason := plan.Changes[0].Reason.String(); !strings.Contains(reason, "the first; the second") {
		t.Errorf("reason = %q, want both problems", reason)
	}
}

func TestATagThatTheClusterRunsWithIsOnlyAWarningOfThePlan(t *testing.T) {
	manifest := strings.Replace(string(examples.HA), "  cloudProvider:", "  cloudLabels: {team: a+b}\n  cloudProvider:", 1)
	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: []byte(manifest)}})
	if len(clusters) != 1 {
		t.Fatal(problems)
	}
	have, err := topology.New(topology.StoreFile{Path: topology.CompletedSpec, Content: manifest})
	if err != nil {
		t.Fatal(err)
	}

	var planned draft
	planned.Cluster = clusters[0]
	planned.State.Topology = have
	planned.addProblems(planned.Cluster.CheckTags(have))

	if forbidden := planned.Plan.Forbidden(); len(forbidden) > 0 {
		t.Errorf("forbidden = %v, want none", forbidden)
	}
	const want = "cluster.yaml:14:23: spec.cloudLabels.team: the cluster already runs with this tag"
	if got := strings.Join(planned.Cluster.Warnings, "\n"); !strings.HasPrefix(got, want) {
		t.Errorf("warnings = %q, want %q", got, want)
	}
}
