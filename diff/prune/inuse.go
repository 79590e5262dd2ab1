package prune

import (
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// A usage finds the planned deletions that would take something from a user that stays. Like a garbage collector, it marks all
// that can be reached from those users.
type usage struct {
	want, have topology.Topology
	// after has the resources that stay in any case, as they will be once the plan is applied.
	after map[topology.Ref]topology.Resource
	// reached has the first reason that was found for each resource to stay.
	reached map[topology.Ref]diff.Kept
}

// keepWhatIsUsed cancels the deletion of all that the manifests hand to someone else, and of all that something which stays uses,
// directly or not. It lists those resources in plan.Kept.
//
// That a resource has left kops's output does not make it unused. With egress: External, kops no longer renders a private subnet's
// route table, NAT gateway and Elastic IP, yet the subnet still routes through all three. Deleting them would cut its nodes off. Only
// the table is used by the subnet itself, so the search must follow references to their end.
func keepWhatIsUsed(in diff.Input, plan *diff.Plan) {
	listSharedByID(in, plan)
	if !slices.ContainsFunc(plan.Changes, func(change diff.Change) bool { return change.Effect == diff.Delete }) {
		return
	}
	used := usage{want: in.Want, have: in.Have, after: predictResources(in, *plan), reached: map[topology.Ref]diff.Kept{}}

	// The manifests come first, because what they hand over stays for good, whatever else uses it now.
	for ref := range in.Want.All() {
		if resource := used.after[ref]; resource != nil {
			used.markAll(used.listNeeds(resource), resource.Ref(), diff.Kept{HandedOver: true})
		}
	}
	for ref, resource := range in.Have.All() {
		if subnet, found := findExternalSubnet(resource, in.Want); found {
			used.mark(diff.Kept{Ref: ref, Reason: "the manifests leave the egress of " + subnet.String() + " to others", HandedOver: true})
		}
	}

	for ref := range in.Have.All() {
		if resource := used.after[ref]; resource != nil {
			used.markAll(used.listNeeds(resource), resource.Ref(), diff.Kept{})
		}
		used.markIfUsedOutside(ref, in.Users[ref], *plan, in.Instances)
	}

	var changes []diff.Change
	for _, change := range plan.Changes {
		if kept, isUsed := used.reached[change.Ref]; isUsed && change.Effect == diff.Delete && !used.losesParent(change.Have) {
			plan.Kept = append(plan.Kept, withOpenAccess(kept, change.Have))
		} else {
			changes = append(changes, change)
		}
	}
	plan.Changes = changes
}

// refuseReplacementsInUse forbids replacing a resource whose users the plan does not move to the new one. Keeping the old one is no
// way out, because the new one takes its name.
func refuseReplacementsInUse(in diff.Input, plan *diff.Plan) {
	for i, change := range plan.Changes {
		if change.Effect != diff.Replace {
			continue
		}

		if users := slices.Concat(in.Users[change.Ref], listExtraRoutesTo(in, change.Ref, *plan)); len(users) > 0 {
			plan.Changes[i].Refuse(condition.Of(condition.ReplacedWhileInUse, "user", users[0]))
		}
	}
}

// refuseTakenAddresses forbids a new NAT gateway whose Elastic IP another one has after the plan. AWS would accept the request and
// let the gateway fail, by which time the one that it replaces is gone.
func refuseTakenAddresses(in diff.Input, plan *diff.Plan) {
	for i, change := range plan.Changes {
		gateway, isGateway := change.Want.(topology.NATGateway)
		isNew := change.Effect == diff.Create || change.Effect == diff.Replace
		if !isGateway || !isNew || gateway.ElasticIP.IsZero() {
			continue
		}

		after := predictResources(in, *plan)
		for _, ref := range slices.SortedFunc(maps.Keys(after), topology.CompareRefs) {
			if other, _ := after[ref].(topology.NATGateway); ref != change.Ref && other.ElasticIP == gateway.ElasticIP {
				plan.Changes[i].Refuse(condition.Of(condition.ElasticIPTaken, "address", gateway.ElasticIP, "gateway", ref))
			}
		}
	}
}

// listExtraRoutesTo returns the names of the routes to a target that stay in the cluster's tables, and are not in the manifests.
func listExtraRoutesTo(in diff.Input, target topology.Ref, plan diff.Plan) []string {
	var names []string
	for _, have := range topology.Of[topology.RouteTable](in.Have) {
		want, _ := topology.Find[topology.RouteTable](in.Want, have.Ref())
		for _, route := range listExtraRoutes(want, have) {
			if route.Target == target && plan.Change(have.Ref()).Effect != diff.Delete {
				names = append(names, diff.RouteItem(have, route).String())
			}
		}
	}
	return names
}

// listSharedByID lists the resources that earlier manifests created, and that these only refer to.
func listSharedByID(in diff.Input, plan *diff.Plan) {
	for ref, resource := range in.Want.All() {
		if topology.OwnershipOf(resource) == topology.Shared && in.Inventory.Contains(ref.String()) {
			plan.Kept = append(plan.Kept, diff.Kept{Ref: ref, Reason: "the manifests still use it by its ID", HandedOver: true})
		}
	}
}

// predictResources returns the resources that the plan does not delete, as they will be afterwards.
func predictResources(in diff.Input, plan diff.Plan) map[topology.Ref]topology.Resource {
	after := maps.Collect(in.Have.All())

	// A group that waits for the API servers gets its template later in the same change.
	for group := range in.Deferred {
		if template, found := in.Want.Get(topology.LaunchTemplate{Name: group.Name}.Ref()); found {
			after[template.Ref()] = template
		}
	}

	// A group leaves the cluster's Classic load balancer when that is deleted, so the group may have no change that says so.
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Have) {
		wanted, isWanted := topology.Find[topology.AutoScalingGroup](in.Want, group.Ref())
		if isWanted && in.Lifecycles.Manages(group.Ref()) {
			group.ClassicLoadBalancers = wanted.ClassicLoadBalancers
			after[group.Ref()] = group
		}
	}

	for _, change := range plan.Changes {
		table, isTable := change.Want.(topology.RouteTable)
		switch {
		case change.Effect == diff.Delete && !in.Lifecycles.Manages(change.Ref):
			continue
		case change.Want == nil:
			delete(after, change.Ref)
		case isTable:
			current, _ := change.Have.(topology.RouteTable)
			table.Routes = slices.Concat(table.Routes, listExtraRoutes(table, current))
			after[change.Ref] = table
		case topology.OwnershipOf(change.Want) != topology.Shared: // a shared resource only gets tags
			after[change.Ref] = change.Want
		}
	}
	return after
}

