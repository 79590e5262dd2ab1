package prune_test

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/diff/prune"
	"github.com/quorate/quorate/diff/security"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func TestWhatIsUsedOrHandedOverIsKept(t *testing.T) {
	type resources = []topology.Resource
	const owned, shared = topology.Owned, topology.Shared

	private := topology.Subnet{Name: "a", Zone: "a", CIDR: netip.MustParsePrefix("10.1.0.0/24"), Ownership: owned}
	utility := topology.Subnet{Name: "utility", Zone: "a", Tags: topology.Tags{topology.TagSubnetType: "Utility"}, Ownership: owned}
	block := topology.VPCCIDR{CIDR: netip.MustParsePrefix("10.1.0.0/16"), Ownership: owned}
	address := topology.ElasticIP{Name: "a.example.com", Ownership: owned}
	nat := topology.NATGateway{Name: "a.example.com", Subnet: utility.Ref(), ElasticIP: address.Ref(), Ownership: owned}
	natByID := topology.NATGateway{Name: "nat-1", Subnet: utility.Ref(), ElasticIP: address.Ref(), Ownership: shared}
	tableTo := func(target topology.Ref, others ...topology.Ref) topology.RouteTable {
		return topology.RouteTable{
			Name:      "private-a.example.com",
			Routes:    []topology.Route{{Destination: netip.MustParsePrefix("0.0.0.0/0"), Target: target}},
			Subnets:   append(others, private.Ref()),
			Ownership: owned,
		}
	}
	table := tableTo(nat.Ref())
	transit := tableTo(topology.Given("tgw-1"))
	zone := resources{private, utility, address, nat, table}

	role := topology.IAMRole{Name: "nodes", Ownership: owned}
	bastion := difftest.SecurityGroup("bastion")
	gone := difftest.SecurityGroup("gone")
	ssh := difftest.IngressRule(bastion, "tcp", 22, 22, "10.0.0.0/8")
	fromGone := topology.SecurityGroupRule{Group: bastion.Ref(), Peer: gone.Ref(), Ownership: owned}
	template := topology.LaunchTemplate{Name: "nodes", SecurityGroups: []topology.Ref{bastion.Ref()}, Ownership: owned}

	targets := topology.TargetGroup{Name: "ssh", Ownership: owned}
	balancer := topology.LoadBalancer{Name: "ssh", Ownership: owned}
	listener := topology.Listener{LoadBalancer: balancer.Ref(), TargetGroup: targets.Ref(), Ownership: owned}
	workers := topology.AutoScalingGroup{Name: "nodes", TargetGroups: []topology.Ref{targets.Ref()}, Ownership: owned}

	classic := topology.ClassicELB{Name: "bastion", Ownership: owned}
	behindClassic := topology.AutoScalingGroup{Name: "nodes", ClassicLoadBalancers: []topology.Ref{classic.Ref()}, Ownership: owned}

	for name, c := range map[string]struct {
		have, want                resources
		users                     map[topology.Ref][]string
		instances                 []topology.Instance
		deleted, kept, handedOver resources
	}{
		"external egress keeps the table, the gateway and the address": {
			have:       zone,
			want:       resources{private, utility},
			handedOver: resources{address, nat, table},
		},
		"external egress keeps a gateway to which no route leads": {
			have:       resources{private, utility, address, nat, transit},
			want:       resources{private, utility},
			handedOver: resources{address, nat, transit},
		},
		"a gateway that is given by its ID keeps its address and its subnet": {
			have:       resources{private, utility, address, natByID, tableTo(natByID.Ref())},
			want:       resources{private, topology.NATGateway{Name: "nat-1", Ownership: shared}, tableTo(natByID.Ref())},
			handedOver: resources{utility, address},
		},
		"a gateway that a transit gateway replaces is deleted": {
			have:    zone,
			want:    resources{private, utility, transit},
			deleted: resources{nat},
			kept:    resources{address},
		},
		"a replaced gateway stays for another team's route table": {
			have:  zone,
			want:  resources{private, utility, transit},
			users: map[topology.Ref][]string{nat.Ref(): {"rtb-1"}},
			kept:  resources{address, nat},
		},
		"a zone is deleted although a group still has instances in it": {
			have:      zone,
			users:     map[topology.Ref][]string{private.Ref(): {"i-1"}},
			instances: []topology.Instance{{ID: "i-1", Group: workers.Ref()}},
			deleted:   resources{private, utility, nat, table},
			kept:      resources{address},
		},
		"a utility subnet keeps no NAT gateway": {
			have:    zone,
			want:    resources{utility},
			deleted: resources{private, nat, table},
			kept:    resources{address},
		},
		"a database keeps its subnet, with its range and its egress": {
			have:  slices.Concat(zone, resources{block}),
			users: map[topology.Ref][]string{private.Ref(): {"eni-1"}},
			kept:  slices.Concat(zone, resources{block}),
		},
		"another team's subnet keeps the table, but not the table's other subnets": {
			have:    resources{private, utility, address, nat, tableTo(nat.Ref(), topology.Given("subnet-1"))},
			deleted: resources{private},
			kept:    resources{utility, address, nat, table},
		},
		"an instance profile that is given by its ARN keeps its role": {
			have:       resources{role, topology.InstanceProfile{Name: "nodes", Role: role.Ref(), Ownership: shared}},
			want:       resources{topology.InstanceProfile{Name: "nodes", Ownership: shared}},
			handedOver: resources{role},
		},
		"a security group that is given by its ID keeps its rules, except those for a deleted group": {
			have:       resources{bastion, ssh, gone, fromGone, template},
			want:       resources{topology.SecurityGroup{Name: bastion.Name, Ownership: shared}, template},
			deleted:    resources{gone, fromGone},
			handedOver: resources{bastion, ssh},
		},
		"a security group of the manifests loses a removed rule": {
			have:    resources{bastion, ssh, template},
			want:    resources{bastion, template},
			deleted: resources{ssh},
		},
		"a Classic load balancer is deleted although a group has yet to leave it": {
			have:    resources{classic, behindClassic},
			want:    resources{topology.AutoScalingGroup{Name: "nodes", Ownership: owned}},
			deleted: resources{classic},
		},
		"a target group that is given by its ARN keeps its load balancer": {
			have:       resources{targets, balancer, listener, workers},
			want:       resources{topology.TargetGroup{Name: "ssh", Ownership: shared}, workers},
			handedOver: resources{targets, balancer, listener},
		},
	} {
		t.Run(name, func(t *testing.T) {
			have := difftest.NewTopology(t, c.have...)
			policy := diff.Policy{Users: c.users, Inventory: diff.Inventory{}.With(have, nil)}

			plan := planner.Between(policy, difftest.NewTopology(t, c.want...), have, c.instances)

			want := map[string]string{}
			for fate, list := range map[string]resources{"deleted": c.deleted, "kept": c.kept, "handed over": c.handedOver} {
				for _, resource := range list {
					want[resource.Ref().String()] = fate
				}
			}
			if d := cmp.Diff(want, describeFates(plan)); d != "" {
				t.Errorf("resources (-want +got):\n%s", d)
			}
		})
	}
}

