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
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/explain"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/view/web"
)

func statusCommand() *cobra.Command {
	var x chosen
	var service remote
	var output string
	var patience time.Duration
	c := &cobra.Command{
		Use:     "status [PATH…]",
		Short:   "Show the status of all clusters in one table",
		Example: "  quorate status clusters\n  quorate status clusters --wait 1h\n  quorate status --server https://quorate.example.com --token-file token",
		Long: `Show each cluster's version, commit, healthy etcd members and state. Clusters
that need attention come first. The data comes from AWS, etcd and Kubernetes, or
with --server from a running service. Nothing is changed. For details, run
quorate explain.

Exits 1 if a cluster's state could not be read, or if it is not ready after
--wait.`,
	}
	x.healthFlags(c)
	cli.AddOutputFlag(c, &output, "text", "json")
	c.Flags().DurationVar(&patience, "wait", 0, "wait at most this long for all clusters to be ready; progress goes to standard error")
	c.Flags().StringVar(&service.url, "server", "", "get the status from the service at this `URL`; needs no manifests or AWS access")
	c.Flags().StringVar(&service.tokenFile, "token-file", "", "file with an OIDC ID token, if --server requires sign-in (default $QUORATE_TOKEN)")
	c.RunE = func(c *cobra.Command, args []string) error {
		observe := x.statuses
		if service.url != "" {
			if len(args) > 0 || c.Flags().Changed("file") {
				return errors.New("--server takes no PATH; choose a cluster with --cluster")
			}
			service.cluster = x.name
			observe = service.statuses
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
		if slices.ContainsFunc(all, func(s clusterStatus) bool { return s.unseen || patience > 0 && s.State != condition.Ready }) {
			err = errProblems
		}
		if output == "json" {
			return cmp.Or(writeJSON(c.OutOrStdout(), all), err)
		}
		return cmp.Or(printStatuses(c.OutOrStdout(), all), err)
	}
	return c
}

// clusterStatus is one line of the table.
type clusterStatus struct {
	Cluster    string          `json:"cluster"`
	Region     string          `json:"region"`
	Kubernetes string          `json:"kubernetes"`
	Commit     string          `json:"commit,omitempty"`
	Etcd       []web.Etcd      `json:"etcd,omitempty"`
	State      condition.State `json:"state"`
	// Waiting are conditions, or a service's JSON of them: their sentences do not survive decoding.
	Waiting any `json:"waiting"`
	// Notices keep nothing from happening: the cluster is stopped, or a newer image exists.
	Notices []string `json:"notices,omitempty"`
	Error   string   `json:"error,omitempty"`

	why    condition.Condition
	unseen bool
}

// parallel is how many clusters are observed at once: as many as the service does unless it is told.
const parallel = 4

// statuses observes the clusters side by side.
func (x *chosen) statuses(ctx context.Context, problems io.Writer) ([]clusterStatus, error) {
	clusters, _, err := x.clusters(ctx, problems)
	all := make([]clusterStatus, len(clusters))
	var asked errgroup.Group
	asked.SetLimit(parallel)
	for i, c := range clusters {
		asked.Go(func() error {
			all[i] = x.status(ctx, c) // with the error, if there is one
			return nil
		})
	}
	_ = asked.Wait()
	slices.SortStableFunc(all, func(a, b clusterStatus) int {
		return cmp.Compare(a.State.Urgency(), b.State.Urgency())
	})
	return all, err
}

// statusPause is the time between two observations of who waits: that between two of the service, unless it is told.
const statusPause = 5 * time.Second

// awaitReady observes the clusters until all are ready, and prints each new state and reason to wait.
func awaitReady(ctx context.Context, w io.Writer, observe func(context.Context, io.Writer) ([]clusterStatus, error), all []clusterStatus, patience time.Duration) []clusterStatus {
	told := map[string]string{}
	for end := time.Now().Add(patience); ctx.Err() == nil; {
		for _, s := range all {
			if now := fmt.Sprint(s.State, s.why.Code); s.State != condition.Ready && now != told[s.Cluster] {
				told[s.Cluster] = now
				why := s.why.String()
				if s.State == condition.InProgress { // every roll has dial errors, and they need no action
					why = printable.Shorten(why, 2*reasonWidth)
				}
				fmt.Fprintf(w, "%s is %s: %s\n", s.Cluster, s.State, why)
			}
		}
		if all[0].State == condition.Ready || time.Now().After(end) { // the most urgent comes first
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

func (x *chosen) status(ctx context.Context, c desired.Cluster) clusterStatus {
	s := clusterStatus{Cluster: c.Name, Region: c.Region, Kubernetes: strings.TrimPrefix(c.KubernetesVersion, "v"), Commit: gitrepo.CheckedOut(filepath.Dir(c.File))}
	facts, err := x.access().Facts(ctx, c)
	if err != nil {
		s.why = apply.ReasonOf(err)
		s.State, s.Waiting, s.Error, s.unseen = condition.Unknown, []condition.Condition{s.why}, s.why.String(), true
		return s
	}
	waiting := explain.Of(facts).Waiting
	s.Etcd, s.Waiting, s.unseen = web.EtcdOf(facts.Control.Value.Status.Quorum()), waiting, slices.ContainsFunc(waiting, condition.Condition.Unseen)
	s.State, s.why = condition.Foremost(waiting)
	for _, notice := range facts.Notices {
		s.Notices = append(s.Notices, notice.String())
	}
	return s
}

// reasonWidth is what a reason has of a line; quorate explain says it whole.
const reasonWidth = 80

// brief is a reason for the table. What a person has to do is never cut off.
func brief(why condition.Condition) string {
	width := reasonWidth
	switch {
	case why.Unseen() && why.Remedy() != "": // what was tried is long, and what to do is not part of it
		return printable.Line(why.Remedy())
	case why.Who.Person():
		width = max(width, len(why.Before+why.Remedy())+reasonWidth/2)
	}
	return printable.Shorten(why.Within(reasonWidth), width)
}

func printStatuses(w io.Writer, all []clusterStatus) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "CLUSTER\tREGION\tKUBERNETES\tCOMMIT\tETCD\tSTATE\tWHO\tWHY")
	for _, s := range all {
		health := "-"
		if len(s.Etcd) > 0 && !s.unseen {
			worst := slices.MinFunc(s.Etcd, func(a, b web.Etcd) int { return cmp.Compare(a.Healthy-a.Majority, b.Healthy-b.Majority) })
			health = fmt.Sprintf("%d/%d", worst.Healthy, worst.Voters)
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%.7s\t%s\t%s\t%s\t%s\n", s.Cluster, s.Region, s.Kubernetes, cmp.Or(s.Commit, "-"), health, s.State, s.why.Who, cmp.Or(brief(s.why), printable.Line(strings.Join(s.Notices, "; "))))
	}
	return table.Flush()
}

// remote is a running service, and the cluster to ask it about; empty for all.
type remote struct{ url, tokenFile, cluster string }

// statuses are those on the service's board, which has the most urgent first.
func (r remote) statuses(ctx context.Context, problems io.Writer) (all []clusterStatus, err error) {
	var board struct {
		Heads    []web.Head
		Clusters []struct {
			web.Cluster
			Waiting []json.RawMessage `json:"waiting"`
		}
	}
	if err := r.get(ctx, &board); err != nil {
		return nil, fmt.Errorf("ask --server: %w", err)
	}
	for _, c := range board.Clusters {
		waiting := make([]condition.Condition, len(c.Waiting))
		for i, raw := range c.Waiting {
			err = errors.Join(err, json.Unmarshal(raw, &waiting[i]))
		}
		s := clusterStatus{Cluster: c.Name, Region: c.Region, Kubernetes: c.Kubernetes, Commit: c.Commit.Hash, Etcd: c.Etcd, State: c.State, Notices: c.Notices, Waiting: append([]json.RawMessage{}, c.Waiting...)}
		s.unseen = c.State == condition.Unknown || slices.ContainsFunc(waiting, condition.Condition.Unseen)
		if _, why := condition.Foremost(waiting); c.State != condition.Ready {
			s.why = why.Worded(c.Text)
		}
		if r.cluster == "" || r.cluster == c.Name {
			all = append(all, s)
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

func (r remote) get(ctx context.Context, board any) error {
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
