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
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/etcdbackup"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/sync/reconcile/backups"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/topology"
)

// Observe checks the AWS resources of a cluster; it can change nothing.
type Observe func(ctx context.Context, scope actual.Scope) (actual.State, error)

// A Planner compares what a manifest wants with what AWS has, and can change nothing. Only access.Provider builds one.
type Planner struct {
	Observe Observe
	// Kops is asked what the cluster is.
	Kops Kops
	// Prefetch is [bootfiles.Furnisher.Prefetch]; nil if Kops is replaced.
	Prefetch func(context.Context, desired.Cluster)
	// Cache holds the objects of state stores by ETag. It may be zero.
	Cache durable.SealedCache
	// RenderCache is nil if Kops is replaced by one without a cache.
	RenderCache RenderCache
	// StoredImage is [bootfiles.StoredImage] for the cluster's state store.
	StoredImage func(ctx context.Context, c desired.Cluster, instanceGroup string) (image string, found bool, err error)
	// Prices tell what a plan costs; without any it is not said.
	Prices prices.Table
	// Preflight is asked before a plan with changes counts as applicable.
	Preflight Preflight
	// Backups is [backups.Client.Load]. It is nil for a planner that only reports health.
	Backups func(context.Context, desired.Settings) ([]backups.Status, error)
	// Kubernetes is nil without access to it.
	Kubernetes Kubernetes
	// OpenUpgradeAPI is called only before a minor upgrade. Without access to Kubernetes it returns [ErrNoKubernetes].
	OpenUpgradeAPI func(context.Context) (UpgradeAPI, error)
	// Channel is fetched only for an upgrade over several minor versions.
	Channel channel.Fetch
	// Identity keeps a cluster from being taken for another, or created a second time.
	Identity *identity.Checker
	// Store opens the cluster's folder of Quorate's state.
	Store func(context.Context, desired.Cluster) (*state.Store, error)
	// OpenBackups opens the backup store of an etcd cluster by its URL.
	OpenBackups func(ctx context.Context, url string) (etcdbackup.Store, error)
	// Status observes the control plane, or is nil if nothing is known of it.
	// CanProbeEtcd reports whether there is a client certificate for that.
	Status       Status
	CanProbeEtcd bool
	// KeyARN is [actual.KeyARN].
	KeyARN func(ctx context.Context, alias string) (string, error)
	// Watcher compares a cluster's health with a [Baseline].
	Watcher apply.Watcher
	// Now is the clock by which the plan is carried out.
	Now func() time.Time

	// drift is set by the reconciler. Without it the drift history is only read.
	drift *drift.Tracker
	// planOnly is [Config.PlanOnly], and quorumSeen when the reconciler last saw etcd with quorum.
	planOnly   bool
	quorumSeen time.Time
	// checked is set by the reconciler, too. Without it every plan gets a preflight and a rehearsal.
	checked *planChecks
	// imageWait, if the reconciler sets it, is why no group follows a newer image now.
	imageWait condition.Condition
	// findBalancers, if the reconciler sets it, saves listing those of the whole account.
	findBalancers func(context.Context) ([]string, error)
}

// Planned is one comparison with both its sides.
type Planned struct {
	// Cluster is what the plan leads to: what the manifest wants, or an upgrade step on the way there.
	Cluster desired.Cluster
	State   actual.State
	Plan    diff.Plan
	Steps   []order.Step
	// Status is how the control plane was seen when its instances were put in order; nil if it was not observed.
	Status *controlplane.Status
	// Drift has the differences that no commit asked for; nil if the manifests were not compared with AWS.
	Drift *drift.Report
	// KopsDrift is set if a newer kops than Git asks for has written the state store.
	KopsDrift condition.Condition
	// Images has the AMI of each group with a launch template, in the order of the manifests.
	Images []GroupImage
	// Identity is where the cluster was seen.
	Identity identity.Result
	// FirstPlan is nil unless the cluster exists in AWS, and Quorate has never applied it.
	FirstPlan *render.FirstPlan
	// PlanFailure is set by [Planner.Inspect] if the cluster was observed, but not compared with its manifests.
	PlanFailure condition.Condition
	// Rollout is how the instances of the plan are replaced.
	Rollout render.Rollout
	// Cost is zero if the planner has no prices.
	Cost prices.Comparison
	// At is when AWS began to be checked.
	At time.Time
	// Warnings are sentences that stop nothing: what the preflight could not ask or did not
	// like, and what a rehearsal of evictions found.
	Warnings []string
	// Blockers are the Warnings that a rollout would wait for.
	Blockers []string
	// Overridden are the refusals of the preflight that a confirmation overrides.
	Overridden []string
	// UpgradeSteps are the versions between the API servers' and the manifest's, by minor version.
	UpgradeSteps map[int]string

	minorUpgrade  bool                // some API server runs an older minor version than the manifest's
	accepted      desired.Settings    // the last accepted ones; zero if there are none
	inventory     diff.Inventory      // what the cluster is proven to own
	orderedBy     order.Status        // what the order of the steps goes by
	compared      bool                // kops took the manifests, so that State has the state store, too
	incomplete    bool                // AWS did not show something at first, or Kubernetes did not answer, so no response is reused
	imageWait     condition.Condition // see [Planner]
	nodesUnknown  bool                // Kubernetes did not answer
	restore       restoreState
	confirmations *confirm.Ledger
	endedHalts    map[topology.Ref]repair.Mark                      // see [apply.Input]
	replan        func(asFound map[topology.Ref][]string) diff.Plan // see [drift.Input]
}

