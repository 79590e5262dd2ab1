package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/audit/recording"
	"github.com/quorate/quorate/sync/rules"
)

// addApprovalFlags adds the flags with which a command asks the Git host for the approvals of its commits.
func addApprovalFlags(cmd *cobra.Command, repo *sync.RepositoryConfig) {
	addGroupedFlags(cmd, groupGitHost, func(f *pflag.FlagSet) {
		f.StringVar(&repo.Git.URL, "repo", "", "https URL of the repository, whose Git host is asked for the approvals of the commits")
		f.StringVar(&repo.Git.Branch, "branch", "", "branch that the pull requests were merged into (default main)")
		f.StringVar((*string)(&repo.Host.Kind), "host", "",
			"type of Git host, such as github, gitlab or gitea (default detected from --repo)")
		f.StringVar(&repo.Host.URL, "host-url", "", "base URL of the Git host, if it differs from the repository's")
		f.StringVar(&repo.Host.TokenFile, "host-token-file", "", "file with an access token that can read the repository and its pull requests")
	})

	cli.AddCheck(cmd, func() error {
		if (repo.Git.URL == "") != (repo.Host.TokenFile == "") {
			return errors.New("to ask the Git host for approvals, give both --repo and --host-token-file")
		}
		return nil
	})
}

// checkApprovals fails if the manifests lack approvals that their rules ask for, unless that is confirmed. files are those that the
// cluster was read from. The verdict must be given to [localChange.saveVerdict] before anything is applied.
func (a *applier) checkApprovals(
	ctx context.Context, change localChange, files []desired.File, planned planning.Planned,
) (authorization.LocalVerdict, error) {
	found, problems := findRules(change.cluster.File)
	local := authorization.Local{
		Manifests:       authorization.Version{Cluster: change.cluster, Files: files},
		Commit:          change.head,
		Exists:          planned.Exists(),
		ChangesExisting: planned.ChangesExisting(),
	}
	local.Manifests.Cluster.File = found.relativePath(change.cluster.File)
	if !slices.ContainsFunc(problems, isError) {
		local.Rules = &authorization.Version{Rules: found.text}
	}

	verdict, err := a.service.JudgeLocal(ctx, local, a.repository)

	// Say that one push adds a cluster, and an environment without approvals for it. Only the other clusters know the rules from before.
	isFirst := !verdict.HasPast && (verdict.Next != nil || !local.Exists)
	hasOnlyClone := change.head != "" && a.repository.Git.URL == ""
	if err == nil && isFirst && hasOnlyClone {
		all, _ := readManifests(ctx, change.cluster.StateStore(), nil, found.folder) // their problems do not stop this cluster
		if local.OthersRules = a.service.FindStoredRules(ctx, all.clusters); local.OthersRules != "" {
			verdict, err = a.service.JudgeLocal(ctx, local, a.repository)
		}
	}
	if err != nil {
		return authorization.LocalVerdict{}, explainAWSError(err)
	}

	if slices.Contains(change.confirmed, verdict.ID) {
		return verdict, nil
	}
	if verdict.Missing == "" {
		return verdict, change.checkServiceRules(ctx, found, verdict)
	}

	remedy := "Merge an approved pull request."
	if a.repository.Git.URL == "" && a.cmd.Flags().Lookup("repo") != nil {
		remedy = "If they come from an approved pull request, add --repo and --host-token-file."
	}
	return authorization.LocalVerdict{}, errorWithHint("nothing was changed: "+verdict.Missing,
		remedy+" To apply them without approvals, read the plan, and add --confirm "+verdict.ID)
}

// checkServiceRules fails if a service has other rules than the manifests, unless a later commit has made the difference.
//
// Say that a colleague has merged a freeze, and Ann has not pulled since. Her quorate.yaml does not forbid her change, but only because
// it is old.
func (c localChange) checkServiceRules(ctx context.Context, found foundRules, verdict authorization.LocalVerdict) error {
	if verdict.ReplacesRulesOf == "" {
		return nil
	}
	if _, service, err := c.readServiceCommit(ctx); err != nil || !service.Managed {
		return err
	}

	problem := "this working copy lacks that commit"
	switch {
	case c.head == "":
		problem = "these manifests are in no clone"
	case !gitrepo.IsInLocalHistory(found.folder, c.head, verdict.ReplacesRulesOf):
	case gitrepo.IsCommitted(found.folder, c.head, rules.File, found.text):
		return nil
	default:
		problem = "the edit here is not committed"
	}

	message := fmt.Sprintf("nothing was changed: %s differs from the rules that the service has as of commit %.10s, and %s",
		rules.File, printable.Line(verdict.ReplacesRulesOf), problem)
	return errorWithHint(message, "Use a current clone with the rules as they are committed. If Git is down, read the plan, and add --confirm "+verdict.ID)
}

// listReleaseIDs returns the IDs in --confirm for manifests that lack their approvals or their history.
func (c localChange) listReleaseIDs() []string {
	return slices.DeleteFunc(slices.Clone(c.confirmed), func(id string) bool {
		action, _ := confirm.ActionOf(id)
		return action != confirm.ApplyUnapproved
	})
}

// releaseHolds tells a service to apply the commit that it holds, if --confirm has an ID for that.
func (c localChange) releaseHolds(ctx context.Context, log *recording.CommandLog) error {
	ids := c.listReleaseIDs()
	if len(ids) == 0 {
		return nil
	}
	store, service, err := c.readServiceCommit(ctx)
	if err != nil {
		return err
	}

	// The store keeps one ID. The service finds manifests that are authorized by itself, but not that a history is confirmed.
	if id, _ := service.Hold.Args["id"].(string); slices.Contains(ids, id) {
		ids = append(slices.DeleteFunc(ids, func(other string) bool { return other == id }), id)
	}
	for _, id := range ids {
		if err := log.RunStep(ctx, "confirm", id, func(ctx context.Context) error { return authorization.Confirm(ctx, store, id) }); err != nil {
			return err
		}
	}
	return nil
}

// saveVerdict makes the manifests the authorized ones, unless they are already.
func (c localChange) saveVerdict(ctx context.Context, verdict *authorization.LocalVerdict) error {
	if verdict.Next == nil {
		return nil
	}

	store, err := c.provider.ClusterStore(ctx, c.cluster)
	if err == nil {
		err = authorization.Save(ctx, store, *verdict.Next)
	}
	if err == nil {
		verdict.Next = nil
	}
	return err
}

// An authorizingSource saves the verdict of a command just before its first change. Say that a freeze stops the command. If the verdict
// were saved by then, the service would hold its branch for lacking an edit that was never applied.
type authorizingSource struct {
	reconcile.Source
	change  localChange
	verdict *authorization.LocalVerdict
}

// RecordStart saves the verdict if the reconcile applies the manifests.
func (s authorizingSource) RecordStart(ctx context.Context, result reconcile.Result, commit string) error {
	if result.AppliesManifests() {
		if err := s.change.saveVerdict(ctx, s.verdict); err != nil {
			return err
		}
	}
	return s.Source.RecordStart(ctx, result, commit)
}
