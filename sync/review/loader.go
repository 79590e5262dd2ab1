package review

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/filetree"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/authorization"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/rules"
)

// maxListedConflicts is how many files the refusal of a merge conflict names.
const maxListedConflicts = 5

// errMoved means that a ref is no longer at the commit that the Git host listed.
var errMoved = errors.New("it moved while it was planned")

// A loader fetches pull requests, and finds what merging them would change.
type loader struct {
	cfg       Config
	manifests *manifests.Reader
	// unlockDuringKops lets other reviews run while kops reads the manifests of a pull request.
	unlockDuringKops func(host.PullRequest, manifests.Kops) manifests.Kops
}

// loadPull fetches a pull request and finds what merging it would change. A problem that the author must fix is recorded in the
// result's refused field, and is not returned as an error.
func (l *loader) loadPull(ctx context.Context, pr host.PullRequest, mayPlan bool) (*pullState, error) {
	if err := l.fetchRef(ctx, "refs/heads/"+pr.Base, pr.BaseCommit); err != nil {
		return nil, err
	}
	book, err := l.readRulebook(pr.BaseCommit, l.cfg.Baseline())
	if err != nil {
		return nil, err
	}

	impact, err := l.computeImpact(ctx, pr, book, mayPlan)
	refused := refusalFor(pr, err)
	if err != nil && !refused.IsSet() {
		return nil, err
	}
	impact.baseRulebook = book // also for a pull request that is refused, so that it does not count as needing no approval

	if touched := impact.countClusters(); touched > l.cfg.MaxClusters {
		why := fmt.Sprintf("it touches %d clusters, and the limit is %d", touched, l.cfg.MaxClusters)
		refused = condition.Of(condition.PullRequestTooLarge, "why", why)
		impact.changes = nil
	}

	if len(impact.conflicts) > 0 {
		files := condition.Long{
			Whole: printable.JoinFirst(impact.conflicts, maxListedConflicts, ", "),
			Short: printable.Count(len(impact.conflicts), "file"),
		}
		refused = condition.Of(condition.MergeConflict, "base", pr.Base, "files", files)
	}
	return &pullState{impact: impact, refused: refused}, nil
}

// refusalFor returns the condition for an error that the author of the pull request must fix. It returns the zero condition for
// any other error, and for nil.
func refusalFor(pr host.PullRequest, err error) condition.Condition {
	switch {
	case errors.Is(err, gitrepo.ErrTooLarge):
		return condition.Of(condition.PullRequestTooLarge, "why", gitrepo.DescribeExcess(err))
	case errors.Is(err, gitrepo.ErrMalformed):
		return condition.Of(condition.PullRequestMalformed)
	case errors.Is(err, gitrepo.ErrUnrelated):
		return condition.Of(condition.PullRequestUnrelated, "base", pr.Base)
	}
	return condition.Condition{}
}

// fetchRef fetches a ref into the mirror. It fails if the ref is no longer at the commit that the Git host listed.
func (l *loader) fetchRef(ctx context.Context, ref, want string) error {
	got, err := l.cfg.Repository.Fetch(ctx, ref, want)
	if err != nil {
		return err
	}
	if got != want {
		return fmt.Errorf("%s is %.12s and not %.12s: %w", ref, got, want, errMoved)
	}
	return nil
}

