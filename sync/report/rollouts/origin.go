package rollouts

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/status"
)

// An Origin is the commit that has started a rollout. Its fields are those of [Record].
type Origin struct {
	Commit      string      `json:"commit"`
	Author      string      `json:"author,omitempty"`
	PullRequest PullRequest `json:"pullRequest,omitzero"`
	Approvers   string      `json:"approvers,omitempty"`
	Change      string      `json:"change"`
}

// inheritFrom notes the groups that an earlier rollout has left unfinished or held, and whose nodes this plan does not change again.
func (r *Record) inheritFrom(last Record, plan render.Plan, stages []render.Stage) {
	for _, stage := range stages {
		r.Groups = append(r.Groups, stage.Group.Name)
	}

	// A held group can still halt after its rollout has succeeded, because its next node boots from the new template.
	isUnfinished := last.State != Succeeded && !last.Maintenance
	if !isUnfinished && last.Held == 0 {
		return
	}

	left := slices.AppendSeq(slices.Clone(last.Groups), maps.Keys(last.Inherited))
	if isUnfinished {
		left = append(left, r.Groups...)
	}

	isNew := func(d diff.Difference) bool { return !slices.Contains(last.Planned, fingerprintOf(d)) }
	for _, group := range left {
		// A template is written only when its group's turn comes. Until then, the earlier commit's change is still in the plan.
		pending := listTemplateDifferences(plan, group)
		if slices.ContainsFunc(pending, isNew) && !keepAllNodes(r.NewCommits()) {
			continue
		}

		if _, found := last.Inherited[group]; found || len(pending) > 0 || !last.Started.IsZero() {
			r.inheritOrigin(last, group)
		}
	}
}

// inheritOrigin makes the commit that answers for a group in the last record answer for it in this one.
func (r *Record) inheritOrigin(last Record, group string) {
	lastCommit := Origin{
		Commit:      last.Commit,
		Author:      last.Author,
		PullRequest: last.PullRequest,
		Approvers:   last.Approvers,
		Change:      last.Change,
	}

	if r.Inherited == nil {
		r.Inherited = map[string]Origin{}
	}
	r.Inherited[group] = cmp.Or(last.findOrigin(group), lastCommit)
}

// listTemplateDifferences returns what the plan changes in the launch template of a group.
func listTemplateDifferences(plan render.Plan, group string) []diff.Difference {
	template := topology.LaunchTemplate{Name: group}.Ref()
	for _, line := range plan.Lines {
		if line.Change.Ref == template {
			return line.Change.Differences()
		}
	}
	return nil
}

// attributeHalt sets HaltedBy. A halt that names no failed group belongs to the group whose turn it is.
func (r *Record) attributeHalt(halt condition.Condition, stages []render.Stage) {
	failed, isGroup := strings.CutPrefix(halt.About, string(topology.KindAutoScalingGroup)+"/")

	// New labels reach their first node ahead of the groups that roll, and can halt those before any has begun.
	rolls := slices.ContainsFunc(stages, func(stage render.Stage) bool { return stage.Group.Name == failed })
	isRelabeled := isGroup && !rolls && halt.Code == condition.CodeHealthRegressed

	switch {
	case r.State != Halted:
		r.HaltedBy = Origin{}
	case len(r.Rollbacks) > 0:
		r.HaltedBy = r.findOrigin(r.Rollbacks[len(r.Rollbacks)-1])
	case isGroup && halt.Code == condition.CodeRollHalted:
		r.HaltedBy = r.findOrigin(failed)
	case isRelabeled:
		r.HaltedBy = r.findLastSuspect(failed)
	case len(stages) > 0:
		r.HaltedBy = r.findOrigin(stages[0].Group.Name)
	default:
		r.HaltedBy = r.findLastSuspect("")
	}
}

// findLastSuspect is findOrigin for a halt without a group that rolls. It passes over the commits that no pod can notice, as a pause.
// If the halt names a group, it also passes over the edits of other groups.
func (r *Record) findLastSuspect(group string) Origin {
	mayHarm := func(edit changelog.Field) bool {
		name, isGroup := strings.CutPrefix(edit.Object, "InstanceGroup ")
		if isGroup && group != "" && !strings.HasPrefix(group+".", name+".") {
			return false
		}

		changesNodes := !keepsNodes(edit) && !strings.HasPrefix(edit.Path, "metadata.")
		return changesNodes || strings.HasPrefix(edit.Path, "spec.nodeLabels")
	}

	for _, commit := range slices.Backward(r.Commits) {
		if commit.SupersededBy != "" || !slices.ContainsFunc(commit.Fields, mayHarm) {
			continue
		}
		if commit.Hash != r.Commit {
			return originOf(commit, r.Change)
		}
		break
	}
	return Origin{}
}

// findOrigin returns the earlier commit that has changed a group's launch template, or zero if the record's own commit has.
func (r *Record) findOrigin(group string) Origin {
	if inherited, found := r.Inherited[group]; found {
		return inherited
	}

	// Commits that arrive in one poll have one plan, so only their fields tell them apart. A commit that confirms a retry has
	// the plan of an earlier one.
	commit, found := findNodeChange(r.NewCommits(), group)
	if !found {
		commit, found = findNodeChange(r.Commits, group)
	}
	if !found || commit.Hash == r.Commit {
		return Origin{}
	}
	return originOf(commit, r.Change)
}

// FindHaltedCommit returns the commit whose rollout has caused the halt in a status, or "" if no commit has. It also returns ""
// if so many commits have arrived since the halt that its record was dropped.
func (t *Tracker) FindHaltedCommit(s status.Status) string {
	if !s.Operation.Halted {
		return ""
	}

	// A commit that arrives during the halt gets a record too, although its rollout cannot begin.
	began := s.Operation.Halt.Since
	for _, record := range t.Records(s.Name) {
		if !began.IsZero() && record.Created.Truncate(time.Second).After(began) { // a tag stores whole seconds
			continue
		}
		if record.Maintenance || record.State == Succeeded {
			return ""
		}
		if record.State == Halted {
			return record.Attributed().Commit
		}

		// This rollout was handed over before the failure showed. It may itself have only continued the one that is at fault.
		if !record.Started.IsZero() {
			record.State = Halted
			record.attributeHalt(s.Operation.Halt, s.Stages)
			return record.Attributed().Commit
		}
	}
	return ""
}

// Attributed returns the record under the commit that has caused its halt, which is the one to revert.
func (r Record) Attributed() Record {
	if origin := r.HaltedBy; origin.Commit != "" {
		r.Commit = origin.Commit
		r.Author = origin.Author
		r.PullRequest = origin.PullRequest
		r.Approvers = origin.Approvers
		r.Change = origin.Change
	}
	return r
}

// FindLastChange returns the hash of the commit that has given a cluster the manifests with this digest. It returns "" if the
// records do not say.
func (t *Tracker) FindLastChange(cluster, digest string) string {
	records := t.Records(cluster)
	if len(records) == 0 || records[0].Digest != digest {
		return ""
	}

	// A rollout for maintenance has no commits.
	for _, record := range records {
		if len(record.Commits) > 0 {
			return record.newestHash()
		}
	}
	return records[0].Base
}
