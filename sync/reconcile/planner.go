package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/etcdbackup"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/backups"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/topology"
)

// Observe reads the AWS resources of a cluster. It is read-only.
type Observe func(ctx context.Context, scope actual.Scope) (actual.State, error)

// A Planner compares a cluster's manifests with AWS. It never changes AWS resources. Only access.Provider builds one.
type Planner struct {
	Observe Observe
	// Kops renders the manifests into the desired topology.
	Kops Kops

	// Prefetch reads the state store objects that Kops will need, while AWS is still being observed. It may be nil.
	Prefetch func(context.Context, desired.Cluster)
	// Cache holds the objects of state stores by ETag. It may be zero.
	Cache durable.EncryptedCache
	// RenderCache is the local cache of kops's output. It is nil if the implementation of Kops has no cache.
	RenderCache RenderCache
	// StoredImage reads an instance group's spec.image from the state store. found is false if the store has no such group.
	StoredImage func(ctx context.Context, c desired.Cluster, instanceGroup string) (image string, found bool, err error)

	// Prices are used to estimate the cost of a plan. If the table is empty, there is no estimate.
	Prices prices.Table
	// Preflight checks whether AWS would accept a plan's changes, before any of them is made.
	Preflight Preflight
	// Backups lists the backups of each etcd cluster, with the results of verifying them. It is nil for a planner that only
	// reports health.
	Backups func(context.Context, desired.Settings) ([]backups.Status, error)

	// Kubernetes is nil if there is no access to the cluster's API.
	Kubernetes Kubernetes
	// OpenUpgradeAPI connects to Kubernetes to find what a minor version upgrade would break. Without access to Kubernetes it
	// returns [ErrNoKubernetes].
	OpenUpgradeAPI func(context.Context) (UpgradeAPI, error)
	// Channel fetches the kops channel, which recommends the patch versions for an upgrade over several minor versions.
	Channel channel.Fetch

	// Identity prevents a cluster from being mistaken for another one, or from being created twice.
	Identity *identity.Checker
	// Store opens the cluster's folder of Quorate's state.
	Store func(context.Context, desired.Cluster) (*state.Store, error)
	// OpenBackups opens the backup store of an etcd cluster by its URL.
	OpenBackups func(ctx context.Context, url string) (etcdbackup.Store, error)

	// ControlPlane observes the control plane. It is nil if that is not possible. CanProbeEtcd is set if there is a client certificate
	// for etcd.
	ControlPlane func(context.Context, desired.Cluster, topology.Bindings) (health.ControlPlane, error)
	CanProbeEtcd bool
	// KeyARN returns the ARN of the KMS key that an alias refers to.
	KeyARN func(ctx context.Context, alias string) (string, error)
	// Observer reads the state of the cluster's nodes, pods and etcd members. It changes nothing.
	Observer actual.Observer
	// Now returns the current time, by the same clock that is used to apply the plan.
	Now func() time.Time

	// drift finds and records the changes to AWS that no commit asked for. It is nil outside a reconcile, and the stored drift
	// history is then only read.
	drift *drift.Tracker
	// planOnly is set for a service that never changes anything. quorumSeen is when the reconciler last saw etcd with quorum.
	planOnly   bool
	quorumSeen time.Time
	// checked caches check results between reconciles. If it is nil, every plan gets a preflight and a dry-run eviction of the
	// pods on the nodes that it replaces.
	checked *planChecks
	// imageWait, if set, is why automatic image updates under quorate.dev/follow-image must wait.
	imageWait condition.Condition
}

