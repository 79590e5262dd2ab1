package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/audit/recording"
	"github.com/quorate/quorate/sync/state"
)

// A localChange is a command's change to one cluster, which a service may manage.
type localChange struct {
	cmd      *cobra.Command
	provider *access.Provider
	cluster  desired.Cluster
	// command names the command in the audit log, and confirmed has the IDs in --confirm.
	command   string
	confirmed []string
	// head is the HEAD of the manifests' clone, or "" outside a clone.
	head string
}

// newLocalChange must be called right after the manifests were read, because a later git pull does not make them current. words
// follow the command's name in the audit log.
func newLocalChange(cmd *cobra.Command, provider *access.Provider, cluster desired.Cluster, words ...string) localChange {
	confirmed, _ := cmd.Flags().GetStringSlice("confirm") // it fails if the command has no such flag
	return localChange{
		cmd:       cmd,
		provider:  provider,
		cluster:   cluster,
		command:   strings.Join(append([]string{cmd.CommandPath()}, words...), " "),
		confirmed: confirmed,
		head:      gitrepo.WorkingCopyHead(filepath.Dir(cluster.File)),
	}
}

func (c localChange) readServiceCommit(ctx context.Context) (*state.Store, records.ServiceCommit, error) {
	store, err := c.provider.ClusterStore(ctx, c.cluster)
	if err != nil {
		return nil, records.ServiceCommit{}, fmt.Errorf("open Quorate's state of %s: %w", c.cluster.Name, explainAWSError(err))
	}

	service, err := records.ReadServiceCommit(ctx, store)
	if err != nil {
		return nil, records.ServiceCommit{}, explainAWSError(err)
	}
	return store, service, nil
}

// checkServiceCommit fails if the manifests may undo a pause, or a commit that the operator has not seen, or are of a history that the service
// does not accept, unless that is confirmed.
func (c localChange) checkServiceCommit(ctx context.Context) error {
	_, service, err := c.readServiceCommit(ctx)
	if err != nil {
		return err
	}

	// After a git pull, a job or an operator would otherwise apply what the service has refused. Its own manifests need no ID.
	if id, isHeld := service.Hold.Args["id"].(string); isHeld && c.cluster.Digest != service.Digest {
		if slices.Contains(c.confirmed, id) {
			return nil
		}
		return errorWithHint("nothing was changed: "+service.Hold.Cause(), "If this is your repository, read the plan, and add --confirm "+id)
	}

	if request, isNeeded := service.RequestToPassPause(withConfirmations(c.cluster, c.confirmed)); isNeeded && !request.Confirmed {
		message := fmt.Sprintf("nothing was changed: the cluster is paused by quorate.dev/paused in the service's commit %.10s: %s",
			printable.Line(service.Commit), printable.Line(service.Pause))
		return errorWithHint(message, "Merge the removal of that annotation. If Git or the service is down, and the pause is over, add --confirm "+request.ID)
	}

	inHistory := func(commit string) bool {
		return gitrepo.IsInLocalHistory(filepath.Dir(c.cluster.File), c.head, commit)
	}
	request, isNeeded := service.RequestFor(withConfirmations(c.cluster, c.confirmed), inHistory)
	if isNeeded && !request.Confirmed {
		return c.staleError(printable.Line(service.Commit), request.ID)
	}
	return nil
}

func (c localChange) staleError(commit, id string) error {
	problem := "this working copy lacks that commit"
	remedy := "Run git pull"
	if c.head == "" {
		problem = "these manifests differ from that commit's and are in no clone"
		remedy = "Use a current clone"
	}

	message := fmt.Sprintf("the manifests were not applied: a service manages %s at commit %.10s, but %s, "+
		"so they may undo the changes of others", c.cluster.Name, commit, problem)
	return errorWithHint(message, fmt.Sprintf("%s. If Git is down, or a force push has dropped that commit, read the plan, and add --confirm %s", remedy, id))
}

// runAudited calls change between the first and the last audit record of the command. planned is nil if there is no plan.
func (c localChange) runAudited(ctx context.Context, planned *planning.Planned, change func(*recording.CommandLog) error) error {
	store, service, err := c.readServiceCommit(ctx)
	if err != nil {
		return err
	}
	if !service.Managed && len(c.listReleaseIDs()) == 0 {
		return change(&recording.CommandLog{})
	}

	hasOtherManifests := service.Digest != c.cluster.Digest && len(c.listReleaseIDs()) == 0
	if hasOtherManifests && planned != nil {
		fmt.Fprintln(c.cmd.ErrOrStderr(), "warning: these manifests differ from the service's, so it may undo the change. "+
			"Merge them, or run quorate pause afterwards.")
	}

	log := recording.NewCommandLog(store, callerIdentity(ctx, c.provider, c.cluster.Region), audit.Invocation{
		Command:        c.command,
		Host:           access.Identity("").Host,
		LocalCommit:    c.head,
		OtherManifests: hasOtherManifests,
		Confirmations:  strings.Join(c.confirmed, ","),
	})
	if err := log.Begin(ctx, planned); err != nil {
		return fmt.Errorf("nothing was changed: %w", explainAWSError(err))
	}

	changeErr := change(log)
	if err := log.End(ctx, changeErr); err != nil {
		fmt.Fprintf(c.cmd.ErrOrStderr(), "warning: the audit log lacks the result of this command: %v\n", explainAWSError(err))
	}
	return changeErr
}

// editStore is [localChange.runAudited] for a command whose only step writes at url in the state store.
func (c localChange) editStore(ctx context.Context, url string, write func(context.Context) error) error {
	return c.runAudited(ctx, nil, func(log *recording.CommandLog) error { return log.RunStep(ctx, "write", url, write) })
}
