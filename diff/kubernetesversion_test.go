package diff

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

// groupAtVersion returns a group whose new instances run the given Kubernetes version.
func groupAtVersion(role topology.Role, version string) topology.AutoScalingGroup {
	return topology.AutoScalingGroup{
		Name: "m", Role: role, Template: "of " + version, Min: 1, Max: 1, Ownership: topology.Owned, KubernetesVersion: version,
		BootFiles: []topology.BootFile{{Path: "igconfig/m/nodeupconfig.yaml", Content: "KubernetesVersion: " + version + "\n"}},
	}
}

func TestKubernetesUpgradesOneMinorVersionAtATime(t *testing.T) {
	for _, c := range []struct {
		role       topology.Role
		from, to   string
		wantEffect Effect
		wantReason string
	}{
		{topology.ControlPlane, "1.33.1", "1.34.2", Roll, ""},
		{topology.ControlPlane, "1.34.2", "1.34.5", Roll, ""},
		{topology.ControlPlane, "1.34.5", "1.34.2", Roll, ""},
		{topology.ControlPlane, "1.32.0", "1.34.2", Forbid, "1.32.0 to 1.34.2 spans 2; upgrade to a patch release of 1.33 first"},
		{topology.ControlPlane, "1.34.2", "1.33.9", Forbid, "cannot be downgraded from 1.34.2 to 1.33.9"},
		{topology.APIServer, "1.32.0", "1.34.2", Forbid, "upgrade to a patch release of 1.33 first"},
		{topology.Worker, "1.32.0", "1.34.2", Roll, ""},
	} {
		got := Policy{}.Between(newTopology(t, groupAtVersion(c.role, c.to)), newTopology(t, groupAtVersion(c.role, c.from)), nil).Changes
		if len(got) != 1 || got[0].Effect != c.wantEffect || !strings.Contains(got[0].Reason.String(), c.wantReason) || (c.wantReason == "") != (!got[0].Reason.IsSet()) {
			t.Errorf("%s from %s to %s: changes = %+v, want one with the effect and reason in the test case", c.role, c.from, c.to, got)
		}
	}
}

func TestOutdatedInstancesCannotSkipMinorVersion(t *testing.T) {
	for _, c := range []struct {
		name                  string
		role                  topology.Role
		instance, group, want string
		wantReason            string
	}{
		{"the group went ahead alone", topology.ControlPlane, "1.32.0", "1.33.1", "1.34.2", "instance i-1 still runs 1.32.0: Kubernetes upgrades one minor version at a time, and 1.32.0 to 1.34.2 spans 2; upgrade to a patch release of 1.33 first"},
		{"the group is there already", topology.APIServer, "1.32.0", "1.34.2", "1.34.2", "instance i-1 still runs 1.32.0"},
		{"the instances are younger", topology.ControlPlane, "1.35.0", "1.34.2", "1.34.2", "cannot be downgraded from 1.35.0 to 1.34.2"},
		{"one step", topology.ControlPlane, "1.33.0", "1.33.0", "1.34.2", ""},
		{"a step that began", topology.ControlPlane, "1.33.0", "1.34.2", "1.34.2", ""},
		{"workers follow", topology.Worker, "1.32.0", "1.33.0", "1.34.2", ""},
		{"nobody can tell", topology.ControlPlane, "", "1.33.1", "1.34.2", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			want, have := groupAtVersion(c.role, c.want), groupAtVersion(c.role, c.group)
			instance := topology.Instance{ID: "i-1", Group: want.Ref(), State: "running", Template: "older", KubernetesVersion: c.instance}
			changes := Policy{}.Between(newTopology(t, want), newTopology(t, have), []topology.Instance{instance}).Changes
			if len(changes) != 1 {
				t.Fatalf("got %d changes, want 1", len(changes))
			}
			if refused := changes[0].Effect == Forbid; refused != (c.wantReason != "") || refused && !strings.Contains(changes[0].Reason.String(), c.wantReason) {
				t.Errorf("unexpected effect %s with reason: %s", changes[0].Effect, changes[0].Reason)
			}
		})
	}
}
