package review

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/commitstatus"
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
	// pending is one line about what the base branch has yet to apply. If it is set, summary has only the pull request's own change.
	pending  string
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
	filesHash        string // of the planned files
	baseHash         string // of the cluster's files on the base branch
	isRepair, isHeld bool

	stateStore         string
	trustedStore       bool
	described          bool
	addedConfirmations string // as text, so that the struct is comparable
	newImages          string // likewise
}

func (c change) currentInputs() planInputs {
	return planInputs{
		isRepair:           c.isRepair,
		isHeld:             c.isHeld,
		filesHash:          c.filesHash,
		baseHash:           c.baseHash,
		stateStore:         c.want.ConfigBase,
		trustedStore:       c.trustedStore,
		described:          c.described,
		addedConfirmations: fmt.Sprint(c.addedConfirmations),
		newImages:          c.describeNewImages(),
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
	if c.isHeld {
		plan.notes = append(plan.notes, "⚠ The branch has commits for "+c.name+" that lack their approvals. This plan is against the last "+
			"authorised manifests, so it includes what is left of them, and the merge releases that.")
	}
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

// maxStatusHeadline leaves room for the rest of a commit status, of which a host shows 140 characters.
const maxStatusHeadline = 80

// statusText returns the commit status description for a plan that can be applied.
func (plan clusterPlan) statusText(riskLabel string, rendered render.Plan) string {
	var parts []string
	if len(plan.confirmedRisks) > 0 {
		if highest := slices.Max(plan.confirmedRisks); highest > rendered.Risk {
			parts = append(parts, "adds a "+highest.String()+" confirmation")
		}
	}
	parts = append(parts, riskLabel+": "+rendered.ShortHeadline(maxStatusHeadline))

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

// confirmationRisks returns the risks of adding a confirmation ID, beyond those of the plan. An ID that matches nothing today is
// not harmless, because it can be computed ahead of its situation. matchesPlan is true if the ID is for a plan with changes that
// the reviewers see.
func confirmationRisks(id string, matchesPlan bool) []diff.Risk {
	action, isID := confirm.ActionOf(id)
	if !isID {
		return nil
	}

	switch action {
	case confirm.Restore, confirm.Overwrite, confirm.SwitchNetwork, confirm.DropKey:
		return []diff.Risk{diff.RiskDestructive, diff.RiskQuorum, diff.RiskRolling}
	case confirm.GiveUpLost, confirm.AcceptData:
		return []diff.Risk{diff.RiskDestructive, diff.RiskQuorum}
	case confirm.AcceptPending, confirm.StrandVolumes, confirm.StrandPods, confirm.EmptyBalancer:
		return []diff.Risk{diff.RiskDestructive, diff.RiskRolling}
	case confirm.PromoteKeys, confirm.DistrustKeys, confirm.LeakedKey:
		return []diff.Risk{diff.RiskDestructive, diff.RiskQuorum, diff.RiskRolling} // each can cut off clients
	case confirm.ReplaceNode:
		return []diff.Risk{diff.RiskQuorum}
	case confirm.FirstPlan, confirm.Preflight, confirm.CorrectDrift, confirm.Retry, confirm.OverrideRules, confirm.ApplyStale,
		confirm.ApplyRewritten, confirm.ApplyUnapproved:
		if matchesPlan {
			return nil
		}
	}

	// The ID releases a plan that no one can see yet.
	return []diff.Risk{diff.RiskDestructive, diff.RiskQuorum, diff.RiskRolling, diff.RiskInPlace, diff.RiskMetadata}
}

// assessRisks sets what the plan needs approvals for: the difference between the two commits, the live plan if the merge releases
// it, and the confirmations that it adds.
func (plan *clusterPlan) assessRisks(c change, proposal planning.Proposal) {
	counts := map[diff.Risk]int{}
	for _, part := range proposal.Counted() {
		maps.Copy(counts, part.Risks())
	}
	plan.targets = findTargets(proposal.Counted())

	planned := proposal.Live
	requests := slices.Concat(planned.Confirmations.Requests(), []confirm.Request{planned.OverrideRequest()})
	for _, id := range c.addedConfirmations {
		matches := slices.ContainsFunc(requests, func(r confirm.Request) bool { return r.ID == id })
		matchesPlan := matches && planned.Plan.Risk() != diff.RiskNothing
		risks := confirmationRisks(id, matchesPlan)
		if len(risks) == 0 {
			continue
		}

		for _, risk := range risks {
			counts[risk]++
		}
		plan.confirmedRisks = append(plan.confirmedRisks, risks...)
		plan.notes = append(plan.notes, describeConfirmation(id, risks, matches))
	}

	plan.risks = slices.Sorted(maps.Keys(counts))
	slices.Reverse(plan.risks)
}

// findTargets names what the plans destroy, and where they widen access. Neither can be taken back by a revert, so an approval covers
// only the targets that its reviewer could see.
func findTargets(plans []diff.Plan) map[diff.Risk][]string {
	targets := map[diff.Risk][]string{}
	for _, plan := range plans {
		for _, c := range plan.Changes {
			if plan.RiskOf(c) == diff.RiskDestructive {
				targets[diff.RiskDestructive] = append(targets[diff.RiskDestructive], c.Ref.String())
			}
		}
		for _, finding := range plan.Security {
			targets[diff.RiskSecurity] = append(targets[diff.RiskSecurity], shortenText(finding.Path))
		}
	}
	return targets
}

func describeConfirmation(id string, risks []diff.Risk, matches bool) string {
	text := fmt.Sprintf("⚠ This pull request adds the confirmation %s, which has these risks: %s.", shortenText(id), joinRisks(risks))
	if !matches {
		text += " It matches nothing in this plan, but may act after the merge. Remove it, unless the cluster's status asks for it."
	}
	return text
}

// maxListedResources limits the resources that one sentence names.
const maxListedResources = 10

// describeDeletion returns sentences that say what is deleted with a cluster, what is kept, and what an operator must remove.
func describeDeletion(planned planning.Planned) []string {
	deleted := map[topology.Kind]int{}
	for _, c := range planned.Plan.Changes {
		deleted[c.Ref.Kind]++
	}
	counts := formatKindCounts(deleted, len(planned.Plan.Instances))
	sentences := []string{"The cluster will be deleted, with " + counts + "."}

	var shared, blocking, leftovers []string
	for ref, resource := range planned.State.Topology.All() {
		if topology.OwnershipOf(resource) == topology.Shared {
			shared = append(shared, ref.String())
		}
	}
	for _, leftover := range planned.State.Leftovers {
		name := fmt.Sprintf("%s %s", leftover.Kind, leftover.ID)
		if leftover.BlocksDeletion {
			blocking = append(blocking, name)
		} else {
			leftovers = append(leftovers, name)
		}
	}

	addList := func(title string, resources []string) {
		if len(resources) > 0 {
			sentences = append(sentences, title+": "+printable.JoinFirst(resources, maxListedResources, ", ")+".")
		}
	}
	addList("Shared resources are kept", shared)
	addList("Remove these yourself, because they block the deletion", blocking)
	addList("These have the cluster's tag but are not deleted, so remove them yourself", leftovers)

	return append(sentences, "The deletion starts with the merge. "+
		"Remove the folder in a second pull request, once the status says that the cluster is deleted.")
}

// formatKindCounts lists the number of resources of each kind, in the order of [topology.Kinds], and then the number of
// instances.
func formatKindCounts(counts map[topology.Kind]int, instances int) string {
	var parts []string
	for _, kind := range topology.Kinds() {
		if n := counts[kind]; n > 0 {
			parts = append(parts, render.CountResources(n, kind))
		}
	}

	parts = append(parts, printable.Count(instances, "instance"))
	return strings.Join(parts, ", ")
}
