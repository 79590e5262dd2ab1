package input

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// listProtected returns the instances of a group that are protected, by whomever. A node that could not be read may be.
func (in Cluster) listProtected(group topology.Ref) (protected groupstatus.Protections) {
	nodes := in.Kubernetes.Nodes
	for _, instance := range topology.ActiveInstances(group, in.Instances) {
		if instance.Protected {
			protected.ScaleIn = append(protected.ScaleIn, instance.ID)
		}
		if node := nodes.ByInstance[instance.ID]; !nodes.AreKnown() || node.ProtectedAsSurge || node.IsScaleDownDisabled() {
			protected.ScaleDown = append(protected.ScaleDown, instance.ID)
		}
	}
	return protected
}

// withOwnProtections returns the input in which a protection is Quorate's if a status lists it, even if its mark is lost.
func (in Cluster) withOwnProtections() Cluster {
	var own groupstatus.Protections
	for _, status := range in.Statuses {
		own = own.With(status.Protections)
	}
	if own.IsZero() {
		return in
	}

	in.Instances = slices.Clone(in.Instances)
	for i, instance := range in.Instances {
		if !instance.ProtectedByQuorate && slices.Contains(own.ScaleIn, instance.ID) {
			in.Instances[i].ProtectedByQuorate = true
			in.Unmarked.ScaleIn = append(in.Unmarked.ScaleIn, instance.ID)
		}
	}

	nodes := maps.Clone(in.Kubernetes.Nodes.ByInstance)
	for _, id := range own.ScaleDown {
		if node := nodes[id]; node.IsScaleDownDisabled() && node.Draining.IsZero() {
			nodes[id] = node.WithProtectionAsSurge()
			in.Unmarked.ScaleDown = append(in.Unmarked.ScaleDown, id)
		}
	}
	in.Kubernetes.Nodes.ByInstance = nodes
	return in
}

// listCordons returns the nodes of a group that may have Quorate's cordon. That has more parts than the one of kubectl or kops.
func (in Cluster) listCordons(group topology.Ref) groupstatus.Cordons {
	nodes := in.Kubernetes.Nodes
	cordons := groupstatus.Cordons{}
	for _, instance := range in.InstancesOf(group) {
		switch node := nodes.ByInstance[instance.ID]; {
		case instance.IsGone():
		case !node.Draining.IsZero():
			cordons[instance.ID] = groupstatus.CordonCopy{Since: node.Draining, Prior: node.PriorCordon}
		case !nodes.AreKnown(), node.IsCordonedByOthers() && node.IsScaleDownDisabled():
			cordons[instance.ID] = groupstatus.CordonCopy{}
		}
	}
	return cordons
}

// withOwnCordons returns the input in which a node has the cordon that a status lists, even if its annotations are lost.
func (in Cluster) withOwnCordons() Cluster {
	for _, status := range in.Statuses {
		for id, cordon := range status.Cordons {
			node, hasNode := in.Kubernetes.Nodes.ByInstance[id]
			isMarked := !node.Draining.IsZero() && node.PriorCordon == cordon.Prior
			if !hasNode || isMarked || node.FormatErr != nil {
				continue
			}

			node.Draining, node.PriorCordon = cordon.Since, cordon.Prior
			in.Kubernetes.Nodes.ByInstance = maps.Clone(in.Kubernetes.Nodes.ByInstance)
			in.Kubernetes.Nodes.ByInstance[id] = node
			if !node.Schedulable {
				in.UnmarkedCordons = append(in.UnmarkedCordons, id)
			}
		}
	}
	return in
}
