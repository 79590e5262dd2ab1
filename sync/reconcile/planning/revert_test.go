package planning

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/drift"
)

// A halfRolled is a group that has one instance of version 1, which is good, and one of version 2.
type halfRolled struct {
	want, have  topology.AutoScalingGroup
	from        string
	report      drift.Report
	needsUpdate map[string]bool
}

func (r halfRolled) plan(t *testing.T) Planned {
	t.Helper()
	template := topology.LaunchTemplate{Name: "web"}
	build := func(group topology.AutoScalingGroup) topology.Topology {
		group.LaunchTemplate = template.Ref()
		resources, err := topology.New(template, group)
		if err != nil {
			t.Fatal(err)
		}
		return resources
	}

	ref := r.have.Ref()
	mark := groupstatus.RollbackPoint{At: time.Now(), Version: r.from}
	p := Planned{Drift: &r.report}
	p.Cluster.Topology = build(r.want)
	p.State.Topology = build(r.have)
	p.State.Facts.Marks = map[topology.Ref]groupstatus.Marks{ref: groupstatus.ParseMarks(topology.Tags{topology.TagRolledFrom: mark.String()})}
	p.State.Facts.TemplateVersions = map[topology.Ref]map[string]topology.TemplateVersion{
		template.Ref(): {"1": {Digest: "good"}, "2": {Digest: "bad"}},
	}
	p.State.Instances = []topology.Instance{
		{ID: "i-1", Group: ref, Zone: "a", State: "running", Template: "good", TemplateVersion: "1"},
		{ID: "i-2", Group: ref, Zone: "a", State: "running", Template: "bad", TemplateVersion: "2"},
	}

	policy := diff.Policy{NeedsUpdate: r.needsUpdate}
	p.Plan = planner.Between(policy, p.Cluster.Topology, p.State.Topology, p.State.Instances)
	return p
}

func TestWhatARevertTakesAhead(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*halfRolled)
		// want has the fields that change, and the instances that are replaced.
		want     string
		wantOnly bool
	}{
		"a group gets its template back, and its other settings wait": {
			edit: func(r *halfRolled) { r.want.Max = 5 },
			want: "template i-2",
		},
		"the earlier manifests go ahead as a whole": {
			edit: func(r *halfRolled) {
				r.want.Max = 5
				r.report.Revert.Whole = true
			},
			want:     "template max i-2",
			wantOnly: true,
		},
		"they do so with more workers too": {
			edit: func(r *halfRolled) {
				r.want.Max = 12
				r.report.Revert.ButForSizes = true
			},
			want:     "template max i-2",
			wantOnly: true,
		},
		"a smaller group that is not part of the revert waits": {
			edit: func(r *halfRolled) {
				r.want.Max = 5
				r.report.Revert.ButForSizes = true
			},
			want: "template i-2",
		},
		"a routine replacement still waits": {
			edit: func(r *halfRolled) {
				r.report.Revert.Whole = true
				r.needsUpdate = map[string]bool{"i-1": true}
			},
			want: "template i-2",
		},
		"drift still waits": {
			edit: func(r *halfRolled) {
				r.have.Max = 50
				r.report.Revert.Whole = true
				r.report.Findings = []drift.Finding{{Mode: desired.FixDrift}}
			},
			want: "template i-2",
		},
		"the revert continues once its template is written": {
			edit: func(r *halfRolled) { r.have.Template = "good" },
			want: "i-2",
		},
		"another fix is no revert": {
			edit: func(r *halfRolled) { r.want.Template = "better" },
		},
		"a group that has finished waits": {
			edit: func(r *halfRolled) { r.from = "" },
		},
		"a rollout that has finished waits": {
			edit: func(r *halfRolled) { r.report.Unfinished = false },
		},
		"a rollout whose template is proven does not count as its own revert": {
			edit: func(r *halfRolled) {
				r.from = "2"
				r.want.Template = "bad"
			},
		},
		"a template that was written outside Git is drift": {
			edit: func(r *halfRolled) { r.report.Findings = []drift.Finding{{Ref: r.have.Ref(), Path: "template"}} },
		},
	} {
		t.Run(name, func(t *testing.T) {
			group := topology.AutoScalingGroup{Name: "web", Role: topology.Worker, Max: 9, Zones: []string{"a"}, Template: "good"}
			r := halfRolled{want: group, have: group, from: "1", report: drift.Report{Unfinished: true}}
			r.have.Template = "bad"
			c.edit(&r)
			planned := r.plan(t)

			part, _ := planned.RevertPart()
			change := part.Plan.Change(group.Ref())
			var got []string
			for _, field := range change.Fields {
				got = append(got, field.Path)
			}
			got = slices.DeleteFunc(got, func(path string) bool { return path == diff.InstancesField })
			for _, old := range change.Old {
				got = append(got, old.ID)
			}

			if strings.Join(got, " ") != c.want {
				t.Errorf("%q goes ahead, want %q", got, c.want)
			}
			if only := planned.OnlyReverts(); only != c.wantOnly {
				t.Errorf("OnlyReverts() = %t, want %t", only, c.wantOnly)
			}
		})
	}
}
