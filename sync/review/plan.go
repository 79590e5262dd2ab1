package review

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// A clusterPlan is the result of planning one cluster, in the form that the comment and the commit status show.
type clusterPlan struct {
	name string
	path string // the folder or file that holds the manifests
	file string // the file with the Cluster document, which selects the rules

	state commitstatus.State
	why   condition.Condition // the description of the commit status; on success it has a text but no code
	retry bool                // planning failed, and a retry may succeed without any change to the pull request

	risk           diff.Risk
	risks          []diff.Risk            // highest first; each needs its own approvals
	targets        map[diff.Risk][]string // what each risk is about
	confirmedRisks []diff.Risk            // the risks of the confirmations that the pull request adds
	start          startConditions

	summary render.Summary
	// wholePlan is zero unless something is pending that needs no approval here. summary then has only the pull request's edits.
	wholePlan render.Summary
	notes     []string // sentences below the summary
	details   string   // the collapsible sections, in Markdown
	fullText  string   // the plan as "quorate plan" prints it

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
	peers     string // the digests of their manifests

	stateStore         string
	trustedStore       bool
	described          bool
	addedConfirmations string // as text, so that the struct is comparable
}

func (c change) currentInputs() planInputs {
	var peers string
	for _, peer := range c.peers {
		peers += peer.Digest
	}

	return planInputs{
		peers:              peers,
		filesHash:          c.filesHash,
		baseHash:           c.baseHash,
		stateStore:         c.want.ConfigBase,
		trustedStore:       c.trustedStore,
		described:          c.described,
		addedConfirmations: fmt.Sprint(c.addedConfirmations),
	}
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
func completedPlan(c change, proposal planning.Proposal) clusterPlan {
	planned := withFindingsOfDifference(proposal)
	plan := renderPlan(c, planned)
	plan.risk = planned.Plan.Risk()
	plan.assessRisks(c, proposal)
	plan.start = findStartConditions(c, proposal)

	plan.state = commitstatus.Success
	plan.why = noCondition(plan.statusText(planned.Plan.RiskLabel(), planned.Render()))
	plan.describeDifference(proposal)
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
func (plan clusterPlan) statusText(riskLabel string, rendered render.Plan) string {
	const maxHeadline = 80 // a host shows 140 characters

	var parts []string
	if len(plan.confirmedRisks) > 0 {
		if highest := slices.Max(plan.confirmedRisks); highest > rendered.Risk {
			parts = append(parts, "adds a "+highest.String()+" confirmation")
		}
	}
	parts = append(parts, riskLabel+": "+rendered.ShortHeadline(maxHeadline))

	if rendered.Irreversible() {
		parts = append(parts, "cannot be undone")
	}
	if rendered.Rollout.Seconds > 0 {
		parts = append(parts, render.FormatEstimate(rendered.Rollout.Seconds))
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

// highestRisk returns the highest of all of a plan's risks. Unlike plan.risk, it can be the risk of a security change.
func (plan clusterPlan) highestRisk() diff.Risk {
	highest := plan.risk
	for _, risk := range plan.risks {
		highest = max(highest, risk)
	}
	return highest
}

// hasEffect reports whether the plan can be applied, and does anything.
func (plan clusterPlan) hasEffect() bool {
	changesSomething := plan.risk != diff.RiskNothing || len(plan.risks) > 0
	return plan.state == commitstatus.Success && changesSomething
}
