package review

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// planTimeout limits the time to plan one cluster.
const planTimeout = 3 * time.Minute

// A clusterPlan is the result of planning one cluster, in the form that the comment and the commit status show.
type clusterPlan struct {
	name string
	path string // the folder or file that holds the manifests
	file string // the file with the Cluster document, which selects the rules

	state commitstatus.State
	why   condition.Condition // the description of the commit status; on success it has a text but no code
	retry bool                // planning failed, and a retry may succeed without any change to the pull request

	risk           diff.Risk
	risks          []diff.Risk            // the risks of all changes, highest first; each needs its own approvals
	targets        map[diff.Risk][]string // what each risk is about
	confirmedRisks []diff.Risk            // the risks of the confirmations that the pull request adds
	exemptions     exemptions

	summary  render.Summary // of the pull request's own changes
	pending  alsoPending
	notes    []string // sentences below the summary
	details  string   // the collapsible sections, in Markdown
	fullText string   // the plan as "quorate plan" prints it

	// These are empty if the plan has no page in the web UI.
	url           string // of the plan's page
	indexURL      string // of the list of all plans for publishedHead
	publishedHead string

	planDigest string // of the planned changes
	awsDigest  string // of the AWS state that they were planned against
	plannedAt  time.Time

	// inputs are what the plan was made from. It is redone if they change.
	inputs planInputs
}

// planInputs identify everything in Git that a plan depends on.
type planInputs struct {
	filesHash string // of the planned files
	baseHash  string // of the cluster's files on the base branch
	// access encodes the cluster's state store, whether it may be read, and which confirmations are new.
	access string
}

func (c change) inputs() planInputs {
	return planInputs{
		filesHash: c.filesHash,
		baseHash:  c.baseHash,
		access:    fmt.Sprint(c.want.ConfigBase, c.trustedStore, c.described, c.addedConfirmations),
	}
}

// A clusterPlanner plans the clusters that a pull request changes, and reuses the plans that are still current.
type clusterPlanner struct {
	cfg   Config
	watch *ClusterWatch
}

// planClusters plans the changed clusters concurrently and returns the plans by cluster name. It reuses the previous plans that
// are still current.
func (cp *clusterPlanner) planClusters(ctx context.Context, changes []change, previous map[string]clusterPlan) map[string]clusterPlan {
	plans := make([]clusterPlan, len(changes))
	var tasks errgroup.Group
	tasks.SetLimit(cp.cfg.Parallel)
	for i, c := range changes {
		if old, known := previous[c.name]; known && cp.isPlanCurrent(old, c) {
			plans[i] = old
			continue
		}
		tasks.Go(func() error {
			plans[i] = cp.planCluster(ctx, c)
			return nil
		})
	}
	_ = tasks.Wait() // errors are recorded in the plans

	byName := map[string]clusterPlan{}
	for _, plan := range plans {
		byName[plan.name] = plan
	}
	return byName
}

// isPlanCurrent reports whether a plan can be reused: it did not fail, its files and state store are the same, it has not
// expired, and the cluster has not been seen to change in AWS since.
func (cp *clusterPlanner) isPlanCurrent(plan clusterPlan, c change) bool {
	if plan.retry || plan.inputs != c.inputs() {
		return false
	}

	expired := cp.cfg.MaxAge > 0 && time.Since(plan.plannedAt) >= cp.cfg.MaxAge
	return !expired && !cp.watch.changedSince(c.name, plan.plannedAt)
}

// planCluster plans one cluster. Errors and panics become a failed plan.
func (cp *clusterPlanner) planCluster(ctx context.Context, c change) (result clusterPlan) {
	cp.watch.watchCluster(c.name)
	startedAt := time.Now() // so that a change in AWS during the planning makes the plan stale
	defer func() {
		if bug := recover(); bug != nil {
			cp.cfg.Log.Error("planning panicked", "cluster", c.name, "bug", bug)
			result = failedPlan(c, condition.Of(condition.ReconcileCrashed,
				"what", "planning failed",
				"detail", "the effect of this change is unknown",
			))
		}

		result.inputs = c.inputs()
		result.plannedAt = startedAt
	}()

	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()

	proposal, err := cp.planManaged(ctx, c)
	if err != nil {
		return planFromError(c, err)
	}
	if c.removed {
		return removalPlan(c, proposal.Whole)
	}

	if c.base == nil && c.baseHash != "" {
		proposal.Undivided = errors.New("the manifests of the base branch are invalid")
	}
	plan := completedPlan(c, proposal.Whole)
	plan.separatePending(proposal)
	return plan
}

// failedPlan returns the result for a cluster that could not be planned. It must never count as a success.
func failedPlan(c change, why condition.Condition) clusterPlan {
	return clusterPlan{
		name:    c.name,
		path:    c.path,
		state:   commitstatus.Error,
		why:     why,
		summary: render.Summary{Headline: "planning failed"},
		notes:   []string{why.String()},
		retry:   true,
	}
}

