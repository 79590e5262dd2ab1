package prune_test

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/diff/prune"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func TestWhichRulesAreRevokedWithoutWaiting(t *testing.T) {
	rule := func(group string, port int, cidr string) topology.SecurityGroupRule {
		return topology.SecurityGroupRule{
			Group: topology.SecurityGroup{Name: group}.Ref(), Direction: topology.Ingress, Protocol: "tcp", FromPort: port, ToPort: port, CIDR: netip.MustParsePrefix(cidr),
		}
	}
	peer := topology.SecurityGroupRule{Group: topology.SecurityGroup{Name: "nodes"}.Ref(), Direction: topology.Ingress, Protocol: "-1", Peer: topology.SecurityGroup{Name: "masters"}.Ref()}
	type rules = []topology.SecurityGroupRule
	for name, c := range map[string]struct {
		deleted         topology.SecurityGroupRule
		wanted          rules
		foreign         bool
		revokes, warned bool
	}{
		"SSH from the internet":         {deleted: rule("nodes", 22, "0.0.0.0/0"), revokes: true},
		"SSH from the VPC":              {deleted: rule("nodes", 22, "172.20.0.0/16"), revokes: true},
		"the API from the internet":     {deleted: rule("api-elb", 443, "0.0.0.0/0"), revokes: true, warned: true},
		"the API from an office":        {deleted: rule("api-elb", 443, "198.51.100.0/24"), revokes: true, warned: true},
		"a range that is widened":       {deleted: rule("api-elb", 443, "198.51.100.0/24"), wanted: rules{rule("api-elb", 443, "198.51.0.0/16")}, revokes: true},
		"a range that nodes use":        {deleted: rule("masters", 443, "172.20.0.0/16"), warned: true},
		"the same, if another has them": {deleted: rule("masters", 443, "172.16.0.0/12"), wanted: rules{rule("masters", 443, "172.20.0.0/16")}, revokes: true, warned: true},
		"access that moves":             {deleted: rule("masters", 443, "0.0.0.0/0"), wanted: rules{rule("api-elb", 443, "0.0.0.0/0")}},
		"access that moves to port 443": {deleted: rule("api-elb", 8443, "0.0.0.0/0"), wanted: rules{rule("api-elb", 443, "0.0.0.0/0")}},
		"port 8443 of a removed range":  {deleted: rule("api-elb", 8443, "0.0.0.0/0"), wanted: rules{rule("api-elb", 443, "198.51.100.0/24")}, revokes: true, warned: true},
		"a foreign rule does not move":  {deleted: rule("nodes", 22, "0.0.0.0/0"), wanted: rules{rule("bastion", 22, "0.0.0.0/0")}, foreign: true, revokes: true},
		"a rule between groups":         {deleted: peer},
	} {
		resources := []topology.Resource{}
		for _, name := range []string{"nodes", "masters", "api-elb", "bastion"} {
			resources = append(resources, topology.SecurityGroup{Name: name})
		}
		for _, r := range c.wanted {
			resources = append(resources, r)
		}
		want, err := topology.New(resources...)
		if err != nil {
			t.Fatal(err)
		}
		plan := diff.Plan{Changes: []diff.Change{{Effect: diff.Delete, Have: c.deleted}}}
		if c.foreign {
			plan.Changes[0].Reason = condition.Of(condition.UnmanagedRemovalRequested)
		}
		prune.MarkRevocations(&plan, want, []topology.Instance{{PrivateIP: netip.MustParseAddr("172.20.1.1")}})
		if plan.Changes[0].Revokes != c.revokes || len(plan.Warnings) > 0 != c.warned {
			t.Errorf("%s: unexpected Revokes = %t or warnings = %q", name, plan.Changes[0].Revokes, plan.Warnings)
		}
	}
}

