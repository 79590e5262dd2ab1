package diff

import (
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// Input is all that a plan is computed from.
type Input struct {
	Policy
	// Want has the desired resources, and Have the actual ones.
	Want, Have topology.Topology
	Instances  []topology.Instance
	// MarkedLater maps instance IDs to the reason why a later plan will replace them. It is set only to predict [Plan.AddonRolls]
	// and [Plan.KeyRolls].
	MarkedLater map[string]string
}

// Policy holds the settings and observations that affect a plan, other than the desired and the actual resources. The zero value
// is the default.
type Policy struct {
	// KeepUnwanted disables pruning: owned resources that are no longer desired are listed in [Plan.Kept] instead of being
	// deleted.
	KeepUnwanted bool

	// Now is when AWS was observed. If it is zero, no instance is replaced because of its age.
	Now time.Time
	// Rolling holds the rolling update settings of each group, including its maximum instance age and the times in
	// quorate.dev/roll-at.
	Rolling map[topology.Ref]topology.RollingUpdate

	// Enlarged holds the etcd volumes that are larger than any version of the manifests asked for. They are not replaced by
	// smaller ones unless ReplaceVolumes lists them.
	Enlarged map[topology.Ref]bool
	// Restoring is set during an etcd restore. All members then get new volumes, so any control-plane group may change its
	// zone.
	Restoring bool
	// RestoredAt is when the last etcd restore began. Workers launched earlier are replaced, because they have seen data that
	// no longer exists.
	RestoredAt time.Time

	// NeedsUpdate holds the IDs of the instances whose nodes have the annotation kops.k8s.io/needs-update.
	NeedsUpdate map[string]bool
	// Unjoined holds the IDs of the instances that are known to have no node.
	Unjoined map[string]bool
	// TemplateVersions has the versions that groups and instances use, by launch template and number. Without them, every change
	// of a template replaces instances.
	TemplateVersions map[topology.Ref]map[string]topology.TemplateVersion
	// InRollout holds the groups whose rollout has begun and not ended.
	InRollout map[topology.Ref]bool
	// Extra counts the instances that each group has beyond its size because of a surge.
	Extra map[topology.Ref]int
	// Capacities has the desired capacity of each group. UsesBalancerHealth holds the groups with ELB health checks.
	Capacities         map[topology.Ref]int  `json:"-"`
	UsesBalancerHealth map[topology.Ref]bool `json:"-"`
	// Drifted holds the IDs of the instances that Karpenter has found to differ from their node pool.
	Drifted map[string]bool
	// Usefulness ranks instances by ID. A scale-down takes those with the lowest rank first. One that does not serve has zero or less.
	Usefulness map[string]int

	// ConfirmNetwork is called for a change that switches the network plugin or stops DNS updates. It returns the value of
	// quorate.dev/confirm that allows the change, and whether the user has set that value. If ConfirmNetwork is nil, such
	// changes are refused.
	ConfirmNetwork func(from, to string) (value string, confirmed bool) `json:"-"`
	// ConfirmKeyLoss is like ConfirmNetwork, for a change that takes an encryption key from the API servers.
	ConfirmKeyLoss func() (value string, confirmed bool) `json:"-"`
	// KeyARNs maps the KMS key aliases of etcd volumes to key ARNs.
	KeyARNs map[string]string
	// NeverEncrypted are the etcd volumes whose manifests do not ask for encryption, and did not before.
	NeverEncrypted map[topology.Ref]bool `json:",omitempty"`
	// KeptDrift lists, by resource, the fields that were changed outside Git and are to be left as they are in AWS. Fields that
	// change together share one name, such as "template"; see [Change.PartOf].
	KeptDrift map[topology.Ref][]string

	// UnlaunchedUpgrade is set if some groups have a newer Kubernetes version, but no API server was ever launched with it.
	UnlaunchedUpgrade bool
	// Deferred has the worker groups that wait for the API servers during a Kubernetes upgrade, each with a message for the user.
	// They keep their current template for now, or are not created yet. Their other fields are compared as usual.
	Deferred map[topology.Ref]string

	// Unmanaged lists the resources and list entries that were added outside Quorate. The plan keeps them unless their Remove is
	// set.
	Unmanaged []Unmanaged
	// Inventory names all that the manifests have asked for, now or earlier.
	Inventory Inventory `json:"-"`
	// Users lists, for resources that are removed or replaced, the AWS IDs of what uses them from outside the topology. The cluster's
	// own instances are among them.
	Users map[topology.Ref][]string `json:"-"`
	// Lifecycles are the lifecycle overrides, which make Quorate only validate a resource, or ignore it.
	Lifecycles topology.LifecycleOverrides
	// Blocked maps each group whose image is deregistered to the condition that says so. Such a group keeps its launch
	// template, and none of its instances is replaced.
	Blocked map[topology.Ref]condition.Condition

	// ReplaceVolumes maps the etcd volumes that the user asked to replace to their volume IDs.
	ReplaceVolumes map[topology.Ref]string
	// AttachedTo maps etcd volumes to the IDs of the instances that they are attached to.
	AttachedTo map[topology.Ref]string
	// ScheduledActions has the scheduled actions of each group. A minimum or maximum size that they set is left as it is.
	ScheduledActions map[topology.Ref][]topology.ScheduledAction
	// Stopped is set if the manifests scale the whole cluster to zero.
	Stopped bool
}

// IsFrozen reports whether a group keeps its current template and instances regardless of the manifests. That is the case if its
// image is deregistered, if its template was changed outside Git and that drift is only reported, or if it is a bastion that
// keeps running while the cluster is scaled to zero.
func (p Policy) IsFrozen(group topology.AutoScalingGroup) bool {
	if p.Blocked[group.Ref()].IsSet() || slices.Contains(p.KeptDrift[group.Ref()], TemplatePart) {
		return true
	}
	return p.Stopped && StaysUpWhenStopped(group)
}

// StaysUpWhenStopped reports whether the group is a bastion that keeps running while the cluster is stopped.
func StaysUpWhenStopped(want topology.AutoScalingGroup) bool {
	return want.Role == topology.Bastion && want.Max > 0
}
