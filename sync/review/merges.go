package review

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/rollouts"
	"github.com/quorate/quorate/sync/rules"
)

// Merges implements [authorization.Reviews]. It runs beside the reviews of open pull requests, and uses none of their state.
type Merges struct {
	cfg Config
	// own reads the manifests in the service's folder, and all those of the repository.
	own, all *loader
}

// NewMerges returns the judge of merged pull requests. It needs Host, Repository, Path, Branch, Planner, Shown and Log of the
// configuration, and for [Merges.Assess] only Planner. Owner is optional.
func NewMerges(cfg Config) *Merges {
	return &Merges{
		cfg: cfg,
		own: &loader{cfg: cfg, manifests: &manifests.Reader{Owner: cfg.Owner, Repository: cfg.Repository, Path: cfg.Path}},
		all: &loader{cfg: cfg, manifests: &manifests.Reader{Owner: cfg.Owner, Repository: cfg.Repository}},
	}
}

// Assess returns the risks of the difference between two commits, as [clusterPlan.assessRisks] finds them for a pull request.
func (s *Merges) Assess(ctx context.Context, base *desired.Cluster, merged desired.Cluster) (authorization.Assessment, error) {
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()

	difference, hasBase, err := s.cfg.Planner.Compare(ctx, planning.Merge{Result: merged, Base: base})
	if bootfiles.IsUnrenderable(err) {
		return authorization.Assessment{}, fmt.Errorf("%w: %w", authorization.ErrUnrenderable, err)
	}
	if err != nil {
		return authorization.Assessment{}, err
	}

	assessed := authorization.Assessment{DependsOnAWS: base != nil && !hasBase}
	counts := difference.Risks()
	added := merged.Policy.Confirm
	if base != nil {
		added = lists.Subtract(added, base.Policy.Confirm)
		removesMore := len(lists.Subtract(merged.Policy.RemoveUnmanaged, base.Policy.RemoveUnmanaged)) > 0
		assessed.DependsOnAWS = assessed.DependsOnAWS || removesMore
	}
	for _, id := range added {
		certain := confirmationRisks(id, true)
		assessed.DependsOnAWS = assessed.DependsOnAWS || len(confirmationRisks(id, false)) > len(certain)
		for _, risk := range certain {
			counts[risk]++
		}
	}

	assessed.Risks = slices.Sorted(maps.Keys(counts))
	slices.Reverse(assessed.Risks)
	assessed.Targets = findTargets([]diff.Plan{difference})
	return assessed, nil
}

// hostTimeout bounds the requests for one difference, so that a Git host that hangs does not stop the polls.
const hostTimeout = time.Minute

// FindApproval searches for the pull request in which a difference had its approvals. It begins with those whose comment has shown
// it, because a Git host may take a while to say which one has merged a commit.
func (s *Merges) FindApproval(ctx context.Context, query authorization.Query) (authorization.Approval, error) {
	ctx, cancel := context.WithTimeout(ctx, hostTimeout)
	defer cancel()

	needs := slices.Concat(query.Needs, query.MayNeed)
	found := authorization.Approval{Missing: "no pull request has merged it, and it needs " + strings.TrimSuffix(needs.String(), ".")}
	judged := slices.Clone(query.Used)

	for pr, err := range s.listCandidates(ctx, query) {
		if err != nil {
			return authorization.Approval{}, err
		}
		if slices.Contains(judged, pr.Number) || slices.Contains(query.UsedHeads, pr.Head) {
			continue
		}
		judged = append(judged, pr.Number)

		if found, err = s.judgeMerge(ctx, query, pr); err != nil || found.Missing == "" {
			return found, err
		}
	}
	return found, nil
}

// FindPull returns the number of the pull request that the Git host names for a commit of the branch, or zero.
func (s *Merges) FindPull(ctx context.Context, commit string) (int, error) {
	if s.cfg.Host == nil {
		return 0, nil
	}

	ctx, cancel := context.WithTimeout(ctx, hostTimeout)
	defer cancel()

	pr, err := s.cfg.Host.Merged(ctx, s.cfg.Branch, commit)
	if errors.Is(err, host.ErrNotFound) {
		return 0, nil
	}
	return pr.Number, err
}

// IsFromPull reports whether a commit in the history of head is one of a pull request's own, or a rebased copy of one.
func (s *Merges) IsFromPull(ctx context.Context, head string, number int, commit string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, hostTimeout)
	defer cancel()

	pr, err := s.cfg.readPull(ctx, number)
	if err == nil {
		err = s.fetchMerged(ctx, head, pr)
	}
	if err != nil {
		return false, err
	}
	return s.cfg.Repository.HasOriginal(pr.DiffBase, pr.Head, commit)
}

