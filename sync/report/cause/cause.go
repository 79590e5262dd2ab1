// Package cause says which commits a condition, a rollout or a halt is about.
//
// The head of the branch is only where Quorate has read the manifests. [Find] is a pure function of the commits and their edits, and
// pages, statuses, notifications, remedies and the audit log all name what it returns.
package cause

import (
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/changelog"
)

// Evidence is what is known of the commits that may be a cause.
type Evidence struct {
	// Commits are ordered from old to new. Earlier rollouts have left the first Carried of them unfinished.
	Commits []changelog.Commit
	Carried int
	// Waiting has the commits whose edits are kept back while those of others are applied.
	Waiting []string
	// Templates has, by Auto Scaling group, the earlier commit that has changed its launch template, if plans show that no later one has.
	Templates map[string]Commit
}

// A Subject is what causes are sought for.
type Subject struct {
	kind kind
	// group is the Auto Scaling group concerned, if any.
	group string
	why   condition.Condition
}

type kind int

const (
	rollout kind = iota
	newNodes
	harm
	problem
)

// Rollout is the subject of all that the commits change.
func Rollout() Subject { return Subject{kind: rollout} }

// NewNodes is the subject of what the nodes of an Auto Scaling group boot with.
func NewNodes(group string) Subject { return Subject{kind: newNodes, group: group} }

// Damage is the subject of a workload, a load balancer or a check that has failed after a change.
func Damage() Subject { return Subject{kind: harm} }

// Condition is the subject of why a cluster waits or is blocked.
func Condition(why condition.Condition) Subject {
	if why.Who != condition.Author {
		return Rollout()
	}
	return Subject{kind: problem, group: groupOf(why), why: why}
}

// Halt is the subject of a halt. stages are those of the plan, and rolledBack names the groups that were rolled back. A halt that names
// no failed group belongs to the group whose turn it is.
func Halt(halt condition.Condition, stages []render.Stage, rolledBack []string) Subject {
	failed := groupOf(halt)
	rolls := slices.ContainsFunc(stages, func(stage render.Stage) bool { return stage.Group.Name == failed })

	switch {
	case len(rolledBack) > 0:
		return NewNodes(rolledBack[len(rolledBack)-1])
	case failed != "" && halt.Code == condition.CodeRollHalted:
		return NewNodes(failed)
	case failed != "" && !rolls && halt.Code == condition.CodeHealthRegressed:
		return Subject{kind: harm, group: failed} // new labels reach their first node ahead of the groups that roll
	case len(stages) > 0:
		return NewNodes(stages[0].Group.Name)
	}
	return Damage()
}

func groupOf(why condition.Condition) string {
	kind, name, _ := strings.Cut(why.About, "/")
	if kind != string(topology.KindAutoScalingGroup) && kind != string(topology.KindLaunchTemplate) {
		return ""
	}
	return name
}

// Find returns the commits that a subject is about, oldest first. It returns none if no commit has caused it.
//
// A commit that waits, and one of which nothing is left, is never a cause. Nor is a pause or a confirmation, unless it is itself
// invalid or lacks its approvals. Of the others, those count that fit the subject best. If none fits, all count: what Quorate does not
// know about an edit does not clear it.
func Find(about Subject, in Evidence) []Commit {
	if origin, isKnown := in.Templates[about.group]; isKnown && about.kind == newNodes && !slices.Contains(in.Waiting, origin.Hash) {
		return []Commit{origin}
	}

	if about.kind == problem {
		named, _ := about.why.Args["commit"].(string)
		isAtFault := func(commit changelog.Commit) bool {
			return commit.AddsError || (named != "" && strings.HasPrefix(commit.Hash, named))
		}
		if found := describeAll(in.Commits, isAtFault); len(found) > 0 {
			return found
		}
	}

	isCandidate := func(commit changelog.Commit) bool {
		return commit.HasManifests() && commit.SupersededBy == "" && !commit.OnlySteers() && !slices.Contains(in.Waiting, commit.Hash)
	}

	// A group that had rolled well until a commit arrived has failed by that commit. One that confirms a retry adds no edit, though.
	batches := [][]changelog.Commit{in.Commits}
	if about.kind == newNodes || about.kind == harm {
		batches = [][]changelog.Commit{in.Commits[in.Carried:], in.Commits}
	}

	for _, tests := range about.listTests() {
		for _, batch := range batches {
			for _, fits := range tests {
				if found := describeAll(batch, func(c changelog.Commit) bool { return isCandidate(c) && fits(c) }); len(found) > 0 {
					return found
				}
			}
		}
	}
	return describeAll(in.Commits, isCandidate)
}

