package planning

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/rules/edits"
)

// A Merge is what a pull request does to the manifests of one cluster.
type Merge struct {
	Result desired.Cluster
	// Base is the cluster as it was last authorized. It is nil if the cluster is new, or has never had valid manifests.
	Base *desired.Cluster
	// IsRepair is set if the base branch lacks valid manifests of the cluster, so that whatever is pending waits for this merge.
	IsRepair bool
	// NewImages are all clusters whose images the merge changes. An earlier one may test another AMI than it has now.
	NewImages []desired.Cluster
	// Admitted is the cluster's record of its edits, and History leads from that to Base. Each is zero if it is not known.
	Admitted edits.Record
	History  edits.History
}

// A Proposal has the two plans of a pull request. Neither may be applied.
type Proposal struct {
	// Difference is the result of [planner.BetweenCommits]. It always needs its approvals.
	Difference diff.Plan
	// Live is the plan against AWS, which says what happens after the merge. It includes drift corrections and earlier commits.
	Live Planned
	// HasPending is set if Live may include changes that the base branch has too.
	HasPending bool
	// Apart is nil unless that is so, and the merge does not set those changes going.
	Apart *Apart
	// Release says why Live needs its approvals too, such as "ends the pause". It is empty if nothing waits for this merge.
	Release string
	// Urgency is what an override of the merge would do, or does. Live is then the plan of exactly that.
	Urgency Urgency
}

// Counted returns the plans whose risks need approvals.
func (p Proposal) Counted() []diff.Plan {
	if p.Release != "" {
		return []diff.Plan{p.Difference, p.Live.Plan}
	}
	return []diff.Plan{p.Difference}
}

// PlanProposal compares the result of a merge with the base branch and with AWS.
func (p Planner) PlanProposal(ctx context.Context, merge Merge) (Proposal, error) {
	ctx = kopsstore.WithSnapshot(ctx, p.Cache, merge.Result.ConfigBase)
	live, urgency, err := p.planAfterMerge(ctx, merge)
	if err != nil {
		return Proposal{}, err
	}

	proposal := Proposal{Live: live.Planned, Urgency: urgency}
	if len(live.Plan.Forbidden()) > 0 {
		return proposal, nil // it cannot be merged, whoever approves it
	}

	commits, err := p.renderCommits(ctx, merge)
	if err != nil {
		return Proposal{}, err
	}
	proposal.Difference = commits.compare()

	// What runs takes the place of a base that no commit describes.
	switch exists := live.State.HasControlPlane(); {
	case exists && (!commits.hasBase || merge.IsRepair):
		proposal.Release = "adds or repairs the manifests of a cluster that exists"
	case urgency.IsReleased:
		proposal.Release = "adds a confirmation"
	case commits.hasBase:
		p.findRelease(ctx, &proposal, live, commits)
	}
	return proposal, ctx.Err()
}

// CompareCommits returns [Proposal.Difference]. It reads nothing of the cluster from AWS. hasBase is false if the merge has none that
// kops can render. The cluster then counts as new.
func (p Planner) CompareCommits(ctx context.Context, merge Merge) (_ diff.Plan, hasBase bool, _ error) {
	commits, err := p.renderCommits(ctx, merge)
	if err != nil {
		return diff.Plan{}, false, err
	}
	return commits.compare(), commits.hasBase, nil
}

// renderedMerge has both sides of a merge as they are once applied. base is zero unless hasBase is set.
type renderedMerge struct {
	Merge
	base, merged planner.Commit
	hasBase      bool
}

func (p Planner) renderCommits(ctx context.Context, merge Merge) (renderedMerge, error) {
	base, err := p.renderCommit(ctx, merge.Base)
	hasBase := merge.Base != nil && err == nil
	if err != nil && !bootfiles.IsUnrenderable(err) {
		return renderedMerge{}, fmt.Errorf("render the base branch: %w", err)
	}

	merged, err := p.renderCommit(ctx, &merge.Result)
	if err != nil {
		return renderedMerge{}, fmt.Errorf("render the result of the merge: %w", err)
	}
	return renderedMerge{Merge: merge, base: base, merged: merged, hasBase: hasBase}, nil
}

// compare returns [Proposal.Difference].
func (m renderedMerge) compare() diff.Plan {
	plan := planner.BetweenCommits(m.base, m.merged)
	plan.LocateFindings(m.Result.Locate)
	return plan
}