func TestAnOldTemplateCannotJoinAfterTheCAIsPromoted(t *testing.T) {
	group := func(role topology.Role, id string) topology.AutoScalingGroup {
		config := "CAs:\n  kubernetes-ca: x\nKeypairIDs:\n  etcd: \"9\"\n  kubernetes-ca: \"" + id + "\"\nKubernetesVersion: 1.34.1\n"
		return topology.AutoScalingGroup{Role: role, BootFiles: []topology.BootFile{{Path: "igconfig/node/nodes/nodeupconfig.yaml", Content: config}}}
	}
	withCilium := func(id string) topology.AutoScalingGroup {
		workers := group(topology.Worker, "1")
		workers.BootFiles[0].Content = strings.Replace(workers.BootFiles[0].Content, `etcd: "9"`, "etcd-clients-ca-cilium: "+id, 1)
		return workers
	}
	for name, c := range map[string]struct {
		have, want topology.AutoScalingGroup
		cannotJoin bool
	}{
		"another primary key pair": {group(topology.Worker, "1"), group(topology.Worker, "2"), true},
		"another one for Cilium":   {withCilium("7"), withCilium("8"), true},
		"Cilium gets its etcd":     {group(topology.Worker, "1"), withCilium("8"), false},
		"the same one":             {group(topology.Worker, "1"), group(topology.Worker, "1"), false},
		"an unknown one":           {topology.AutoScalingGroup{}, group(topology.Worker, "2"), false},
		"the control plane":        {group(topology.ControlPlane, "1"), group(topology.ControlPlane, "2"), false},
	} {
		if got := (diff.Change{Have: c.have, Want: c.want, Fields: []diff.FieldChange{{Path: "template"}}}).OldTemplateCannotJoin(); got != c.cannotJoin {
			t.Errorf("%s: OldTemplateCannotJoin = %t, want the opposite", name, got)
		}
	}
}

func TestRemovedAccessIsPrunedUntilTheControlPlaneHasAppliedThat(t *testing.T) {
	const (
		path     = "addons/own.yaml"
		binding  = "{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: 'a,b', namespace: shop}}\n"
		settings = "{apiVersion: v1, kind: ConfigMap, metadata: {name: motd, namespace: shop}}\n"
		ownRule  = "    prune:\n      kinds:\n      - kind: Service\n"
	)
	channelOf := func(hash, prune string) string {
		return "spec:\n  addons:\n  - manifest: own.yaml\n    manifestHash: " + hash + "\n    name: " + addons.OwnObjects + "\n" + prune +
			"    selector: {}\n  - manifest: other.yaml\n    name: other\n"
	}
	storeOf := func(channel string) topology.Topology {
		return difftest.NewTopology(t, topology.StoreFile{Path: topology.BootstrapChannel, Content: channel}, topology.StoreFile{Path: path})
	}
	readChannel := func(store topology.Topology) topology.StoreFile {
		channel, _ := topology.Find[topology.StoreFile](store, addons.ChannelRef)
		return channel
	}
	installed := func(hash string) prune.StoredAddons {
		return prune.StoredAddons{Installed: func() map[string]string { return map[string]string{addons.OwnObjects: hash} }}
	}
	wantRules := []addons.PruneRule{
		{Group: "rbac.authorization.k8s.io", Kind: "RoleBinding", Namespaces: []string{"shop"}, FieldSelector: `metadata.name=a\,b`},
	}

	for _, ofKops := range []string{"", ownRule} {
		before := storeOf(channelOf("old", ofKops))
		rendered := storeOf(channelOf("new", ofKops))
		replaced := map[string]string{topology.BootstrapChannel: readChannel(before).Content, path: binding + "---\n" + settings}
		revoking := prune.RevokeAccess(rendered, before, prune.StoredAddons{Replaced: replaced})

		for name, want := range map[string]topology.Topology{
			"the commit's plan":             revoking,
			"a plan after an interruption":  prune.RevokeAccess(rendered, before, prune.StoredAddons{Manifests: []string{binding}}),
			"a plan before that is applied": prune.RevokeAccess(rendered, revoking, installed("old")),
			"another commit before that":    prune.RevokeAccess(storeOf(channelOf("newer", ofKops)), revoking, installed("")),
		} {
			if got := addons.ParseChannel(readChannel(want))[0].Revocations(); !reflect.DeepEqual(got, wantRules) {
				t.Errorf("%s has the rules %+v, want %+v", name, got, wantRules)
			}
		}

		var plan diff.Plan
		prune.ListKeptAddons(&plan, revoking, replaced)
		if len(plan.Kept) != 1 || plan.Kept[0].Part != "ConfigMap shop/motd" {
			t.Errorf("kept = %+v, want only the ConfigMap", plan.Kept)
		}

		last := readChannel(prune.RevokeAccess(rendered, revoking, installed("new")))
		if last.Content != readChannel(rendered).Content {
			t.Errorf("once it is applied, the channel is not that of kops:\n%s", last.Content)
		}
		if cleanup := (diff.Change{Ref: last.Ref(), Effect: diff.InPlace, Want: last, Have: readChannel(revoking)}); !cleanup.RestoresChannel() {
			t.Error("the removal of the rule would count as a correction of drift")
		}
	}
}