// fetchMerged makes the branch and a merged pull request readable.
func (s *Merges) fetchMerged(ctx context.Context, head string, pr host.PullRequest) error {
	if _, err := s.cfg.Repository.Fetch(ctx, "refs/heads/"+s.cfg.Branch, head); err != nil {
		return err
	}

	// A host may delete the ref after the merge. The branch then has the commit, unless it was squashed.
	if _, err := s.cfg.Repository.Fetch(ctx, pr.HeadRef, pr.Head); errors.Is(err, gitrepo.ErrUnreachable) || errors.Is(err, gitrepo.ErrAuth) {
		return err
	}
	return nil
}

// listCandidates yields the pull requests that may have brought a difference.
func (s *Merges) listCandidates(ctx context.Context, query authorization.Query) func(func(host.PullRequest, error) bool) {
	return func(yield func(host.PullRequest, error) bool) {
		showing := lists.Subtract(s.cfg.Shown.listShowing(query.Key, query.Digest), query.Used)
		if query.Recurs {
			showing = nil
		}

		for _, number := range showing {
			pr, err := s.cfg.readPull(ctx, number)
			isCandidate := false
			if err == nil && pr.Base == s.cfg.Branch {
				isCandidate, err = s.mayHaveBrought(ctx, query, pr)
			}
			if (isCandidate || err != nil) && !errors.Is(err, host.ErrNotFound) && !yield(pr, err) {
				return
			}
		}

		if query.Pull != 0 {
			yield(s.cfg.readPull(ctx, query.Pull))
		}
	}
}

// mayHaveBrought reports whether a pull request that has shown a difference is merged, although the host may not say so yet.
func (s *Merges) mayHaveBrought(ctx context.Context, query authorization.Query, pr host.PullRequest) (bool, error) {
	// One without changes of its own releases others, and only by its merge.
	if onlyReleases := s.cfg.Shown.find(pr.Number).Difference == ""; onlyReleases || pr.Closed {
		isRecent := pr.MergedAt.IsZero() || time.Since(pr.MergedAt) < rollouts.MergeIndexTime
		return pr.Merged && (onlyReleases || isRecent), nil
	}

	// The host may list it as open for a moment after the merge. The branch then has all that it would bring.
	if _, err := s.cfg.Repository.Fetch(ctx, "refs/heads/"+s.cfg.Branch, query.Head); err != nil {
		return false, err
	}
	if _, err := s.cfg.Repository.Fetch(ctx, pr.HeadRef, pr.Head); err != nil {
		return false, err
	}
	merged, err := s.cfg.Repository.Merge(query.Head, pr.Head)
	if err != nil || len(merged.Conflicts) > 0 {
		return false, nil //nolint:nilerr // what cannot be merged has not been
	}

	digest, err := s.digestBetween(ctx, query.Key, query.Head, merged.Commit)
	return digest == "" && err == nil, err
}

// judgeMerge counts the approvals of one pull request for a difference. An approval counts if the comment showed that difference at the
// time, or else if the Git host did.
func (s *Merges) judgeMerge(ctx context.Context, query authorization.Query, pr host.PullRequest) (authorization.Approval, error) {
	reviews, err := s.cfg.Host.Reviews(ctx, pr.Number)
	if err != nil {
		return authorization.Approval{}, err
	}

	needs := slices.Concat(query.Needs, query.MayNeed)
	var approvers []rules.Approver
	if shown := s.cfg.Shown.find(pr.Number).beforeMerge(); shown.Edits[query.Key] == query.Digest {
		needs = slices.Concat(query.Needs, slices.DeleteFunc(slices.Clone(query.MayNeed), func(need rules.Requirement) bool {
			_, wasShown := shown.Subjects[need.Subject]
			return !wasShown && len(shown.Subjects) > 0
		}))

		reviewed := pr
		reviewed.Head = shown.Head // GitLab rebases just before it merges
		if approvers, err = findApprovers(ctx, s.cfg.Host, []reviewedPull{{pr: reviewed, reviews: reviews, shown: shown}}); err != nil {
			return authorization.Approval{}, err
		}
	}

	unreadable, err := addTeams(ctx, s.cfg.Host, approvers, rules.Teams(needs))
	if err == nil && len(needs.Unmet(approvers)) > 0 && pr.Merged {
		if approvers, err = s.findApproversOfDiff(ctx, query, pr, reviews, approvers); err == nil {
			unreadable, err = addTeams(ctx, s.cfg.Host, approvers, rules.Teams(needs))
		}
	}
	if err != nil {
		return authorization.Approval{}, err
	}

	switch result := checkRequirements(needs, approvers, unreadable); {
	case result.err != nil:
		return authorization.Approval{}, result.err
	case result.unapproved != "":
		return authorization.Approval{Number: pr.Number, Missing: fmt.Sprintf("in #%d, %s", pr.Number, result.why.Cause())}, nil
	}
	return authorization.Approval{Number: pr.Number, Head: pr.Head}, s.cfg.Shown.addAuthorizers(pr, needs.ListCounted(approvers))
}