// computeImpact fetches the head of a pull request, and finds what merging it would change. Its base must be in the mirror.
// If only quorate.yaml cannot be read, it returns the changes to the clusters together with the error.
func (l *loader) computeImpact(ctx context.Context, pr host.PullRequest, book baseRulebook, mayPlan bool) (pullImpact, error) {
	if err := l.fetchRef(ctx, pr.HeadRef, pr.Head); err != nil {
		return pullImpact{}, err
	}
	result, err := l.cfg.Repository.Merge(pr.BaseCommit, pr.Head)
	if err != nil {
		return pullImpact{}, err
	}
	impact, branch, merged, err := l.compareWithBase(ctx, result.Commit, pr, mayPlan)
	if err != nil {
		return pullImpact{}, err
	}

	impact.alreadyMerged = result.AlreadyMerged
	impact.conflicts = result.Conflicts

	before, beforeErr := l.withRulesAt(pr.BaseCommit, branch)
	proposed, proposedErr := l.withRulesAt(result.Commit, merged)
	impact.rulesChanged = digestRules(before.rules, proposed.rules) != ""
	touchesNothing := impact.isEmpty()
	impact.addBaseline(book.baseline, merged, l.cfg.MaxClusters)

	trusted := l.readRules(pr.BaseCommit)
	if _, isBehind := book.baseline[authorization.RulesKey]; isBehind {
		trusted = book.baseRules
	}
	impact.markTrustedStores(trusted.StateStore)
	impact.markDescribed(trusted.Adopt)

	if len(impact.conflicts) > 0 {
		impact.problems = nil // they may come from the half-merged files
		return impact, nil
	}
	if err := cmp.Or(beforeErr, proposedErr); err != nil {
		return impact, err
	}

	impact.filesDigest = digestChangedFiles(before, proposed)
	impact.difference = digestDifference(before, proposed)
	impact.edits = impact.listEdits()
	impact.mergedRules = book.baseRules

	// Rules that are not authorised block each cluster that has approvals, so a pull request for one releases them too.
	isBlocked := func(c change) bool { return len(book.baseRules.EnvironmentFor(c.want.File).Approvals) > 0 }
	if impact.rulesChanged || touchesNothing || slices.ContainsFunc(impact.changes, isBlocked) {
		l.compareRules(ctx, &impact, book, proposed, mayPlan)
	}

	// A pull request answers for the clusters that it touches, and for all if it edits the rules.
	paths := manifestPaths(merged)
	maps.DeleteFunc(paths, func(name, _ string) bool {
		return !impact.rulesChanged && !slices.ContainsFunc(impact.changes, func(c change) bool { return c.name == name })
	})
	impact.problems = append(impact.problems, impact.mergedRules.FindUncovered(paths)...)
	return impact, nil
}

// compareRules adds to the impact how the rules of the merge result differ from the last authorised ones.
func (l *loader) compareRules(ctx context.Context, impact *pullImpact, book baseRulebook, proposed commitFiles, mayPlan bool) {
	if base, isBehind := book.baseline[authorization.RulesKey]; !impact.rulesChanged && !(isBehind && base.IsHeld) {
		return
	}

	edits := digestRules(rulesFile{exists: book.baseRulesText != "", text: book.baseRulesText}, proposed.rules)
	impact.rulesChanged = edits != "" || book.baseRulesInvalid
	if !impact.rulesChanged {
		return // it reverts what was not authorised
	}
	impact.edits[authorization.RulesKey] = edits

	mergedRules, problems := proposed.rules.parse()
	impact.problems = append(impact.problems, problems...)
	if len(impact.errorProblems()) > 0 {
		return
	}

	impact.mergedRules = mergedRules
	impact.ruleChanges = book.diffRules(mergedRules, manifestPaths(proposed.units))

	// A stranger must not learn which teams exist.
	if mayPlan {
		problems := l.checkNewTeams(ctx, book.baseRules, mergedRules)
		impact.problems = append(impact.problems, problems...)
		impact.retry = impact.retry || len(problems) > 0
	}
}

// readUnitsAt reads the manifests at a commit. It returns nil if the commit does not have the clusters' folder.
func (l *loader) readUnitsAt(commit string, kops manifests.Kops) (map[string]manifests.Unit, error) {
	units, err := l.manifests.AtWith(commit, l.readRules(commit).StateStore, kops)
	if errors.Is(err, filetree.ErrPathMissing) {
		return nil, nil
	}
	return units, err
}

// kopsTimeout limits the total time of the kops runs that read one pull request.
const kopsTimeout = time.Minute

// compareWithBase reads and compares the manifests of the base branch and of commit, the merge result. It runs kops on the merge
// result only if at most MaxClusters clusters change, and expands its templates only if mayPlan is true.
func (l *loader) compareWithBase(
	ctx context.Context,
	commit string,
	pr host.PullRequest,
	mayPlan bool,
) (impact pullImpact, branch, merged map[string]manifests.Unit, err error) {
	branch, err = l.readUnitsAt(pr.BaseCommit, l.kopsFor(ctx, pr))
	if err != nil {
		return pullImpact{}, nil, nil, err
	}

	// The merge result is read without kops first, to count the clusters that change.
	merged, err = l.readUnitsAt(commit, manifests.Kops{})
	if err != nil {
		return pullImpact{}, nil, nil, err
	}

	if compareUnits(branch, merged).countClusters() <= l.cfg.MaxClusters {
		limited, cancel := context.WithTimeout(ctx, kopsTimeout)
		defer cancel()

		kops := l.kopsFor(limited, pr)
		if !mayPlan {
			kops.Expand = nil // the check for unknown fields can stay, because kops sees only field names
		}
		merged, err = l.readUnitsAt(commit, kops)
		if err != nil {
			return pullImpact{}, nil, nil, err
		}
	}

	// Manifests whose kops run was interrupted would appear to be invalid.
	if err := ctx.Err(); err != nil {
		return pullImpact{}, nil, nil, err
	}

	impact = compareUnits(branch, merged)
	if slices.ContainsFunc(impact.changes, func(c change) bool { return c.removed }) {
		listing, err := l.cfg.Repository.Units(commit, l.manifests.Path)
		if err != nil && !errors.Is(err, filetree.ErrPathMissing) {
			return pullImpact{}, nil, nil, err
		}
		impact.refuseUnreadable(listing.Refused)
	}
	return impact, branch, merged, nil
}