// Plan observes AWS and plans. It makes describing calls and dry runs only. Manifests that kops refuses give a plan with
// forbidden changes, and no error.
func (p Planner) Plan(ctx context.Context, c desired.Cluster) (Planned, error) {
	planned, err := p.plan(ctx, c)
	if err != nil {
		return Planned{}, err
	}
	return planned, nil
}

// plan returns, with an error, the state of AWS if that was observed and is of the right cluster.
func (p Planner) plan(ctx context.Context, c desired.Cluster) (Planned, error) {
	at := p.Now()
	manifests := c
	outer := ctx
	ctx = kopsstore.WithSnapshot(ctx, p.Cache, c.ConfigBase)
	awaitPrefetch := p.startPrefetch(ctx, c)
	defer awaitPrefetch()
	c, err := p.sketch(awsapi.WithConfiguration(ctx), c)
	if refusal, is := errors.AsType[bootfiles.RefusalError](err); is {
		return Planned{Cluster: c, At: at, Plan: refused(c, refusal)}, nil
	}
	if err != nil {
		return Planned{}, err
	}
	state, incomplete, err := p.observe(awsapi.WithConfiguration(ctx), c)
	if err != nil {
		return Planned{}, fmt.Errorf("observe %s: %w", c.Name, err)
	}
	read := awaitPrefetch()
	stored := read.stored
	ledger := newLedger(c, state, stored.accepted)
	var restores restoreState
	if read.err == nil {
		restores, read.err = p.reviewRestore(ctx, c, state, stored.restores, ledger)
	}
	seen, err := read.identity.Check(awsapi.WithConfiguration(ctx), c, state, restores.confirmLoss(ledger))
	if err = cmp.Or(err, read.err); err != nil {
		return Planned{}, err
	}
	seen.PruneCreated(state.Topology, at)
	if c.Policy.Restoring = restores.active(); c.Policy.Restoring { // the API is down or about to be
		p.Kubernetes = nil
		p.Status = nil
	}
	c, images, err := p.pinImages(awsapi.WithConfiguration(ctx), c, &state, stored.accepted)
	if err != nil {
		return Planned{}, err
	}
	known := p.nodes(ctx, c, state.Instances)
	state.Instances = known.versions(state.Instances)
	planned, err := p.compare(awsapi.WithConfiguration(ctx), Planned{Cluster: c, State: state, At: at, Images: images, imageWait: p.imageWait, accepted: stored.accepted, restore: restores, confirmations: ledger}, known.marked(), stored.accepted.Inventory)
	planned.incomplete = incomplete || known.err != nil || c.Policy.Restoring
	planned.Identity, planned.Cluster.Policy.Paused = seen, stored.paused(c.Policy.Paused)
	if err != nil {
		return planned, err
	}
	if p.findBalancers != nil && !planned.Plan.Empty() { // no change is planned from a list that can be a minute old
		p.findBalancers = nil
		return p.plan(outer, manifests) // without the snapshot of the state store
	}
	planned.nodesUnknown = known.err != nil
	err = p.refine(ctx, c, &planned, known)
	return planned, err
}