func describeAll(commits []changelog.Commit, fits test) (found []Commit) {
	for _, commit := range commits {
		if fits(commit) {
			found = append(found, Describe(commit))
		}
	}
	return found
}

// A test reports whether a commit fits a subject.
type test func(changelog.Commit) bool

// listTests returns the tests of a subject, the most telling first. A carried commit that passes one of the first list comes before a
// new commit that passes one of the second.
func (s Subject) listTests() [][]test {
	isOwn := func(edit changelog.Field) bool {
		name, isGroup := strings.CutPrefix(edit.Object, "InstanceGroup ")
		return isGroup && strings.HasPrefix(s.group+".", name+".")
	}
	isShared := func(edit changelog.Field) bool { return !strings.HasPrefix(edit.Object, "InstanceGroup ") }
	mayConcern := func(edit changelog.Field) bool { return s.group == "" || isOwn(edit) || isShared(edit) }
	isInSpec := func(edit changelog.Field) bool { return !strings.HasPrefix(edit.Path, "metadata.") }

	switch s.kind {
	case newNodes:
		return [][]test{
			{
				hasEdit(func(edit changelog.Field) bool { return isOwn(edit) && isInSpec(edit) && !KeepsNodes(edit) }),
				hasEdit(func(edit changelog.Field) bool { return isShared(edit) && isInSpec(edit) && !KeepsNodes(edit) }),
			},
			{hasUnknownEdits, hasEdit(func(edit changelog.Field) bool { return mayConcern(edit) && !KeepsNodes(edit) })},
		}
	case harm:
		return [][]test{{hasEdit(func(edit changelog.Field) bool { return mayConcern(edit) && isInSpec(edit) && !isBookkeeping(edit) })}}
	case problem:
		words := wordPattern.FindAllString(s.why.Cause(), -1)
		isNamed := func(edit changelog.Field) bool {
			return slices.Contains(words, edit.Path[strings.LastIndex(edit.Path, ".")+1:])
		}
		return [][]test{{hasEdit(func(edit changelog.Field) bool { return mayConcern(edit) && isNamed(edit) }), hasEdit(mayConcern)}}
	default:
		return nil
	}
}

var wordPattern = regexp.MustCompile(`\w+`)

func hasEdit(fits func(changelog.Field) bool) test {
	return func(commit changelog.Commit) bool {
		return slices.ContainsFunc(commit.Fields, func(edit changelog.Field) bool { return !edit.Steers() && fits(edit) })
	}
}

func hasUnknownEdits(commit changelog.Commit) bool {
	return len(commit.Fields) == 0 || commit.FieldsOmitted > 0
}

// KeepsNodes reports whether an edit is known to change nothing that a node boots with.
func KeepsNodes(edit changelog.Field) bool {
	return isBookkeeping(edit) || isWithin(edit, "spec.nodeLabels", "spec.sshAccess", "spec.kubernetesApiAccess", "spec.nodePortAccess",
		"spec.additionalPolicies", "spec.externalPolicies")
}

// isBookkeeping reports whether no pod can notice an edit.
func isBookkeeping(edit changelog.Field) bool {
	return diff.Setting{Path: edit.Path}.IsGroupSize() || isWithin(edit, "spec.cloudLabels", "spec.rollingUpdate")
}

func isWithin(edit changelog.Field, fields ...string) bool {
	return slices.ContainsFunc(fields, func(field string) bool { return strings.HasPrefix(edit.Path, field) })
}
