package planning

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

// An edit changes the text of the example's manifests.
type edit func(string) string

func replace(old, replacement string) edit {
	return func(text string) string { return strings.ReplaceAll(text, old, replacement) }
}

func addToCluster(fields string) edit {
	return replace("  channel: stable\n", "  channel: stable\n  "+fields+"\n")
}

func addToWorkers(fields string) edit {
	return replace("  role: Node\n", "  role: Node\n  "+fields+"\n")
}

func annotate(annotation string) edit {
	return replace("  name: ha.example.com\n", "  name: ha.example.com\n  annotations: {"+annotation+"}\n")
}

func addGroup(text string) string {
	workers := text[strings.LastIndex(text, "---\n"):]
	return text + strings.ReplaceAll(workers, ": nodes\n", ": batch\n")
}

func TestTheRisksBetweenTwoCommits(t *testing.T) {
	upgrade := replace("v1.34.2", "v1.35.0")
	grant := addToCluster(`additionalPolicies: {node: '[{"Effect":"Allow","Action":["iam:*"],"Resource":["*"]}]'}`)

	for name, c := range map[string]struct {
		base, merged edit
		want         string
	}{
		"the same manifests have none":                     {want: "[]"},
		"more workers touch no node":                       {merged: replace("maxSize: 6", "maxSize: 100000"), want: "[in place]"},
		"a cost tag touches no node":                       {merged: addToCluster("cloudLabels: {team: shop}"), want: "[metadata in place]"},
		"a new label touches no node":                      {merged: replace("instancegroup: nodes\n", "instancegroup: nodes\n    team: shop\n"), want: "[metadata in place]"},
		"a copy of a group touches no node":                {merged: addGroup, want: "[in place]"},
		"a lower maxSize ends nodes of a full group":       {merged: replace("maxSize: 6", "maxSize: 5"), want: "[in place rolling]"},
		"so does a zone that the group leaves":             {merged: replace("  - us-east-1b\n  - us-east-1c\n", "  - us-east-1b\n"), want: "[in place rolling]"},
		"a setting in the boot files rolls":                {merged: addToWorkers("kubelet: {maxPods: 50}"), want: "[in place rolling]"},
		"an addon that marks nodes rolls":                  {merged: replace("cilium: {}", "cilium: {debug: true}"), want: "[in place rolling quorum-affecting]"},
		"a setting of etcd affects quorum":                 {merged: replace("  - name: main\n", "  - name: main\n    memoryRequest: 200Mi\n"), want: "[in place quorum-affecting]"},
		"an upgrade replaces all nodes":                    {merged: upgrade, want: "[in place rolling quorum-affecting]"},
		"so does its revert, although AWS would refuse it": {base: upgrade, want: "[in place rolling quorum-affecting]"},
		"a refreshed image rolls, whatever AWS has now":    {merged: annotate("quorate.dev/refresh-image: a"), want: "[rolling quorum-affecting]"},
		"pruning again deletes whatever was kept":          {base: annotate(`quorate.dev/prune: "false"`), want: "[rolling destructive]"},
		"so does the end of an override":                   {base: annotate("quorate.dev/lifecycle-overrides: Subnet=Ignore"), want: "[rolling destructive]"},
		"a removed group is destroyed":                     {base: addGroup, want: "[in place rolling destructive]"},
		"a grant is a security change":                     {merged: grant, want: "[in place security]"},
		"a looser safeguard counts as a roll":              {merged: addToWorkers("rollingUpdate: {maxUnavailable: 3}"), want: "[in place rolling]"},
		"a deletion destroys everything":                   {merged: annotate("quorate.dev/deletion: ha.example.com"), want: "[in place rolling quorum-affecting destructive]"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			planner := Planner{Kops: bootfiles.TopologyBuilder{Renderer: sketchtest.New(t)}}

			plan, _, err := planner.CompareCommits(t.Context(), Merge{Base: new(buildExample(t, c.base)), Result: buildExample(t, c.merged)})
			if err != nil {
				t.Fatal(err)
			}

			if got := fmt.Sprint(slices.Sorted(maps.Keys(plan.Risks()))); got != c.want {
				t.Errorf("risks = %s, want %s", got, c.want)
			}
		})
	}
}

// buildExample returns the example's cluster. change may be nil.
func buildExample(t *testing.T, change edit) desired.Cluster {
	t.Helper()
	text := string(examples.HA)
	if change != nil {
		text = change(text)
	}

	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: []byte(text)}})
	if len(clusters) != 1 {
		t.Fatalf("the manifests are invalid: %v", problems)
	}
	return clusters[0]
}
