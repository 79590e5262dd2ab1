package drift

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// listRecreations returns the changes that create the deleted groups again, each followed by its hooks and policies. They come from
// the last applied manifests, so that a commit which waits for a window does not reach AWS with them.
func (c *classifier) listRecreations(findings []Finding) (changes []diff.Change) {
	deleted := slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool { return !f.recreatesGroup() })
	if len(deleted) == 0 {
		return nil
	}

	applied, _ := c.history.Applied.loadTopology(c.Cluster.Topology)
	isMissing := func(ref topology.Ref) bool {
		_, exists := c.Have.Get(ref)
		return !exists && ref.Kind != topology.KindGiven
	}

	// A control-plane group that has lost a volume too needs a new etcd member, which is more than capacity.
	lacksVolume := slices.ContainsFunc(topology.EtcdVolumes(applied), func(volume topology.Volume) bool { return isMissing(volume.Ref()) })

	for _, finding := range deleted {
		group, wasApplied := topology.Find[topology.AutoScalingGroup](applied, finding.Ref)
		if !wasApplied || slices.ContainsFunc(topology.Dependencies(group), isMissing) {
			continue
		}
		if lacksVolume && diff.HostsEtcdMember(group) {
			continue
		}

		// The group launches the latest version of its template, and the state store still has the boot files of that.
		group.BootFiles = nil
		group.BootFilesPending = ""
		changes = append(changes, diff.Change{Ref: finding.Ref, Effect: diff.Create, Want: group})

		for ref, resource := range applied.All() {
			isPartOfGroup := ref.Kind == topology.KindLifecycleHook || ref.Kind == topology.KindScalingPolicy
			if isPartOfGroup && slices.Contains(topology.Dependencies(resource), finding.Ref) {
				changes = append(changes, diff.Change{Ref: ref, Effect: diff.Create, Want: resource})
			}
		}
	}
	return changes
}

// recreatesGroup reports whether the finding is a deleted group that is to be corrected.
func (f Finding) recreatesGroup() bool {
	return f.Ref.Kind == topology.KindAutoScalingGroup && categoryOf(f) == resourceMissing && !f.Blocked()
}
