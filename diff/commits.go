package diff

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/karpenter"
	"github.com/quorate/quorate/internal/topology"
)

// A Commit is a cluster as one commit describes it, rendered without access to AWS. The zero value is a cluster that does not exist.
type Commit struct {
	Topology  topology.Topology
	Manifests Manifests
	// Policy has the settings that the manifests give, and no observations.
	Policy Policy
}

// BetweenCommits returns the plan from base to merged, as if base were applied and each group had its maxSize of nodes. It is what a
// pull request needs approvals for, and must not be applied. peers are the clusters that a new one is compared with.
//
// Nothing from AWS enters. Otherwise a change that waits would hide another: while a scale-down from three workers to two waits for a
// window, one to zero would terminate "the same" workers.
func BetweenCommits(base, merged Commit, peers []Manifests) Plan {
	instances := launchInstances(base.Topology)
	if merged.Topology.Len() == 0 {
		return Teardown(base.Topology, instances)
	}

	policy := merged.Policy
	policy.TemplateVersions = map[topology.Ref]map[string]topology.TemplateVersion{}
	for _, template := range topology.Of[topology.LaunchTemplate](base.Topology) {
		version := topology.TemplateVersion{Content: template, Digest: template.Digest(), BootHash: template.BootHash()}
		policy.TemplateVersions[template.Ref()] = map[string]topology.TemplateVersion{onlyVersion: version}
	}

	want := SpareNodes(merged.Topology, base.Topology, "")
	plan := policy.Between(want, withSharedResources(base.Topology, want), instances)
	for i := range plan.Changes {
		plan.Changes[i].countRefusal()
		if plan.Changes[i].disturbsFullGroup() {
			plan.Changes[i].Effect = max(plan.Changes[i].Effect, Roll)
		}
	}

	plan.RecordRelaxedSettings(merged.Topology, merged.Policy.Rolling, base.Policy.Rolling)
	plan.ClassifySecurity(base.Manifests, merged.Manifests, peers...)
	return plan
}

// onlyVersion is the version of each launch template of a [Commit].
const onlyVersion = "1"

// launchInstances returns one healthy, up-to-date instance for each group that can have any. It stands for all nodes of its group, so
// that a maxSize of 100,000 costs no more than one of 3. [Change.disturbsFullGroup] has what depends on their number.
func launchInstances(cluster topology.Topology) (instances []topology.Instance) {
	for _, group := range topology.Of[topology.AutoScalingGroup](cluster) {
		if group.Max == 0 || len(group.Zones) == 0 {
			continue
		}

		instances = append(instances, topology.Instance{
			ID:              group.Name,
			Group:           group.Ref(),
			Role:            group.Role,
			Zone:            group.Zones[0],
			Template:        group.Template,
			TemplateVersion: onlyVersion,
			State:           "running",
			Lifecycle:       "InService",
			Healthy:         true,
		})
	}

	for _, pool := range karpenter.ReadAddon(cluster).Pools() {
		instances = append(instances, topology.Instance{
			ID:       pool.Name,
			Pool:     pool.Ref(),
			NodePool: pool.Name,
			Role:     topology.Worker,
			State:    "running",
		})
	}
	return instances
}

// withSharedResources returns have with the resources that want only refers to, such as an existing subnet. They are taken to exist.
func withSharedResources(have, want topology.Topology) topology.Topology {
	resources := maps.Collect(have.All())
	for ref, resource := range want.All() {
		if _, exists := resources[ref]; !exists && topology.OwnershipOf(resource) == topology.Shared {
			resources[ref] = resource
		}
	}

	complete, err := topology.New(slices.Collect(maps.Values(resources))...)
	if err != nil {
		return have // they then count as created
	}
	return complete
}

// countRefusal gives a forbidden change the effect that it would have. A forbidden change has no risk, because it is never applied. But
// the plan against AWS can allow what this one forbids: the revert of an upgrade that has not begun is no downgrade.
func (c *Change) countRefusal() {
	switch {
	case c.Effect != Forbid:
		return
	case c.Have == nil:
		c.Effect = Create
	case c.Want == nil:
		c.Effect = Delete
	case c.Ref.Kind == topology.KindAutoScalingGroup:
		c.allowAs(Roll)
		c.Effect = Roll
	default:
		c.allowAs(InPlace)
		c.Effect = max(c.Effect, InPlace)
	}
}

// disturbsFullGroup reports whether the change of a group would terminate some of its instances if it had maxSize of them.
func (c Change) disturbsFullGroup() bool {
	want, isWanted := c.Want.(topology.AutoScalingGroup)
	have, exists := c.Have.(topology.AutoScalingGroup)
	if !isWanted || !exists || have.Max == 0 {
		return false
	}

	changesSpotShare := !want.Mixed.IsZero() && want.Mixed.OnDemandCount(have.Max) != have.Mixed.OnDemandCount(have.Max)
	losesSubnet := slices.ContainsFunc(have.Subnets, func(subnet topology.Ref) bool { return !slices.Contains(want.Subnets, subnet) })
	return want.Max < have.Max || changesSpotShare || losesSubnet
}

// DigestEdits returns the hex SHA-256 of the fields that differ between two versions of the manifests, with their old and new values.
// It stays the same if another commit changes other fields of both. It is empty if nothing differs.
func DigestEdits(before, after Manifests) string {
	text := appendEdits(nil, nil, parseManifests(before).asMap(), parseManifests(after).asMap())
	if len(text) == 0 {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256(text))
}

// appendEdits adds a line for each edit at path or below it. Unlike [ListEdits], it hides and shortens no value. A list is one value,
// because its order can matter.
func appendEdits(text []byte, path []string, before, after any) []byte {
	if reflect.DeepEqual(before, after) {
		return text
	}

	oldFields, wasMap := before.(map[string]any)
	newFields, isMap := after.(map[string]any)
	if !wasMap || !isMap {
		return fmt.Appendf(text, "%q %#v %#v\n", path, before, after) // fmt prints maps in key order
	}

	for _, key := range unionKeys(oldFields, newFields) {
		text = appendEdits(text, append(slices.Clip(path), key), oldFields[key], newFields[key])
	}
	return text
}
