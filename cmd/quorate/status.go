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
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/statustext"
	"github.com/quorate/quorate/sync/view/web"
)

func statusCommand() *cobra.Command {
	var x clusterOptions
	var service serviceClient
	var output string
	var timeout time.Duration
	c := &cobra.Command{
		Use:     "status [PATH…]",
		Short:   "Show the health and sync of all clusters in one table",
		Example: "  quorate status clusters\n  quorate status clusters --wait 1h\n  quorate status --server https://quorate.example.com --token-file token",
		Long: `Show each cluster's health and sync, with the age of the observation and the
cause of any problem. Clusters that need attention come first. The data comes
from AWS, etcd and Kubernetes, or with --server from a running service. Nothing
is changed. For the remedy and all details, run quorate check.

Exits 1 if a cluster is Degraded, Down or Unknown, unless that is planned. With
--wait, also exits 1 if one is not Healthy, Synced and watched by a running
service in time. The lines below the table name each cluster's service.`,
	}

	x.addHealthFlags(c)
	cli.AddOutputFlag(c, &output, "text", "json")
	c.Flags().DurationVar(&timeout, "wait", 0,
		"wait at most this long for all clusters to be Healthy and Synced; progress goes to standard error")
	service.addFlags(c)

	c.RunE = func(c *cobra.Command, args []string) error {
		observe := x.observeStatuses
		now := awsapi.Now
		if service.url != "" {
			if err := service.selectCluster(c, args, x.name); err != nil {
				return err
			}
			observe = service.fetchStatuses
			now = time.Now
		}

		all, err := observe(c.Context(), c.ErrOrStderr())
		if len(all) == 0 {
			return err
		}
		if timeout > 0 {
			all = awaitReady(c.Context(), c.ErrOrStderr(), observe, all, timeout)
		}
		if c.Context().Err() != nil {
			return c.Context().Err()
		}

		timedOut := timeout > 0 && !areReady(all)
		if slices.ContainsFunc(all, isUnhealthy) || timedOut {
			err = errProblems
		}
		if err := writeStatuses(c.OutOrStdout(), output, all, now()); err != nil {
			return fmt.Errorf("print the statuses: %w", err)
		}
		return err
	}
	return c
}

func writeStatuses(w io.Writer, output string, all []status.Status, now time.Time) error {
	if output == "json" {
		return writeJSON(w, all)
	}

	if err := statustext.WriteTable(w, all, now); err != nil {
		return err
	}
	fmt.Fprintln(w)
	return statustext.WriteServices(w, all)
}

// isUnhealthy reports whether a cluster is unexpectedly not healthy, or cannot be observed for lack of credentials.
func isUnhealthy(s status.Status) bool {
	return s.Health.NeedsAttention() || s.Health.WorstFinding().Code == condition.HealthNoAccess
}

// isReady is what --wait waits for. It needs a service, because a cluster that kops has just left is at rest without one.
func isReady(s status.Status) bool { return isAtRest(s) && s.Service.IsRunning() }

// isAtRest reports whether a cluster matches its manifests, and is either healthy or stopped on purpose.
func isAtRest(s status.Status) bool {
	return s.Sync == status.Synced && (s.Health.IsSteady() || s.Health.WorstFinding().Code == condition.ClusterStopped)
}

func areReady(all []status.Status) bool {
	return !slices.ContainsFunc(all, func(s status.Status) bool { return !isReady(s) })
}

// maxParallelObservations is how many clusters are observed at once. It equals the default of quorate run --parallel.
const maxParallelObservations = 4

// observeStatuses observes the selected clusters concurrently, and returns their statuses, the most urgent first. It prints invalid
// manifests to problems, and may return both statuses and an error.
func (x *clusterOptions) observeStatuses(ctx context.Context, problems io.Writer) ([]status.Status, error) {
	clusters, _, err := x.loadClusters(ctx, problems)

	all := make([]status.Status, len(clusters))
	var observers errgroup.Group
	observers.SetLimit(maxParallelObservations)
	for i, c := range clusters {
		observers.Go(func() error {
			all[i] = access.Inspector{Provider: x.access()}.Status(ctx, c)
			all[i].Commit = cmp.Or(all[i].Commit, gitrepo.WorkingCopyHead(filepath.Dir(c.File)))
			all[i].Layout = status.Layout{}
			return nil
		})
	}
	_ = observers.Wait() // errors are reported in each status

	slices.SortStableFunc(all, status.Compare)
	return all, err
}

// statusPollInterval is the time between two observations with --wait.
const statusPollInterval = 5 * time.Second

