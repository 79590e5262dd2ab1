package render

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

func TestTheRollbackRowIsAboutTheWholeChange(t *testing.T) {
	write := func(path, have, want string) []Line {
		file := topology.StoreFile{Path: path, Content: want}
		stored := topology.StoreFile{Path: path, Content: have}
		return []Line{{Change: diff.Change{Ref: file.Ref(), Effect: diff.InPlace, Want: file, Have: stored}}}
	}
	edit := write("config", "a: 1", "a: 2")
	upgrade := Rollout{UpgradeStep: &diff.UpgradeStep{Version: "v1.34.2", Next: []string{"v1.35.4"}}}
	change := func(effect diff.Effect, field string, have, want topology.Resource) []Line {
		fields := []diff.FieldChange{{Path: field}}
		return []Line{{Change: diff.Change{Ref: have.Ref(), Effect: effect, Fields: fields, Have: have, Want: want}}}
	}

	for name, tc := range map[string]struct {
		plan         Plan
		want         string
		irreversible bool
	}{
		"an edit is reverted": {
			plan: Plan{Lines: edit},
			want: "Revert the commit",
		},
		"an upgrade follows the edit": {
			plan:         Plan{Lines: edit, Rollout: upgrade},
			want:         "Kubernetes cannot be downgraded",
			irreversible: true,
		},
		"an upgrade follows an empty plan": {
			plan:         Plan{Rollout: upgrade},
			want:         "Kubernetes cannot be downgraded",
			irreversible: true,
		},
		"the version of the API servers is unknown": {
			plan:         Plan{Lines: edit, MayUpgrade: true},
			want:         "unknown without access",
			irreversible: true,
		},
		"kops is upgraded": {
			plan:         Plan{Lines: write(topology.KopsVersionFile, "1.35.0", "1.36.2")},
			want:         "kops cannot be downgraded",
			irreversible: true,
		},
		"an Elastic IP is released": {
			plan:         Plan{Lines: change(diff.Delete, "", topology.ElasticIP{}, nil)},
			want:         "cannot be had again",
			irreversible: true,
		},
		"the volume of the only etcd member grows": {
			plan:         Plan{Lines: change(diff.InPlace, "sizeGiB", topology.Volume{SizeGiB: 20}, topology.Volume{SizeGiB: 30})},
			want:         "cannot shrink",
			irreversible: true,
		},
		"a subnet gets a range that it cannot lose": {
			plan:         Plan{Lines: change(diff.InPlace, "ipv6CIDR", topology.Subnet{}, topology.Subnet{IPv6CIDR: "/64#1"})},
			want:         "a revert is refused",
			irreversible: true,
		},
		"encryption is switched on": {
			plan: Plan{Lines: write("cluster-completed.spec", "spec: {}", "spec: {encryptionConfig: true}")},
			want: "needs a confirmation",
		},
		"drift has no commit": {
			plan: Plan{Lines: edit, OnlyDrift: true},
			want: "corrects drift",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			if err := JSON(&out, tc.plan); err != nil {
				t.Fatal(err)
			}

			if got := fmt.Sprint(Summarize(tc.plan).rowLines("Rollback")); !strings.Contains(got, tc.want) {
				t.Errorf("rollback = %s, want %q in it", got, tc.want)
			}
			if got := strings.Contains(out.String(), `"irreversible": true`); got != tc.irreversible {
				t.Errorf("irreversible = %t, want %t", got, tc.irreversible)
			}
		})
	}
}

func TestLastingRowsDoNotPointToBlockers(t *testing.T) {
	plan := Plan{
		Lines:    []Line{{Change: diff.Change{Effect: diff.InPlace}}},
		Risk:     diff.RiskInPlace,
		Blockers: []string{"the cluster is paused"},
	}

	if got := fmt.Sprint(Summarize(plan).LastingRows()); strings.Contains(got, "Blockers") {
		t.Errorf("rows = %s, want no mention of blockers", got)
	}
}
