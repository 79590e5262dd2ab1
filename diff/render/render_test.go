package render

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/tools/txtar"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/internal/topology"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// examplePlan returns a plan that has a line for each effect except retire.
func examplePlan() Plan {
	ref := func(kind topology.Kind, name string) topology.Ref {
		return topology.Ref{Kind: kind, Name: name + ".ha.example.com"}
	}
	vpc, group := topology.Ref{Kind: topology.KindVPC, Name: "ha.example.com"}, ref(topology.KindAutoScalingGroup, "master-us-east-1b.masters")
	return Plan{
		Cluster: "ha.example.com", Region: "us-east-1", Rollout: upgradeRollout(group),
		Warnings: []string{"cluster.yaml:12:3: two control-plane nodes share us-east-1a: if that zone fails, etcd has no majority"},
		Lines: []Line{
			{Change: diff.Change{Ref: ref(topology.KindSubnet, "us-east-1d"), Effect: diff.Create}, OrderReason: "nothing that it needs has to change first"},
			{Change: diff.Change{Ref: vpc, Effect: diff.InPlace, Fields: []diff.FieldChange{
				{Path: "dnsHostnames", Have: "false", Want: "true"}, {Path: "tags[team]", Want: `"sre"`},
			}}, OrderReason: "nothing that it needs has to change first"},
			{Change: diff.Change{Ref: ref(topology.KindNATGateway, "us-east-1a"), Effect: diff.Replace, Fields: []diff.FieldChange{
				{Path: "elasticIP", Have: "elastic-ip/old", Want: "elastic-ip/new"},
			}}, After: []topology.Ref{vpc}, OrderReason: "it needs vpc/ha.example.com"},
			{Change: diff.Change{Ref: group, Effect: diff.Roll, Fields: []diff.FieldChange{
				{Path: "template", Have: "67c249e874a8", Want: "f8b7ac9944e6"},
			}}, After: []topology.Ref{vpc}, Zone: "us-east-1b", OrderReason: "one control-plane zone at a time: us-east-1b comes after us-east-1a", Irreversible: true},
			{Change: diff.Change{Ref: ref(topology.KindSecurityGroup, "bastion"), Effect: diff.Delete, Reason: condition.Of(condition.NoLongerWanted)},
				After: []topology.Ref{group}, OrderReason: "removals come last"},
			{Change: diff.Change{Ref: ref(topology.KindIAMRole, "nodes"), Effect: diff.InPlace, Fields: []diff.FieldChange{
				{Path: "inlinePolicies[nodes.ha.example.com]", Have: "", Want: `{"Statement":[` + strings.Repeat(`{"Action":"ec2:DescribeInstances"},`, 9) + `]}`},
			}}, OrderReason: "nothing that it needs has to change first"},
			{Change: diff.Change{Ref: ref(topology.KindVolume, "a.etcd-main"), Effect: diff.Forbid, Reason: condition.Of(condition.VolumeShrinks),
				Fields: []diff.FieldChange{{Path: "sizeGiB", Have: "20", Want: "10"}}}},
		},
		Leftovers: []Leftover{{Kind: topology.KindSubnet, ID: "subnet-0a1b2c3d4e5f60718", Created: time.Date(2026, 11, 1, 8, 0, 0, 0, time.UTC), Reason: "it has no Name tag"}},
		Notes:     []diff.Note{{Ref: ref(topology.KindAutoScalingGroup, "nodes"), Text: "it follows $Latest of its launch template, which is no difference"}},
		Kept:      []diff.Kept{{Ref: ref(topology.KindVolume, "d.etcd-main"), Reason: "an etcd volume holds data that nothing else has, so no plan removes it"}},
	}
}