// Planned is a plan, with the desired and the observed state that it was computed from.
type Planned struct {
	// Cluster is the plan's target: what the manifests describe, or an intermediate upgrade step, which is one Kubernetes minor
	// version on the way to theirs.
	Cluster desired.Cluster
	State   actual.State
	Plan    diff.Plan
	Steps   []order.Step
	// Comparison is what State was compared with. It is zero for a deletion, and if kops rejected the manifests.
	Comparison Comparison

	// ControlPlane is the one that the steps were ordered by, or nil if it was not observed.
	ControlPlane *health.ControlPlane
	// Drift has the differences that no commit asked for; nil if the manifests were not compared with AWS.
	Drift *drift.Report
	// KopsDrift is set if a newer kops than Git asks for has written the state store.
	KopsDrift condition.Condition
	// Images has the AMI of each group with a launch template, in the order of the manifests.
	Images []GroupImage
	// Identity is the result of checking the cluster's account, region, VPC and etcd volumes.
	Identity identity.Result
	// FirstPlan explains the likely cause of each change. It is nil unless the cluster exists in AWS, and Quorate has never
	// applied it.
	FirstPlan *render.FirstPlan

	// PlanFailure is why [Planner.Inspect] could only observe the cluster, and not compare it with its manifests.
	PlanFailure condition.Condition
	// Rollout describes how the plan replaces instances.
	Rollout render.Rollout
	// Cost is zero if the planner has no prices.
	Cost prices.Comparison
	// At is when the observation of AWS started.
	At time.Time

	// Warnings do not block the plan. They come from checks such as the preflight and the dry-run eviction of pods.
	Warnings []string
	// Blockers are the Warnings that a rollout would wait for.
	Blockers []string
	// Overridden are the preflight failures that a user has chosen to ignore, with quorate.dev/confirm.
	Overridden []string
	// UpgradeSteps are the Kubernetes versions between the running one and the desired one, by minor version.
	UpgradeSteps map[int]string

	accepted      desired.Settings    // the settings of the last manifests that could proceed, or zero
	specDigest    string              // of the manifests, also if Cluster is an intermediate upgrade step
	inventory     diff.Inventory      // the resources that the cluster is proven to own
	orderedBy     order.Status        // the group statuses that Steps is sorted by
	compared      bool                // kops accepted the manifests, so State also has the state store's files
	incomplete    bool                // AWS omitted something or Kubernetes did not respond
	imageWait     condition.Condition // why automatic image updates must wait, or zero
	stranded      condition.Condition // the volumes that would be left without a node, until that is confirmed
	restore       restoreState
	confirmations *confirm.Ledger
	endedHalts    map[topology.Ref]topology.Mark // the halted rollouts that may resume, by group
}

// A Comparison is the desired side of a diff. Unlike the topology of [Planned.Cluster], Want has not adopted any drift.
type Comparison struct {
	Policy diff.Policy
	Want   topology.Topology
}

// A draft is a plan that is being computed. The checks of the planner add their refusals, warnings and notes to it.
type draft struct {
	Planned
	// minorUpgrade is set if an API server runs an older minor version than the desired one.
	minorUpgrade bool
	// probed is the control plane as it was observed for the order. Unlike ControlPlane, it is set even if no etcd member answered.
	probed *health.ControlPlane
	// observed and nodes are what the manifests were compared with. Unlike State, observed lacks the files of the state store.
	observed actual.State
	nodes    nodeList
	// replan plans again, and leaves the given fields as they are in AWS.
	replan func(asFound map[topology.Ref][]string) diff.Plan
}

// Plan observes AWS and computes a plan. It makes only read calls and dry runs. If kops rejects the manifests, it returns a plan
// with forbidden changes and no error.
func (p Planner) Plan(ctx context.Context, c desired.Cluster) (Planned, error) {
	planned, err := p.plan(ctx, c)
	if err != nil {
		return Planned{}, err
	}
	return planned, nil
}

// plan implements Plan. On an error, it still returns the observed state if the cluster's account, region, VPC and etcd volumes
// could be checked against those on record.
func (p Planner) plan(ctx context.Context, c desired.Cluster) (Planned, error) {
	planned, err := p.draftPlan(kopsstore.WithSnapshot(ctx, p.Cache, c.ConfigBase), c)
	return planned.Planned, err
}