// findApproversOfDiff adds to known the reviewers who have approved a commit whose diff on the Git host was the difference. That needs no
// record, so it also works for a merge while the service was down.
func (s *Merges) findApproversOfDiff(
	ctx context.Context, query authorization.Query, pr host.PullRequest, reviews []host.Review, known []rules.Approver,
) ([]rules.Approver, error) {
	if !slices.ContainsFunc(reviews, func(review host.Review) bool { return review.Approved }) {
		return known, nil
	}

	// A token that may not read the events never will, so that is a refusal, which has a way out, and not a wait.
	retargeted, err := s.cfg.Host.Retargeted(ctx, pr.Number)
	isHidden := errors.Is(err, host.ErrRefused)
	if err != nil && !isHidden && !errors.Is(err, host.ErrNotFound) {
		return nil, err
	}

	var subjects []rules.Subject
	for _, need := range slices.Concat(query.Needs, query.MayNeed) {
		subjects = append(subjects, need.Subject)
	}

	for _, review := range reviews {
		if !review.Approved {
			continue
		}

		approver := rules.Approver{Name: review.Author, Saw: subjects}
		if isHidden {
			approver.Objection = "the token may not read the pull request's events"
		} else if approver.Objection, err = s.checkApprovalOfDiff(ctx, query, pr, review, retargeted); err != nil {
			return nil, err
		}

		i := slices.IndexFunc(known, func(other rules.Approver) bool { return other.Name == review.Author })
		switch {
		case i < 0:
			known = append(known, approver)
		case approver.Objection == "":
			known[i] = approver
		}
	}
	return known, nil
}

// checkApprovalOfDiff returns why an approval is not one of the difference, or "" if it is.
func (s *Merges) checkApprovalOfDiff(
	ctx context.Context, query authorization.Query, pr host.PullRequest, review host.Review, retargeted time.Time,
) (objection string, err error) {
	reviewed := pr
	reviewed.Head = review.Commit
	if objection, err := host.CheckApproval(ctx, s.cfg.Host, reviewed, review); objection != "" || err != nil {
		return objection, err
	}
	if !retargeted.IsZero() && !review.At.After(retargeted) {
		return "another base branch", nil
	}

	if err := s.fetchMerged(ctx, query.Head, pr); err != nil {
		return "", err
	}

	// GitHub moves an approval to the new head after Update branch. With a changed template, the same patch can then do something else.
	seen := review.Commit
	if !review.At.IsZero() {
		if seen, err = s.cfg.Repository.FindHeadAt(review.Commit, review.At); seen == "" {
			return "earlier commit", err
		}
	}
	return s.checkDiff(ctx, query, pr, seen)
}

// checkDiff returns why the host's diff of one head of a pull request is not the difference, or "" if it is.
//
// The diff begins where the host's does. From the last authorized commit, it would include an unapproved push that the pull request was
// branched from, and that its reviewer never saw.
func (s *Merges) checkDiff(ctx context.Context, query authorization.Query, pr host.PullRequest, head string) (objection string, _ error) {
	base, err := s.cfg.Repository.MergeBase(pr.DiffBase, head)
	if err != nil || base == "" {
		return "earlier commit", err
	}

	// The base that GitHub names may be from before the branch was merged into the pull request. Its diff leaves those commits out.
	if later, _ := s.cfg.Repository.MergeBase(query.Parent, head); later != "" {
		if common, _ := s.cfg.Repository.MergeBase(base, later); common == base {
			base = later
		}
	}

	digest, err := s.digestBetween(ctx, query.Key, base, head)
	if err != nil || digest == query.Digest {
		return "", err
	}
	return "another difference", nil
}

// digestBetween returns the digest of what two commits say of a cluster or of the rules.
func (s *Merges) digestBetween(ctx context.Context, key, from, to string) (string, error) {
	before, err := s.readVersion(ctx, key, from)
	if err != nil {
		return "", err
	}
	after, err := s.readVersion(ctx, key, to)
	return authorization.Digest(before, after), err
}

// readVersion returns what a commit says of a cluster or of the rules.
func (s *Merges) readVersion(ctx context.Context, key, commit string) (authorization.Version, error) {
	if key == authorization.RulesKey {
		file, err := s.own.readRulesFile(commit)
		if errors.Is(err, gitrepo.ErrTooLarge) {
			err = nil
		}
		return authorization.Version{Rules: file.text}, err
	}

	kops := manifests.Kops{Expand: s.cfg.Planner.Kops(ctx).Expand}
	units, err := s.own.readUnitsAt(commit, kops)
	version, isValid := authorization.FindCluster(units, key)
	if isValid || err != nil || s.cfg.Path == "" {
		return version, err
	}

	// The pull request may move the cluster here from another shard's folder.
	if units, err = s.all.readUnitsAt(commit, kops); errors.Is(err, gitrepo.ErrTooLarge) {
		err = nil
	}
	version, _ = authorization.FindCluster(units, key)
	return version, err
}
