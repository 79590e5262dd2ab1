package rules

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
)

// A Proposal is what a pull request would change.
type Proposal struct {
	Changes []ClusterChange
	// ChangesRules is true if it edits quorate.yaml, and ChangesOwners if it edits CODEOWNERS.
	ChangesRules, ChangesOwners bool
	// Manifests maps each cluster of the base branch to the file with its Cluster document.
	Manifests map[string]string
	// CodeOwners is the base branch's CODEOWNERS file, so that a pull request cannot name its own owners.
	CodeOwners []byte
}

// A ClusterChange is what a pull request does to one cluster.
type ClusterChange struct {
	Cluster string
	// Path is the file with the Cluster document after the merge.
	Path string
	// Files are the manifests that are added, edited or removed.
	Files []string
	// Risks are the risks of the plan.
	Risks []diff.Risk
}

// A Requirement is an approval rule that applies to a pull request.
type Requirement struct {
	// Subject names what needs the approvals, such as "a rolling change in prod".
	Subject string
	// Count is how many distinct reviewers must approve.
	Count int
	// Restricted is true if only the users and teams (org/team) in From count. From can then be empty, if the rule asks for code
	// owners and the files have none.
	Restricted bool
	From       []string
}

// A Person is a reviewer and the teams that they belong to.
type Person struct {
	Name  string
	Teams []string
}

// HasApprovals reports whether any environment asks for approvals.
func (r Rules) HasApprovals() bool {
	return slices.ContainsFunc(r.Environments, func(e Environment) bool { return len(e.Approvals) > 0 })
}

// RequiredApprovals returns the requirements that a pull request must meet. r must be the rules of its base branch.
func (r Rules) RequiredApprovals(p Proposal) []Requirement {
	var required []Requirement
	if r.isChangedBy(p) {
		required = r.strictestApprovals(p)
	}
	for _, c := range p.Changes {
		env := r.EnvironmentFor(c.Path)
		owners := p.ownersOf(c.Path, c.Files)
		for _, a := range env.Approvals {
			i := slices.IndexFunc(c.Risks, a.appliesTo)
			if i < 0 {
				continue
			}
			required = append(required, Requirement{
				Subject:    describeRisk(c.Risks[i]) + " in " + env.Name,
				Count:      a.Count,
				Restricted: len(a.From) > 0,
				From:       a.resolveApprovers(owners),
			})
		}
	}
	return required
}

// isChangedBy reports whether the proposal changes which rules apply, or who may approve. Moving a cluster to another environment
// does, because the cluster leaves its rules, and later environments no longer wait for it.
func (r Rules) isChangedBy(p Proposal) bool {
	if p.ChangesRules || p.ChangesOwners && r.usesCodeOwners() {
		return true
	}
	return slices.ContainsFunc(p.Changes, func(c ClusterChange) bool {
		before, exists := p.Manifests[c.Cluster]
		return exists && r.EnvironmentFor(before).Name != r.EnvironmentFor(c.Path).Name
	})
}

func (r Rules) usesCodeOwners() bool {
	for _, env := range r.Environments {
		for _, a := range env.Approvals {
			if slices.Contains(a.From, CodeOwners) {
				return true
			}
		}
	}
	return false
}

// strictestApprovals returns every approval rule of every environment, whatever its risks. If a rule names only code owners and
// there are none, any reviewer counts. Otherwise a mistake in CODEOWNERS could never be corrected.
func (r Rules) strictestApprovals(p Proposal) []Requirement {
	var required []Requirement
	for _, env := range r.Environments {
		for _, owners := range r.ownersByCluster(p, env) {
			for _, a := range env.Approvals {
				from := a.resolveApprovers(owners)
				required = append(required, Requirement{
					Subject:    "a change of the rules",
					Count:      a.Count,
					Restricted: len(from) > 0,
					From:       from,
				})
			}
		}
	}
	return required
}

// ownersByCluster returns the code owners of each cluster in an environment. An environment without clusters has one empty entry.
func (r Rules) ownersByCluster(p Proposal, env Environment) [][]string {
	var all [][]string
	for _, manifest := range slices.Sorted(maps.Values(p.Manifests)) {
		if r.EnvironmentFor(manifest).Name == env.Name {
			all = append(all, p.ownersOf(manifest, nil))
		}
	}
	if len(all) == 0 {
		return [][]string{nil}
	}
	return all
}

// ownersOf returns the code owners of all files, or of the cluster's manifest if there are no files.
func (p Proposal) ownersOf(manifest string, files []string) []string {
	if len(files) == 0 {
		files = []string{manifest}
	}
	owners, err := Owners(p.CodeOwners, path.Dir(manifest), files)
	if err != nil {
		return nil // an invalid file names no owners, which the status reports
	}
	return owners
}

func describeRisk(risk diff.Risk) string {
	if risk == diff.RiskInPlace {
		return "an in-place change"
	}
	return "a " + risk.String() + " change"
}

func (a Approval) appliesTo(risk diff.Risk) bool { return slices.Contains(a.Risks, risk) }

// resolveApprovers returns the users and teams in a.From, with [CodeOwners] replaced by owners and any leading @ removed.
func (a Approval) resolveApprovers(owners []string) []string {
	var names []string
	for _, name := range a.From {
		if name == CodeOwners {
			names = append(names, owners...)
			continue
		}
		names = append(names, name)
	}
	for i := range names {
		names[i] = strings.TrimPrefix(names[i], "@")
	}
	return names
}

// Teams returns the teams that the requirements name, sorted.
func Teams(required []Requirement) []string {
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

// CheckApprovals returns why the approvers do not meet the requirements, or the zero condition if they do. The approvers must be
// distinct, and must not include the author.
func CheckApprovals(required []Requirement, approvers []Person) condition.Condition {
	for _, r := range required {
		if r.Restricted && len(r.From) == 0 {
			return condition.Of(condition.CodeOwnersMissing, "subject", r.Subject)
		}
		count := 0
		for _, p := range approvers {
			if r.accepts(p) {
				count++
			}
		}
		if count >= r.Count {
			continue
		}
		needed := formatCount(r.Count, "approval")
		if r.Restricted {
			needed += " from " + strings.Join(r.From, ", ")
		}
		return condition.Of(condition.ApprovalsMissing, "subject", r.Subject, "needed", needed, "has", count)
	}
	return condition.Condition{}
}

func (r Requirement) accepts(p Person) bool {
	if !r.Restricted {
		return true
	}
	return slices.ContainsFunc(r.From, func(name string) bool {
		return strings.EqualFold(name, p.Name) || slices.Contains(p.Teams, name)
	})
}
