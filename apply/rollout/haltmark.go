package rollout

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/diff/revision"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// maxHaltAddons is how many addon hashes fit into the halt tag beside its other fields.
const maxHaltAddons = 14

// addonHashBytes is how much of the SHA-256 hash of an addon the halt tag keeps.
const addonHashBytes = 2

// HaltMark returns the tag that records a halt. The rollback, and the block on other rollouts, both follow from it. A rollout
// that cannot be undone gets no version to roll back to, unless it has never launched an instance.
func (r Record) HaltMark(in input.Cluster, group input.Group, instance string) groupstatus.Halt {
	// While the manifests have to wait, they may have other addons than those that the rollout has installed.
	installed := in.Have()
	if appliesManifests(in, group.Ref) {
		installed = in.Committed
	}

	current, _ := topology.Find[topology.AutoScalingGroup](in.Have(), group.Ref)
	addons := slices.Sorted(maps.Keys(r.Addons))
	halt := groupstatus.Halt{
		At:        group.Now,
		Instance:  instance,
		Version:   group.Version,
		Digest:    current.Template,
		Manifests: hashAttemptedManifests(in, group.Ref, group.Marks.RolledFrom),
		Addons:    hashAddons(installed, addons[:min(len(addons), maxHaltAddons)]),
	}
	if !halt.Manifests.IsSet() {
		halt.Launch = current.LaunchSettings().Digest()
	}
	if group.Refusal != "" {
		halt.Refused = group.Version
	}

	launchesFail := group.Launch.Failure != "" && group.Launch.Succeeded.Before(group.Marks.RolledFrom.At)
	refusedBeforeLaunch := group.Refusal != "" && group.BootCanary.Start.IsZero()
	neverLaunched := instance == "" && (launchesFail || refusedBeforeLaunch)
	halt.Irreversible = group.Marks.RolledFrom.Irreversible && !neverLaunched
	if !halt.Irreversible {
		halt.LastGoodVersion = group.Marks.RolledFrom.Version
	}
	return halt
}

// appliesManifests reports whether this reconcile works towards the template that the manifests have for a group.
func appliesManifests(in input.Cluster, group topology.Ref) bool {
	want, _ := topology.Find[topology.AutoScalingGroup](in.Want, group)
	return in.Mode.AppliesPlan() && want.Template == in.CommittedGroup(group).Template && want.BootFilesPending == ""
}

// hashAttemptedManifests returns the digests of the manifests that a group's attempt works for. Those that have to wait have not
// been tried, and may be the fix.
func hashAttemptedManifests(in input.Cluster, group topology.Ref, from groupstatus.RollbackPoint) groupstatus.ManifestDigests {
	if from.IsSet() && !appliesManifests(in, group) {
		return from.Manifests
	}
	return hashManifests(in, group)
}

// hashManifests returns the digests of the present manifests, or zero if they are unknown or lack the group.
func hashManifests(in input.Cluster, ref topology.Ref) groupstatus.ManifestDigests {
	group, isPlanned := topology.Find[topology.AutoScalingGroup](in.Committed, ref)
	if !isPlanned || group.BootFilesPending != "" {
		return groupstatus.ManifestDigests{}
	}

	return groupstatus.ManifestDigests{
		Spec: fmt.Sprintf("%.4x", sha256.Sum256([]byte(in.UntaggedDigest))),
		Boot: revision.Launch(in.Committed, group, in.Bindings),
	}
}

// HasFix reports whether a commit has changed what failed: the group's template, its launch settings, or an addon of that rollout.
// It compares the manifests of the halt with the present ones. What the group launches or runs now does not count.
func HasFix(in input.Cluster, group topology.Ref, halt groupstatus.Halt) bool {
	wanted, stays := topology.Find[topology.AutoScalingGroup](in.Committed, group)
	if !stays {
		return true
	}
	if wanted.BootFilesPending != "" {
		return false // its template is not known yet
	}

	// A halt that came while the manifests were unknown can only be compared with what has failed in AWS.
	if !halt.Manifests.IsSet() {
		hasOtherSettings := halt.Launch != "" && halt.Launch != wanted.LaunchSettings().Digest()
		return hasOtherSettings || changesAddonOf(halt, in.Committed) || changesTemplateOf(halt, in, wanted)
	}

	// Both the text and what kops makes of it must have changed. Say the group has halted for a bad image. A commit to another group
	// changes only the text. A new address of the API, which kops renders into the boot files, changes only the output. If either
	// ended the halt, the group would launch the same bad image again, and might give up another working node for it.
	then, now := halt.Manifests, hashManifests(in, group)
	if now.Spec != then.Spec && (now.Boot != then.Boot || changesAddonOf(halt, in.Committed)) {
		return true
	}

	// The tags that the manifests had are in the attempt's two template versions, which no client can edit.
	from := in.MarksOf(group).RolledFrom
	versions := in.Facts.TemplateVersions[wanted.LaunchTemplate]
	failed, wasRead := versions[halt.Version]
	template, _ := topology.Find[topology.LaunchTemplate](in.Committed, wanted.LaunchTemplate)
	retagged := failed.Content
	retagged.Tags = template.Tags
	if wasRead && revision.MayFix(retagged, nil, versions[from.Version].Content, failed.Content) {
		return true
	}

	// A revert that was marked, but not written before the halt, has been recorded in place of the manifests that failed.
	isRevert := wanted.Template == versions[from.Version].Digest && wanted.Template != halt.Digest
	return isRevert && wanted.Template == from.Digest
}

// changesTemplateOf reports whether the manifests change the version of the template that has failed, in more than unrelated labels.
func changesTemplateOf(halt groupstatus.Halt, in input.Cluster, wanted topology.AutoScalingGroup) bool {
	versions := in.Facts.TemplateVersions[wanted.LaunchTemplate]
	failed, wasRead := versions[halt.Version]
	if wanted.Template == halt.Digest || !wasRead {
		return wanted.Template != halt.Digest
	}

	template, _ := topology.Find[topology.LaunchTemplate](in.Committed, wanted.LaunchTemplate)
	before := versions[in.MarksOf(wanted.Ref()).RolledFrom.Version]
	return revision.MayFix(template, wanted.BootFiles, before.Content, failed.Content)
}

// changesAddonOf reports whether the manifests change or remove one of the addons that the halted rollout installed.
func changesAddonOf(halt groupstatus.Halt, want topology.Topology) bool {
	if halt.Addons == "" {
		return false
	}

	names := slices.Collect(maps.Keys(addons.Revisions(want)))
	wanted := strings.Split(hashAddons(want, names), ",")
	return slices.ContainsFunc(strings.Split(halt.Addons, ","), func(hash string) bool { return !slices.Contains(wanted, hash) })
}

// hashAddons returns a comma-separated list with a short hash of the name and content of each named addon.
func hashAddons(cluster topology.Topology, names []string) string {
	contents := addons.Revisions(cluster)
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
		if _, exists := in.Have().Get(group); !exists {
			continue
		}

		missing := in.Statuses[group].ListUnpublished(in.Facts.Marks[group])
		for _, key := range slices.Sorted(maps.Keys(missing)) {
			writes = append(writes, action.Mark{Group: group.Name, Key: key, Value: missing[key]})
		}
	}
	return writes
}