// mark records that a resource stays, and with it all that it needs.
func (u usage) mark(kept diff.Kept) {
	resource, exists := u.have.Get(kept.Ref)
	_, isReached := u.reached[kept.Ref]
	if !exists || isReached {
		return
	}

	// The manifests decide which rules and listeners their own resources have.
	wanted, isWanted := u.want.Get(kept.Ref)
	isHandedOver := isWanted && topology.OwnershipOf(wanted) != topology.OwnershipOf(resource)
	if u.after[kept.Ref] != nil && !isHandedOver {
		return
	}

	u.reached[kept.Ref] = kept
	u.markAll(u.listNeeds(resource), resource.Ref(), kept)
	u.markAll(u.listAttachments(resource), kept.Ref, kept)
}

// markAll marks what a user that stays needs. cause is why that user stays.
func (u usage) markAll(needs []topology.Ref, user topology.Ref, cause diff.Kept) {
	for _, need := range needs {
		u.mark(diff.Kept{Ref: need, Reason: describeUse(user.String()), HandedOver: cause.HandedOver})
	}
}

func describeUse(user string) string { return user + " uses it, and is not deleted" }

// markIfUsedOutside marks a resource if something outside the topology goes on using it. users is its entry of [diff.Policy.Users].
func (u usage) markIfUsedOutside(ref topology.Ref, users []string, plan diff.Plan, instances []topology.Instance) {
	table, _ := topology.Find[topology.RouteTable](u.have, ref)
	for _, subnet := range table.Subnets {
		if subnet.Kind == topology.KindGiven {
			u.mark(diff.Kept{Ref: ref, Reason: describeUse(subnet.Name)})
		}
	}

	for _, user := range users {
		i := slices.IndexFunc(instances, func(instance topology.Instance) bool { return instance.ID == user })
		switch {
		case i < 0, instances[i].Owner().IsZero() && !instances[i].IsGone():
			u.mark(diff.Kept{Ref: ref, Reason: describeUse(user)})
		case plan.IsHeld(instances[i]):
			reason := "the held instance " + user + " uses it, until a commit releases that instance"
			for _, need := range append(u.listAdmittingRules(ref), ref) {
				u.mark(diff.Kept{Ref: need, Reason: reason})
			}
		}
	}
}

