package rules

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// A Proposal is what a pull request would change.
type Proposal struct {
	Changes []ClusterChange
	// ChangesRules is true if it edits quorate.yaml.
	ChangesRules bool
	// Manifests maps each cluster of the base branch to the file with its Cluster document.
	Manifests map[string]string
	// Unknown are the clusters that exist, and of which nothing says what was authorized. They may come from any environment.
	Unknown []string
}

// A ClusterChange is what a pull request does to one cluster.
type ClusterChange struct {
	Cluster string
	// Path is the file with the Cluster document after the merge.
	Path string
	// Risks are the risks of the plan, highest first.
	Risks []diff.Risk
	// Targets names what a risk is about, such as the deleted resources. An approval for one target does not cover another.
	Targets map[diff.Risk][]string
}

// A Subject is one thing in a plan that a reviewer approves, such as "prod.example.com: rolling". Subjects are stored, so a change
// of their format voids the approvals of all open pull requests.
type Subject string

// A Requirement is an approval rule that applies to a pull request.
type Requirement struct {
	Subject Subject
	// Description names the subject in a message, such as "a rolling change in prod".
	Description string
	// Count is how many distinct reviewers must approve.
	Count int
	// From are the users and teams (org/team) that count. If it is empty, any reviewer counts.
	From []string
}

// An Approver is a reviewer who has approved.
type Approver struct {
	Name  string
	Teams []string
	// Saw are the subjects that the plan showed at the time of the approval. It counts for no others.
	Saw []Subject
	// Objection is why the approval counts for no rule, such as "no write access". It is empty for a valid one.
	Objection string
}

// HasApprovals reports whether any environment asks for approvals.
func (r Rules) HasApprovals() bool {
	return slices.ContainsFunc(r.Environments, func(e Environment) bool { return len(e.Approvals) > 0 })
}

// Subjects returns all subjects of a proposal, whether or not a rule asks for their approval.
func (r Rules) Subjects(p Proposal) []Subject {
	subjects := r.ruleChanges(p)
	for _, c := range p.Changes {
		for _, risk := range c.Risks {
			subjects = append(subjects, c.subjects(risk)...)
		}
	}
	return subjects
}

// subjects returns one subject for the risk itself, and one for each of its targets.
func (c ClusterChange) subjects(risk diff.Risk) []Subject {
	prefix := c.Cluster + ": " + risk.String()

	subjects := []Subject{Subject(prefix)}
	for _, target := range c.Targets[risk] {
		subjects = append(subjects, Subject(prefix+": "+target))
	}
	return subjects
}

// ruleChanges returns a subject for each way in which the proposal changes which rules apply. Moving a cluster to another
// environment is one, because the cluster leaves its rules, and later environments no longer wait for it.
func (r Rules) ruleChanges(p Proposal) []Subject {
	var subjects []Subject
	if p.ChangesRules {
		subjects = append(subjects, File)
	}
	for _, cluster := range p.Unknown {
		subjects = append(subjects, Subject(cluster+": unknown past"))
	}

	for _, c := range p.Changes {
		before, exists := p.Manifests[c.Cluster]
		if exists && r.EnvironmentFor(before).Name != r.EnvironmentFor(c.Path).Name {
			subjects = append(subjects, Subject(c.Cluster+": environment"))
		}
	}
	return subjects
}

// RequiredApprovals returns the requirements that a pull request must meet. r must be the rules of its base branch.
func (r Rules) RequiredApprovals(p Proposal) Needs {
	var required Needs

	// An author who changes the rules could then make any change, so every rule applies.
	ruleChanges, description := r.ruleChanges(p), "a change of the rules"
	if len(ruleChanges) == len(p.Unknown) {
		description = "a cluster without a record"
	}
	for _, env := range r.Environments {
		for _, approval := range env.Approvals {
			required = append(required, approval.require(description, ruleChanges)...)
		}
	}

	for _, change := range p.Changes {
		env := r.EnvironmentFor(change.Path)
		required = append(required, env.requiredApprovals(change)...)
	}
	return sortNeeds(required)
}

// requiredApprovals returns the requirements of the environment's rules for a change to one of its clusters.
func (e Environment) requiredApprovals(change ClusterChange) []Requirement {
	var required []Requirement
	for _, approval := range e.Approvals {
		for _, risk := range change.Risks {
			if approval.appliesTo(risk) {
				description := describeRisk(risk) + " in " + e.Name
				required = append(required, approval.require(description, change.subjects(risk))...)
			}
		}
	}
	return required
}

// require returns the rule as one requirement for each subject.
func (a Approval) require(description string, subjects []Subject) []Requirement {
	var required []Requirement
	for _, subject := range subjects {
		required = append(required, Requirement{
			Subject:     subject,
			Description: description,
			Count:       a.Count,
			From:        a.From,
		})
	}
	return required
}

func describeRisk(risk diff.Risk) string {
	if risk == diff.RiskInPlace {
		return "an in-place change"
	}
	return "a " + risk.String() + " change"
}

func (a Approval) appliesTo(risk diff.Risk) bool { return slices.Contains(a.Risks, risk) }