// refine adds what policies and AWS have against a plan, and puts its steps in order.
func (p Planner) refine(ctx context.Context, c desired.Cluster, planned *Planned, known nodes) error {
	if planned.compared {
		planned.Plan.Relax(planned.Cluster.Topology, c.Rolling, planned.accepted.Rolling)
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
	planned.FirstPlan = reviewFirstPlan(*planned)
	if err := p.check(ctx, c, planned, known); err != nil {
		return err
	}
	p.order(ctx, planned, known)
	planned.listLeadershipRetries()
	p.listHaltedRemoval(ctx, planned)
	planned.Rollout = rollout(*planned)
	planned.warnOfZoneLoss()
	if len(p.Prices.Regions) > 0 {
		planned.Cost = p.Prices.Compare(c.Region, planned.leadsTo(), planned.State.Topology, kept(planned.Plan), planned.State.Instances)
	}
	if stale := planned.StaleRead(); stale.Code != "" {
		planned.Warnings = append(planned.Warnings, stale.String()+", which Quorate has just created; this plan may be out of date")
	}
	if known.err != nil {
		planned.Warnings = append(planned.Warnings, fmt.Sprintf("whether nodes ask to be replaced, and whether instances can be drained, is unknown: %v", known.err))
	}
	return nil
}

// check runs the preflight and the rehearsal, unless an earlier reconcile ran them for the same changes.
func (p Planner) check(ctx context.Context, c desired.Cluster, planned *Planned, known nodes) error {
	changes := changesOf(*planned)
	if p.checked != nil && p.checked.changes.covers(changes) {
		if !planned.Plan.Empty() {
			planned.enforcePreflight(c, p.checked.overridden)
			planned.Warnings = slices.Clone(p.checked.warnings)
			planned.Blockers = p.checked.blockers
		}
		return nil
	}
	found, err := p.preflight(ctx, c, *planned)
	if err != nil {
		return err
	}
	planned.Warnings = found.Warnings
	planned.enforcePreflight(c, found.Problems)
	if rehearsed := p.checkUpgrade(ctx, c, planned, known); !rehearsed {
		p.rehearse(ctx, planned, known)
	}
	if p.checked != nil && len(planned.Plan.Forbidden()) == 0 {
		*p.checked = planChecks{changes, slices.Clone(planned.Warnings), planned.Blockers, found.Problems}
	}
	return nil
}

// observe asks AWS a second time if a cluster that has etcd volumes lacks something. One list that is wrongly empty would
// take the API servers out of their load balancer, or roll every instance.
func (p Planner) observe(ctx context.Context, c desired.Cluster) (state actual.State, incomplete bool, err error) {
	first, err := p.Observe(ctx, p.addBalancers(ctx, ScopeOf(c)))
	if err != nil || c.Policy.Deletion || len(topology.EtcdVolumes(first.Topology)) == 0 || gaps(c, first) == 0 {
		return first, false, err
	}
	second, err := p.Observe(ctx, ScopeOf(c))
	if err == nil && gaps(c, second) > gaps(c, first) {
		return first, true, nil
	}
	return second, true, err
}

// addBalancers leaves the scope as it is if the cluster's load balancers cannot be found: the observation then reports why.
func (p Planner) addBalancers(ctx context.Context, scope actual.Scope) actual.Scope {
	if p.findBalancers != nil {
		arns, err := p.findBalancers(ctx)
		scope.Balancers = arns
		scope.OnlyBalancers = err == nil
	}
	return scope
}

// gaps counts what AWS did not show: wanted resources, the template versions in use, and any instance at all.
func gaps(c desired.Cluster, state actual.State) (n int) {
	for ref := range c.Topology.All() {
		have, shown := state.Topology.Get(ref)
		if group, is := have.(topology.AutoScalingGroup); is && group.Template == "" {
			n++
		} else if !shown && c.Policy.Lifecycles.Manages(ref) && ref.Kind != topology.KindStoreFile && ref.Kind != topology.KindStoreSecret { // these are observed later
			n++
		}
	}
	for _, m := range state.Instances {
		if !m.Group.IsZero() && m.Template == "" {
			n++
		}
	}
	if len(state.Instances) == 0 {
		n++
	}
	return n
}

// compare plans the end of the cluster, or the next upgrade step, or all of the way.
func (p Planner) compare(ctx context.Context, planned Planned, marked map[string]bool, recorded diff.Inventory) (Planned, error) {
	c := planned.Cluster
	state := planned.State
	at := planned.At
	overrides, warnings := effectiveLifecycles(c, state.Facts)
	if c.Policy.Deletion {
		planned.Plan = diff.Teardown(state.Topology, state.Instances)
		planned.Plan.KeepOverridden(overrides)
		planned.State.Lacking = nil // nothing has to be there for a cluster that ends
	} else {
		next, err := p.next(ctx, c, state, planned.accepted.UpgradeSteps)
		if refusal, is := errors.AsType[bootfiles.RefusalError](err); is {
			planned.Plan = refused(c, refusal)
			return planned, nil
		}
		if err != nil {
			return planned.refuseMissingKops(err)
		}
		policy := diff.Policy{KeepUnwanted: !c.Policy.Prune, Now: at, Rolling: next.cluster.Rolling, Marked: marked, Deferred: next.deferred}
		policy.ConfirmNetwork = func(from, to string) (string, bool) {
			request := planned.confirmations.RequestOnce(confirm.SwitchNetwork, "switch the network from "+printable.Line(from)+" to "+printable.Line(to), from+" "+to)
			return request.Value, request.Confirmed
		}
		if policy.UnlaunchedUpgrade, err = p.isUnlaunchedUpgrade(ctx, next.cluster.Topology, next.state); err != nil {
			return planned, err
		}
		var unresolved []string
		policy.KeyARNs, unresolved = p.resolveKeyAliases(ctx, next.cluster.Topology, next.state.Topology)
		if planned.inventory, err = p.loadInventory(ctx, next.cluster, next.state.Topology, recorded); err != nil {
			return planned, err
		}
		policy.Lifecycles, policy.Unmanaged = overrides, diff.FindUnmanaged(next.cluster.Topology, next.state.Topology, planned.inventory, c.Policy.RemoveUnmanaged)
		policy.RestoredAt, policy.Restoring, policy.Enlarged = planned.LastRestore().Started, c.Policy.Restoring, findEnlarged(state, planned.accepted)
		policy.Blocked = blockedGroups(planned.Images)
		policy.Stopped = c.Policy.Stopped
		policy.Holders, policy.ReplaceVolumes = state.Facts.Holders, volumesToReplace(c, state)
		warnings = slices.Concat(warnings, unknownVolumes(c, state), unresolved)
		planned.Cluster = next.cluster
		planned.State = next.state
		planned.compared = true
		planned.replan = func(asFound map[topology.Ref][]string) diff.Plan {
			policy := policy
			policy.AsFound = asFound
			return policy.Between(next.cluster.Topology, next.state.Topology, next.state.Instances)
		}
		planned.Plan = planned.replan(nil)
		planned.Plan.UpgradeStep = next.upgradeStep
		planned.UpgradeSteps = next.steps
		planned.minorUpgrade = next.minorUpgrade
		planned.refuseUnaskedKops()
		planned.refuseUpgrade(policy.Blocked)
		planned.checkStop(policy.Blocked)
		planned.noteImages()
	}
	planned.Plan.Cluster = c.Name
	planned.Plan.Region = c.Region
	planned.Plan.Warnings = append(warnings, planned.Plan.Warnings...)
	for _, l := range planned.State.Lacking {
		planned.Plan.Refuse(l.Ref, l.Reason)
	}
	return planned, nil
}

// refused is the plan for manifests that kops does not take: nothing is done before they are repaired.
func refused(c desired.Cluster, r bootfiles.RefusalError) diff.Plan {
	plan := diff.Plan{Cluster: c.Name, Region: c.Region}
	said := map[string][]string{} // a plan has one change for each place
	for _, p := range r.Problems {
		at := fmt.Sprintf("%s:%d:%d", p.File, p.Line, p.Column)
		said[at] = append(said[at], strings.TrimPrefix(p.Path+": "+p.Message, ": "))
		plan.Refuse(topology.Ref{Kind: topology.KindManifest, Name: at}, condition.Of(condition.ManifestRefused, "why", strings.Join(said[at], "; ")))
	}
	return plan
}

// leadsTo is what is there when the plan is carried out.
func (p Planned) leadsTo() topology.Topology {
	if p.Plan.EndsCluster() {
		return topology.Topology{}
	}
	return p.Cluster.Topology
}

func kept(plan diff.Plan) []topology.Ref {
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

// byName are the kinds that AWS does not search by tag: those of IAM, Classic load
// balancers, and the additional ranges of a VPC; and egress-only internet gateways,
// which are observed only where one is wanted.
var byName = map[topology.Kind]bool{
	topology.KindClassicELB: true, topology.KindIAMRole: true, topology.KindInstanceProfile: true, topology.KindOIDCProvider: true,
	topology.KindVPCCIDR: true, topology.KindEgressOnlyGateway: true,
}

// ScopeOf says what to observe: the cluster's own resources, the ones its manifest
// gives by id, those that can only be found by name, its names in the hosted
// zone, and the images that it names.
func ScopeOf(c desired.Cluster) actual.Scope {
	scope := actual.Scope{Cluster: c.Name, Region: c.Region, Ends: c.Policy.Deletion, Images: c.Images(), InstanceTypes: c.UnlistedTypes(), Spelled: map[topology.Ref]string{}}
	for ref, r := range c.Topology.All() {
		if topology.Owner(r) == topology.Shared {
			scope.Shared = append(scope.Shared, ref)
		}
		if topology.Owner(r) == topology.Owned && byName[ref.Kind] {
			scope.Named = append(scope.Named, ref)
		}
		if record, ok := r.(topology.DNSRecord); ok {
			scope.Zone = record.Zone
			scope.Records = append(scope.Records, ref)
		}
		if s, ok := r.(topology.Subnet); ok && s.IPv6CIDR != "" && !strings.HasPrefix(s.IPv6CIDR, "/") {
			scope.WrittenIPv6 = append(scope.WrittenIPv6, ref)
		}
		if lt, ok := r.(topology.LaunchTemplate); ok {
			scope.Spelled[ref] = lt.Image
		}
	}
	scope.Lifecycles = c.Policy.Lifecycles
	scope.APIAddresses = len(scope.Records) == 0 && !scope.Ends // without a name, instances know the load balancer by its addresses
	return scope
}

// Render is the plan as users and programs read it: steps in their order, then what
// is forbidden. The warnings of the manifests stand before the plan's own.
func (p Planned) Render(problems ...desired.Problem) render.Plan {
	p = p.withAddonRolls()
	var warnings []string
	for _, w := range problems {
		if w.UnknownField {
			continue // the cluster's warnings have those of the kops that rendered it
		}
		w.Severity = desired.Error // which adds no word: the plan says "warning" itself
		warnings = append(warnings, w.String())
	}
	out := render.Plan{Cluster: p.Plan.Cluster, Region: p.Plan.Region, Kept: p.Plan.Kept, Notes: p.Plan.Notes, Warnings: slices.Concat(warnings, p.Cluster.Warnings, p.Plan.Warnings, p.Warnings), Cost: p.Cost, Rollout: p.Rollout, Instances: p.Plan.Instances, At: p.At}
	out.FirstPlan = p.FirstPlan
	out.Unmanaged = p.Plan.Unmanaged
	out.Security = p.Plan.Security
	out.Confirmations = p.Confirmations()
	out.Drift = p.listReportedDrift()
	if unused := p.unusedConfirmations(); unused.Code != "" {
		out.Warnings = append(out.Warnings, unused.String())
	}
	out.Risk, out.DeletesCluster, out.Blockers = p.Plan.Risk(), p.Plan.EndsCluster(), p.listBlockers()
	if why := p.AwaitsConfirmation(); why.Code != "" {
		out.Blockers = slices.Concat([]string{why.Cause()}, out.Blockers)
	}
	if p.Halted() {
		out.Blockers = append(slices.Clip(out.Blockers), "a rollout has halted, so no instance is replaced")
	}
	for _, addon := range p.Cluster.Addons() {
		out.Notes = append(slices.Clip(out.Notes), diff.Note{Ref: topology.StoreFile{Path: "clusteraddons/default"}.Ref(), Text: "installs as an addon: " + addon})
	}
	for _, l := range p.State.Leftovers {
		out.Leftovers = append(out.Leftovers, render.Leftover{Kind: l.Kind, ID: l.ID, Name: l.Name, Created: l.Created, Reason: l.Reason, InTheWay: l.InTheWay})
	}
	for _, s := range p.Steps {
		out.Lines = append(out.Lines, render.Line{Change: s.Change, After: s.After, Why: s.Why, Zone: s.Zone, Irreversible: disruption.IsIrreversible(s.Change)})
	}
	for _, c := range p.Plan.Forbidden() {
		out.Lines = append(out.Lines, render.Line{Change: c})
	}
	return out
}
