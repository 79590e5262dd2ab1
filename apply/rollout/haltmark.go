package rollout

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// maxHaltAddons is how many addon hashes fit into the halt tag beside its other fields.
const maxHaltAddons = 14

// addonHashBytes is how much of the SHA-256 hash of an addon the halt tag keeps.
const addonHashBytes = 2

// HaltMark returns the tag that records a halt. The rollback, and the block on other rollouts, both follow from it. A rollout
// that cannot be undone gets no version to roll back to, unless it has never launched an instance.
func (r Record) HaltMark(have topology.Topology, group input.Group, instance, image string) topology.Halt {
	current, _ := topology.Find[topology.AutoScalingGroup](have, group.Ref)
	addons := slices.Sorted(maps.Keys(r.Addons))
	halt := topology.Halt{
		At:       group.Now,
		Instance: instance,
		Version:  group.Version,
		Image:    image,
		Digest:   current.Template,
		Addons:   hashAddons(have, addons[:min(len(addons), maxHaltAddons)]),
	}
	if group.Refusal != "" {
		halt.Refused = group.Version
	}

	neverLaunched := instance == "" && failedBeforeFirstLaunch(group)
	halt.Irreversible = group.Marks.RolledFrom.Irreversible && !neverLaunched
	if !halt.Irreversible {
		halt.LastGoodVersion = group.Marks.RolledFrom.Version
	}
	return halt
}

// failedBeforeFirstLaunch reports whether AWS has rejected the group's new template without launching an instance from it.
func failedBeforeFirstLaunch(group input.Group) bool {
	launchesFail := group.Launch.Failure != "" && group.Launch.Succeeded.Before(group.Marks.RolledFrom.At)
	refusedBeforeLaunch := group.Refusal != "" && group.Trial.Start.IsZero()
	return launchesFail || refusedBeforeLaunch
}

// HashFailedSettings returns the digest of the launch settings that a halt blames. Those are the manifests', which AWS may have
// refused or drift may have replaced, unless the manifests have others that Quorate may not try yet. It returns "" without a plan.
func HashFailedSettings(in input.Cluster, group topology.Ref) string {
	committed, isPlanned := topology.Find[topology.AutoScalingGroup](in.Committed, group)
	if !isPlanned {
		return ""
	}

	wantsOthers := slices.ContainsFunc(topology.LaunchFields, in.Proposed.Plan.Change(group).Has)
	if in.Mode.AppliesPlan() || !wantsOthers {
		return committed.LaunchSettings().Digest()
	}

	have, _ := topology.Find[topology.AutoScalingGroup](in.Have(), group)
	return have.LaunchSettings().Digest()
}

// HasFix reports whether the manifests have changed what failed: the group's template, its launch settings, or an addon of that
// rollout.
func HasFix(want topology.Topology, facts actual.Facts, group topology.Ref, halt topology.Halt) bool {
	wanted, stays := topology.Find[topology.AutoScalingGroup](want, group)
	if !stays {
		return true
	}
	if wanted.BootFilesPending != "" {
		return false // its template is not known yet
	}

	hasOtherTemplate := input.MayFixTemplate(want, facts, group, halt.Version, halt.Digest)
	hasOtherSettings := halt.Launch != "" && halt.Launch != wanted.LaunchSettings().Digest()
	return hasOtherTemplate || hasOtherSettings || changesAddonOf(halt, want)
}

// changesAddonOf reports whether the manifests change or remove one of the addons that the halted rollout installed.
func changesAddonOf(halt topology.Halt, want topology.Topology) bool {
	if halt.Addons == "" {
		return false
	}

	names := slices.Collect(maps.Keys(diff.AddonRevisions(want)))
	wanted := strings.Split(hashAddons(want, names), ",")
	return slices.ContainsFunc(strings.Split(halt.Addons, ","), func(hash string) bool { return !slices.Contains(wanted, hash) })
}

// hashAddons returns a comma-separated list with a short hash of the name and content of each named addon.
func hashAddons(cluster topology.Topology, names []string) string {
	contents := diff.AddonRevisions(cluster)
	var hashes []string
	for _, name := range names {
		if contents[name] != "" {
			sum := sha256.Sum256([]byte(name + " " + contents[name]))
			hashes = append(hashes, hex.EncodeToString(sum[:addonHashBytes]))
		}
	}
	return strings.Join(hashes, ",")
}

// PublishStatuses returns the writes of the marks that kops or an operator has deleted. It returns none in a pause, when the operator
// may be working with kops.
func PublishStatuses(in input.Cluster) (writes []action.Action) {
	if in.Paused.Is(condition.Paused) {
		return nil
	}

	for _, group := range slices.SortedFunc(maps.Keys(in.Statuses), topology.CompareRefs) {
		missing := in.Statuses[group].ListUnpublished(in.Facts.Marks[group])
		for _, key := range slices.Sorted(maps.Keys(missing)) {
			writes = append(writes, action.Mark{Group: group.Name, Key: key, Value: missing[key]})
		}
	}
	return writes
}
