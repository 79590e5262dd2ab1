package health

import "testing"

func TestEtcdVersionIsComparedWithTheWantedOne(t *testing.T) {
	cases := []struct {
		name    string
		running []string
		change  change
		want    string
	}{
		{
			name:    "the wanted version is healthy",
			running: []string{"3.6.11"},
			want:    "Healthy",
		},
		{
			name:    "kops may run a newer release",
			running: []string{"3.6.12"},
			want:    "Healthy",
		},
		{
			name:    "an upgrade that never began is reported",
			running: []string{"3.5.31"},
			want:    "Degraded EtcdOutdated",
		},
		{
			name:    "one member with an older patch release is reported",
			running: []string{"3.6.11", "3.6.5"},
			want:    "Degraded EtcdOutdated",
		},
		{
			name:    "an unknown running version is not old",
			running: []string{},
			want:    "Healthy",
		},
		{
			name:    "nothing is older than an unknown wanted version",
			running: []string{"3.5.31"},
			change:  func(o *evidence) { o.EtcdVersion = "" },
			want:    "Healthy",
		},
		{
			name:    "the upgrade is not due while a node has yet to be replaced",
			running: []string{"3.5.31"},
			change:  func(o *evidence) { o.Instances[0].EtcdVersions = "3.5.31,3.5.31" },
			want:    "Healthy",
		},
		{
			name:    "etcd-manager has time after the last launch",
			running: []string{"3.5.31"},
			change:  justLaunched(2),
			want:    "Healthy",
		},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			observed := healthyCluster()
			observed.EtcdVersion = "3.6.11"
			observed.Etcd[0].OldestVersion = findOldestVersion(tc.running)
			if tc.change != nil {
				tc.change(&observed)
			}

			if got := describe(assess(observed, Report{})); got != tc.want {
				t.Errorf("health is %q, want %q", got, tc.want)
			}
		})
	}
}
