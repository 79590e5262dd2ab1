package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/rules"
)

func TestAPlanMentionsOnlyAnActiveFreezeOfItsCluster(t *testing.T) {
	const frozenProd = `apiVersion: quorate.dev/v1
kind: Rules
environments:
- name: prod
  paths: [clusters/prod/**]
  timeZone: Europe/Berlin
  windows: [{days: Mon, from: "08:00", to: "09:00"}]
  freezes: [{from: 2027-01-11, to: 2027-01-14, reason: the audit}]
`
	during := time.Date(2027, time.January, 12, 12, 0, 0, 0, time.UTC)

	for name, c := range map[string]struct {
		rules, manifest string
		now             time.Time
		want            string
	}{
		"the cluster's environment is frozen": {
			rules:    frozenProd,
			manifest: "prod/cluster.yaml",
			now:      during,
			want:     "prod is frozen until Fri 15 Jan 00:00 CET: the audit",
		},
		"another environment is frozen": {
			rules:    frozenProd,
			manifest: "staging/cluster.yaml",
			now:      during,
		},
		"the freeze is over, and the window is closed": {
			rules:    frozenProd,
			manifest: "prod/cluster.yaml",
			now:      during.AddDate(0, 0, 7),
		},
		"the rules cannot be read": {
			rules:    "environments: [",
			manifest: "prod/cluster.yaml",
			now:      during,
		},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			if err := os.WriteFile(filepath.Join(root, rules.File), []byte(c.rules), 0o600); err != nil {
				t.Fatal(err)
			}

			// The command runs below the folder that the paths of the rules start from.
			if err := os.Mkdir(filepath.Join(root, "clusters"), 0o700); err != nil {
				t.Fatal(err)
			}
			t.Chdir(filepath.Join(root, "clusters"))

			if got := findFreeze(c.manifest, c.now).Cause(); got != c.want {
				t.Errorf("the plan says %q, want %q", got, c.want)
			}
		})
	}
}