// renderCommit returns a cluster as it is once its manifests are applied. cluster may be nil.
func (p Planner) renderCommit(ctx context.Context, cluster *desired.Cluster) (planner.Commit, error) {
	if cluster == nil || cluster.Policy.Deletion {
		return planner.Commit{}, nil
	}

	rendered, err := p.Kops.Preview(ctx, *cluster)
	if err != nil {
		return planner.Commit{}, err
	}

	return planner.Commit{
		Topology: rendered.Topology,
		Manifests: manifest.Set{
			Documents:   rendered.RenderedManifests,
			Annotations: cluster.Annotations(),
			Completed:   manifest.CompletedIn(rendered.Topology),
		},
		Policy: diff.Policy{KeepUnwanted: !cluster.Policy.Prune, Rolling: cluster.Rolling, Stopped: cluster.Policy.Stopped},
		Instructions: diff.Instructions{
			RefreshImage:   cluster.ImageRefreshes(),
			ReplaceVolumes: cluster.Policy.ReplaceVolumes,
			Restore:        cluster.Policy.Restore.Text,
			RotateKeys:     cluster.Policy.RotateKeys.Value,
			RotatedKeysets: cluster.ListRotatedKeysets(),
			Prune:          cluster.Policy.Prune,
			Lifecycles:     cluster.Policy.Lifecycles,
		},
	}, nil
}

// findRelease sets HasPending, Apart and Release. For a release, it adds the security findings of drift corrections to the live plan.
func (p Planner) findRelease(ctx context.Context, proposal *Proposal, live *draft, commits renderedMerge) {
	drifted := listDrifted(live.Drift)

	base, err := p.planBase(ctx, *commits.Base, live)
	if err == nil {
		drifted = append(drifted, listDrifted(base.Drift)...)
		proposal.HasPending = !base.Plan.Empty()
		proposal.Release = describeRelease(proposal.Difference, live, base)
	} else {
		// The pull request may be what repairs the base branch, so its plan must not fail.
		proposal.HasPending = !live.Plan.IsTeardown()
		proposal.Release = fmt.Sprintf("may release what is pending (%v)", err)
	}

	if proposal.Release != "" {
		proposal.Live.Plan.ClassifyCorrections(drifted)
	}

	// A refresh needs the approvals of the live plan because only that knows the AMI, and not because anything waits for it.
	if err == nil && proposal.HasPending && (proposal.Release == "" || proposal.Release == refreshesImage) {
		proposal.Apart = p.planApart(commits, live.Planned, base.Plan)
	}
}

func listDrifted(report *drift.Report) (refs []topology.Ref) {
	if report == nil {
		return nil
	}

	for _, finding := range report.Findings {
		refs = append(refs, finding.Ref)
	}
	return refs
}

const (
	refreshAnnotation = "quorate.dev/refresh-image"
	// refreshesImage is the [Proposal.Release] of a merge that has no other.
	refreshesImage = "edits " + refreshAnnotation
)

// describeRelease returns [Proposal.Release]. A change that only waits for a time or for other clusters starts without any merge.
func describeRelease(difference diff.Plan, merged, base *draft) string {
	before, after := base.manifests.Policy, merged.manifests.Policy
	isAdded := func(id string) bool { return !slices.Contains(before.Confirm, id) }
	isReleased := func(group topology.Ref) bool { return len(merged.Plan.Held[group]) == 0 }
	isDropped := func(change diff.Change) bool { return change.Destroys() && !merged.Plan.Change(change.Ref).Destroys() }
	isRunning := func(change diff.Change) bool {
		have, exists := merged.State.Topology.Get(change.Ref)
		return change.Effect == diff.Create && exists && topology.OwnershipOf(have) != topology.Shared
	}
	annotations := desired.ListEditedInstructions(base.manifests, merged.manifests)
	others := lists.Subtract(annotations, []string{refreshAnnotation})

	switch {
	case slices.ContainsFunc(after.Confirm, isAdded):
		return "adds a confirmation"
	case slices.ContainsFunc(difference.Changes, isRunning):
		return "adds a resource that exists in AWS"
	case len(others) > 0:
		return "edits " + others[0]
	case before.Paused != "" && after.Paused == "":
		return "ends the pause"
	case before.Stopped && !after.Stopped:
		return "starts the cluster"
	case slices.ContainsFunc(slices.Collect(maps.Keys(base.Plan.Held)), isReleased):
		return "ends a hold"
	case endsHalt(merged, base):
		return "ends a halt"
	case overwritesDrift(merged, base):
		return "overwrites drift that waits for a confirmation"
	case len(base.Plan.Forbidden()) > 0:
		return "repairs a plan that is refused"
	case base.MissingConfirmation().IsSet() && !merged.MissingConfirmation().Is(base.MissingConfirmation().MessageID):
		return "repairs a plan that needs a confirmation"
	case slices.ContainsFunc(base.Plan.Changes, isDropped):
		return "drops a deletion, for which the rules may have refused the plan"
	case difference.HasRelaxedSettings():
		return "loosens the limits that a rollout may be waiting for"
	case len(annotations) > 0:
		return refreshesImage
	}
	return ""
}

