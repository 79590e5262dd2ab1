package planning

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/diff/prune"
	"github.com/quorate/quorate/diff/security"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/reconcile/upgradepath"
)

// computeDiff plans the cluster's deletion, its next upgrade step, or all changes that the manifests ask for.
func (p Planner) computeDiff(ctx context.Context, planned *draft) error {
	cluster := planned.manifests
	lifecycles, warnings := effectiveLifecycles(cluster, planned.State.Facts)

	if cluster.Policy.Deletion {
		planned.Plan = diff.Teardown(planned.State.Topology, planned.State.Instances)
		prune.KeepOverridden(&planned.Plan, lifecycles)
		planned.Plan.Cluster = cluster.Name
		planned.Plan.Region = cluster.Region
		planned.Plan.Warnings = append(warnings, planned.Plan.Warnings...)
		planned.State.UnmetPrerequisites = nil // they do not matter for a deletion
		return nil
	}

	target, err := p.resolveRevokingTarget(ctx, cluster, planned.State, planned.Accepted)
	if refusal, ok := errors.AsType[bootfiles.RefusalError](err); ok {
		planned.Plan = refusedPlan(cluster, refusal)
		return nil
	}
	if err != nil {
		return planned.refuseMissingKops(err)
	}
	want := target.Cluster.Topology
	have := target.state.Topology

	policy := planned.diffPolicy(target)
	policy.Lifecycles = lifecycles
	policy.NeverEncrypted = target.Cluster.FindNeverEncrypted()
	if policy.UnlaunchedUpgrade, err = upgradepath.IsUnlaunched(ctx, p.Observer.AWS, want, target.state); err != nil {
		return err
	}

	var keyWarnings []string
	policy.KeyARNs, keyWarnings = resolveKeyAliases(ctx, p.KeyARN, want, have)
	warnings = slices.Concat(warnings, warnOfUnknownVolumes(cluster, planned.State), keyWarnings)

	if planned.inventory, err = loadInventory(ctx, p.Kops, target.Cluster, have, planned.Accepted.Inventory); err != nil {
		return err
	}
	policy.Inventory = planned.inventory
	policy.Users = planned.State.Facts.Users
	policy.Unmanaged = diff.FindUnmanaged(want, have, planned.inventory, cluster.Policy.RemoveUnmanaged)

	planned.compare(target, policy)
	planned.Plan.Warnings = append(warnings, planned.Plan.Warnings...)
	return nil
}

// A planTarget is the fully rendered state that a plan aims for: that of the manifests, or an intermediate upgrade step, which is
// one Kubernetes minor version on the way to theirs.
type planTarget struct {
	upgradepath.Stage
	// state is the observed state, with the files of the state store.
	state actual.State
	// blockingHolds has a condition for each held group that the upgrade waits for, now or in a later step.
	blockingHolds []condition.Condition
	// versions has the full version of each intermediate minor version.
	versions map[int]string
	// minorUpgrade is set if an API server runs an older minor version than the manifests ask for.
	minorUpgrade bool
}

// resolveRevokingTarget is [Planner.resolveSettledTarget], but renders again if kops would go on installing an object that gives
// access, because the commit has removed all objects.
func (p Planner) resolveRevokingTarget(
	ctx context.Context, manifests desired.Cluster, observed actual.State, accepted desired.Settings,
) (planTarget, error) {
	target, err := p.resolveSettledTarget(ctx, manifests, observed, accepted.UpgradeSteps)
	if err != nil {
		return planTarget{}, err
	}

	objects := prune.ListObjectsToRewrite(target.Cluster.Topology, accepted.Inventory, target.Cluster.StoredManifests)
	if len(objects) == 0 {
		return target, nil
	}
	return p.resolveSettledTarget(ctx, manifests.WithKeptObjects(objects), observed, accepted.UpgradeSteps)
}

// resolveSettledTarget is [Planner.resolveTarget], but reads the state store again before it believes that Cilium's update replaces
// every node. That verdict compares three files with the addon that the control plane has applied, and kops runs between those reads.
// A new tag that is written and applied meanwhile looks like any other update.
func (p Planner) resolveSettledTarget(
	ctx context.Context, manifests desired.Cluster, observed actual.State, pinned map[int]string,
) (planTarget, error) {
	target, err := p.resolveTarget(ctx, manifests, observed, pinned)
	if err != nil {
		return planTarget{}, err
	}
	if !addons.CiliumMarksNodes(target.Cluster.Topology, target.state.Topology) {
		return target, nil
	}

	ctx = kopsstore.WithSnapshot(ctx, p.Cache, manifests.ConfigBase)
	return p.resolveTarget(ctx, manifests, observed, pinned)
}