// awaitReady polls observe until all clusters are ready or the timeout expires, and returns the last statuses. It prints a line
// whenever the state or the reason of a cluster that is not ready changes.
func awaitReady(
	ctx context.Context,
	w io.Writer,
	observe func(context.Context, io.Writer) ([]status.Status, error),
	all []status.Status,
	timeout time.Duration,
) []status.Status {
	printed := map[string]string{}
	for deadline := time.Now().Add(timeout); ctx.Err() == nil; {
		for _, s := range all {
			key := fmt.Sprint(s.Health.State, s.Sync, s.MainCondition().Code)
			if !isReady(s) && key != printed[s.Name] {
				printed[s.Name] = key
				fmt.Fprintln(w, describeUnready(s))
			}
		}

		if areReady(all) || time.Now().After(deadline) {
			break
		}

		sleep(ctx, statusPollInterval)
		if fresh, err := observe(ctx, io.Discard); len(fresh) > 0 {
			all = fresh
		} else if ctx.Err() == nil && !errors.Is(err, errProblems) { // ignore invalid manifests, which the user may be editing
			fmt.Fprintln(w, err)
		}
	}
	return all
}

func describeUnready(s status.Status) string {
	if isAtRest(s) {
		return printable.Line(s.Name) + ": " + statustext.DescribeService(s.Service)
	}
	return statustext.Line(s)
}

// A serviceClient reads statuses from the API of a running service, for --server.
type serviceClient struct {
	url, tokenFile string
	// cluster is the cluster to report. It is empty for all.
	cluster string
}

func (r *serviceClient) addFlags(c *cobra.Command) {
	c.Flags().StringVar(&r.url, "server", "", "get the status from the service at this `URL`; needs no manifests or AWS access")
	c.Flags().StringVar(&r.tokenFile, "token-file", "", "file with an OIDC ID token, if --server requires sign-in (default $QUORATE_TOKEN)")
}

// selectCluster limits the client to the cluster from --cluster. It fails if paths are given, because --server reads no manifests.
func (r *serviceClient) selectCluster(c *cobra.Command, args []string, cluster string) error {
	if len(args) > 0 || c.Flags().Changed("file") {
		return errors.New("--server takes no PATH; choose a cluster with --cluster")
	}
	r.cluster = cluster
	return nil
}

// fetchStatuses returns the service's statuses, the most urgent first. It prints the warnings and errors of the head commit
// to problems. If the commit has errors, it returns both the statuses and errProblems.
func (r *serviceClient) fetchStatuses(ctx context.Context, problems io.Writer) (all []status.Status, err error) {
	var response struct {
		Head     web.Head
		Clusters []web.Cluster
	}
	if err := r.getClusters(ctx, &response); err != nil {
		return nil, fmt.Errorf("cannot get the status from --server: %w; without --server, this command observes the clusters itself", err)
	}

	for _, c := range response.Clusters {
		if r.cluster == "" || r.cluster == c.Name {
			all = append(all, c.Summarize())
		}
	}

	head := response.Head
	if w := head.Warning; w != nil {
		fmt.Fprintf(problems, "warning: %s; %s [%s]\n", printable.Line(w.Message), printable.Line(w.Remedy), printable.Line(string(w.Code)))
	}
	for _, problem := range head.Problems {
		fmt.Fprintf(problems, "commit %.7s: %s\n", head.Commit.Hash, problem)
		err = errProblems
	}

	if len(all) == 0 {
		return nil, fmt.Errorf("the service knows no cluster %s", cmp.Or(r.cluster, "yet"))
	}
	return all, err
}

// getClusters decodes the response to GET /api/clusters. It refuses to send a token or a password over an insecure connection.
func (r *serviceClient) getClusters(ctx context.Context, into any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(r.url, "/")+"/api/clusters", nil)
	token := os.Getenv("QUORATE_TOKEN")
	if err == nil && r.tokenFile != "" {
		token, err = host.ReadSecret(r.tokenFile)
	}
	if err == nil && (token != "" || request.URL.User != nil) {
		_, err = host.RequireHTTPS(request.URL)
	}
	if err != nil {
		return err
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}

	// Do not follow redirects, so that the token is sent only to this address.
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	response, err := (&http.Client{Timeout: 30 * time.Second, CheckRedirect: noRedirects}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if response.StatusCode == http.StatusOK {
		return json.NewDecoder(response.Body).Decode(into)
	}

	body, _ := io.ReadAll(io.LimitReader(response.Body, 1000)) // on an error, the HTTP status alone is reported
	err = fmt.Errorf("%s: %s", response.Status, printable.Shorten(strings.TrimSpace(string(body)), 200))
	if response.StatusCode == http.StatusUnauthorized {
		return fmt.Errorf("%w; give an ID token in --token-file or $QUORATE_TOKEN", err)
	}
	return err
}
