package desired

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

func TestRollingUpdateMergesClusterAndGroupAnnotations(t *testing.T) {
	c := buildOne(t,
		edit{"  name: k.example.com\n", "  name: k.example.com\n  annotations: {quorate.dev/roll-at: \"2026-11-21T22:00:00Z\", quorate.dev/max-instance-age: 720h, quorate.dev/ready-within: 20m}\n"},
		edit{"  name: nodes\n", "  name: nodes\n  annotations: {quorate.dev/roll-at: \"2026-11-01T02:00:00+01:00\", quorate.dev/max-instance-age: 48h, quorate.dev/drain-force-after: 2h, quorate.dev/drain-unmanaged: \"true\"}\n"},
	)
	clusterRollAt, groupRollAt := time.Date(2026, 11, 21, 22, 0, 0, 0, time.UTC), time.Date(2026, 11, 1, 1, 0, 0, 0, time.UTC)
	one := topology.Count{N: 1}
	want := map[string]topology.RollingUpdate{
		"master-a.masters.k.example.com": {RollAt: []time.Time{clusterRollAt}, MaxAge: 720 * time.Hour, ReadyWithin: 20 * time.Minute},
		"nodes.k.example.com": {
			MaxSurge: one, SlowStart: true, ForceAfter: 2 * time.Hour, Unmanaged: true,
			RollAt: []time.Time{groupRollAt, clusterRollAt}, MaxAge: 48 * time.Hour, ReadyWithin: 20 * time.Minute,
		},
	}
	got := map[string]topology.RollingUpdate{}
	for ref, settings := range c.Rolling {
		if _, isWanted := want[ref.Name]; isWanted {
			got[ref.Name] = settings
		}
	}
	if diff := cmp.Diff(want, got, cmp.Comparer(time.Time.Equal)); diff != "" {
		t.Error(diff)
	}
}

func TestRollingUpdateDefaultsMatchKops(t *testing.T) {
	for ref, settings := range buildOne(t).Rolling {
		if settings.ReadyWithin != 15*time.Minute || settings.MaxAge != 0 || settings.RollAt != nil {
			t.Errorf("%s: unexpected rolling update settings %+v", ref, settings)
		}
	}
}

func TestDowntimeAndSnapshotSettingsApplyOnlyToControlPlane(t *testing.T) {
	for name, c := range map[string]struct {
		edit     edit
		downtime bool
		age      time.Duration
	}{
		"unasked, without downtime": {edit{}, false, 0},
		"downtime for the cluster":  {edit{"  name: k.example.com\n", "  name: k.example.com\n  annotations: {quorate.dev/allow-downtime: \"true\", quorate.dev/snapshot-max-age: 1h}\n"}, true, time.Hour},
		"downtime for the group":    {edit{"  name: master-a\n", "  name: master-a\n  annotations: {quorate.dev/allow-downtime: \"true\"}\n"}, true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			var edits []edit
			if c.edit != (edit{}) {
				edits = append(edits, c.edit)
			}
			for ref, settings := range buildOne(t, edits...).Rolling {
				switch ref.Name {
				case "master-a.masters.k.example.com":
					if settings.AllowDowntime != c.downtime || settings.SnapshotMaxAge != c.age {
						t.Errorf("%s: unexpected rolling update settings %+v", ref, settings)
					}
				case "nodes.k.example.com":
					if settings.AllowDowntime || settings.SnapshotMaxAge != 0 {
						t.Errorf("worker group %s has control-plane settings: %+v", ref, settings)
					}
				}
			}
		})
	}
}