// completedPlan returns the result for a cluster that was planned. It is a failure if the plan has a forbidden change.
func completedPlan(c change, planned planning.Planned) clusterPlan {
	plan := renderPlan(c, planned)
	plan.risk = planned.Plan.Risk()
	plan.assessRisks(c, planned)
	plan.exemptions = findExemptions(planned)

	plan.state = commitstatus.Success
	plan.why = noCondition(plan.statusText(planned.Plan.RiskLabel(), planned))
	if planned.Plan.IsTeardown() {
		plan.notes = append(plan.notes, describeDeletion(planned)...)
	}
	if forbidden := planned.Plan.Forbidden(); len(forbidden) > 0 {
		plan.state = commitstatus.Failure
		plan.why = forbidden[0].Reason.Prefix("refused: " + forbidden[0].Ref.String() + ": ")
	}
	return plan
}

// removalPlan returns the result for a cluster whose manifests are removed. Removing them destroys nothing, so the result is a
// failure unless the cluster is already deleted. remaining is a deletion plan, which lists what still exists.
func removalPlan(c change, remaining planning.Planned) clusterPlan {
	plan := renderPlan(c, remaining)
	plan.summary = render.Summary{Headline: "remove the manifests"}
	if remaining.IsDeleted() {
		plan.state = commitstatus.Success
		plan.why = noCondition(reconcile.DescribeLeftovers(remaining.State.Leftovers))
		plan.notes = append(plan.notes, "The cluster is already deleted, so removing its manifests destroys nothing.")
		return plan
	}

	plan.state = commitstatus.Failure
	plan.why = condition.Of(condition.OrphansCluster,
		"resources", printable.Count(len(remaining.Plan.Changes), "resource"),
		"instances", printable.Count(len(remaining.Plan.Instances), "instance"),
	)

	advice := "To delete the cluster, first commit the annotation quorate.dev/deletion with its name, " +
		"and remove the folder when it is deleted."
	if c.want.Policy.Deletion {
		advice = "Its deletion is not finished: remove the folder when the status says that it is."
	}
	plan.notes = append(plan.notes,
		"Removing the folder destroys nothing: the resources listed below would keep running, unmanaged.",
		advice,
	)
	return plan
}

// renderPlan returns a clusterPlan with only the texts and digests. The caller sets its state.
func renderPlan(c change, planned planning.Planned) clusterPlan {
	rendered := planned.Render()
	var full strings.Builder
	_ = render.Text(&full, rendered, render.Plain) // a builder returns no error

	return clusterPlan{
		name:       c.name,
		path:       c.path,
		file:       c.want.File,
		summary:    render.Summarize(rendered),
		details:    render.Details(rendered),
		fullText:   full.String(),
		planDigest: planned.Plan.Digest(),
		awsDigest:  digestAWSState(planned),
	}
}

// statusText returns the commit status description for a plan that can be applied.
func (plan clusterPlan) statusText(riskLabel string, planned planning.Planned) string {
	const maxHeadline = 80 // a host shows 140 characters
	rendered := planned.Render()

	var parts []string
	if len(plan.confirmedRisks) > 0 {
		if highest := slices.Max(plan.confirmedRisks); highest > planned.Plan.Risk() {
			parts = append(parts, "adds a "+highest.String()+" confirmation")
		}
	}
	parts = append(parts, riskLabel+": "+rendered.ShortHeadline(maxHeadline))

	if rendered.Irreversible() {
		parts = append(parts, "cannot be undone")
	}
	if planned.Rollout.Seconds > 0 {
		parts = append(parts, render.FormatEstimate(planned.Rollout.Seconds))
	}
	if cost := rendered.CostChange(); cost != "" {
		parts = append(parts, cost+" a month")
	}
	return strings.Join(parts, "; ")
}

// digestAWSState returns the hex SHA-256 of what a plan observed in AWS: the resources, their IDs, the instances, and the
// leftovers, which have the cluster's tags but are not managed.
func digestAWSState(planned planning.Planned) string {
	sum := sha256.New()
	encoder := json.NewEncoder(sum)
	write := func(value any) {
		if err := encoder.Encode(value); err != nil {
			fmt.Fprintf(sum, "%+v\n", value) // fall back to text for values that JSON cannot encode
		}
	}

	for ref, resource := range planned.State.Topology.All() {
		id, _ := planned.State.Bindings.ID(ref)
		write([]any{ref.String(), id, resource})
	}
	for _, instance := range planned.State.Instances {
		write(instance)
	}
	for _, leftover := range planned.State.Leftovers {
		write([]any{leftover.Kind, leftover.ID})
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// publishPlans publishes a page in the web UI for each plan that has none for this head yet. It returns the URL of the index of
// all plans.
func (cp *clusterPlanner) publishPlans(pr host.PullRequest, pull *pullState) (indexURL string) {
	for name, plan := range pull.plans {
		if plan.planDigest == "" {
			continue
		}

		if plan.publishedHead != pr.Head {
			plan.url, plan.indexURL = cp.cfg.PublishPlan(render.Page{
				Cluster:        plan.name,
				Head:           pr.Head,
				Base:           pr.BaseCommit,
				Branch:         pr.Base,
				PullRequest:    pr.Number,
				Risk:           plan.risk.String(),
				Text:           plan.why.String(),
				Notes:          plan.notes,
				Plan:           plan.fullText,
				Digest:         plan.planDigest,
				AWSStateDigest: plan.awsDigest,
				At:             plan.plannedAt,
			})
			plan.publishedHead = pr.Head
			pull.plans[name] = plan
		}
		indexURL = plan.indexURL
	}
	return indexURL
}