// Teams returns the teams that the requirements name, sorted.
func Teams(required Needs) []string {
	var teams []string
	for _, r := range required {
		for _, name := range r.From {
			if strings.Contains(name, "/") {
				teams = append(teams, name)
			}
		}
	}

	slices.Sort(teams)
	return slices.Compact(teams)
}

// Check returns why the approvers do not meet the requirement, or the zero condition if they do. The approvers must be distinct.
func (r Requirement) Check(approvers []Approver) condition.Condition {
	var counted, tooEarly, ignored []string
	for _, approver := range approvers {
		switch {
		case r.counts(approver):
			counted = append(counted, approver.Name)
		case approver.Objection != "":
			ignored = append(ignored, approver.Name+" ("+approver.Objection+")")
		case !r.accepts(approver):
			ignored = append(ignored, approver.Name+" (not in "+strings.Join(r.From, ", ")+")")
		default:
			tooEarly = append(tooEarly, approver.Name)
		}
	}

	switch {
	case len(counted) >= r.Count:
		return condition.Condition{}
	case len(tooEarly) > 0:
		return condition.Of(condition.ApprovalOutdated, "reviewers", strings.Join(tooEarly, ", "), "subject", r.Description)
	case len(ignored) > 0:
		return condition.Of(condition.ApprovalNotCounted,
			"subject", r.Description,
			"needed", condition.Long{Whole: r.describeReviewers(), Short: formatCount(r.Count, "approval")},
			"has", len(counted),
			"ignored", condition.Long{Whole: strings.Join(ignored, ", "), Short: printable.JoinFirst(ignored, 1, ", ")},
		)
	}
	return condition.Of(condition.ApprovalsMissing, "subject", r.Description, "needed", r.describeReviewers(), "has", len(counted))
}

// counts reports whether an approval helps to meet the requirement.
func (r Requirement) counts(approver Approver) bool {
	return approver.Objection == "" && r.accepts(approver) && slices.Contains(approver.Saw, r.Subject)
}

// accepts reports whether the approver is among the users or in one of the teams that the requirement names.
func (r Requirement) accepts(approver Approver) bool {
	if len(r.From) == 0 {
		return true
	}
	return slices.ContainsFunc(r.From, func(name string) bool {
		return strings.EqualFold(name, approver.Name) || slices.Contains(approver.Teams, name)
	})
}

// Needs are the approvals that a pull request must get, the strictest first. Its comment and its status both print this value.
type Needs []Requirement

func sortNeeds(needs Needs) Needs {
	// A requirement without names accepts the most reviewers.
	choice := func(r Requirement) int { return cmp.Or(len(r.From), math.MaxInt) }

	slices.SortStableFunc(needs, func(a, b Requirement) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(choice(a), choice(b)))
	})
	return needs
}

// String returns a sentence such as "2 approvals from acme/sre for a security change in prod."
func (n Needs) String() string {
	if len(n) == 0 {
		return "No approval."
	}
	return joinFunc(n.withoutImplied(), Requirement.describe, ", and ") + "."
}

// Unmet returns the requirements that the approvers do not meet. The approvers must be distinct.
func (n Needs) Unmet(approvers []Approver) Needs {
	return slices.DeleteFunc(slices.Clone(n), func(r Requirement) bool { return !r.Check(approvers).IsSet() })
}

// ListCounted returns the names of the approvers who count for any requirement. It is never nil.
func (n Needs) ListCounted(approvers []Approver) []string {
	names := []string{}
	for _, approver := range approvers {
		if slices.ContainsFunc(n, func(r Requirement) bool { return r.counts(approver) }) {
			names = append(names, approver.Name)
		}
	}
	return names
}

// Check returns which approvals are missing, or the zero condition if none are.
func (n Needs) Check(approvers []Approver) condition.Condition {
	unmet := n.Unmet(approvers).withoutImplied()
	if len(unmet) == 0 {
		return condition.Condition{}
	}

	missing := unmet[0].Check(approvers)
	for _, other := range unmet[1:] {
		missing = missing.Suffix("; also " + other.describeReviewers())
	}
	return missing
}

// withoutImplied leaves out each requirement that the reviewers for an earlier one meet too.
func (n Needs) withoutImplied() Needs {
	var kept Needs
	for _, requirement := range n {
		if !slices.ContainsFunc(kept, func(stricter Requirement) bool { return stricter.implies(requirement) }) {
			kept = append(kept, requirement)
		}
	}
	return kept
}

// implies reports whether any reviewers who meet the requirement also meet the other one.
func (r Requirement) implies(other Requirement) bool {
	if r.Count < other.Count {
		return false
	}
	if len(other.From) == 0 {
		return true
	}

	acceptsMore := len(r.From) == 0 || slices.ContainsFunc(r.From, func(name string) bool { return !slices.Contains(other.From, name) })
	return !acceptsMore
}

func (r Requirement) describe() string { return r.describeReviewers() + " for " + r.Description }

// describeReviewers returns a phrase such as "2 approvals from ada, acme/sre".
func (r Requirement) describeReviewers() string {
	count := formatCount(r.Count, "approval")
	if len(r.From) == 0 {
		return count
	}
	return count + " from " + strings.Join(r.From, ", ")
}