// resolveTarget renders the cluster, and picks the Kubernetes version to plan for. pinned are the intermediate versions that an
// earlier reconcile has chosen.
func (p Planner) resolveTarget(
	ctx context.Context, manifests desired.Cluster, observed actual.State, pinned map[int]string,
) (planTarget, error) {
	// The manifests' version is rendered first, even if it is not the next one. That also reads the state store, which shows the
	// running versions when Kubernetes is unreachable.
	cluster, state, err := p.Kops.Complete(ctx, manifests, observed)
	if err != nil {
		return planTarget{}, err
	}

	minors, minorUpgrade := upgradepath.IntermediateMinors(manifests, state)
	if cluster.UpgradeSteps, err = upgradepath.ResolveVersions(ctx, p.Channel, manifests, minors, pinned); err != nil {
		return planTarget{}, err
	}

	target := planTarget{
		Stage:         upgradepath.Next(cluster, state),
		state:         state,
		blockingHolds: upgradepath.FindBlockingHolds(cluster, state),
		versions:      cluster.UpgradeSteps,
		minorUpgrade:  minorUpgrade,
	}
	if target.Cluster.KubernetesVersion != manifests.KubernetesVersion {
		if target.Cluster, target.state, err = p.Kops.Complete(ctx, target.Cluster, observed); err != nil {
			return planTarget{}, err
		}
	}

	target.Cluster.Topology = planner.RetainPermissions(target.Cluster.Topology, target.state.Topology, target.state.Facts.Marks)
	target.Cluster.Topology = addons.RetainNodeRoles(target.Cluster.Topology, target.state.Topology, target.state.Facts.TemplateVersions)
	if want, have := target.Cluster.Topology, target.state.Topology; addons.ChangesCiliumEntry(want, have) {
		target.Cluster.Topology = addons.SpareNodes(want, have, p.readInstalledCilium(ctx, target.state))
	}
	target.Cluster.Topology = prune.RevokeAccess(target.Cluster.Topology, target.state.Topology, prune.StoredAddons{
		Replaced:  target.Cluster.ReplacedAddons,
		Manifests: target.Cluster.StoredManifests,
		Installed: func() map[string]string { return p.readInstalledAddons(ctx, target.state) },
	})
	return target, nil
}

// readInstalledAddons returns the hash of each addon that the control plane has applied, or none if that is unknown.
func (p Planner) readInstalledAddons(ctx context.Context, state actual.State) map[string]string {
	if p.Kubernetes == nil || len(state.Instances) == 0 {
		return nil
	}

	installed, _, err := p.Kubernetes.InstalledAddons(ctx)
	if err != nil {
		return nil
	}
	return installed
}

// readInstalledCilium returns the hash of the Cilium addon that the control plane has applied, or "" if that is unknown.
func (p Planner) readInstalledCilium(ctx context.Context, state actual.State) string {
	// The observed channel has the hash of the addon without its IPsec keys.
	hash := p.readInstalledAddons(ctx, state)[topology.CiliumAddon]
	if hash != "" && hash == state.Facts.IPsecAddonHash {
		return addons.Hashes(state.Topology)[topology.CiliumAddon]
	}
	return hash
}