// upgradeRollout returns the rollout of an upgrade step: a control-plane node that needs repair, followed by workers.
func upgradeRollout(controlPlane topology.Ref) Rollout {
	return Rollout{
		UpgradeStep: &diff.UpgradeStep{Number: 1, Total: 2, Version: "v1.33.13", Next: []string{"v1.34.2"}},
		Stages: []Stage{{
			Group: controlPlane, Role: topology.ControlPlane, Zones: []string{"us-east-1b"},
			Instances: []OutgoingInstance{{ID: "i-0b1b2c3d4e5f60718", Zone: "us-east-1b", Reason: "made from an older template"}},
			Gate:      "every other control-plane node is ready, the members of etcd are healthy voters without it, and a snapshot is fresh", Order: "nothing has to change first",
			Now:                "wait: zone us-east-1c is in progress",
			Margins:            []Margin{{"events", 3, 2, 2, 2, 3}, {"main", 3, 2, 3, 2, 3}},
			SecondsPerInstance: 252, Seconds: 252, SampleSize: 3, ReadyWithin: 900,
		}, {
			Group: topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "nodes.ha.example.com"}, Role: topology.Worker, Zones: []string{"us-east-1a", "us-east-1b"},
			Instances: []OutgoingInstance{
				{ID: "i-0a000000000000001", Zone: "us-east-1a", Reason: "made from an older template"}, {ID: "i-0a000000000000002", Zone: "us-east-1a", Reason: "marked on its node (kops.k8s.io/needs-update)"},
				{ID: "i-0b000000000000003", Zone: "us-east-1b", Reason: "made from an older template"},
			},
			Warm: 1, Gate: "every control-plane node is ready", Order: "workers follow the control plane",
			Pace: &Pace{Surge: 1, Batches: 3, Canary: true}, SecondsPerInstance: 300, Seconds: 900, ReadyWithin: 1200,
		}},
		Seconds: 1152, Members: "members as etcd answered at 22:00:00 UTC",
	}
}

func renderAllFormats(t *testing.T, p Plan) *txtar.Archive {
	t.Helper()
	archive := &txtar.Archive{Comment: []byte("One plan, as people and programs read it.\n\n")}
	for _, form := range []struct {
		name  string
		write func(*bytes.Buffer) error
	}{
		{"text", func(b *bytes.Buffer) error { return Text(b, p, Plain) }},
		{"markdown", func(b *bytes.Buffer) error { return Markdown(b, p) }},
		{"json", func(b *bytes.Buffer) error { return JSON(b, p) }},
	} {
		var b bytes.Buffer
		if err := form.write(&b); err != nil {
			t.Fatal(err)
		}
		archive.Files = append(archive.Files, txtar.File{Name: form.name, Data: b.Bytes()})
	}
	return archive
}

