package render

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
)

// planOf returns the plan that turns the resources in have into those in want.
func planOf(t *testing.T, have, want []topology.Resource) Plan {
	t.Helper()
	before, err := topology.New(have...)
	if err != nil {
		t.Fatal(err)
	}
	after, err := topology.New(want...)
	if err != nil {
		t.Fatal(err)
	}

	var plan Plan
	for _, change := range planner.Between(diff.Policy{}, after, before, nil).Changes {
		plan.Lines = append(plan.Lines, Line{Change: change})
	}
	return plan
}

// stored returns a state store with a Cluster that has the spec, and two etcd clusters of the version.
func stored(spec, etcdVersion string) []topology.Resource {
	files := []topology.Resource{topology.StoreFile{Path: "config", Content: "spec: " + spec, Ownership: topology.Owned}}
	for _, etcd := range []string{"main", "events"} {
		files = append(files, topology.StoreFile{
			Path:      "backups/etcd/" + etcd + "/control/etcd-cluster-spec",
			Content:   `{"etcdVersion": "` + etcdVersion + `"}`,
			Ownership: topology.Owned,
		})
	}
	return files
}

func TestTheHeadlineNamesTheMainEditAndEachOtherKind(t *testing.T) {
	const etcdUpgrade = "etcd is upgraded from 3.5.31 to 3.6.12."
	for name, c := range map[string]struct {
		have, want  string
		etcdVersion string
		headline    string
	}{
		"an upgrade among other edits": {
			have:        "{channel: alpha, kubernetesVersion: v1.33.4}",
			want:        "{channel: stable, kubernetesVersion: v1.34.3, sshKeyName: ops}",
			etcdVersion: "3.5.31",
			headline:    "upgrade Kubernetes from 1.33.4 to 1.34.3, and change channel and sshKeyName",
		},
		"an upgrade with a new default of etcd": {
			have:        "{kubernetesVersion: v1.33.4}",
			want:        "{kubernetesVersion: v1.34.3}",
			etcdVersion: "3.6.12",
			headline:    "upgrade Kubernetes from 1.33.4 to 1.34.3",
		},
		"an upgrade of both etcd clusters": {
			have:        "{channel: alpha, etcdClusters: [{name: main}, {name: events}]}",
			want:        "{channel: stable, etcdClusters: [{name: main, version: 3.6.12}, {name: events, version: 3.6.12}]}",
			etcdVersion: "3.6.12",
			headline:    "upgrade etcd from 3.5.31 to 3.6.12, and change channel",
		},
	} {
		t.Run(name, func(t *testing.T) {
			summary := Summarize(planOf(t, stored(c.have, "3.5.31"), stored(c.want, c.etcdVersion)))
			if summary.Headline != c.headline {
				t.Errorf("the headline is %q, want %q", summary.Headline, c.headline)
			}

			wantMentions := 0
			if c.etcdVersion != "3.5.31" {
				wantMentions = 1
			}
			if table := summary.Markdown("ha"); strings.Count(table, etcdUpgrade) != wantMentions {
				t.Errorf("want %q %d times in:\n%s", etcdUpgrade, wantMentions, table)
			}
		})
	}
}

func TestTheHeadlineNamesTheMostDisruptiveChange(t *testing.T) {
	nodes := topology.AutoScalingGroup{Name: "nodes", Min: 1, Max: 1}
	grown := topology.AutoScalingGroup{Name: "nodes", Min: 1, Max: 3}
	batch := topology.AutoScalingGroup{Name: "batch"}

	resize := diff.Change{Ref: nodes.Ref(), Effect: diff.InPlace, Have: nodes, Want: grown, Fields: []diff.FieldChange{{Path: "max"}}}
	roll := diff.Change{Ref: batch.Ref(), Effect: diff.Roll, Have: batch, Want: batch, Fields: []diff.FieldChange{{Path: "template"}}}
	roll.Old = []diff.OldInstance{{Outdated: true}}
	remove := diff.Change{Ref: batch.Ref(), Effect: diff.Delete, Have: batch}
	edit := planOf(t, stored("{kubelet: {maxPods: 110}}", ""), stored("{kubelet: {maxPods: 200}}", "")).Lines[0].Change
	change := func(effect diff.Effect, kind topology.Kind, name string) diff.Change {
		return diff.Change{Ref: topology.Ref{Kind: kind, Name: name}, Effect: effect}
	}

	for want, changes := range map[string][]diff.Change{
		"delete group batch, and resize group nodes":                     {resize, remove},
		"change kubelet.maxPods from 110 to 200, and resize group nodes": {resize, edit, roll},
		"resize group nodes from 1 to 1–3 nodes, and change kubelet":     {edit, resize},
		"replace the nodes of group batch, and 1 other change":           {change(diff.Create, topology.KindSubnet, "a"), roll},
		"delete NAT gateway a, and 1 other change":                       {roll, change(diff.Delete, topology.KindNATGateway, "a")},
		"create 2 DNS records, and 2 other changes": {
			change(diff.InPlace, topology.KindIAMRole, "a"),
			change(diff.InPlace, topology.KindIAMRole, "b"),
			change(diff.Create, topology.KindDNSRecord, "a"),
			change(diff.Create, topology.KindDNSRecord, "b"),
		},
	} {
		var plan Plan
		for _, c := range changes {
			plan.Lines = append(plan.Lines, Line{Change: c})
		}
		if got := plan.Headline(); got != want {
			t.Errorf("the headline is %q, want %q", got, want)
		}
	}
}

