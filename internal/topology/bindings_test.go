package topology

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestResolveIDs(t *testing.T) {
	tags := Tags{TagCluster: "ha"}
	var (
		vpc     = VPC{Name: "ha", Ownership: Owned}
		api     = SecurityGroup{Name: "api", Ownership: Owned}
		nodes   = SecurityGroup{Name: "nodes", Ownership: Owned}
		ingress = SecurityGroup{Name: "ingress", VPC: vpc.Ref(), Tags: tags, Ownership: Owned}
		shop    = TargetGroup{Name: "shop", Tags: tags, Ownership: Owned}
		classic = ClassicELB{Name: "api", Ownership: Owned}
		address = ElasticIP{Name: "fixed", Tags: tags, Ownership: Owned}
		nat     = NATGateway{Name: "a", Ownership: Owned}
		subnet  = Subnet{Name: "subnet-1", Tags: tags, Ownership: Shared}
		role    = IAMRole{Name: "web", Ownership: Owned}

		sharedIngress = SecurityGroup{Name: "ingress", VPC: vpc.Ref(), Ownership: Shared}
		nodesByID     = SecurityGroup{Name: "sg-nodes", Ownership: Shared}
		natByID       = NATGateway{Name: "nat-1", Ownership: Shared}
	)
	observed := []Resource{vpc, api, nodes, ingress, shop, classic, address, nat, subnet, role}
	ids := Bindings{
		api.Ref():     "sg-api",
		nodes.Ref():   "sg-nodes",
		ingress.Ref(): "sg-ingress",
		shop.Ref():    "arn:shop",
		classic.Ref(): "api-123",
		address.Ref(): "eipalloc-1",
		nat.Ref():     "nat-1",
		subnet.Ref():  "subnet-1",
		role.Ref():    "web",
	}
	template := func(groups ...Ref) LaunchTemplate { return LaunchTemplate{Name: "web", SecurityGroups: groups} }
	groupOf := func(lt LaunchTemplate) Resource {
		return AutoScalingGroup{LaunchTemplate: lt.Ref(), Template: lt.Digest()}
	}

	for name, c := range map[string]struct {
		desired []Resource
		want    []Resource // nil if nothing changes
	}{
		"a security group without the cluster's tags": {
			desired: []Resource{template(Given("sg-other"))},
		},
		"a security group with the cluster's tags": {
			desired: []Resource{vpc, nodes, template(nodes.Ref(), Given("sg-ingress"))},
			want:    []Resource{vpc, nodes, sharedIngress, template(ingress.Ref(), nodes.Ref())},
		},
		"its VPC is not desired": {
			desired: []Resource{template(Given("sg-ingress"))},
			want:    []Resource{VPC{Name: "ha", Ownership: Shared}, sharedIngress, template(ingress.Ref())},
		},
		"a security group that kops made": {
			desired: []Resource{api, template(Given("sg-api")), groupOf(template(Given("sg-api")))},
			want:    []Resource{api, template(api.Ref()), groupOf(template(api.Ref()))},
		},
		"a security group that the template has already": {
			desired: []Resource{nodes, template(nodes.Ref(), Given("sg-nodes"))},
			want:    []Resource{nodes, template(nodes.Ref())},
		},
		"an override with a security group that kops made": {
			desired: []Resource{
				api, nodes, nodesByID,
				SecurityGroupRule{Group: nodes.Ref(), Peer: api.Ref(), Tags: tags},
				SecurityGroupRule{Group: nodesByID.Ref(), Peer: api.Ref()},
				SecurityGroupRule{Group: api.Ref(), Peer: nodesByID.Ref()},
			},
			want: []Resource{
				api, nodes,
				SecurityGroupRule{Group: nodes.Ref(), Peer: api.Ref(), Tags: tags},
				SecurityGroupRule{Group: api.Ref(), Peer: nodes.Ref()},
			},
		},
		"a target group": {
			desired: []Resource{AutoScalingGroup{TargetGroups: []Ref{Given("arn:shop")}}},
			want:    []Resource{TargetGroup{Name: "shop", Ownership: Shared}, AutoScalingGroup{TargetGroups: []Ref{shop.Ref()}}},
		},
		"a Classic load balancer": {
			desired: []Resource{classic, AutoScalingGroup{ClassicLoadBalancers: []Ref{Given("api-123")}}},
			want:    []Resource{classic, AutoScalingGroup{ClassicLoadBalancers: []Ref{classic.Ref()}}},
		},
		"a Classic load balancer with the name of a role": {
			desired: []Resource{AutoScalingGroup{ClassicLoadBalancers: []Ref{Given("web")}}},
		},
		"an address of a load balancer": {
			desired: []Resource{LoadBalancer{Subnets: []SubnetMapping{{Allocation: Given("eipalloc-1")}}}},
			want:    []Resource{ElasticIP{Name: "fixed", Ownership: Shared}, LoadBalancer{Subnets: []SubnetMapping{{Allocation: address.Ref()}}}},
		},
		"the NAT gateway of another zone": {
			desired: []Resource{nat, natByID, RouteTable{Routes: []Route{{Target: natByID.Ref()}}}},
			want:    []Resource{nat, RouteTable{Routes: []Route{{Target: nat.Ref()}}}},
		},
		"a subnet that is observed under its ID": {
			desired: []Resource{subnet, AutoScalingGroup{Subnets: []Ref{subnet.Ref()}}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			desired := topologyOf(t, c.desired)
			before := indentedJSON(t, desired)
			want := before
			if c.want != nil {
				want = indentedJSON(t, topologyOf(t, c.want))
			}

			got := desired.ResolveIDs(topologyOf(t, observed), ids)

			if d := cmp.Diff(want, indentedJSON(t, got)); d != "" {
				t.Errorf("resolved topology (-want +got):\n%s", d)
			}
			if d := cmp.Diff(before, indentedJSON(t, desired)); d != "" {
				t.Errorf("the original topology was changed (-before +after):\n%s", d)
			}
		})
	}
}

func topologyOf(t *testing.T, resources []Resource) Topology {
	t.Helper()
	all, err := New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func indentedJSON(t *testing.T, all Topology) string {
	t.Helper()
	text, err := json.MarshalIndent(all, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
