package order

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// planNewTemplate returns a plan that gives a group a launch template with a new key pair, and creates another resource.
func planNewTemplate(role topology.Role, hasNewBootFiles bool, other topology.Resource) (plan diff.Plan, group, template topology.Ref) {
	wantTemplate := topology.LaunchTemplate{Name: "g", KeyPair: topology.KeyPair{Name: "new"}.Ref()}
	have := topology.AutoScalingGroup{Name: "g", Role: role, LaunchTemplate: wantTemplate.Ref(), Follows: topology.LatestVersion}
	want := have
	if hasNewBootFiles {
		want.BootFiles = []topology.BootFile{{Content: "new"}}
	}

	plan.Changes = []diff.Change{
		{Ref: other.Ref(), Effect: diff.Create, Want: other},
		{Ref: wantTemplate.Ref(), Effect: diff.InPlace, Have: topology.LaunchTemplate{Name: "g"}, Want: wantTemplate},
		{Ref: have.Ref(), Effect: diff.Roll, Have: have, Want: want, Fields: []diff.FieldChange{{Path: "template"}}},
	}
	return plan, have.Ref(), wantTemplate.Ref()
}

func TestARemedyWaitsOnlyForWhatItsGroupNeeds(t *testing.T) {
	betweenNodes := topology.SecurityGroupRule{Peer: topology.SecurityGroup{Name: "nodes"}.Ref()}

	for name, c := range map[string]struct {
		role            topology.Role
		hasNewBootFiles bool
		other           topology.Resource
		want            bool
	}{
		"the key pair of its template":        {topology.Worker, false, topology.KeyPair{Name: "new"}, true},
		"another key pair":                    {topology.Worker, false, topology.KeyPair{Name: "other"}, false},
		"a rule for clients":                  {topology.Worker, true, topology.SecurityGroupRule{}, false},
		"a rule between nodes":                {topology.Worker, true, betweenNodes, true},
		"the state store, for new boot files": {topology.Worker, true, topology.StoreFile{Path: "config"}, true},
		"the state store, for the same ones":  {topology.Worker, false, topology.StoreFile{Path: "config"}, false},
		"an etcd volume, for workers":         {topology.Worker, true, topology.Volume{Name: "a"}, false},
		"an etcd volume, for its members":     {topology.ControlPlane, false, topology.Volume{Name: "a"}, true},
	} {
		plan, _, _ := planNewTemplate(c.role, c.hasNewBootFiles, c.other)
		step := Steps(plan, nil)[2]

		if got := slices.Contains(step.Prerequisites, c.other.Ref()); got != c.want || !step.MayRunEarly {
			t.Errorf("%s: is a prerequisite = %t, want %t", name, got, c.want)
		}
	}
}

func TestATemplateIsWrittenWithItsGroup(t *testing.T) {
	key := topology.KeyPair{Name: "new"}
	plan, group, template := planNewTemplate(topology.Worker, false, key)

	steps := Steps(plan, nil)
	if steps[1].WrittenWith != group || slices.Contains(steps[2].After, template) {
		t.Errorf("the template is a step of its own: %+v", steps[1:])
	}

	for _, stopped := range []topology.Ref{key.Ref(), template} {
		step := SkipStopped(steps, []topology.Ref{stopped})[2]
		if !step.Skipped || !slices.Contains(step.Prerequisites, stopped) {
			t.Errorf("the group does not wait for %s, which has reached a limit: %+v", stopped, step)
		}
	}
}
