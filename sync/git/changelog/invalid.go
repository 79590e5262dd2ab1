package changelog

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
)

// maxInvalidCommits bounds the versions of a unit that [Reader.ListInvalid] reads. Each may cost a run of kops.
const maxInvalidCommits = 20

// ListInvalid returns the commits that have changed the unit at a path since it was last valid, oldest first and without their fields.
func (r *Reader) ListInvalid(head, path string) (commits []Commit, err error) {
	units, err := r.readUnits(head)
	if err != nil {
		return nil, fmt.Errorf("read the manifests of commit %.10s: %w", head, err)
	}
	unexplained := listErrors(units[path])

	for at := head; len(unexplained) > 0 && len(commits) < maxInvalidCommits; {
		after := version{commit: at, exists: true, path: path, inputs: units[path].Inputs}
		hash, err := r.Repository.LastChange(gitrepo.Line{}, at, after.hasFile)
		if err != nil || hash == "" {
			return commits, err
		}

		// A file elsewhere can break the unit, by describing the same cluster. Whoever has last edited the unit is not at fault then.
		if units, err = r.readUnits(hash); err != nil {
			return commits, fmt.Errorf("read the manifests of commit %.10s: %w", hash, err)
		}
		if unexplained = keepErrorsOf(units[path], unexplained); len(unexplained) == 0 {
			break
		}

		described, err := r.Repository.DescribeChange(gitrepo.Line{}, hash)
		if err != nil {
			return commits, err
		}

		at, units = described.Parent, nil
		if at != "" {
			if units, err = r.readUnits(at); err != nil {
				return commits, fmt.Errorf("read the manifests of commit %.10s: %w", at, err)
			}
		}

		made := step{ChangeDescription: described, hash: hash, after: after}
		commit, err := newBlame(r, "", made).describe(nil, nil)
		if err != nil {
			return commits, fmt.Errorf("find the authors of commit %.10s: %w", hash, err)
		}

		older := keepErrorsOf(units[path], unexplained)
		commit.AddsError = len(older) < len(unexplained)
		commits = slices.Insert(commits, 0, commit)
		unexplained = older
	}
	return commits, nil
}

// keepErrorsOf returns those of the errors that a unit has.
func keepErrorsOf(unit manifests.Unit, texts []string) []string {
	has := listErrors(unit)
	return slices.DeleteFunc(slices.Clone(texts), func(text string) bool { return !slices.Contains(has, text) })
}

var lineNumber = regexp.MustCompile(`\b(line|column) \d+`)

// listErrors returns the errors of a unit without their positions, which move when someone adds a line above.
func listErrors(unit manifests.Unit) (texts []string) {
	for _, problem := range unit.Errors() {
		texts = append(texts, problem.File+" "+problem.Path+" "+lineNumber.ReplaceAllString(problem.Message, ""))
	}
	return texts
}
