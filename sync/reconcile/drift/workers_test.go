package drift

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

func TestDriftIsReportedIfItsCorrectionLeavesFewerWorkers(t *testing.T) {
	lowerMax := maxRaised
	lowerMax.Want = topology.AutoScalingGroup{Name: workerGroup.Name, Role: topology.Worker, Max: 3}
	ofBastions := lowerMax
	ofBastions.Have = topology.AutoScalingGroup{Name: workerGroup.Name, Role: topology.Bastion}
	deleteGroup := diff.Change{Ref: workerGroup.Ref(), Effect: diff.Delete, Have: workerGroup}

	tests := []struct {
		name         string
		correction   diff.Change
		capacity     int
		policy       desired.DriftPolicy
		wantReported bool
	}{
		{
			name:         "the group has grown beyond maxSize",
			correction:   lowerMax,
			capacity:     4,
			wantReported: true,
		},
		{
			name:       "only the maximum was raised",
			correction: lowerMax,
			capacity:   3,
		},
		{
			name:       "the policy asks for every correction",
			correction: lowerMax,
			capacity:   4,
			policy:     "fix",
		},
		{
			name:         "the policy is about another class",
			correction:   lowerMax,
			capacity:     4,
			policy:       "metadata=report",
			wantReported: true,
		},
		{
			name:       "bastions are not workers",
			correction: ofBastions,
			capacity:   4,
		},
		{
			name:         "an added group has workers",
			correction:   deleteGroup,
			capacity:     1,
			wantReported: true,
		},
		{
			name:       "an added group is empty",
			correction: deleteGroup,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			in := driftInput(desired.Cluster{Policy: desired.Policy{Drift: test.policy}}, planOf(test.correction), noon)
			in.Capacities = map[topology.Ref]int{workerGroup.Ref(): test.capacity}

			plan, report := Classify(in, History{Serial: 1})
			if plan.Empty() != test.wantReported {
				t.Errorf("only reported = %t, want %t", plan.Empty(), test.wantReported)
			}

			text := report.Condition("ha.example.com").String()
			if strings.Contains(text, "would remove workers") != test.wantReported {
				t.Errorf("the status says %q", text)
			}
		})
	}
}

func TestDriftIsReportedIfItsCorrectionLetsAWSTerminateWorkers(t *testing.T) {
	for name, test := range map[string]struct {
		role         topology.Role
		count        int
		policy       desired.DriftPolicy
		wantReported bool
	}{
		"workers would end":                    {role: topology.Worker, count: 2, wantReported: true},
		"none would":                           {role: topology.Worker},
		"the policy asks for every correction": {role: topology.Worker, count: 2, policy: "fix"},
		"the policy is about harmless drift":   {role: topology.Worker, count: 2, policy: "in place=fix", wantReported: true},
		"the quorum gate guards the write":     {role: topology.ControlPlane, count: 1},
	} {
		t.Run(name, func(t *testing.T) {
			group := topology.AutoScalingGroup{Name: workerGroup.Name, Role: test.role}
			resume := diff.Change{
				Ref:          group.Ref(),
				Effect:       diff.InPlace,
				Want:         group,
				Have:         group,
				Fields:       []diff.FieldChange{{Path: "suspendedProcesses", Have: `["Terminate"]`, Effect: diff.InPlace}},
				Terminations: []diff.Termination{{Field: "suspendedProcesses", Count: test.count}},
			}
			in := driftInput(desired.Cluster{Policy: desired.Policy{Drift: test.policy}}, planOf(resume), noon)

			plan, report := Classify(in, History{Serial: 1})

			if plan.Empty() != test.wantReported {
				t.Errorf("only reported = %t, want %t", plan.Empty(), test.wantReported)
			}
			if text := report.Condition("ha.example.com").String(); strings.Contains(text, "let AWS terminate") != test.wantReported {
				t.Errorf("the status says %q", text)
			}
		})
	}
}