// kopsFor returns the functions that run kops on the manifests of a pull request, until ctx ends.
func (l *loader) kopsFor(ctx context.Context, pr host.PullRequest) manifests.Kops {
	if l.cfg.Kops == nil {
		return manifests.Kops{}
	}
	return l.unlockDuringKops(pr, l.cfg.Kops(ctx))
}

// A queueReplay is the result of merging the pull requests of a merge group into its base, one after the other.
type queueReplay struct {
	// isGenuine is true if the group has the manifests and rules that result.
	isGenuine bool
	// differences has the result of [digestDifference] for each pull request at its place in the queue, by number.
	differences map[int]string
}

// replayQueue compares a merge group with its pull requests, which are in the order of the queue.
func (l *loader) replayQueue(ctx context.Context, group host.PullRequest, pulls []host.PullRequest) (queueReplay, error) {
	for _, pr := range append([]host.PullRequest{group}, pulls...) {
		if err := l.fetchRef(ctx, pr.HeadRef, pr.Head); err != nil {
			return queueReplay{}, err
		}
	}

	kops := l.kopsFor(ctx, group)
	commit := group.BaseCommit
	expected, err := l.readFiles(commit, kops)
	if err != nil {
		return queueReplay{}, err
	}

	differences := map[int]string{}
	for _, pr := range pulls {
		before := expected
		if commit, expected, err = l.readMerge(commit, pr.Head, kops); err != nil {
			return queueReplay{}, err
		}
		differences[pr.Number] = digestDifference(before, expected)
	}

	_, queued, err := l.readMerge(group.BaseCommit, group.Head, kops)
	if err != nil {
		return queueReplay{}, err
	}
	return queueReplay{isGenuine: digestChangedFiles(expected, queued) == "", differences: differences}, nil
}

// readMerge merges head into base, and reads the result.
func (l *loader) readMerge(base, head string, kops manifests.Kops) (commit string, _ commitFiles, _ error) {
	merged, err := l.cfg.Repository.Merge(base, head)
	if err != nil {
		return "", commitFiles{}, err
	}

	files, err := l.readFiles(merged.Commit, kops)
	return merged.Commit, files, err
}

// readFiles reads the manifests and the rules of a commit.
func (l *loader) readFiles(commit string, kops manifests.Kops) (commitFiles, error) {
	units, err := l.readUnitsAt(commit, kops)
	if err != nil {
		return commitFiles{}, err
	}
	return l.withRulesAt(commit, units)
}

// withRulesAt completes the units of a commit with its quorate.yaml.
func (l *loader) withRulesAt(commit string, units map[string]manifests.Unit) (commitFiles, error) {
	file, err := l.readRulesFile(commit)
	if err != nil {
		return commitFiles{}, err
	}
	return commitFiles{units: units, rules: file}, nil
}

// baseRulebook is what the base branch of a pull request says about approvals.
type baseRulebook struct {
	// baseRules is the zero value if quorate.yaml is missing, or if baseRulesInvalid is true.
	baseRules        rules.Rules
	baseRulesInvalid bool
	// baseRulesText is what baseRules were read from.
	baseRulesText string
	// baseline is the one that the pull request is compared with.
	baseline authorization.Baseline
}

// readRulebook reads quorate.yaml at the base of a pull request, unless other rules were the last to be authorised.
func (l *loader) readRulebook(base string, baseline authorization.Baseline) (baseRulebook, error) {
	file, err := l.readRulesFile(base)
	if authorized, isBehind := baseline[authorization.RulesKey]; isBehind {
		file, err = rulesFile{exists: true, text: authorized.Rules}, nil
	}
	isTooLarge := errors.Is(err, gitrepo.ErrTooLarge)
	if err != nil && !isTooLarge {
		return baseRulebook{}, err
	}

	parsed, problems := file.parse()
	if isTooLarge || len(problems) > 0 {
		return baseRulebook{baseRulesInvalid: true, baseline: baseline}, nil
	}
	return baseRulebook{baseRules: parsed, baseRulesText: file.text, baseline: baseline}, nil
}

// A rulesFile is quorate.yaml at one commit. An empty file differs from none, because it is invalid.
type rulesFile struct {
	exists bool
	text   string
}

