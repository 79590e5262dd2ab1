package prune_test

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/diff/prune"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func TestObjectsThatKopsLeavesAreListed(t *testing.T) {
	const (
		agent   = "---\n{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: agent, namespace: ops}}\n"
		space   = "---\n{apiVersion: v1, kind: Namespace, metadata: {name: ops}}\n"
		mapping = "---\n{apiVersion: iamauthenticator.k8s.aws/v1alpha1, kind: IAMIdentityMapping, metadata: {name: m-1}}\n"
		entry   = "{name: a, manifest: a.yaml}"
	)
	channelOf := func(entry string) string { return "spec: {addons: [" + entry + "]}" }

	for name, c := range map[string]struct {
		before, after, entry string
		commands             []string
		findings             int
	}{
		"an addon that is switched off keeps running": {
			before:   agent + space,
			entry:    "{name: b}",
			commands: []string{"kubectl delete daemonset.apps/agent -n ops; kubectl annotate namespace kube-system addons.k8s.io/a-"},
		},
		"an addon that is renamed leaves nothing": {
			before: agent,
			after:  agent,
			entry:  "{name: b}",
		},
		"the last identity mapping keeps its access": {
			before:   agent + mapping,
			after:    agent,
			entry:    entry,
			commands: []string{"kubectl delete iamidentitymapping.iamauthenticator.k8s.aws/m-1"},
			findings: 1,
		},
		"kops deletes an object of a kind that it prunes": {
			before: agent,
			entry:  "{name: a, prune: {kinds: [{group: apps, kind: DaemonSet}]}}",
		},
		"kops prunes only in the namespaces that the addon still has": {
			before:   agent,
			entry:    "{name: a, prune: {kinds: [{group: apps, kind: DaemonSet, namespaces: [other]}]}}",
			commands: []string{"kubectl delete daemonset.apps/agent -n ops"},
		},
		"a name cannot end its quotes in Markdown": {
			before:   "{apiVersion: v1, kind: Secret, metadata: {name: 'a`; id'}}",
			entry:    entry,
			commands: []string{"kubectl delete 'secret/a?; id'"},
		},
		"a name cannot add a command": {
			before:   `{apiVersion: v1, kind: Secret, metadata: {name: "a'; id"}}`,
			entry:    entry,
			commands: []string{`kubectl delete 'secret/a'\''; id'`},
		},
	} {
		t.Run(name, func(t *testing.T) {
			want := difftest.NewTopology(t,
				topology.StoreFile{Path: topology.BootstrapChannel, Content: channelOf(c.entry)},
				topology.StoreFile{Path: "addons/new.yaml", Content: c.after})

			var plan diff.Plan
			prune.ListKeptAddons(&plan, want, map[string]string{topology.BootstrapChannel: channelOf(entry), "addons/a.yaml": c.before})
			plan.ClassifySecurity(manifest.Set{}, manifest.Set{})

			wantKept(t, plan, c.commands, c.findings)
		})
	}
}

func TestARemovedRouteIsListed(t *testing.T) {
	peered := topology.Route{Destination: netip.MustParsePrefix("10.9.0.0/16"), Target: topology.Given("pcx-1")}
	table := topology.RouteTable{Name: "a", Routes: []topology.Route{peered}, Ownership: topology.Owned}
	have := difftest.NewTopology(t, table)
	want := difftest.NewTopology(t, topology.RouteTable{Name: "a", Ownership: topology.Owned})
	const command = "aws ec2 delete-route --destination-cidr-block 10.9.0.0/16 --route-table-id rtb-1 --region eu-west-1"

	for name, c := range map[string]struct {
		earlier  topology.Topology
		stored   string
		commands []string
		findings int
	}{
		"the commit that removes it has a security finding": {
			earlier:  have,
			stored:   "{apiVersion: kops, kind: Cluster, spec: {subnets: [{additionalRoutes: [{cidr: 10.9.0.0/16}]}]}}",
			commands: []string{command},
			findings: 1,
		},
		"later plans only list it": {
			earlier:  have,
			commands: []string{command},
		},
		"a route that others have added is not listed": {
			earlier: want,
		},
	} {
		t.Run(name, func(t *testing.T) {
			manifests := manifest.Set{Documents: []string{c.stored}}
			policy := diff.Policy{Inventory: diff.Inventory{}.With(c.earlier, nil).Existing(have)}

			plan := planner.Between(policy, want, have, nil)
			plan.Region = "eu-west-1"
			prune.AddRemovalCommands(&plan, have, topology.Bindings{table.Ref(): "rtb-1"})
			plan.ClassifySecurity(manifests, manifests)

			wantKept(t, plan, c.commands, c.findings)
		})
	}
}

func TestARemovedLabelIsListedIfItsTagStays(t *testing.T) {
	const owned = topology.Owned
	tags := topology.Tags{"team": "web"}
	labeled := topology.StoreFile{Path: "config", Content: "{apiVersion: kops, kind: Cluster, spec: {cloudLabels: {team: web}}}"}
	plain := topology.StoreFile{Path: "config", Content: "{apiVersion: kops, kind: Cluster, spec: {}}"}

	for name, c := range map[string]struct {
		have, want topology.Resource
		kept       int
	}{
		"a VPC keeps the tag": {
			have: topology.VPC{Name: "a", Tags: tags, Ownership: owned},
			want: topology.VPC{Name: "a", Ownership: owned},
			kept: 1,
		},
		"a role loses the tag": {
			have: topology.IAMRole{Name: "a", Tags: tags, Ownership: owned},
			want: topology.IAMRole{Name: "a", Ownership: owned},
		},
	} {
		t.Run(name, func(t *testing.T) {
			plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, plain, c.want), difftest.NewTopology(t, labeled, c.have), nil)

			if len(plan.Kept) != c.kept {
				t.Errorf("kept = %+v, want %d", plan.Kept, c.kept)
			}
		})
	}
}

func TestTheRecordOfAFormerNameIsListed(t *testing.T) {
	have := difftest.NewTopology(t, topology.StoreFile{Path: "config", Content: "spec:\n  masterPublicName: k8s.example.com\n"})
	want := difftest.NewTopology(t, topology.StoreFile{Path: "config", Content: "spec: {}"})
	policy := diff.Policy{Inventory: diff.Inventory{"dns-record/deleted.example.com/A", "dns-record/k8s.example.com/A"}}

	plan := planner.Between(policy, want, have, nil)

	if len(plan.Kept) != 1 || plan.Kept[0].Name() != "dns-record/k8s.example.com/A" {
		t.Errorf("kept = %+v, want only the record of k8s.example.com", plan.Kept)
	}
}

func wantKept(t *testing.T, plan diff.Plan, commands []string, findings int) {
	t.Helper()

	var got []string
	for _, kept := range plan.Kept {
		got = append(got, kept.Command)
	}
	if d := cmp.Diff(commands, got); d != "" {
		t.Errorf("commands (-want +got):\n%s", d)
	}

	if len(plan.Security) != findings {
		t.Errorf("security findings = %+v, want %d", plan.Security, findings)
	}
}
