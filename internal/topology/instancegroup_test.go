package topology

import "testing"

func TestRoleOf(t *testing.T) {
	for name, c := range map[string]struct {
		tags Tags
		want Role
	}{
		"both control-plane tags": {RoleTags(ControlPlane), ControlPlane},
		"only the old tag":        {Tags{TagRoleMaster: "1"}, ControlPlane},
		"only the new tag":        {Tags{TagRoleControl: "1"}, ControlPlane},
		"a worker":                {RoleTags(Worker), Worker},
		"no role tag":             {Tags{"Name": "nodes"}, ""},
	} {
		if got := RoleOf(c.tags); got != c.want {
			t.Errorf("%s: RoleOf = %q, want %q", name, got, c.want)
		}
	}
}
