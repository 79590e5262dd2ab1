package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/statustext"
	"github.com/quorate/quorate/sync/view/web"
)

func statusCommand() *cobra.Command {
	var x chosen
	var service remote
	var output string
	var patience time.Duration
	c := &cobra.Command{
		Use:     "status [PATH…]",
		Short:   "Show the health and sync of all clusters in one table",
		Example: "  quorate status clusters\n  quorate status clusters --wait 1h\n  quorate status --server https://quorate.example.com --token-file token",
		Long: `Show each cluster's health and sync, with the age of the observation and the
cause of any problem. Clusters that need attention come first. The data comes
from AWS, etcd and Kubernetes, or with --server from a running service. Nothing
is changed. For the remedy and all details, run quorate check.

Exits 1 if a cluster is Degraded, Down or Unknown, unless that is planned. With
--wait, also exits 1 if one is not Healthy and Synced in time.`,
	}
	x.healthFlags(c)
	cli.AddOutputFlag(c, &output, "text", "json")
	c.Flags().DurationVar(&patience, "wait", 0, "wait at most this long for all clusters to be Healthy and Synced; progress goes to standard error")
	service.flags(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		observe := x.statuses
		now := awsapi.Now
		if service.url != "" {
			if err := service.choose(c, args, x.name); err != nil {
				return err
			}
			observe = service.statuses
			now = time.Now
		}
		all, err := observe(c.Context(), c.ErrOrStderr())
		if len(all) == 0 {
			return err
		}
		if patience > 0 {
			all = awaitReady(c.Context(), c.ErrOrStderr(), observe, all, patience)
		}
		if c.Context().Err() != nil {
			return c.Context().Err()
		}
		if slices.ContainsFunc(all, isUnhealthy) || patience > 0 && !areReady(all) {
			err = errProblems
		}
		if output == "json" {
			return cmp.Or(writeJSON(c.OutOrStdout(), all), err)
		}
		return cmp.Or(statustext.Table(c.OutOrStdout(), all, now()), err)
	}
	return c
}

// isUnhealthy includes a cluster for which this command has no credentials.
func isUnhealthy(s status.Status) bool {
	return s.Health.NeedsAttention() || s.Health.Why().Code == condition.HealthNoAccess
}

// isReady is what --wait waits for. A cluster that is stopped on purpose is ready.
func isReady(s status.Status) bool {
	return s.Sync == status.Synced && (s.Health.IsSteady() || s.Health.Why().Code == condition.ClusterStopped)
}

func areReady(all []status.Status) bool {
	return !slices.ContainsFunc(all, func(s status.Status) bool { return !isReady(s) })
}

// parallel is how many clusters are observed at once: as many as the service does unless it is told.
const parallel = 4

// statuses observes the clusters side by side.
func (x *chosen) statuses(ctx context.Context, problems io.Writer) ([]status.Status, error) {
	clusters, _, err := x.clusters(ctx, problems)
	all := make([]status.Status, len(clusters))
	var observers errgroup.Group
	observers.SetLimit(parallel)
	for i, c := range clusters {
		observers.Go(func() error {
			all[i] = x.access().Status(ctx, c)
			all[i].Commit = cmp.Or(all[i].Commit, gitrepo.CheckedOut(filepath.Dir(c.File)))
			all[i].Layout = status.Layout{}
			return nil
		})
	}
	_ = observers.Wait() // each status has its own error
	slices.SortStableFunc(all, status.Compare)
	return all, err
}

// statusPause is the time between two observations with --wait.
const statusPause = 5 * time.Second

// awaitReady observes the clusters until all are ready, and prints each new state and reason to wait.
func awaitReady(ctx context.Context, w io.Writer, observe func(context.Context, io.Writer) ([]status.Status, error), all []status.Status, patience time.Duration) []status.Status {
	printed := map[string]string{}
	for end := time.Now().Add(patience); ctx.Err() == nil; {
		for _, s := range all {
			if key := fmt.Sprint(s.Health.State, s.Sync, s.Why().Code); !isReady(s) && key != printed[s.Name] {
				printed[s.Name] = key
				fmt.Fprintln(w, statustext.Line(s))
			}
		}
		if areReady(all) || time.Now().After(end) {
			break
		}
		wait(ctx, statusPause)
		if fresh, err := observe(ctx, io.Discard); len(fresh) > 0 {
			all = fresh
		} else if ctx.Err() == nil && !errors.Is(err, errProblems) { // a manifest that is being edited is no news
			fmt.Fprintln(w, err)
		}
	}
	return all
}

// remote is a running service, and the cluster to ask it about; empty for all.
type remote struct{ url, tokenFile, cluster string }

func (r *remote) flags(c *cobra.Command) {
	c.Flags().StringVar(&r.url, "server", "", "get the status from the service at this `URL`; needs no manifests or AWS access")
	c.Flags().StringVar(&r.tokenFile, "token-file", "", "file with an OIDC ID token, if --server requires sign-in (default $QUORATE_TOKEN)")
}

// choose takes the value of --cluster.
func (r *remote) choose(c *cobra.Command, args []string, cluster string) error {
	if len(args) > 0 || c.Flags().Changed("file") {
		return errors.New("--server takes no PATH; choose a cluster with --cluster")
	}
	r.cluster = cluster
	return nil
}

// statuses are those on the service's board, which has the most urgent first.
func (r *remote) statuses(ctx context.Context, problems io.Writer) (all []status.Status, err error) {
	var board struct {
		Heads    []web.Head
		Clusters []web.Cluster
	}
	if err := r.get(ctx, &board); err != nil {
		return nil, fmt.Errorf("cannot get the status from --server: %w; without --server, this command observes the clusters itself", err)
	}
	for _, c := range board.Clusters {
		if r.cluster == "" || r.cluster == c.Name {
			all = append(all, c.Summarize())
		}
	}
	for _, head := range board.Heads {
		if w := head.Warning; w != nil {
			fmt.Fprintf(problems, "warning: %s; %s [%s]\n", printable.Line(w.Message), printable.Line(w.Remedy), printable.Line(string(w.Code)))
		}
		for _, problem := range head.Problems {
			fmt.Fprintf(problems, "commit %.7s: %s\n", head.Commit.Hash, problem)
			err = errProblems
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("the service knows no cluster %s", cmp.Or(r.cluster, "yet"))
	}
	return all, err
}

func (r *remote) get(ctx context.Context, board any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(r.url, "/")+"/api/clusters", nil)
	token := os.Getenv("QUORATE_TOKEN")
	if err == nil && r.tokenFile != "" {
		token, err = host.ReadSecret(r.tokenFile)
	}
	if err == nil && (token != "" || request.URL.User != nil) {
		_, err = host.Secure(request.URL)
	}
	if err != nil {
		return err
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // the token is for this address alone
	answer, err := (&http.Client{Timeout: 30 * time.Second, CheckRedirect: stay}).Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusOK {
		return json.NewDecoder(answer.Body).Decode(board)
	}
	why, _ := io.ReadAll(io.LimitReader(answer.Body, 1000)) // the status is enough without it
	err = fmt.Errorf("%s: %s", answer.Status, printable.Shorten(strings.TrimSpace(string(why)), 200))
	if answer.StatusCode == http.StatusUnauthorized {
		return fmt.Errorf("%w; give an ID token in --token-file or $QUORATE_TOKEN", err)
	}
	return err
}
