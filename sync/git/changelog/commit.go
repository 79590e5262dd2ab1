// Package changelog lists the commits that have changed a cluster's manifests, with their authors and their fields.
//
// It follows one line of commits back to the last applied one, so a merge commit stands for all that it has merged. What the
// commits do not explain of the real difference is a [Gap]. Start with [Reader.List].
package changelog

import (
	"slices"
	"strings"
	"time"
)

// A Commit is one commit of the branch that has changed the manifests of a cluster.
type Commit struct {
	Hash    string `json:"commit"`
	Subject string `json:"subject"`
	// Time is when the Git host has merged the commit, or else the time of its committer.
	Time time.Time `json:"committed"`
	// Authors are the names in Git, which anyone can choose. For a merge, they are those who have made its edits.
	Authors []string `json:"authors"`
	// Merged are the commits of the merged branch that have made these edits.
	Merged []string `json:"merged,omitempty"`
	// MergedBy is an account on the Git host or, if that names none, the author of the merge commit.
	MergedBy string `json:"mergedBy,omitempty"`
	// Mainline is the number of the parent that a merge commit is compared with, as git revert -m takes it. It is 0 for other commits.
	Mainline int `json:"mainline,omitempty"`

	// PullRequest is zero if the Git host knows of none, or has not been asked. HostFailed means that it has not answered.
	PullRequest PullRequest `json:"pullRequest,omitzero"`
	HostFailed  bool        `json:"hostFailed,omitempty"`

	// Fields are the first edits of the manifests. FieldsOmitted counts the rest, and those whose author is unknown.
	Fields        []Field `json:"fields,omitempty"`
	FieldsOmitted int     `json:"fieldsOmitted,omitempty"`
	// AddsCluster is set in place of Fields for the first commit of the manifests.
	AddsCluster bool `json:"addsCluster,omitempty"`
	// RemovesCluster means that the commit has no manifests of the cluster. The next commit is compared with those before it.
	RemovesCluster bool `json:"removesCluster,omitempty"`
	// Unreadable means that the commit's manifests cannot be parsed. Its edits are then among the Fields of the next commit.
	Unreadable bool `json:"unreadable,omitempty"`
	// AddsError is set by [Reader.ListInvalid] if the commit has brought in an error that the manifests still have.
	AddsError bool `json:"-"`
	// SupersededBy is the later commit of the same range after which nothing is left of this one.
	SupersededBy string `json:"supersededBy,omitempty"`
}

// HasManifests reports whether the commit has readable manifests of the cluster.
func (c Commit) HasManifests() bool { return !c.Unreadable && !c.RemovesCluster }

// IsMerge reports whether the commit has several parents, or has merged a pull request in another way.
func (c Commit) IsMerge() bool { return c.Mainline > 0 || c.PullRequest.Number > 0 }

// OnlySteers reports whether the commit does nothing but pause, resume or confirm.
func (c Commit) OnlySteers() bool {
	isChange := func(edit Field) bool { return !edit.Steers() }
	return len(c.Fields) > 0 && c.FieldsOmitted == 0 && !slices.ContainsFunc(c.Fields, isChange)
}

// A Field is an edit of the manifests, and who has made it.
type Field struct {
	ManifestEdit
	// Authors are those of the commit that has made the edit, which a merge may only have brought. If commits right before that one
	// cannot be parsed, their authors come first.
	Authors []string `json:"authors,omitempty"`
}

// A PullRequest is what the Git host says about the pull request that has merged a commit. The names are its accounts.
type PullRequest struct {
	Number    int      `json:"number"`
	URL       string   `json:"url"`
	OpenedBy  string   `json:"openedBy,omitempty"`
	Approvers []string `json:"approvers,omitempty"`
}

// JoinAuthors returns the authors of the commits, each once, separated by commas.
func JoinAuthors(commits ...Commit) string {
	var authors []string
	for _, commit := range commits {
		authors = appendNew(authors, commit.Authors...)
	}
	return strings.Join(authors, ", ")
}

// appendNew appends the items that the list does not have yet.
func appendNew(list []string, items ...string) []string {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}

// Index returns the position of the commit with the hash, or -1.
func Index(commits []Commit, hash string) int {
	return slices.IndexFunc(commits, func(commit Commit) bool { return commit.Hash == hash })
}

// MarkSuperseded sets SupersededBy in a range of commits, which is ordered from old to new.
func MarkSuperseded(commits []Commit) {
	for i := range commits {
		commits[i].SupersededBy = findSuperseder(commits[i], commits[i+1:])
	}
}

func findSuperseder(commit Commit, later []Commit) string {
	if len(commit.Fields) == 0 || commit.FieldsOmitted > 0 {
		return ""
	}

	left := slices.Clone(commit.Fields)
	for _, next := range later {
		for _, edit := range next.Fields {
			left = slices.DeleteFunc(left, func(earlier Field) bool { return edit.Overwrites(earlier.ManifestEdit) })
		}
		if len(left) == 0 {
			return next.Hash
		}
	}
	return ""
}