func TestAGatewayIsReplacedOnlyIfAllItsRoutesFollow(t *testing.T) {
	old := topology.NATGateway{Name: "a", ElasticIP: topology.Given("eipalloc-1"), Ownership: topology.Owned}
	next := topology.NATGateway{Name: "a", ElasticIP: topology.Given("eipalloc-2"), Ownership: topology.Owned}
	tableFor := func(destinations ...string) topology.RouteTable {
		table := topology.RouteTable{Name: "a", Ownership: topology.Owned}
		for _, destination := range destinations {
			table.Routes = append(table.Routes, topology.Route{Destination: netip.MustParsePrefix(destination), Target: old.Ref()})
		}
		return table
	}
	wanted := tableFor("0.0.0.0/0")

	for name, c := range map[string]struct {
		table topology.RouteTable
		users []string
		want  diff.Effect
	}{
		"only a route of the manifests leads to it": {
			table: wanted,
			want:  diff.Replace,
		},
		"another team's table leads to it": {
			table: wanted,
			users: []string{"rtb-1"},
			want:  diff.Forbid,
		},
		"a route that was added by hand leads to it": {
			table: tableFor("0.0.0.0/0", "10.9.0.0/16"),
			want:  diff.Forbid,
		},
	} {
		t.Run(name, func(t *testing.T) {
			policy := diff.Policy{Users: map[topology.Ref][]string{old.Ref(): c.users}}

			plan := planner.Between(policy, difftest.NewTopology(t, next, wanted), difftest.NewTopology(t, old, c.table), nil)

			if got := plan.Change(old.Ref()).Effect; got != c.want {
				t.Errorf("effect = %s, want %s", got, c.want)
			}
		})
	}
}