func TestAShortHeadlineGivesUpValuesBeforeKinds(t *testing.T) {
	plan := planOf(t, stored("{}", ""), stored("{channel: stable, dnsZone: a, kubelet: {maxPods: 9, logLevel: 1}, networkCIDR: b}", ""))

	for limit, want := range map[int]string{
		80: "set channel to stable, and change dnsZone, kubelet and networkCIDR",
		60: "change channel, and change dnsZone, kubelet and networkCIDR",
		55: "change channel, change dnsZone, and 2 other changes",
		30: "change…, and 3 other changes",
	} {
		if got := plan.ShortHeadline(limit); got != want {
			t.Errorf("ShortHeadline(%d) = %q, want %q", limit, got, want)
		}
	}
}

func TestTheHeadlineNamesWhatNoSettingShows(t *testing.T) {
	template := topology.LaunchTemplate{Name: "nodes"}.Ref()
	nodes := topology.AutoScalingGroup{Name: "nodes", LaunchTemplate: template}
	launch := func(field string) diff.Change {
		return diff.Change{Ref: template, Effect: diff.InPlace, Fields: []diff.FieldChange{{Path: field, Have: "ami-1", Want: "owner/noble-2"}}}
	}
	edit := func(have, want string) diff.Change {
		return planOf(t, stored(have, ""), stored(want, "")).Lines[0].Change
	}

	roll := diff.Change{Ref: nodes.Ref(), Effect: diff.Roll, Have: nodes, Want: nodes, Old: []diff.OldInstance{{Outdated: true}}}
	halfway := roll
	halfway.Old = []diff.OldInstance{{Outdated: true, NewImage: "owner/noble-2"}}
	stop := diff.Change{Ref: nodes.Ref(), Effect: diff.InPlace, Have: nodes, Want: nodes, Fields: []diff.FieldChange{{Path: diff.StopField}, {Path: "max"}}}
	upgrade := edit("{kubernetesVersion: 1.34.2}", "{kubernetesVersion: 1.34.9}")

	const upgrades = "upgrade Kubernetes from 1.34.2 to 1.34.9"
	for name, c := range map[string]struct {
		changes     []diff.Change
		annotations []string
		want        string
	}{
		"a refreshed image": {
			changes: []diff.Change{upgrade, launch("image"), roll}, annotations: []string{"quorate.dev/refresh-image"},
			want: upgrades + ", and change the node image",
		},
		"a followed image":        {changes: []diff.Change{launch("image"), roll}, want: "change the node image of group nodes to noble-2"},
		"an image in mid-rollout": {changes: []diff.Change{upgrade, halfway}, want: upgrades + ", and change the node image"},
		"a new SSH key":           {changes: []diff.Change{upgrade, launch("keyPair"), roll}, want: upgrades + ", and change the SSH key"},
		"an edit beside a stop":   {changes: []diff.Change{stop, edit("{}", "{dnsZone: a}")}, want: "stop the cluster, and change dnsZone"},
		"more edits of one block": {changes: []diff.Change{edit("{}", "{cloudLabels: {a: b, c: d}}")}, want: "set cloudLabels.a to b, and 1 more like it"},
		"an annotation": {
			changes: []diff.Change{upgrade}, annotations: []string{"quorate.dev/confirm", "quorate.dev/roll-at"},
			want: upgrades + ", and change quorate.dev/roll-at",
		},
	} {
		t.Run(name, func(t *testing.T) {
			plan := Plan{EditedAnnotations: c.annotations}
			for _, change := range c.changes {
				plan.Lines = append(plan.Lines, Line{Change: change})
			}
			if got := plan.Headline(); got != c.want {
				t.Errorf("the headline is %q, want %q", got, c.want)
			}
		})
	}
}

func TestAHeadlineShowsWhereTwoLongValuesDiffer(t *testing.T) {
	const prefix = "arn:aws:iam::123456789012:policy/platform/boundaries/kubernetes/"
	boundary := func(name string) string { return "{iam: {permissionsBoundary: '" + prefix + name + "'}}" }
	plan := planOf(t, stored(boundary("old"), ""), stored(boundary("new"), ""))

	const want = "change iam.permissionsBoundary from …ies/kubernetes/old to …ies/kubernetes/new"
	if got := plan.Headline(); got != want {
		t.Errorf("Headline() = %q, want %q", got, want)
	}
}
