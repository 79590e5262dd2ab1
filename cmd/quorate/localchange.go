package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/sync/audit/recording"
	"github.com/quorate/quorate/sync/authorization"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/reconcile/records"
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

// checkServiceCommit fails if the manifests may undo a commit that the operator has not seen, or apply one that
// lacks its approvals, unless that is confirmed.
func (c localChange) checkServiceCommit(ctx context.Context) error {
	_, service, err := c.readServiceCommit(ctx)
	if err != nil {
		return err
	}

	if err := c.checkHold(service); err != nil {
		return err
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

// releaseID returns the ID in --confirm for a commit that lacks its approvals, or "".
func (c localChange) releaseID() string {
	for _, id := range c.confirmed {
		if action, _ := confirm.ActionOf(id); action == confirm.ApplyUnapproved {
			return id
		}
	}
	return ""
}

// checkHold fails if the service holds a commit and the command lacks its ID. After a git pull, a job or an operator would otherwise
// apply what the service has refused. The manifests that the service has kept need no ID.
func (c localChange) checkHold(service records.ServiceCommit) error {
	id, _ := service.Hold.Args["id"].(string)
	switch given := c.releaseID(); {
	case given == id, given == "" && c.cluster.Digest == service.Digest:
		return nil
	case id == "" && service.Managed:
		return fmt.Errorf("nothing was changed: the service holds no commit of %s, so %s confirms nothing", c.cluster.Name, printable.Line(given))
	case id == "":
		return nil // the service stores nothing for a new cluster that it holds
	}

	message := "nothing was changed: " + service.Hold.Cause()
	return errorWithHint(message, "To apply it without them, read the plan, and add --confirm "+id)
}

// releaseHold tells the service to apply the commit that it holds, if --confirm has an ID for that.
func (c localChange) releaseHold(ctx context.Context, log *recording.CommandLog) error {
	id := c.releaseID()
	if id == "" {
		return nil
	}

	store, _, err := c.readServiceCommit(ctx)
	if err != nil {
		return err
	}
	return log.RunStep(ctx, "confirm", id, func(ctx context.Context) error { return authorization.Confirm(ctx, store, id) })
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
	if !service.Managed && c.releaseID() == "" {
		return change(&recording.CommandLog{})
	}

	hasOtherManifests := service.Digest != c.cluster.Digest && c.releaseID() == ""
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