// draftPlan implements plan, and never returns nil. ctx must have a snapshot of the state store.
func (p Planner) draftPlan(ctx context.Context, c desired.Cluster) (*draft, error) {
	at := p.Now()
	awaitPrefetch := p.startPrefetch(ctx, c)
	defer awaitPrefetch()

	c, err := p.renderSketch(ctx, c)
	if refusal, ok := errors.AsType[bootfiles.RefusalError](err); ok {
		return &draft{Planned: Planned{Cluster: c, At: at, Plan: refusedPlan(c, refusal)}}, nil
	}
	if err != nil {
		return &draft{}, err
	}

	state, incomplete, err := p.observeWithRetry(ctx, c)
	if err != nil {
		return &draft{}, fmt.Errorf("observe %s: %w", c.Name, err)
	}

	read := awaitPrefetch()
	accepted := read.stored.accepted
	planned := &draft{}
	planned.Planned = Planned{
		State:         state,
		At:            at,
		imageWait:     p.imageWait,
		accepted:      accepted,
		specDigest:    c.SpecDigest,
		confirmations: newLedger(c, state, accepted),
	}

	if err := p.checkRestoreAndIdentity(ctx, c, planned, read); err != nil {
		return &draft{}, err
	}
	c.Policy.Restoring = planned.restore.isActive()
	if c.Policy.Restoring { // the Kubernetes API is down, or soon will be
		p.Kubernetes = nil
		p.ControlPlane = nil
	}

	c, planned.Images, err = p.pinImages(ctx, c, &planned.State, accepted)
	if err != nil {
		return &draft{}, err
	}
	planned.Cluster = c

	nodeInfo := p.listNodes(ctx, c, planned.State.Instances)
	planned.State.Instances = nodeInfo.fillVersions(planned.State.Instances)
	planned.observed = planned.State
	planned.nodes = nodeInfo

	err = p.computeDiff(ctx, planned, nodeInfo, accepted.Inventory)
	planned.incomplete = incomplete || nodeInfo.err != nil || c.Policy.Restoring
	planned.Cluster.Policy.Paused = read.stored.pauseReason(c.Policy.Paused)
	if err != nil {
		return planned, err
	}

	err = p.finishPlan(ctx, c, planned, nodeInfo)
	return planned, err
}

// checkRestoreAndIdentity finds out whether an etcd restore is requested or running, and checks the cluster's identity: its
// account, region, VPC and etcd volumes. It stores both results in planned. An identity error takes precedence over an error from
// reading the stored state.
func (p Planner) checkRestoreAndIdentity(ctx context.Context, c desired.Cluster, planned *draft, read prefetched) (err error) {
	if read.err == nil {
		planned.restore, read.err = p.reviewRestore(ctx, c, planned.State, read.stored.restores, planned.confirmations)
	}
	confirmLoss := planned.restore.confirmLoss(planned.confirmations)
	planned.Identity, err = read.identity.Check(ctx, c, planned.State, confirmLoss)
	if err = cmp.Or(err, read.err); err != nil {
		return err
	}
	planned.Identity.PruneCreated(planned.State.Topology, planned.At)
	return nil
}

// finishPlan applies the restore, identity, drift and preflight checks to a plan, orders its steps, and estimates its rollout and
// cost.
func (p Planner) finishPlan(ctx context.Context, c desired.Cluster, planned *draft, nodeInfo nodeList) error {
	if planned.compared {
		planned.Plan.RecordRelaxedSettings(planned.Cluster.Topology, c.Rolling, planned.accepted.Rolling)
		planned.classifySecurity(c)
	}
	if err := p.planRestore(ctx, c, planned); err != nil {
		return err
	}
	for ref, why := range planned.Identity.Refused {
		planned.Plan.Refuse(ref, why)
	}

	planned.reviewHalts()
	if err := p.applyDriftPolicy(ctx, c, planned); err != nil {
		return err
	}

	planned.FirstPlan = reviewFirstPlan(planned.Planned)
	if err := p.runChecks(ctx, c, planned, nodeInfo); err != nil {
		return err
	}

	p.orderSteps(ctx, planned, nodeInfo)
	planned.listLeadershipRetries()
	planned.listDeadNodes(c)
	p.listStoppedWork(ctx, c, planned)

	planned.Rollout = describeRollout(planned.Planned)
	planned.warnOfZoneLoss()
	planned.warnOfKarpenterNodes(nodeInfo)
	planned.Cost = p.estimateCost(planned.Planned)

	if stale := planned.StaleRead(); stale.IsSet() {
		planned.Warnings = append(planned.Warnings, stale.String()+", which Quorate has just created; this plan may be out of date")
	}
	if nodeInfo.err != nil {
		planned.Warnings = append(planned.Warnings,
			fmt.Sprintf("whether nodes ask to be replaced, and whether instances can be drained, is unknown: %v", nodeInfo.err))
	}
	return nil
}

// estimateCost returns zero if the planner has no prices.
func (p Planner) estimateCost(planned Planned) prices.Comparison {
	if len(p.Prices.Regions) == 0 {
		return prices.Comparison{}
	}
	return p.Prices.Compare(
		planned.Cluster.Region, planned.targetTopology(), planned.State.Topology, listKeptRefs(planned.Plan), planned.State.Instances,
	)
}