// overwritesDrift reports whether the merge undoes a change in AWS that the base branch leaves alone. If someone has scaled a group from
// two workers to six by hand, raising maxSize to three removes workers.
func overwritesDrift(merged, base *draft) bool {
	return base.Drift != nil && slices.ContainsFunc(base.Drift.Findings, func(finding drift.Finding) bool {
		change := merged.Plan.Change(finding.Ref)
		return finding.NeedsConfirmation() && change.Has(finding.Path) && !change.AddedCapacity().Has(finding.Path)
	})
}

// endsHalt reports whether some work has stopped until it is retried, and the merge makes that retry unnecessary.
func endsHalt(merged, base *draft) bool {
	isStillNeeded := func(request confirm.Request) bool {
		return slices.ContainsFunc(merged.Confirmations.Requests(), func(other confirm.Request) bool { return other.ID == request.ID })
	}

	return len(merged.untagged) < len(base.untagged) || slices.ContainsFunc(base.Confirmations.Requests(), func(request confirm.Request) bool {
		resumesWork := request.Action == confirm.Retry || request.Action == confirm.AcceptPending
		return resumesWork && !request.Confirmed && !isStillNeeded(request)
	})
}

// planBase compares the base branch with the state that whole has observed, as far as is needed to tell what holds that plan up.
func (p Planner) planBase(ctx context.Context, cluster desired.Cluster, whole *draft) (*draft, error) {
	switch {
	case cluster.Policy.Deletion:
		return nil, errors.New("the base branch deletes the cluster")
	case whole.manifests.Policy.Deletion:
		return nil, errors.New("a deletion replaces all other changes")
	case cluster.Region != whole.Cluster.Region || cluster.ConfigBase != whole.Cluster.ConfigBase:
		return nil, errors.New("the base branch has the cluster in another region or state store")
	case whole.Restore.IsActive():
		return nil, errors.New("a restore of etcd is planned as a whole")
	}

	cluster, err := p.renderSketch(ctx, cluster)
	if err != nil {
		return nil, fmt.Errorf("render the base branch: %w", err)
	}

	// Both plans must start from the same state, so AWS is not read again.
	p.Observe = func(context.Context, discovery.Scope) (actual.State, error) { return whole.observed, nil }
	base := newDraft(cluster, whole.observed, whole.Accepted, Options{})
	base.At = whole.At
	base.Identity = whole.Identity
	base.Restore = whole.Restore
	base.nodes = whole.nodes

	if err := p.pinImages(ctx, base); err != nil {
		return nil, fmt.Errorf("find the images of the base branch: %w", err)
	}
	base.Cluster = base.manifests

	if err := p.computeDiff(ctx, base); err != nil {
		return nil, fmt.Errorf("plan the base branch: %w", err)
	}
	if !base.Compared {
		return nil, errors.New("kops cannot render the base branch")
	}

	if err := base.applyDriftPolicy(ctx, p.Store); err != nil {
		return nil, fmt.Errorf("find the drift of the base branch: %w", err)
	}
	if base.Plan.Empty() {
		return base, nil
	}

	// These steps of finishPlan can refuse a plan, or make it wait for a person.
	base.reviewHalts(ctx, p.Store)
	base.FirstPlan = reviewFirstPlan(base.Planned)
	if err := p.runChecks(ctx, base); err != nil {
		return nil, fmt.Errorf("check the plan of the base branch: %w", err)
	}
	base.reviewStoppedWork(ctx, p.Store)
	return base, nil
}
