package diff

import (
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

func TestDisturbs(t *testing.T) {
	workers := topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker}
	edit := func(resource topology.Resource, path, have, want string) Change {
		return Change{Ref: resource.Ref(), Effect: InPlace, Want: resource, Have: resource, Fields: []FieldChange{{Path: path, Have: have, Want: want}}}
	}
	addon := func(have, want string) Change {
		change := edit(topology.StoreFile{Path: "addons/ebs/k8s.yaml", Content: want}, "content", have, want)
		change.Have = topology.StoreFile{Content: have}
		return change
	}
	of := func(effect Effect, kind topology.Kind) Change {
		return Change{Ref: topology.Ref{Kind: kind}, Effect: effect}
	}

	for name, tc := range map[string]struct {
		change Change
		want   bool
	}{
		"a tag":                {change: edit(workers, "tags[team]", "a", "b")},
		"more workers":         {change: edit(workers, "min", "2", "3")},
		"a new group":          {change: of(Create, topology.KindAutoScalingGroup)},
		"a launch template":    {change: of(InPlace, topology.KindLaunchTemplate)},
		"a boot file":          {change: edit(topology.StoreFile{Path: "config"}, "content", "a", "b")},
		"fewer workers":        {change: edit(workers, "min", "3", "2"), want: true},
		"a rollout":            {change: Change{Ref: workers.Ref(), Effect: Roll, Old: []OldInstance{{}}}, want: true},
		"an addon":             {change: addon("image: a", "image: b"), want: true},
		"the tags in an addon": {change: addon("- --extra-tags=a=1\n", "- --extra-tags=a=2\n")},
		"a new rule":           {change: of(Create, topology.KindSecurityGroupRule), want: true},
		"a rule that is cut":   {change: of(Delete, topology.KindSecurityGroupRule), want: true},
	} {
		if got := (Plan{Changes: []Change{tc.change}}).Disturbs(); got != tc.want {
			t.Errorf("%s: Disturbs() = %t, want %t", name, got, tc.want)
		}
	}
}