func TestPlanMatchesGoldenTextMarkdownAndJSON(t *testing.T) {
	const golden = "testdata/plan.txtar"
	got := txtar.Format(renderAllFormats(t, examplePlan()))
	if *update {
		if err := os.WriteFile(golden, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(string(want), string(got)); d != "" {
		t.Errorf("%s (-want +got):\n%s", golden, d)
	}
}

func TestAnEmptyPlanSaysSo(t *testing.T) {
	var b bytes.Buffer
	if err := Text(&b, Plan{Cluster: "ha.example.com", Region: "us-east-1"}, Plain); err != nil {
		t.Fatal(err)
	}
	if got := b.String(); got != "Plan for ha.example.com in us-east-1: no changes\n" {
		t.Errorf("got %q, want a single line that says there are no changes", got)
	}
}

func TestJSONHasNoNullLists(t *testing.T) {
	var b bytes.Buffer
	plan := Plan{Lines: []Line{{Change: diff.Change{Ref: topology.Ref{Kind: topology.KindVPC, Name: "x"}, Effect: diff.Create}}}}
	if err := JSON(&b, plan); err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(b.Bytes(), []byte("null")) || !json.Valid(b.Bytes()) {
		t.Errorf("want valid JSON without null, got %s", b.String())
	}
}

// An attacker may control a manifest or a tag. Its text must not be rendered as markup in a pull request comment.
func TestHostilePlanTextIsEscapedInMarkdown(t *testing.T) {
	hostile := "a|b\n# title <img src=x> [link](http://evil) @everyone `code`"
	var b bytes.Buffer
	plan := Plan{Cluster: hostile, Region: "us-east-1", Warnings: []string{hostile}, Lines: []Line{{
		Change: diff.Change{Ref: topology.Ref{Kind: topology.KindVPC, Name: hostile}, Effect: diff.InPlace, Reason: condition.Of(condition.ManifestRefused, "why", hostile),
			Fields: []diff.FieldChange{{Path: "tags[" + hostile + "]", Have: hostile, Want: hostile}}},
	}}}
	if err := Markdown(&b, plan); err != nil {
		t.Fatal(err)
	}
	text := b.String()
	for _, bad := range []string{"\n# title", "<img", " [link]", " @everyone"} {
		outside := stripCode(text)
		if strings.Contains(outside, bad) {
			t.Errorf("%q appears unescaped in:\n%s", bad, text)
		}
	}
	if rows := strings.Count(text, "\n1. "); rows != 1 {
		t.Errorf("got %d list items numbered 1, want 1:\n%s", rows, text)
	}
}

// stripCode removes the code spans from text, because Markdown is not interpreted inside them.
func stripCode(text string) string {
	var outside strings.Builder
	for i, part := range strings.Split(text, "`") {
		if i%2 == 0 {
			outside.WriteString(part)
		}
	}
	return outside.String()
}

func TestLongValuesShowWhereTheyDiffer(t *testing.T) {
	long := strings.Repeat("--flag=false, ", 10)
	for _, c := range []struct{ have, want, shownHave, shownWant string }{
		{"a", "b", "a", "b"},
		{"", long, "(none)", long[:maxTextValueLength-1] + "…"},
		{"no", long, "no", long[:maxTextValueLength-1] + "…"},
		{long + "--nodes=1:4:a", long + "--nodes=1:9:a", "…--flag=false, --nodes=1:4:a", "…--flag=false, --nodes=1:9:a"},
		{long + "a", long + "a b", "…g=false, --flag=false, a", "…g=false, --flag=false, a b"},
	} {
		if have, want := truncateValues(c.have, c.want, maxTextValueLength); have != c.shownHave || want != c.shownWant {
			t.Errorf("%q → %q is shown as %q → %q, want the part that differs", c.have, c.want, have, want)
		}
	}
}

func TestTheSummarySaysWhatAPlanCosts(t *testing.T) {
	const traffic = "AWS charges for traffic between the 3 zones: about 80 GiB a month, plus what workloads send."
	for name, c := range map[string]struct {
		cost                  prices.Comparison
		change, row, zonesRow string
	}{
		"more":       {prices.Comparison{Known: true, Monthly: 9.34, Currency: "USD"}, "+$9.34", "+$9.34 a month for instances.", ""},
		"less":       {prices.Comparison{Known: true, Monthly: -60.7, Currency: "CNY"}, "-CN¥60.70", "-CN¥60.70 a month for instances.", ""},
		"the same":   {prices.Comparison{Known: true, Currency: "USD"}, "", "No change for instances.", ""},
		"unknown":    {prices.Comparison{Currency: "USD"}, "", "", ""},
		"more zones": {prices.Comparison{Traffic: prices.Traffic{Zones: 3, MonthlyGiB: 80}}, "", "", traffic},
	} {
		t.Run(name, func(t *testing.T) {
			p := Plan{Lines: examplePlan().Lines[:1], Cost: c.cost}
			if got := p.CostChange(); got != c.change {
				t.Errorf("CostChange() = %q, want %q", got, c.change)
			}
			for label, want := range map[string]string{"Cost": c.row, "Traffic": c.zonesRow} {
				if got := strings.Join(Summarize(p).rowLines(label), "\n"); got != want {
					t.Errorf("the row %s is %q, want %q", label, got, want)
				}
			}
		})
	}
}

func TestMergedSummariesNameTheClustersThatDiffer(t *testing.T) {
	var dev, prod Summary
	dev.Add("Risk", "rolling")
	dev.Add("Cost", "No change.")
	prod.Add("Risk", "rolling")
	prod.Add("Blockers", "a budget")
	prod.Add("Cost", "+$9")
	want := []Row{{"Risk", []string{"rolling"}}, {"Blockers", []string{"prod: a budget"}}, {"Cost", []string{"dev: No change.", "prod: +$9"}}}
	if d := cmp.Diff(want, Merge([]string{"dev", "prod"}, []Summary{dev, prod}).Rows); d != "" {
		t.Error(d)
	}
}

func TestMergedNumbersAreForEachCluster(t *testing.T) {
	small := Summary{Rows: []Row{{Label: "Replaces", Lines: []string{"3 workers."}}, {Label: "Cost", Lines: []string{"No change."}}}}
	large := Summary{Rows: []Row{{Label: "Replaces", Lines: []string{"9 workers."}}, {Label: "Cost", Lines: []string{"No change."}}}}

	want := []Row{
		{Label: "Replaces", Lines: []string{"In each of dev, staging: 3 workers.", "prod: 9 workers."}},
		{Label: "Cost", Lines: []string{"In each cluster: No change."}},
	}
	if d := cmp.Diff(want, Merge([]string{"dev", "staging", "prod"}, []Summary{small, small, large}).Rows); d != "" {
		t.Error(d)
	}
}
