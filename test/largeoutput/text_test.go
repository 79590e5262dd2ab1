package largeoutput

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/access/findings"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/statustext"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// planNewType returns a plan that gives every group a new instance type, and one of them another type than the rest.
func (c *cluster) planNewType() render.Plan {
	plan := render.Plan{Cluster: clusterName, Region: "us-east-1", Risk: diff.RiskRolling}
	for i, group := range c.groups {
		newType := "m6i.large"
		if i == 17 {
			newType = "m6i.metal"
		}

		path := "instancegroup/" + group.Tags[topology.TagGroup]
		manifest := diff.Change{
			Ref:    topology.StoreFile{Path: path}.Ref(),
			Effect: diff.InPlace,
			Have:   topology.StoreFile{Path: path, Content: "spec:\n  machineType: m5.large\n"},
			Want:   topology.StoreFile{Path: path, Content: "spec:\n  machineType: " + newType + "\n"},
			Fields: []diff.FieldChange{{Path: "spec.machineType", Have: "m5.large", Want: newType}},
		}
		template := diff.Change{
			Ref:    topology.Ref{Kind: topology.KindLaunchTemplate, Name: group.Name},
			Effect: diff.InPlace,
			Fields: []diff.FieldChange{{Path: "instanceType", Have: "m5.large", Want: newType}},
		}
		roll := diff.Change{
			Ref:    group.Ref(),
			Effect: diff.Roll,
			Have:   group,
			Want:   group,
			Fields: []diff.FieldChange{{Path: "template", Have: fmt.Sprintf("a%011d", i), Want: fmt.Sprintf("b%011d", i)}},
		}
		stage := render.Stage{
			Group:              group.Ref(),
			Role:               group.Role,
			Zones:              group.Zones,
			Gate:               "every control-plane node is ready",
			Order:              "workers follow the control plane",
			Pace:               &render.Pace{Surge: 6, Batches: 5, Canary: true},
			SecondsPerInstance: 180,
			Seconds:            900,
			ReadyWithin:        900,
		}

		const why = "made from an older template"
		for _, instance := range c.InstancesOf(group.Ref()) {
			roll.Old = append(roll.Old, diff.OldInstance{Instance: instance, Reason: why})
			stage.Instances = append(stage.Instances, render.OutgoingInstance{ID: instance.ID, Zone: instance.Zone, Reason: why})
		}

		plan.Lines = append(plan.Lines, render.Line{Change: manifest}, render.Line{Change: template}, render.Line{Change: roll})
		plan.Rollout.Stages = append(plan.Rollout.Stages, stage)
		plan.Rollout.Seconds += stage.Seconds
	}
	return plan
}

// buildStatus returns the status in a rollout whose first group has these waits.
func (c *cluster) buildStatus(waits []condition.Condition, repairs []apply.Repair) status.Status {
	first := c.groups[0].Ref()
	outcome := apply.Outcome{Ref: first, State: apply.Waiting, Reason: condition.Join(condition.Fold(waits))}

	return status.Build(status.Input{
		Cluster:     desired.Cluster{Name: clusterName, Region: "us-east-1", Topology: c.Topology},
		State:       c.State,
		Health:      c.assess(health.Report{}),
		Plan:        diff.Plan{Changes: []diff.Change{{Ref: first, Effect: diff.Roll}}},
		AppliesPlan: true,
		Rollout:     c.planNewType().Rollout,
		Report:      apply.Report{Outcomes: []apply.Outcome{outcome}, Repairs: repairs},
	})
}

func listDrains(instances []topology.Instance) (waits []condition.Condition) {
	for _, instance := range instances {
		waits = append(waits, condition.Of(condition.InstanceDraining,
			"instance", instance.ID,
			"zone", instance.Zone,
			"left", "pod shop/front-5d8f7c9b6-x2x7k and 29 more are terminating",
			"remedy", "",
		))
	}
	return waits
}

// statusOfSurge has 250 nodes each that drain, wait for their successors, and boot.
func statusOfSurge() status.Status {
	c := newCluster(1000)
	boot(c, 500, 250)

	waits := listDrains(c.Instances[:250])
	waits = append(waits, condition.Of(condition.SurgeLaunching, "group", c.groups[0].Ref(), "instances", "250 more instances"))
	return c.buildStatus(waits, nil)
}

// statusOfLoss has 500 dead workers, and a repair that waits in each of their groups.
func statusOfLoss() status.Status {
	c := newCluster(1000)
	hang(c, 0, 500)
	crashPlugin(c, 500, 250)

	var repairs []apply.Repair
	for i, group := range c.groups[:20] {
		why := condition.Of(condition.WorkerNotReady,
			"instance", c.Instances[i*groupSize].ID,
			"group", group.Ref(),
			"why", "has a node that is not ready",
			"doubt", "no other check confirms it",
		)

		var repair apply.Repair
		repair.Group = group.Ref()
		repair.Reason = why.WithSubject(group.Ref())
		repairs = append(repairs, repair)
	}
	return c.buildStatus(listDrains(c.Instances[:1]), repairs)
}

// writeStatus writes quorate status, quorate check, the commit status, and the events that are notified and logged.
func writeStatus(b *strings.Builder, s status.Status) error {
	tableErr := statustext.WriteTable(b, []status.Status{s}, noon, statustext.NoColor)
	checkErr := findings.WriteBrief(b, findings.Report{Cluster: clusterName, Status: &s, At: noon}, findings.NoColor)

	state, description := statustext.CommitStatus(s, time.Minute)
	fmt.Fprintf(b, "commit status: %s: %s\n", state, description)

	var incidents status.Incidents
	for range 10 {
		for _, event := range incidents.Observe(s, s.Health.ObservedAt) {
			fmt.Fprintf(b, "event: %s: %s\n", event.Kind, event.Cause)
		}
		s.Health.ObservedAt = s.Health.ObservedAt.Add(time.Minute)
	}
	return errors.Join(tableErr, checkErr)
}

func TestTextsStayReadable(t *testing.T) {
	const maxBytes = 12_000 // so that -update cannot accept a list of every node
	localTime := regexp.MustCompile(`since \d\d:\d\d`)

	c := newCluster(1000)
	deletion := render.Plan{
		Cluster:        clusterName,
		Region:         "us-east-1",
		DeletesCluster: true,
		Lines:          []render.Line{{Change: diff.Change{Ref: c.groups[0].Ref(), Effect: diff.Delete}}},
		Instances:      c.Instances,
	}

	for name, write := range map[string]func(*strings.Builder) error{
		"plan":     func(b *strings.Builder) error { return render.Text(b, c.planNewType(), render.Plain) },
		"comment":  func(b *strings.Builder) error { return render.Markdown(b, c.planNewType()) },
		"deletion": func(b *strings.Builder) error { return render.Text(b, deletion, render.Plain) },
		"surge":    func(b *strings.Builder) error { return writeStatus(b, statusOfSurge()) },
		"loss":     func(b *strings.Builder) error { return writeStatus(b, statusOfLoss()) },
	} {
		t.Run(name, func(t *testing.T) {
			var b strings.Builder
			if err := write(&b); err != nil {
				t.Fatal(err)
			}

			if b.Len() > maxBytes {
				t.Errorf("the text has %d bytes, want at most %d", b.Len(), maxBytes)
			}
			compareGolden(t, "testdata/"+name+".golden", localTime.ReplaceAllString(b.String(), "since TIME"))
		})
	}
}

func compareGolden(t *testing.T, path, got string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(string(want), got); d != "" {
		t.Errorf("%s (-want +got):\n%s", path, d)
	}
}
