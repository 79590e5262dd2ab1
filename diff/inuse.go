package diff

import (
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A usage finds the planned deletions that would take something from a user that stays. Like a garbage collector, it marks all
// that can be reached from those users.
type usage struct {
	want, have topology.Topology
	// after has the resources that stay in any case, as they will be once the plan is applied.
	after map[topology.Ref]topology.Resource
	// reached has the first reason that was found for each resource to stay.
	reached map[topology.Ref]Kept
}

// keepWhatIsUsed cancels the deletion of all that the manifests hand to someone else, and of all that something which stays uses,
// directly or not. It lists those resources in plan.Kept.
func (p Policy) keepWhatIsUsed(plan *Plan, instances []topology.Instance) {
	p.listSharedByID(plan)
	if !slices.ContainsFunc(plan.Changes, func(change Change) bool { return change.Effect == Delete }) {
		return
	}
	used := usage{want: p.want, have: p.have, after: p.predictResources(*plan), reached: map[topology.Ref]Kept{}}

	// The manifests come first, because what they hand over stays for good, whatever else uses it now.
	for ref := range p.want.All() {
		if resource := used.after[ref]; resource != nil {
			used.markNeeds(resource, Kept{HandedOver: true})
		}
	}
	for ref, resource := range p.have.All() {
		if subnet, found := findExternalSubnet(resource, p.want); found {
			used.mark(Kept{Ref: ref, Reason: "the manifests leave the egress of " + subnet.String() + " to others", HandedOver: true})
		}
	}

	for ref := range p.have.All() {
		if resource := used.after[ref]; resource != nil {
			used.markNeeds(resource, Kept{})
		}
		used.markIfUsedOutside(ref, p.Users[ref], *plan, instances)
	}

	var changes []Change
	for _, change := range plan.Changes {
		if kept, isUsed := used.reached[change.Ref]; isUsed && change.Effect == Delete && !used.losesParent(change.Have) {
			plan.Kept = append(plan.Kept, withOpenAccess(kept, change.Have))
		} else {
			changes = append(changes, change)
		}
	}
	plan.Changes = changes
}

// refuseReplacementsInUse forbids replacing a resource whose users the plan does not move to the new one. Keeping the old one is no
// way out, because the new one takes its name.
func (p Policy) refuseReplacementsInUse(plan *Plan) {
	for i, change := range plan.Changes {
		if change.Effect != Replace {
			continue
		}

		if users := slices.Concat(p.Users[change.Ref], p.listExtraRoutesTo(change.Ref, *plan)); len(users) > 0 {
			plan.Changes[i].forbid(condition.Of(condition.ReplacedWhileInUse, "user", users[0]))
		}
	}
}

// refuseTakenAddresses forbids a new NAT gateway whose Elastic IP another one has after the plan. AWS would accept the request and
// let the gateway fail, by which time the one that it replaces is gone.
func (p Policy) refuseTakenAddresses(plan *Plan) {
	for i, change := range plan.Changes {
		gateway, isGateway := change.Want.(topology.NATGateway)
		isNew := change.Effect == Create || change.Effect == Replace
		if !isGateway || !isNew || gateway.ElasticIP.IsZero() {
			continue
		}

		after := p.predictResources(*plan)
		for _, ref := range slices.SortedFunc(maps.Keys(after), topology.CompareRefs) {
			if other, _ := after[ref].(topology.NATGateway); ref != change.Ref && other.ElasticIP == gateway.ElasticIP {
				plan.Changes[i].forbid(condition.Of(condition.ElasticIPTaken, "address", gateway.ElasticIP, "gateway", ref))
			}
		}
	}
}

// listExtraRoutesTo returns the names of the routes to a target that stay in the cluster's tables, and are not in the manifests.
func (p Policy) listExtraRoutesTo(target topology.Ref, plan Plan) []string {
	var names []string
	for _, have := range topology.Of[topology.RouteTable](p.have) {
		want, _ := topology.Find[topology.RouteTable](p.want, have.Ref())
		for _, route := range listExtraRoutes(want, have) {
			if route.Target == target && plan.Change(have.Ref()).Effect != Delete {
				names = append(names, routeItem(have, route).String())
			}
		}
	}
	return names
}

// listSharedByID lists the resources that earlier manifests created, and that these only refer to.
func (p Policy) listSharedByID(plan *Plan) {
	for ref, resource := range p.want.All() {
		if topology.OwnershipOf(resource) == topology.Shared && p.Inventory.contains(ref.String()) {
			plan.Kept = append(plan.Kept, Kept{Ref: ref, Reason: "the manifests still use it by its ID", HandedOver: true})
		}
	}
}

// predictResources returns the resources that the plan does not delete, as they will be afterwards.
func (p Policy) predictResources(plan Plan) map[topology.Ref]topology.Resource {
	after := maps.Collect(p.have.All())

	// A group that waits for the API servers gets its template later in the same change.
	for group := range p.Deferred {
		if template, found := p.want.Get(topology.LaunchTemplate{Name: group.Name}.Ref()); found {
			after[template.Ref()] = template
		}
	}

	// A group leaves the cluster's Classic load balancer when that is deleted, so the group may have no change that says so.
	for _, group := range topology.Of[topology.AutoScalingGroup](p.have) {
		wanted, isWanted := topology.Find[topology.AutoScalingGroup](p.want, group.Ref())
		if isWanted && p.Lifecycles.Manages(group.Ref()) {
			group.ClassicLoadBalancers = wanted.ClassicLoadBalancers
			after[group.Ref()] = group
		}
	}

	for _, change := range plan.Changes {
		table, isTable := change.Want.(topology.RouteTable)
		switch {
		case change.Effect == Delete && !p.Lifecycles.Manages(change.Ref):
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
func (u usage) mark(kept Kept) {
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
	u.markNeeds(resource, kept)
	u.markAll(u.listAttachments(resource), kept.Ref, kept)
}

// markNeeds marks what a resource that stays needs. cause is why that resource stays.
func (u usage) markNeeds(resource topology.Resource, cause Kept) {
	u.markAll(u.listNeeds(resource), resource.Ref(), cause)
}

func (u usage) markAll(needs []topology.Ref, user topology.Ref, cause Kept) {
	for _, need := range needs {
		u.mark(Kept{Ref: need, Reason: describeUse(user.String()), HandedOver: cause.HandedOver})
	}
}

func describeUse(user string) string { return user + " uses it, and is not deleted" }

// markIfUsedOutside marks a resource if something outside the topology goes on using it. users is its entry of [Policy.Users].
func (u usage) markIfUsedOutside(ref topology.Ref, users []string, plan Plan, instances []topology.Instance) {
	table, _ := topology.Find[topology.RouteTable](u.have, ref)
	for _, subnet := range table.Subnets {
		if subnet.Kind == topology.KindGiven {
			u.mark(Kept{Ref: ref, Reason: describeUse(subnet.Name)})
		}
	}

	for _, user := range users {
		i := slices.IndexFunc(instances, func(instance topology.Instance) bool { return instance.ID == user })
		switch {
		case i < 0, instances[i].Owner().IsZero() && !instances[i].IsGone():
			u.mark(Kept{Ref: ref, Reason: describeUse(user)})
		case plan.IsHeld(instances[i]):
			reason := "the held instance " + user + " uses it, until a commit releases that instance"
			for _, need := range append(u.listAdmittingRules(ref), ref) {
				u.mark(Kept{Ref: need, Reason: reason})
			}
		}
	}
}

// listNeeds returns what a resource needs in order to work. Those are its references, except that a subnet needs its route table,
// and not the reverse. A rule or listener needs nothing, because it goes with its parent.
func (u usage) listNeeds(resource topology.Resource) []topology.Ref {
	if isChild(resource) {
		return nil
	}

	needs := topology.Dependencies(resource)
	switch resource := resource.(type) {
	case topology.RouteTable:
		return subtract(needs, resource.Subnets)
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
	return isChild(resource) && slices.ContainsFunc(topology.Dependencies(resource), func(parent topology.Ref) bool {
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