// observeWithRetry observes AWS. If an existing cluster seems to lack resources, it observes again, returns the more complete
// state, and sets incomplete. A single list that is wrongly empty could otherwise remove the API servers from their load
// balancer, or roll every instance.
func (p Planner) observeWithRetry(ctx context.Context, c desired.Cluster) (state actual.State, incomplete bool, err error) {
	first, err := p.Observe(ctx, ScopeOf(c))
	if err != nil || c.Policy.Deletion {
		return first, false, err
	}

	isNewCluster := len(topology.EtcdVolumes(first.Topology)) == 0
	if isNewCluster || countMissing(c, first) == 0 {
		return first, false, nil
	}

	second, err := p.Observe(ctx, ScopeOf(c))
	if err == nil && countMissing(c, second) > countMissing(c, first) {
		return first, true, nil
	}
	return second, true, err
}

// countMissing counts what an observation lacks: desired resources, and launch template versions that are in use. Having no
// instances at all counts as one.
func countMissing(c desired.Cluster, state actual.State) (n int) {
	for ref := range c.Topology.ResolveIDs(state.Topology, state.Bindings).All() {
		have, shown := state.Topology.Get(ref)
		group, isGroup := have.(topology.AutoScalingGroup)
		isObservedLater := ref.Kind == topology.KindStoreFile || ref.Kind == topology.KindStoreSecret
		if isGroup && group.Template == "" {
			n++
		} else if !shown && c.Policy.Lifecycles.Manages(ref) && !isObservedLater {
			n++
		}
	}

	for _, instance := range state.Instances {
		if !instance.Group.IsZero() && instance.Template == "" {
			n++
		}
	}
	if len(state.Instances) == 0 {
		n++
	}
	return n
}

// computeDiff plans the cluster's deletion, its next upgrade step, or all changes that the manifests ask for. recorded is
// the stored list of resources that the cluster owns.
func (p Planner) computeDiff(ctx context.Context, planned *draft, nodes nodeList, recorded diff.Inventory) error {
	c := planned.Cluster
	state := planned.State
	overrides, warnings := effectiveLifecycles(c, state.Facts)

	if c.Policy.Deletion {
		planned.Plan = diff.Teardown(state.Topology, state.Instances)
		planned.Plan.KeepOverridden(overrides)
		planned.State.UnmetPrerequisites = nil // missing prerequisites do not matter for a deletion
	} else {
		next, err := p.resolveTarget(ctx, c, state, planned.accepted.UpgradeSteps)
		if refusal, ok := errors.AsType[bootfiles.RefusalError](err); ok {
			planned.Plan = refusedPlan(c, refusal)
			return nil
		}
		if err != nil {
			return planned.refuseMissingKops(err)
		}

		policy := planned.diffPolicy(next, nodes)
		if policy.UnlaunchedUpgrade, err = p.isUnlaunchedUpgrade(ctx, next.cluster.Topology, next.state); err != nil {
			return err
		}
		var unresolved []string
		policy.KeyARNs, unresolved = p.resolveKeyAliases(ctx, next.cluster.Topology, next.state.Topology)
		if planned.inventory, err = p.loadInventory(ctx, next.cluster, next.state.Topology, recorded); err != nil {
			return err
		}
		policy.Lifecycles = overrides
		policy.Unmanaged = diff.FindUnmanaged(next.cluster.Topology, next.state.Topology, planned.inventory, c.Policy.RemoveUnmanaged)
		warnings = slices.Concat(warnings, unknownVolumes(c, state), unresolved)

		planned.Cluster = next.cluster
		planned.State = next.state
		planned.compared = true
		planned.Comparison = Comparison{Policy: policy, Want: next.cluster.Topology}
		planned.Comparison.Policy.ConfirmNetwork = nil // it refers to the whole draft

		planned.replan = func(asFound map[topology.Ref][]string) diff.Plan {
			policy := policy
			policy.KeptDrift = asFound
			return policy.Between(next.cluster.Topology, next.state.Topology, next.state.Instances)
		}
		planned.Plan = planned.replan(nil)
		planned.Plan.UpgradeStep = next.upgradeStep
		planned.Plan.Blocked = append(planned.Plan.Blocked, next.blockingHolds...)
		planned.UpgradeSteps = next.steps
		planned.minorUpgrade = next.minorUpgrade

		planned.refuseUnexpectedKops()
		planned.refuseUpgrade(policy.Blocked)
		planned.checkStop(policy.Blocked)
		planned.addImageNotes()
	}

	planned.Plan.Cluster = c.Name
	planned.Plan.Region = c.Region
	planned.Plan.Warnings = append(warnings, planned.Plan.Warnings...)
	for _, unmet := range planned.State.UnmetPrerequisites {
		planned.Plan.Refuse(unmet.Ref, unmet.Reason)
	}
	return nil
}

