package identity

import "testing"

func TestLastFieldName(t *testing.T) {
	for path, want := range map[string]string{
		"spec.configBase":                                         "configBase",
		"spec.etcdClusters[0].backups.backupStore":                "backupStore",
		`spec.cloudLabels["kubernetes.io/cluster/prod"]`:          "cloudLabels",
		`spec.cloudLabels["kubernetes.io/cluster/a.example.com"]`: "cloudLabels",
	} {
		if got := lastFieldName(path); got != want {
			t.Errorf("lastFieldName(%s) = %q, want %q", path, got, want)
		}
	}
}
