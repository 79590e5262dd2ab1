package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/sync/git/repositories"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"
)

// serving is the process: what it has once, however many repositories it watches.
type serving struct {
	// only is the repository that --repo names, and list the file that names several.
	only repositories.Repository
	list string
	pace schedule.Config
	// listen is where webhooks arrive; empty for none.
	listen string
	// state is the folder for mirrors, leases and statuses that could not be posted.
	state    string
	parallel int
	// planOnly is for a service that says what it would do, and has nothing to do it with.
	planOnly  bool
	reach     *reach
	reviews   reviewing
	site      site
	notifying notifying
	leader    *leading
	log       *slog.Logger

	onPlan   func(reconcile.Planned)
	progress func(cluster string, o apply.Outcome)
	onResult func(schedule.Reason, desired.Cluster, reconcile.Result)
	onStatus func(commitstatus.Status)
}

func runCommand() *cobra.Command {
	var s serving
	c := &cobra.Command{
		Use:     "run --repo URL | --repositories FILE",
		Short:   "Watch Git repositories and reconcile their clusters",
		Example: "  quorate run --plan-only --repo https://github.com/acme/clusters.git --listen 127.0.0.1:8081",
		Long: `Watch a branch or tag of a Git repository and keep every cluster below --path
equal to its manifests: a push is applied, and drift is corrected on a schedule.
Results are posted as commit statuses, or without a Git host as Git notes (read
them with: git log --notes=quorate).

With --plan-only it changes nothing, and posts what it would do. A role with the
policy of quorate iam-policy --plan is then enough.

A SIGTERM lets the AWS calls in progress finish, posts, and exits. A kill at any
point loses nothing: the next start reads Git and AWS, and continues.

An https token comes from $QUORATE_GIT_TOKEN, a file, or the Git host's
credential; ssh uses the agent or --ssh-key, and known_hosts. Several
repositories are listed in a file, each with its own credentials.`,
		Args: cobra.NoArgs,
	}
	repositoryFlags(c, &s.only)
	f := c.Flags()
	f.StringVar(&s.list, "repositories", "", "file that lists several repositories, rather than --repo; see docs/watching.md")
	f.StringVar(&s.state, "state", "", "folder for the mirror, for what the service remembers, and for unposted statuses (default in the user's cache)")
	f.DurationVar(&s.pace.Poll, "poll", 30*time.Second, "time between polls of the repository")
	f.StringVar(&s.pace.Drift, "drift", "*/10 * * * *", "cron schedule of the checks for drift")
	f.DurationVar(&s.pace.Soon, "soon", 5*time.Second, "time until a cluster that waits is reconciled again")
	f.IntVar(&s.parallel, "parallel", 4, "number of clusters to reconcile at once")
	f.BoolVar(&s.planOnly, "plan-only", false, "post what would be done to the clusters, and how they drift, and change nothing")
	s.reviews.flags(c)
	s.site.flags(c)
	s.notifying.flags(c)
	f.StringVar(&s.listen, "webhook-listen", "", "address for the Git host's webhooks, such as :8080 (default none)")
	s.reach = reachFlags(c, true)
	refuse(c, func() error {
		if (s.only.Git.URL == "") == (s.list == "") {
			return errors.New("give either --repo or --repositories")
		}
		return nil
	})
	refuse(c, func() error {
		if s.listen != "" && s.list == "" && s.only.WebhookSecretFile == "" {
			return errors.New("--webhook-listen needs --webhook-secret-file: what is not signed is not taken")
		}
		return nil
	})
	refuse(c, s.checkPlanRoles)
	c.RunE = func(c *cobra.Command, _ []string) (err error) {
		if s.log, err = logger(c); err != nil {
			return err
		}
		s.only.Git.Auth.Token = os.Getenv("QUORATE_GIT_TOKEN")
		s.progress, s.reach.readOnly = s.logStep, s.planOnly
		return s.run(c.Context())
	}
	return c
}

// checkPlanRoles keeps pull requests from a role that can write, if the operator has asked for a separate one.
func (s *serving) checkPlanRoles() error {
	for cluster := range s.reach.roles {
		if s.reviews.role != "" && s.reviews.roles[cluster] == "" {
			return fmt.Errorf("--plan-role-arn does not cover a cluster with its own role: add --plan-cluster-role-arn %s=ARN", cluster)
		}
	}
	return nil
}

// run serves until ctx ends.
func (s serving) run(ctx context.Context) error {
	if s.state == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return fmt.Errorf("--state is required here: %w", err)
		}
		s.state = filepath.Join(cache, "quorate")
	}
	s.leader = &leading{web: front{secret: rand.Text()}}
	hide, err := s.show()
	if err != nil {
		return err
	}
	defer hide()
	unlock, err := s.takeFolder(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	s.leader.service = s
	deaf, err := s.listenTo(ctx, &s.leader.webhooks)
	if err != nil {
		return err
	}
	defer deaf()
	for ctx.Err() == nil {
		if err := s.serve(ctx); err != nil {
			return err
		}
	}
	s.log.Info("stopped")
	return nil
}

// serve waits until this service leads, and works until it leads no more.
func (s serving) serve(ctx context.Context) error {
	rooms, err := s.open()
	if err != nil {
		return err
	}
	ctx, resign, err := s.leader.await(ctx, rooms)
	defer resign()
	if err != nil || ctx.Err() != nil {
		return err
	}
	tellRest, err := s.notify()
	if err != nil {
		return err
	}
	defer tellRest()
	if rooms, err = s.open(); err != nil { // with what the last leader knew
		return err
	}
	if err := s.site.begin(rooms); err != nil {
		return err
	}
	hooks, err := s.hooks(rooms)
	if err != nil {
		return err
	}
	s.leader.webhooks.show(hooks)
	var atWork sync.WaitGroup
	for _, w := range rooms {
		atWork.Go(func() { w.run(ctx) })
	}
	atWork.Wait()
	return nil
}

// takeFolder waits until no other service works from the state folder: the mirror and the
// unposted statuses are for one at a time. A successor may thus be started before its
// predecessor has ended.
func (s serving) takeFolder(ctx context.Context) (unlock func(), err error) {
	for told := false; ; told = true {
		unlock, err := durable.Lock(filepath.Join(s.state, "service.lock"))
		if !errors.Is(err, durable.ErrLocked) {
			return unlock, err
		}
		if !told {
			s.log.Warn("another service works from this state folder; this one is the standby until it ends", "folder", s.state)
		}
		s.site.standBy("another service works from the state folder")
		if wait(ctx, time.Second); ctx.Err() != nil {
			return nil, fmt.Errorf("stopped while the standby: %w", err)
		}
	}
}

// logStep leaves a line about each change to AWS; what is only waited for is told at the
// end of the reconcile.
func (s serving) logStep(cluster string, o apply.Outcome) {
	level := slog.LevelDebug
	if o.State == apply.Done {
		level = slog.LevelInfo
	}
	s.log.Log(context.Background(), level, "step", "cluster", cluster, "effect", o.Effect, "ref", o.Ref, "state", o.State, "reason", o.Reason.String(), "code", o.Reason.Code, "took", o.Took)
}