// diffPolicy returns the options for comparing the desired with the observed topology, except for those that need I/O. p.Cluster
// must still be the cluster of the manifests, not an intermediate upgrade step.
func (p Planned) diffPolicy(target planTarget, nodes nodeList) diff.Policy {
	c := p.Cluster
	return diff.Policy{
		KeepUnwanted:     !c.Policy.Prune,
		Now:              p.At,
		Rolling:          target.cluster.Rolling,
		NeedsUpdate:      nodes.markedForUpdate(),
		Drifted:          nodes.drifted,
		Usefulness:       nodes.rankUsefulness(),
		Deferred:         target.deferred,
		RestoredAt:       p.LastRestore().Started,
		Restoring:        c.Policy.Restoring,
		Enlarged:         findEnlarged(p.State, p.accepted),
		Blocked:          blockedGroups(p.Images),
		Stopped:          c.Policy.Stopped,
		AttachedTo:       p.State.Facts.AttachedTo,
		ReplaceVolumes:   volumesToReplace(c, p.State),
		ScheduledActions: p.State.Facts.ScheduledActions,
		ConfirmNetwork: func(from, to string) (string, bool) {
			request := p.confirmations.RequestOnce(confirm.SwitchNetwork,
				"switch the network from "+printable.Line(from)+" to "+printable.Line(to), from+" "+to)
			return request.Value, request.Confirmed
		},
	}
}

// refusedPlan returns the plan for manifests that kops rejects. It has one forbidden change for each position with an error.
func refusedPlan(c desired.Cluster, refusal bootfiles.RefusalError) diff.Plan {
	plan := diff.Plan{Cluster: c.Name, Region: c.Region}
	messages := map[string][]string{} // by position, because a plan has only one change per ref
	for _, problem := range refusal.Problems {
		position := fmt.Sprintf("%s:%d:%d", problem.File, problem.Line, problem.Column)
		messages[position] = append(messages[position], strings.TrimPrefix(problem.Path+": "+problem.Message, ": "))
		plan.Refuse(
			topology.Ref{Kind: topology.KindManifest, Name: position},
			condition.Of(condition.ManifestRefused, "why", strings.Join(messages[position], "; ")),
		)
	}
	return plan
}

// targetTopology returns the topology that exists once the plan is applied.
func (p Planned) targetTopology() topology.Topology {
	if p.Plan.IsTeardown() {
		return topology.Topology{}
	}

	target := p.Cluster.Topology
	for _, group := range topology.Of[topology.AutoScalingGroup](target) { // scheduled actions may overrule the manifests' sizes
		sized, found := p.Plan.Change(group.Ref()).Want.(topology.AutoScalingGroup)
		if !found {
			sized, found = topology.Find[topology.AutoScalingGroup](p.State.Topology, group.Ref())
		}
		if found {
			group.Min = sized.Min
			group.Max = sized.Max
			target = target.Swap(group.Ref(), group)
		}
	}
	return target
}

// listKeptRefs returns the resources that the plan leaves in place although the manifests do not ask for them.
func listKeptRefs(plan diff.Plan) []topology.Ref {
	var refs []topology.Ref
	for _, k := range plan.Kept {
		refs = append(refs, k.Ref)
	}
	for _, u := range plan.Unmanaged {
		if u.Field == "" {
			refs = append(refs, u.Ref)
		}
	}
	return refs
}

// kindsFoundByName are the kinds that an observation must request by name. AWS cannot search IAM resources, Classic load
// balancers or additional VPC CIDR blocks by tag. Egress-only internet gateways are observed only if the manifests ask for one.
var kindsFoundByName = map[topology.Kind]bool{
	topology.KindClassicELB:        true,
	topology.KindIAMRole:           true,
	topology.KindInstanceProfile:   true,
	topology.KindOIDCProvider:      true,
	topology.KindEgressOnlyGateway: true,
}

