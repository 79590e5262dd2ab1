package render

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func TestAPlanThatCutsAPIAccessDoesNotPromiseAvailability(t *testing.T) {
	reason := condition.Of(condition.APICertificateAdded)
	change := diff.Change{
		Ref: topology.StoreFile{Path: "cluster-completed.spec"}.Ref(), Effect: diff.InPlace,
		Fields: []diff.FieldChange{{Path: "sslCertificate", Want: "arn", Effect: diff.InPlace, Reason: reason}},
	}
	for name, rollout := range map[string]Rollout{"in place": {}, "with a rollout": upgradeRollout(topology.Ref{})} {
		summary := Summarize(Plan{Risk: diff.RiskDestructive, Lines: []Line{{Change: change}}, Rollout: rollout})
		var labels []string
		for _, row := range summary.Rows {
			if strings.Contains(strings.Join(row.Lines, " "), reason.String()) {
				labels = append(labels, row.Label)
			}
		}
		if fmt.Sprint(labels) != "[Availability]" || strings.Contains(fmt.Sprint(summary.Rows), "downtime is expected") {
			t.Errorf("%s: rows = %v, want the reason only under Availability, and no promise about downtime", name, summary.Rows)
		}
	}
}

func TestTheSummarySaysWhatBecomesOfNodes(t *testing.T) {
	restored := diff.FieldChange{Path: "template", Effect: diff.InPlace, Reason: condition.Of(condition.TemplateRestored)}

	for name, tc := range map[string]struct {
		change   diff.Change
		lost     []diff.LostSetting
		want     string
		unwanted string
	}{
		"a restored template replaces no node": {
			change:   diff.Change{Effect: diff.InPlace, Fields: []diff.FieldChange{restored}},
			want:     "change the launch template of group web",
			unwanted: "can be replaced",
		},
		"the rollout of an empty group replaces no node": {
			change:   diff.Change{Effect: diff.Roll},
			want:     "change the launch template of group web",
			unwanted: "replace the nodes",
		},
		"the nodes that AWS replaces are counted": {
			change:   diff.Change{Effect: diff.InPlace, Terminations: []diff.Termination{{Field: diff.SpotShareField, Count: 2}}},
			want:     "AWS replaces about 2 nodes",
			unwanted: "No nodes",
		},
		"so are those that a resumed process may end": {
			change:   diff.Change{Effect: diff.InPlace, Terminations: []diff.Termination{{Count: 4, Cause: "once Terminate is resumed"}}},
			want:     "AWS may terminate up to 4 nodes at its own pace, once Terminate is resumed.",
			unwanted: "No downtime",
		},
		"a node that keeps a lost setting is counted": {
			change:   diff.Change{Effect: diff.InPlace},
			lost:     []diff.LostSetting{{InstanceGroup: "web", Setting: "on m5.large", Instances: []string{"i-1"}}},
			want:     "1 node still runs on m5.large",
			unwanted: "evicted",
		},
	} {
		t.Run(name, func(t *testing.T) {
			group := topology.AutoScalingGroup{Name: "web", Role: topology.Worker}
			change := tc.change
			change.Ref = group.Ref()
			change.Want = group
			change.Have = group

			text := Summarize(Plan{Risk: diff.RiskRolling, Lines: []Line{{Change: change}}, LostSettings: tc.lost}).Markdown("prod")

			if !strings.Contains(text, tc.want) {
				t.Errorf("the summary lacks %q:\n%s", tc.want, text)
			}
			if strings.Contains(text, tc.unwanted) {
				t.Errorf("the summary says %q:\n%s", tc.unwanted, text)
			}
		})
	}
}

func TestACommentListsABlockerOnce(t *testing.T) {
	plan := planOf(t, stored("{}", ""), stored("{dnsZone: a}", ""))
	plan.Blockers = []string{"a budget allows no eviction", "a pod has no controller"}
	plan.Warnings = plan.Blockers

	var b strings.Builder
	if err := Markdown(&b, plan); err != nil {
		t.Fatal(err)
	}

	if count := strings.Count(b.String(), plan.Blockers[0]); count != 1 {
		t.Errorf("the blocker is listed %d times, want once:\n%s", count, b.String())
	}
}