// parse returns the rules and the problems of the file. A missing file has neither.
func (f rulesFile) parse() (rules.Rules, []desired.Problem) {
	if !f.exists {
		return rules.Rules{}, nil
	}
	return rules.Read([]byte(f.text))
}

func (l *loader) readRulesFile(commit string) (rulesFile, error) {
	data, err := l.cfg.Repository.File(commit, rules.File)
	if errors.Is(err, fs.ErrNotExist) {
		return rulesFile{}, nil
	}
	if err != nil {
		return rulesFile{}, fmt.Errorf("read %s: %w", rules.File, err)
	}
	return rulesFile{exists: true, text: string(data)}, nil
}

// readRules returns the rules at a commit, or none if quorate.yaml is missing, unreadable or invalid. See [rules.Read].
func (l *loader) readRules(commit string) rules.Rules {
	data, err := l.cfg.Repository.File(commit, rules.File)
	if errors.Is(err, fs.ErrNotExist) {
		return rules.Rules{}
	}
	if err != nil {
		l.cfg.Log.Warn("cannot read the rules", "commit", commit, "error", err)
		return rules.Rules{}
	}

	parsed, _ := rules.Read(data) // a pull request that changes the file is told its problems
	return parsed
}

// diffRules describes how the rules after the merge differ from those of the base branch, for each cluster. manifests maps each
// cluster name to the path of its manifest.
func (book baseRulebook) diffRules(after rules.Rules, manifests map[string]string) []rules.Change {
	if book.baseRulesInvalid {
		return []rules.Change{{Differences: []string{"the current rules are invalid and block all changes; the new rules end that"}}}
	}
	return rules.Changes(book.baseRules, after, manifests)
}

// checkNewTeams returns a problem for each team that new rules add and that cannot be read. Once it is merged, such a team blocks
// its own correction, which needs every approval that the rules name.
func (l *loader) checkNewTeams(ctx context.Context, before, after rules.Rules) []desired.Problem {
	everyRule := rules.Proposal{ChangesRules: true}
	known := rules.Teams(before.RequiredApprovals(everyRule))
	teams := rules.Teams(after.RequiredApprovals(everyRule))
	added := lists.Subtract(teams, known)

	var problems []desired.Problem
	for _, team := range added[:min(len(added), maxListed)] {
		if _, err := l.cfg.Host.TeamMembers(ctx, team); err != nil {
			problems = append(problems, desired.Problem{
				File:     rules.File,
				Severity: desired.Error,
				Message:  fmt.Sprintf("the team %s cannot be read; check its name, and let the service's token read teams: %v", team, err),
			})
		}
	}
	return problems
}

// CheckTeams returns a sentence for each team of the rules that cannot be read, and for each rule with too few reviewers.
func CheckTeams(ctx context.Context, h host.Host, book rules.Rules) (problems []string) {
	if !host.HasPullRequests(h) {
		return nil
	}

	for _, rule := range book.RequiredApprovals(rules.Proposal{ChangesRules: true}) {
		if len(rule.From) == 0 {
			continue
		}

		reviewers, err := listReviewers(ctx, h, rule)
		if err != nil {
			problems = append(problems, err.Error())
			continue
		}

		// A member of a team may be the author, whose approval does not count.
		namesTeam := len(rules.Teams(rules.Needs{rule})) > 0
		if len(reviewers) < rule.Count || (len(reviewers) == rule.Count && namesTeam) {
			problems = append(problems, fmt.Sprintf("a rule needs %s from %s, of whom %s write access, and the author does not count",
				printable.Count(rule.Count, "approval"), strings.Join(rule.From, ", "), printable.Count(len(reviewers), "user has", "users have")))
		}
	}

	slices.Sort(problems)
	return slices.Compact(problems)
}

// listReviewers returns those whom a rule names and who have write access, but no more than one beyond its count.
func listReviewers(ctx context.Context, h host.Host, rule rules.Requirement) (reviewers []string, _ error) {
	teams := rules.Teams(rules.Needs{rule})
	users := lists.Subtract(rule.From, teams)
	for _, team := range teams {
		members, err := h.TeamMembers(ctx, team)
		if err != nil {
			return nil, err
		}
		users = append(users, members...)
	}

	for _, user := range slices.Compact(slices.Sorted(slices.Values(users))) {
		role, err := h.Role(ctx, user)
		if err != nil {
			return nil, err
		}
		if role >= host.Write {
			reviewers = append(reviewers, user)
		}
		if len(reviewers) > rule.Count {
			break
		}
	}
	return reviewers, nil
}