// diffPolicy returns the options for comparing the desired with the observed topology, except for those that need I/O.
func (d *draft) diffPolicy(target planTarget) diff.Policy {
	confirmations := d.Confirmations
	confirmNetwork := func(from, to string) (value string, confirmed bool) {
		effect := "switch the network from " + printable.Line(from) + " to " + printable.Line(to)
		request := confirmations.RequestOnce(confirm.SwitchNetwork, effect, from+" "+to)
		return request.Value, request.Confirmed
	}
	confirmKeyLoss := func() (value string, confirmed bool) {
		request := confirmations.RequestOnce(confirm.DropKey, "take an encryption key from the API servers", d.manifests.SpecDigest)
		return request.Value, request.Confirmed
	}

	return diff.Policy{
		KeepUnwanted:       !d.manifests.Policy.Prune,
		Now:                d.At,
		Rolling:            target.Cluster.Rolling,
		NeedsUpdate:        d.nodes.markedForUpdate(),
		Unjoined:           d.nodes.findUnjoined(target.state.Instances),
		TemplateVersions:   target.state.Facts.TemplateVersions,
		InRollout:          findGroupsInRollout(target.state),
		Extra:              countExtra(target.state),
		Capacities:         target.state.Facts.Desired,
		UsesBalancerHealth: target.state.Facts.UsesBalancerHealth,
		Drifted:            d.nodes.drifted,
		Usefulness:         d.nodes.rankUsefulness(),
		Deferred:           target.Deferred,
		RestoredAt:         d.Restore.Log.Last().Started,
		Restoring:          d.manifests.Policy.Restoring,
		Enlarged:           findEnlargedVolumes(d.State, d.Accepted),
		Blocked:            d.Images.Unlaunchable(),
		Stopped:            d.manifests.Policy.Stopped,
		AttachedTo:         d.State.Facts.AttachedTo,
		ReplaceVolumes:     volumesToReplace(d.manifests, d.State),
		ScheduledActions:   d.State.Facts.ScheduledActions,
		ConfirmNetwork:     confirmNetwork,
		ConfirmKeyLoss:     confirmKeyLoss,
	}
}

// findGroupsInRollout returns [diff.Policy.InRollout].
func findGroupsInRollout(state actual.State) map[topology.Ref]bool {
	groups := map[topology.Ref]bool{}
	for group, marks := range state.Facts.Marks {
		groups[group] = marks.RolledFrom.IsSet()
	}
	return groups
}

// countExtra returns [diff.Policy.Extra].
func countExtra(state actual.State) map[topology.Ref]int {
	extra := map[topology.Ref]int{}
	for _, group := range topology.Of[topology.AutoScalingGroup](state.Topology) {
		extra[group.Ref()] = state.CountExtra(group.Ref())
	}
	return extra
}

// compare makes the target that of the draft, computes the differences, and refuses those that cannot be applied.
func (d *draft) compare(target planTarget, policy diff.Policy) {
	d.Cluster = target.Cluster
	d.State = target.state
	d.UpgradeSteps = target.versions
	d.minorUpgrade = target.minorUpgrade

	d.Compared = true
	d.Comparison = Comparison{Policy: policy, Want: target.Cluster.Topology}

	// These would add requests to the plan.
	d.Comparison.Policy.ConfirmNetwork = nil
	d.Comparison.Policy.ConfirmKeyLoss = nil

	d.replan = func(asFound map[topology.Ref][]string) diff.Plan {
		keeping := policy
		keeping.KeptDrift = asFound

		plan := planner.Between(keeping, target.Cluster.Topology, target.state.Topology, target.state.Instances)
		plan.Cluster = d.manifests.Name
		plan.RefuseForeignRules(target.state.Topology)
		return plan
	}
	d.Plan = d.replan(nil)
	d.State.Instances = d.Plan.WithRelabeledAsCurrent(d.State.Instances, d.State.Facts.LaunchedVersions)

	d.Plan.Region = d.manifests.Region
	d.Plan.UpgradeStep = target.Step
	d.Plan.Blocked = append(d.Plan.Blocked, target.blockingHolds...)

	prune.AddRemovalCommands(&d.Plan, d.State.Topology, d.State.Bindings)
	prune.ListKeptAddons(&d.Plan, d.Cluster.Topology, d.Cluster.ReplacedAddons)
	if len(d.manifests.Addons()) == 0 {
		prune.ListKeptOwnObjects(&d.Plan, policy.Inventory, d.Cluster.RenderedManifests)
	}

	d.refuseUnexpectedKops()
	d.refuseUpgrade(policy.Blocked)
	d.checkStop(policy.Blocked)
	d.addProblems(d.Cluster.CheckTags(d.State.Topology))
	d.addProblems(d.manifests.CheckKubernetesSupport(d.Cluster.RenderedBy, d.State.Topology, d.State.Instances))
	for _, unmet := range d.State.UnmetPrerequisites {
		d.Plan.Refuse(unmet.Ref, unmet.Reason)
	}

	d.Plan.Notes = append(d.Plan.Notes, d.Images.Notes(d.State.Topology)...)
	for _, why := range d.Images.DescribeDeregistered() {
		d.Cluster.Warnings = append(slices.Clip(d.Cluster.Warnings), why.String())
	}
}

