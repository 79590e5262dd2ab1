package host

import (
	"context"
	"errors"
	"slices"

	"github.com/google/go-github/v88/github"
	gitlab "gitlab.com/gitlab-org/api/client-go/v2"
)

// Protection has the ways in which a commit can reach a branch with a status that was not posted for it.
type Protection struct {
	// Pushes bypass pull requests.
	Pushes Setting
	// OutdatedMerges are those of a pull request that lacks the newest commit of the branch.
	OutdatedMerges Setting
	// Rebases are merges that leave out the merge commits of a pull request.
	Rebases Setting
}

// A Setting says whether a Git host allows something.
type Setting int

// The settings. Some can be read only by an administrator.
const (
	Hidden Setting = iota
	Allowed
	Forbidden
)

func allowedIf(isAllowed bool) Setting {
	if isAllowed {
		return Allowed
	}
	return Forbidden
}

func (h hostedRepo) Protection(ctx context.Context, branch string) (Protection, error) {
	found, err := h.protection(ctx, branch)
	if err == nil || isNotFound(ctx, err) {
		return found, nil
	}

	if err = h.wrapError(ctx, "read the protection of the branch "+branch, err); errors.Is(err, ErrRefused) {
		return found, nil
	}
	return Protection{}, err
}

// Each forge reads last what needs an administrator, and returns what it has found so far together with an error.

func (h *gitHub) protection(ctx context.Context, branch string) (found Protection, _ error) {
	repository, _, err := h.client.Repositories.Get(ctx, h.owner, h.name)
	if err != nil {
		return found, err
	}
	if repository.AllowRebaseMerge != nil {
		found.Rebases = allowedIf(*repository.AllowRebaseMerge)
	}

	opts := gitHubOptions(1)
	rules, _, err := h.client.Repositories.ListRulesForBranch(ctx, h.owner, h.name, branch, &opts)
	if err != nil {
		return found, err
	}
	isStrict := func(rule *github.RequiredStatusChecksBranchRule) bool {
		return rule.Parameters.StrictRequiredStatusChecksPolicy
	}
	if len(rules.GetPullRequest()) > 0 {
		found.Pushes = Forbidden
	}
	if len(rules.GetMergeQueue()) > 0 || slices.ContainsFunc(withoutNils(rules.GetRequiredStatusChecks()), isStrict) {
		found.OutdatedMerges = Forbidden
	}

	classic, _, err := h.client.Repositories.GetBranchProtection(ctx, h.owner, h.name, branch)
	if err != nil && !isUnprotected(ctx, err) {
		return found, err
	}
	checks := classic.GetRequiredStatusChecks()
	found.Pushes = max(found.Pushes, allowedIf(classic.GetRequiredPullRequestReviews() == nil))
	found.OutdatedMerges = max(found.OutdatedMerges, allowedIf(checks == nil || !checks.Strict))
	return found, nil
}

// isUnprotected tells GitHub's 404 for a branch without protection from the one for a token that may not see it. The client library
// does that only for its own type of error, which [apiTransport] replaces.
func isUnprotected(ctx context.Context, err error) bool {
	answer, isAnswer := errors.AsType[*Error](classifyError(ctx, err))
	return isAnswer && errors.Is(answer, ErrNotFound) && answer.Detail == "Branch not protected"
}

func (h *gitLab) protection(ctx context.Context, branch string) (Protection, error) {
	found := Protection{Rebases: Forbidden} // GitLab rebases the source branch, and that commit gets a status of its own
	project, _, err := h.client.Projects.GetProject(h.path, nil, gitlab.WithContext(ctx))
	if err != nil {
		return found, err
	}
	if project != nil && project.MergeMethod != "" {
		found.OutdatedMerges = allowedIf(project.MergeMethod == gitlab.NoFastForwardMerge)
	}

	// The answer is "not found" also for a branch that only a pattern protects.
	protected, _, err := h.client.ProtectedBranches.GetProtectedBranch(h.path, branch, gitlab.WithContext(ctx))
	if err != nil || protected == nil {
		return found, err
	}
	found.Pushes = allowedIf(slices.ContainsFunc(withoutNils(protected.PushAccessLevels), func(level *gitlab.BranchAccessDescription) bool {
		return level.AccessLevel != gitlab.NoPermissions
	}))
	return found, nil
}

func (h *giteaHost) protection(ctx context.Context, branch string) (found Protection, _ error) {
	repository, _, err := h.newClient(ctx).GetRepo(h.owner, h.name)
	if err != nil || repository == nil {
		return found, err
	}
	found.Rebases = allowedIf(repository.AllowRebase || repository.AllowRebaseMerge)

	listed, _, err := h.newClient(ctx).GetRepoBranch(h.owner, h.name, branch)
	switch {
	case err != nil || listed == nil:
		return found, err
	case !listed.Protected:
		found.Pushes, found.OutdatedMerges = Allowed, Allowed
		return found, nil
	case listed.UserCanPush:
		found.Pushes = Allowed
	}
	if listed.EffectiveBranchProtectionName == "" {
		return found, nil
	}

	rule, _, err := h.newClient(ctx).GetBranchProtection(h.owner, h.name, listed.EffectiveBranchProtectionName)
	if err != nil || rule == nil {
		return found, err
	}
	found.Pushes, found.OutdatedMerges = allowedIf(rule.EnablePush), allowedIf(!rule.BlockOnOutdatedBranch)
	return found, nil
}
