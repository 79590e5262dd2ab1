package disruption_test

import (
	"testing"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

func TestIsIrreversible(t *testing.T) {
	roll := func(role topology.Role, instance, pinned, want string) diff.Change {
		return diff.Change{
			Effect: diff.Roll, Old: []diff.OldInstance{{Instance: topology.Instance{KubernetesVersion: instance}}},
			Have: topology.AutoScalingGroup{Role: role, KubernetesVersion: pinned}, Want: topology.AutoScalingGroup{Role: role, KubernetesVersion: want},
		}
	}
	file := func(effect diff.Effect, setting string) diff.Change {
		return diff.Change{Ref: topology.StoreFile{Path: "spec"}.Ref(), Effect: effect, Fields: []diff.FieldChange{{Setting: setting, Have: "1", Want: "3"}}}
	}
	for name, c := range map[string]struct {
		diff.Change
		want bool
	}{
		"a minor version on the control plane": {roll(topology.ControlPlane, "", "1.34.2", "1.35.0"), true},
		"a minor version on API servers":       {roll(topology.APIServer, "1.34.2", "1.34.2", "1.35.0"), true},
		"the group is pinned already":          {roll(topology.ControlPlane, "1.34.2", "1.35.0", "1.35.0"), true},
		"a minor version on workers":           {roll(topology.Worker, "1.34.2", "1.34.2", "1.35.0"), false},
		"a patch version":                      {roll(topology.ControlPlane, "1.34.2", "1.34.2", "1.34.3"), false},
		"a new cluster":                        {roll(topology.ControlPlane, "", "", "1.35.0"), false},
		"a version of etcd":                    {file(diff.InPlace, "etcdVersion"), true},
		"one that is refused":                  {file(diff.Forbid, "etcdVersion"), false},
		"another setting":                      {file(diff.InPlace, "memberCount"), false},
	} {
		if got := disruption.IsIrreversible(c.Change); got != c.want {
			t.Errorf("%s: IsIrreversible() = %t, want the opposite", name, got)
		}
	}
}