// classifySecurity adds the security-relevant changes to the plan. It compares the manifests with those in the state store, so
// that a pull request, quorate plan and the reconcile after the merge all agree.
func (d *draft) classifySecurity() {
	// Applying the accepted manifests again grants no new access.
	if d.Accepted.Digest == d.manifests.Digest {
		return
	}

	stored := manifest.Set{Documents: d.Cluster.StoredManifests, Annotations: d.Accepted.Annotations}
	wanted := manifest.Set{Documents: d.Cluster.RenderedManifests, Annotations: d.manifests.Annotations()}
	stored.Completed, wanted.Completed = manifest.CompletedIn(d.State.Topology), manifest.CompletedIn(d.Cluster.Topology)
	d.Plan.ClassifySecurity(stored, wanted)

	d.Plan.LocateFindings(d.manifests.Locate)

	// A restore that ran ahead of its manifests leaves an annotation that asks for nothing any more.
	if d.Restore.Log.Has(d.Cluster.Policy.Restore.Text) && !d.Restore.IsActive() {
		d.Plan.Security = slices.DeleteFunc(d.Plan.Security, func(finding security.Finding) bool {
			return finding.Path == "Cluster metadata.annotations[quorate.dev/restore]"
		})
	}
}

// refusedPlan returns the plan for manifests that kops rejects.
func refusedPlan(cluster desired.Cluster, refusal bootfiles.RefusalError) diff.Plan {
	plan := diff.Plan{Cluster: cluster.Name, Region: cluster.Region}
	refuseProblems(&plan, refusal.Problems)
	return plan
}

// refuseProblems adds one forbidden change for each position with a problem.
func refuseProblems(plan *diff.Plan, problems []desired.Problem) {
	// A plan has only one change per ref, so the problems at one position share a message.
	messages := map[string][]string{}
	for _, problem := range problems {
		position := fmt.Sprintf("%s:%d:%d", problem.File, problem.Line, problem.Column)
		message := problem.Message
		if problem.Path != "" {
			message = problem.Path + ": " + message
		}
		messages[position] = append(messages[position], message)

		ref := topology.Ref{Kind: topology.KindManifest, Name: position}
		plan.Refuse(ref, condition.Of(condition.ManifestRefused, "why", strings.Join(messages[position], "; ")))
	}
}

// addProblems refuses the plan for each error in the manifests, and adds the warnings to it.
func (d *draft) addProblems(problems []desired.Problem) {
	var refused []desired.Problem
	for _, problem := range problems {
		if problem.Severity == desired.Error {
			refused = append(refused, problem)
		} else {
			d.Cluster.Warnings = append(slices.Clip(d.Cluster.Warnings), formatWarning(problem))
		}
	}
	refuseProblems(&d.Plan, refused)
}

// checkStop adds a warning if the plan scales the cluster to zero. It refuses to stop a group whose AMI is deregistered, because that
// could not be started again.
func (d *draft) checkStop(unlaunchable map[topology.Ref]condition.Condition) {
	if !d.Plan.Stops() {
		return
	}
	d.Cluster.Warnings = append(slices.Clip(d.Cluster.Warnings), condition.Of(condition.ClusterStops).String())

	for _, change := range slices.Clone(d.Plan.Changes) { // Refuse reorders the changes
		if why := unlaunchable[change.Ref]; why.IsSet() && change.Stops() && change.Has("max") {
			d.Plan.Refuse(change.Ref, why)
		}
	}
}

// refuseUpgrade refuses version changes and new etcd members if the control plane cannot be rolled, because the cluster is
// stopped or an API server's AMI is deregistered. Workers would otherwise be upgraded before the control plane.
func (d *draft) refuseUpgrade(unlaunchable map[topology.Ref]condition.Condition) {
	changesEtcd := slices.ContainsFunc(d.Plan.Changes, func(change diff.Change) bool {
		return disruption.ChangesEtcdVersion(change) || disruption.AddsEtcdMembers(change)
	})

	for _, want := range topology.Of[topology.AutoScalingGroup](d.Cluster.Topology) {
		have, exists := d.State.Topology.Get(want.Ref())
		if !exists || !want.Role.ServesAPI() {
			continue
		}

		changesKubernetes := !d.Plan.UpgradeStep.IsLast() || disruption.ChangesKubernetesVersion(diff.Change{Want: want, Have: have})
		if !changesEtcd && !changesKubernetes {
			continue
		}

		if why := unlaunchable[want.Ref()]; why.IsSet() {
			d.Plan.Refuse(want.Ref(), why)
		} else if d.Cluster.Policy.Stopped {
			d.Plan.Refuse(want.Ref(), condition.Of(condition.StoppedCannotChange))
		}
	}
}
