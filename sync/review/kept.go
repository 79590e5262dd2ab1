package review

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/rules"
)

// maxEarlierHeads is how many pushes an approval can outlast.
const maxEarlierHeads = 50

// commitFiles is what Quorate reads at one commit.
type commitFiles struct {
	// units are by path. The hash of a unit covers its manifests, templates, values and snippets, wherever they are.
	units map[string]manifests.Unit
	rules rulesFile
}

// digestChangedFiles returns the hex SHA-256 of the units and rules that differ between two commits, or "" if none do. It covers
// both sides, so that a push cannot take back another author's change by restoring the files that were approved.
//
// The digest is stored. If its format changes, the approvals that were kept across a push are void.
func digestChangedFiles(before, after commitFiles) string {
	paths := slices.Collect(maps.Keys(before.units))
	paths = slices.AppendSeq(paths, maps.Keys(after.units))
	slices.Sort(paths)

	var text []byte
	for _, path := range slices.Compact(paths) {
		if from, to := before.units[path].Hash, after.units[path].Hash; from != to {
			text = fmt.Appendf(text, "%q %q %q\n", path, from, to)
		}
	}
	if from, to := before.rules, after.rules; from != to {
		text = fmt.Appendf(text, "%s %t %q %t %q\n", rules.File, from.exists, from.text, to.exists, to.text)
	}

	if len(text) == 0 {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256(text))
}

// follow returns what still holds of a record, now that the pull request is pr and its merge changes the files with that digest.
func (p shownPlan) follow(pr host.PullRequest, files string) shownPlan {
	wasPushed := p.Head != pr.Head
	hasSameFiles := files != "" && files == p.Files
	if p.Base != pr.Base || (wasPushed && !hasSameFiles) {
		return shownPlan{Head: pr.Head, Base: pr.Base, Files: files}
	}
	p.Closed = time.Time{}

	switch {
	case wasPushed:
		heads := slices.Concat(p.EarlierHeads, []string{p.Head})
		p.EarlierHeads = heads[max(0, len(heads)-maxEarlierHeads):]
		p.Head = pr.Head

	case files == "":
		// Nothing is left to approve. The pull request may just have been merged, and then the audit log needs its heads.
		p.Subjects = nil

	case !hasSameFiles:
		// The base has changed the same files, and heads that merged alike before may no longer do so. A push can hide a copy of
		// a change that the base has, which takes effect when the base reverts it.
		p.EarlierHeads = nil
		p.Files = files
	}
	return p
}

// carryToHead returns a copy of the reviews in which those of an earlier head name the current one.
func (p shownPlan) carryToHead(reviews []host.Review) []host.Review {
	carried := slices.Clone(reviews)
	for i, review := range carried {
		if slices.Contains(p.EarlierHeads, review.Commit) {
			carried[i].Commit = p.Head
		}
	}
	return carried
}

// WithKeptApprovals returns a view of h in which a review that was kept across a push names the last head of its pull request. With
// it, [host.Approvers] finds those reviewers, also after the merge.
func (s *ShownPlans) WithKeptApprovals(h host.Host) host.Host {
	if !host.HasPullRequests(h) {
		return h
	}
	return keptApprovalsHost{Host: h, shown: s}
}

type keptApprovalsHost struct {
	host.Host
	shown *ShownPlans
}

func (h keptApprovalsHost) Reviews(ctx context.Context, number int) ([]host.Review, error) {
	reviews, err := h.Host.Reviews(ctx, number)
	if err != nil {
		return nil, err
	}
	return h.shown.find(number).carryToHead(reviews), nil
}