func describeFates(plan diff.Plan) map[string]string {
	fates := map[string]string{}
	for _, change := range plan.Changes {
		if change.Effect == diff.Delete {
			fates[change.Ref.String()] = "deleted"
		}
	}

	for _, kept := range plan.Kept {
		if kept.HandedOver {
			fates[kept.Name()] += "handed over"
		} else {
			fates[kept.Name()] += "kept"
		}
	}
	return fates
}

func TestAGatewayNeedsAnAddressOfItsOwn(t *testing.T) {
	gateway := func(name, address string) topology.Resource {
		return topology.NATGateway{Name: name, ElasticIP: topology.Given(address), Ownership: topology.Owned}
	}
	have := difftest.NewTopology(t, gateway("a", "eipalloc-a"), gateway("b", "eipalloc-b"))

	for name, c := range map[string]struct {
		addressOfA string
		want       diff.Effect
	}{
		"the other gateway keeps the address": {
			addressOfA: "eipalloc-a",
			want:       diff.Forbid,
		},
		"the other gateway gives it up": {
			addressOfA: "eipalloc-c",
			want:       diff.Replace,
		},
	} {
		t.Run(name, func(t *testing.T) {
			taker := gateway("b", "eipalloc-a")

			plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, gateway("a", c.addressOfA), taker), have, nil)

			if got := plan.Change(taker.Ref()).Effect; got != c.want {
				t.Errorf("effect = %s, want %s", got, c.want)
			}
		})
	}
}

func TestThePlanWarnsOfASubnetThatLeavesAnotherRouteTable(t *testing.T) {
	subnet := topology.Subnet{Name: "a", Ownership: topology.Owned}
	table := topology.RouteTable{Name: "private", Subnets: []topology.Ref{subnet.Ref()}, Ownership: topology.Owned}

	for name, c := range map[string]struct {
		instances []topology.Instance
		want      []string
	}{
		"it has instances": {
			instances: []topology.Instance{{ID: "i-1", Subnet: subnet.Ref()}},
			want: []string{
				"subnet/a moves to route-table/private: it loses the routes of its present table, and its outbound address may change",
			},
		},
		"it has just been created": {},
	} {
		t.Run(name, func(t *testing.T) {
			plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, subnet, table), difftest.NewTopology(t, subnet), c.instances)

			if d := cmp.Diff(c.want, plan.Warnings); d != "" {
				t.Errorf("warnings (-want +got):\n%s", d)
			}
		})
	}
}

func TestWhatIsKeptIsListedInTheOrderOfItsRemoval(t *testing.T) {
	address := diff.Kept{Ref: topology.ElasticIP{Name: "a"}.Ref()}
	gateway := diff.Kept{Ref: topology.NATGateway{Name: "a"}.Ref()}
	table := diff.Kept{Ref: topology.RouteTable{Name: "a"}.Ref()}
	plan := diff.Plan{Kept: []diff.Kept{address, gateway, table}}

	prune.AddRemovalCommands(&plan, topology.Topology{}, nil)

	if want := []diff.Kept{table, gateway, address}; !slices.Equal(plan.Kept, want) {
		t.Errorf("kept = %v, want %v", plan.Kept, want)
	}
}

func TestRemovingTheLastBastionOpensSSH(t *testing.T) {
	const (
		cluster = "{apiVersion: kops.k8s.io/v1alpha2, kind: Cluster, spec: {sshAccess: [10.0.0.0/8]}}"
		bastion = "{apiVersion: kops.k8s.io/v1alpha2, kind: InstanceGroup, metadata: {name: bastions}, spec: {role: Bastion}}"
	)
	var plan diff.Plan

	plan.ClassifySecurity(manifest.Set{Documents: []string{cluster, bastion}}, manifest.Set{Documents: []string{cluster}})

	want := []security.Finding{{
		Category: "network access",
		Summary:  "Without a bastion, SSH is opened on all nodes to 10.0.0.0/8",
		Path:     "Cluster spec.sshAccess",
	}}
	if d := cmp.Diff(want, plan.Security); d != "" {
		t.Errorf("findings (-want +got):\n%s", d)
	}
}
