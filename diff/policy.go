package diff

import (
	"cmp"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// Policy is what a cluster's authors have decided about its plans. The zero value is the
// default.
type Policy struct {
	// KeepUnwanted leaves what is ours and no longer wanted where it is, and tells it.
	KeepUnwanted bool
	// Now is when AWS was checked. Without it no instance is too old.
	Now time.Time
	// Rolling says from when on, and up to which age, instances of a group may stay.
	Rolling map[topology.Ref]topology.RollingUpdate
	// Enlarged are the etcd volumes that are larger than any manifests asked for. They are not shrunk unless ReplaceVolumes has them.
	Enlarged map[topology.Ref]bool
	// Restoring says that a restore gives all etcd members new volumes, so that any control-plane group may change its zone.
	Restoring bool
	// RestoredAt is when the last restore of etcd began. Workers from before that have seen data that is gone.
	RestoredAt time.Time
	// Marked are the ids of instances whose nodes ask to be replaced.
	Marked map[string]bool
	// ConfirmNetwork is asked about a change of the network plugin, or the end of DNS updates. It returns the value of quorate.dev/confirm that allows it, and
	// whether that was given. If it is nil, the change is refused.
	ConfirmNetwork func(from, to string) (value string, confirmed bool)
	// KeyARNs has the KMS key that each alias of an etcd volume stands for.
	KeyARNs map[string]string
	// AsFound are the parts of resources that stay as AWS has them, because they have drifted; see [Change.PartOf].
	AsFound map[topology.Ref][]string
	// UnlaunchedUpgrade says that no API server was ever launched with the newer Kubernetes version that some groups have.
	UnlaunchedUpgrade bool
	// Deferred are groups whose instances keep the template that they have for now, or that are not made yet,
	// each with the reason. What else differs in them is a change all the same.
	Deferred map[topology.Ref]string
	// Unmanaged is the result of [FindUnmanaged].
	Unmanaged []Unmanaged
	// Lifecycles say which resources are only compared, or ignored.
	Lifecycles topology.LifecycleOverrides
	// Blocked are the groups whose image is deregistered, each with the reason. They keep their launch template, and none of
	// their instances is replaced.
	Blocked map[topology.Ref]condition.Condition
	// ReplaceVolumes has the ids of the etcd volumes that the author wants replaced, and Holders those of the instances that
	// etcd volumes are attached to.
	ReplaceVolumes, Holders map[topology.Ref]string
	// Stopped says that the manifests have the whole cluster at zero.
	Stopped bool

	want, have topology.Topology // of the plan that is being made
	// markedByAddon says by instance id why an addon will mark its node; see predictAddonRolls.
	markedByAddon map[string]string
}

const unwantedKept = "it belongs to the cluster, and is no longer in the manifest, but quorate.dev/prune is \"false\"; remove it by hand, or the annotation"

// keeps is why an unwanted resource stays; empty if it goes.
func (p Policy) keeps(want topology.Topology, have topology.Resource) string {
	keep := cmp.Or(rows[have.Ref().Kind].keep, recordKept(have))
	if keep == "" && p.KeepUnwanted && !isSetting(want, have) {
		keep = unwantedKept
	}
	return keep
}

// isSetting reports whether a resource is no more than a setting of one that is wanted. A
// narrowed access list must narrow under every policy.
func isSetting(want topology.Topology, have topology.Resource) bool {
	var of topology.Ref
	switch have := have.(type) {
	case topology.SecurityGroupRule:
		of = have.Group
	case topology.Listener:
		of = have.LoadBalancer
	case topology.LifecycleHook:
		of = have.Group
	case topology.ScalingPolicy:
		of = have.Group
	case topology.ScheduledAction:
		of = have.Group
	default:
		return false
	}
	_, wanted := want.Get(of)
	return wanted || of.Kind == topology.KindGiven
}