// listNeeds returns what a resource needs in order to work. Those are its references, except that a subnet needs its route table,
// and not the reverse. A rule or listener needs nothing, because it goes with its parent.
func (u usage) listNeeds(resource topology.Resource) []topology.Ref {
	if diff.IsChild(resource) {
		return nil
	}

	needs := topology.Dependencies(resource)
	switch resource := resource.(type) {
	case topology.RouteTable:
		return lists.Subtract(needs, resource.Subnets)
	case topology.Subnet:
		for _, block := range topology.Of[topology.VPCCIDR](u.have) {
			if block.CIDR.Overlaps(resource.CIDR) {
				needs = append(needs, block.Ref())
			}
		}
		return append(needs, u.findRouteTable(resource.Ref()))
	}
	return needs
}

// findRouteTable returns the table that a subnet has once the plan is applied, or zero if that is none of the cluster's.
func (u usage) findRouteTable(subnet topology.Ref) topology.Ref {
	for _, wanted := range topology.Of[topology.RouteTable](u.want) {
		if table, _ := u.after[wanted.Ref()].(topology.RouteTable); slices.Contains(table.Subnets, subnet) {
			return table.Ref()
		}
	}

	for _, table := range topology.Of[topology.RouteTable](u.have) {
		if slices.Contains(table.Subnets, subnet) {
			return table.Ref()
		}
	}
	return topology.Ref{}
}

// listAttachments returns the resources without which another one carries no traffic, although it does not refer to them: the
// rules of a security group, and the listeners of a load balancer or target group, with what is at their other end.
func (u usage) listAttachments(parent topology.Resource) []topology.Ref {
	var refs []topology.Ref
	for ref, resource := range u.have.All() {
		switch resource := resource.(type) {
		case topology.SecurityGroupRule:
			if resource.Group == parent.Ref() {
				refs = append(refs, ref)
			}
		case topology.Listener:
			ends := topology.Dependencies(resource)
			if slices.Contains(ends, parent.Ref()) {
				refs = slices.Concat(refs, ends, []topology.Ref{ref})
			}
		}
	}
	return refs
}

// listAdmittingRules returns the rules that admit the members of a security group to other groups.
func (u usage) listAdmittingRules(group topology.Ref) []topology.Ref {
	var refs []topology.Ref
	for _, rule := range topology.Of[topology.SecurityGroupRule](u.have) {
		if rule.Peer == group {
			refs = append(refs, rule.Ref())
		}
	}
	return refs
}

// losesParent reports whether a rule or listener refers to a resource that is deleted. AWS would refuse that deletion if it stayed.
func (u usage) losesParent(resource topology.Resource) bool {
	return diff.IsChild(resource) && slices.ContainsFunc(topology.Dependencies(resource), func(parent topology.Ref) bool {
		_, isReached := u.reached[parent]
		return parent.Kind != topology.KindGiven && u.after[parent] == nil && !isReached
	})
}

// findExternalSubnet returns a subnet for whose egress kops has created the resource, and whose routes the manifests now leave to
// others, by egress: External or by its ID. The new owner may need the resource even if no route leads to it at the moment.
func findExternalSubnet(resource topology.Resource, want topology.Topology) (topology.Ref, bool) {
	ref := resource.Ref()
	isGateway := ref.Kind == topology.KindInternetGateway || ref.Kind == topology.KindEgressOnlyGateway
	if !isGateway && !slices.Contains(zonalEgressKinds, ref.Kind) {
		return topology.Ref{}, false
	}

	tables := topology.Of[topology.RouteTable](want)
	for _, subnet := range topology.Of[topology.Subnet](want) {
		isManaged := slices.ContainsFunc(tables, func(table topology.RouteTable) bool {
			return slices.Contains(table.Subnets, subnet.Ref()) || isNamedForZone(table.Name, subnet.Zone)
		})
		mayUseNAT := subnet.Tags[topology.TagSubnetType] != "Utility"
		servesSubnet := isGateway || (mayUseNAT && isNamedForZone(ref.Name, subnet.Zone))
		if servesSubnet && !isManaged {
			return subnet.Ref(), true
		}
	}
	return topology.Ref{}, false
}

// zonalEgressKinds are the kinds that kops creates for the egress of each zone.
var zonalEgressKinds = []topology.Kind{topology.KindElasticIP, topology.KindNATGateway, topology.KindRouteTable}

// isNamedForZone reports whether name is one that kops gives to the NAT gateway, Elastic IP or route tables of a zone.
func isNamedForZone(name, zone string) bool {
	label, _, _ := strings.Cut(name, ".")
	return slices.Contains([]string{zone, "private-" + zone, "public-" + zone}, label)
}