// ScopeOf returns what to observe for a cluster: its own resources, the shared ones that its manifests give by ID, those that can
// only be found by name, its DNS records and its images.
func ScopeOf(c desired.Cluster) actual.Scope {
	scope := actual.Scope{
		Cluster:         c.Name,
		Region:          c.Region,
		DeletesCluster:  c.Policy.Deletion,
		Images:          c.Images(),
		InstanceTypes:   c.UnlistedTypes(),
		ImageByTemplate: map[topology.Ref]string{},
	}

	for ref, resource := range c.Topology.All() {
		if topology.OwnershipOf(resource) == topology.Shared {
			scope.Shared = append(scope.Shared, ref)
		} else {
			scope.Owned = append(scope.Owned, ref)
		}
		if topology.OwnershipOf(resource) == topology.Owned && kindsFoundByName[ref.Kind] {
			scope.NamedInManifest = append(scope.NamedInManifest, ref)
		}
		if record, ok := resource.(topology.DNSRecord); ok {
			scope.Zone = record.Zone
			scope.Records = append(scope.Records, ref)
		}
		if subnet, ok := resource.(topology.Subnet); ok && subnet.IPv6CIDR != "" && !strings.HasPrefix(subnet.IPv6CIDR, "/") {
			scope.LiteralIPv6Subnets = append(scope.LiteralIPv6Subnets, ref)
		}
		if template, ok := resource.(topology.LaunchTemplate); ok {
			scope.ImageByTemplate[ref] = template.Image
		}
	}

	scope.Lifecycles = c.Policy.Lifecycles
	// Without DNS records, instances reach the API load balancer by its IP addresses.
	scope.APIAddresses = len(scope.Records) == 0 && !scope.DeletesCluster
	return scope
}

// Render converts the plan for display: the steps in order, then the forbidden changes. problems are warnings about the
// manifests, and are listed before the plan's own warnings.
func (p Planned) Render(problems ...desired.Problem) render.Plan {
	p = p.withAddonRolls()

	var warnings []string
	for _, problem := range problems {
		if problem.UnknownField {
			continue // Cluster.Warnings already has the unknown fields, for the kops version that was used
		}
		problem.Severity = desired.Error // this severity has no prefix; the plan adds "warning" itself
		warnings = append(warnings, problem.String())
	}

	out := render.Plan{
		Cluster:       p.Plan.Cluster,
		Region:        p.Plan.Region,
		Kept:          p.Plan.Kept,
		Notes:         p.Plan.Notes,
		Held:          p.Plan.HeldNotice(),
		Warnings:      slices.Concat(warnings, p.Cluster.Warnings, p.Plan.Warnings, p.Warnings),
		Cost:          p.Cost,
		Rollout:       p.Rollout,
		Instances:     p.Plan.Instances,
		At:            p.At,
		FirstPlan:     p.FirstPlan,
		Unmanaged:     p.Plan.Unmanaged,
		Security:      p.Plan.Security,
		Confirmations: p.Confirmations(),
		Drift:         p.listReportedDrift(),
	}
	if unused := p.unusedConfirmations(); unused.IsSet() {
		out.Warnings = append(out.Warnings, unused.String())
	}
	out.Risk = p.Plan.Risk()
	out.DeletesCluster = p.Plan.IsTeardown()

	out.Blockers = p.listBlockers()
	if why := p.AwaitsConfirmation(); why.IsSet() {
		out.Blockers = slices.Concat([]string{why.Cause()}, out.Blockers)
	}
	if p.Halted() {
		out.Blockers = append(slices.Clip(out.Blockers), "a rollout has halted, so no instance is replaced")
	}

	for _, addon := range p.Cluster.Addons() {
		out.Notes = append(slices.Clip(out.Notes), diff.Note{
			Ref:  topology.StoreFile{Path: "clusteraddons/default"}.Ref(),
			Text: "installs as an addon: " + addon,
		})
	}
	for _, group := range p.Plan.NeedlessPins {
		if p.Plan.Empty() {
			out.Notes = append(slices.Clip(out.Notes), diff.Note{
				Ref:  group,
				Text: "it is pinned to a version number, and will follow $Latest, which has the same content",
			})
		}
	}

	for _, leftover := range p.State.Leftovers {
		out.Leftovers = append(out.Leftovers, render.Leftover{
			Kind:     leftover.Kind,
			ID:       leftover.ID,
			Name:     leftover.Name,
			Created:  leftover.Created,
			Reason:   leftover.Reason,
			InTheWay: leftover.BlocksDeletion,
		})
	}

	for _, step := range p.Steps {
		out.Lines = append(out.Lines, render.Line{
			Change:       step.Change,
			After:        step.After,
			OrderReason:  step.OrderReason,
			Zone:         step.Zone,
			Irreversible: disruption.IsIrreversible(step.Change),
		})
	}
	for _, c := range p.Plan.Forbidden() {
		out.Lines = append(out.Lines, render.Line{Change: c})
	}
	return out
}
