package main

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	gosync "sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/repositories"
	"github.com/quorate/quorate/sync/git/signature"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/sync/view/review"
)

// repositoryFlags describe the only repository, which has no name.
func repositoryFlags(c *cobra.Command, r *repositories.Repository) {
	f := c.Flags()
	f.StringVar(&r.Git.URL, "repo", "", "repository: a path, or a file, https or ssh URL")
	f.StringVar(&r.Git.Branch, "branch", "", "branch to follow (default main)")
	f.StringVar(&r.Git.Tag, "tag", "", "tag to follow, rather than a branch")
	f.StringVar(&r.Git.Commit, "commit", "", "commit to stay at, all 40 digits, rather than a branch")
	f.StringVar(&r.Path, "path", "", "folder of the repository that holds the clusters (default all of it)")
	f.StringVar(&r.Git.Auth.SSHKeyFile, "ssh-key", "", "private key for ssh URLs")
	f.StringVar(&r.Git.Auth.SSHPassphraseFile, "ssh-passphrase-file", "", "file with the passphrase of --ssh-key")
	f.StringSliceVar(&r.Git.Auth.KnownHosts, "ssh-known-hosts", nil, "files with the host keys of ssh hosts (default $SSH_KNOWN_HOSTS, then those of OpenSSH)")
	f.StringVar(&r.TokenFile, "git-token-file", "", "file with a token or password for https URLs, read anew each time (default $QUORATE_GIT_TOKEN, then that of the Git host)")
	f.StringVar(&r.TrustedCommit, "trusted-commit", "", "commit from which on the signature policy counts (default the first head that is seen)")
	hostFlags(c, r)
}

// credentials finds out how Git's requests over https are made: as the operator says, or else as whom we
// speak to the Git host as.
func credentials(r *repositories.Repository) error {
	auth := &r.Git.Auth
	switch {
	case r.TokenFile != "":
		auth.Ask = func(context.Context) (string, string, error) {
			token, err := host.ReadSecret(r.TokenFile)
			return "", token, err
		}
	case auth.Token == "" && strings.HasPrefix(strings.ToLower(r.Git.URL), "https://"):
		cfg := r.Host
		cfg.Repository = r.Git.URL
		login, err := host.GitLogin(cfg)
		auth.Ask = login
		return err
	}
	return nil
}

// watched is a repository at work: what a service has once for each of them.
type watched struct {
	repositories.Repository
	service serving
	// dir is the folder of its mirror, its trail and its unposted statuses.
	dir   string
	log   *slog.Logger
	slots sync.Slots

	repo       *gitrepo.Repo
	host       host.Host
	spool      *commitstatus.Spool
	trail      *audit.Log
	signatures *signature.Verifier
	stream     *schedule.Schedule
	claimant   *sync.Claimant // nil for the only one

	// own says which clusters are run from what this part of the repository follows, and elsewhere are the
	// parts that follow something else: they have a mirror, signatures and a pace of their own, and share the rest.
	own       func(cluster string) bool
	elsewhere []*watched

	promotion *promotion.Promotion

	reviews *review.Service
	orders  *review.Orders
	blocked *gosync.Map // by the name of the cluster
}

// watch opens a repository, without asking for anything on the network.
func (s serving) watch(of repositories.Repository, slots sync.Slots) (*watched, error) {
	w := &watched{Repository: of, service: s, dir: s.state, log: s.log, slots: slots, blocked: &gosync.Map{}}
	if w.Name != "" {
		w.dir, w.log = filepath.Join(s.state, "repositories", w.Name), s.log.With("repository", w.Name)
	}
	w.Git.Dir = filepath.Join(w.dir, "git")
	if err := credentials(&w.Repository); err != nil {
		return nil, err
	}
	if err := w.openRef(); err != nil {
		return nil, err
	}
	if err := w.record(); err != nil {
		return nil, err
	}
	w.promotion = w.openPromotion("promotion.json")
	for i, p := range w.Pins {
		part := *w
		part.Git, part.own = p.At(w.Git), p.Holds
		if err := part.openRef(); err != nil {
			return nil, err
		}
		part.promotion = part.openPromotion(fmt.Sprintf("promotion-%d.json", i+1))
		w.elsewhere = append(w.elsewhere, &part)
	}
	if len(w.Pins) > 0 {
		w.own = func(cluster string) bool {
			return !slices.ContainsFunc(w.Pins, func(p repositories.Pin) bool { return p.Holds(cluster) })
		}
	}
	return w, nil
}

// openRef opens the mirror of what is followed, and what depends on where that stands.
func (w *watched) openRef() (err error) {
	if w.repo, err = gitrepo.Open(w.Git); err != nil {
		return err
	}
	if w.signatures, err = w.openSignatures(); err != nil {
		return err
	}
	w.stream, err = schedule.New(w.service.pace)
	return err
}

// record opens what is written of the repository, to its host and to itself.
func (w *watched) record() (err error) {
	if w.host, err = openHost(w.Repository, commitstatus.NewNotes(w.repo), w.log); err != nil {
		return err
	}
	if w.spool, err = commitstatus.NewSpool(filepath.Join(w.dir, "said"), w.voice()); err != nil {
		return err
	}
	if w.trail, err = w.openTrail(); err != nil {
		return err
	}
	w.reviews, err = w.openReviews()
	return err
}

// parts are what of the repository is followed: what it says itself, and what its pins say.
func (w *watched) parts() []*watched { return append([]*watched{w}, w.elsewhere...) }

// title tells the part from all others of the service.
func (w *watched) title() string {
	if w.own == nil || len(w.elsewhere) > 0 {
		return w.Name
	}
	return w.Name + " at " + w.Git.Follows()
}

// run keeps the clusters of the repository true until ctx ends.
func (w *watched) run(ctx context.Context) {
	var tasks gosync.WaitGroup
	tasks.Go(func() { catchUp(ctx, w.spool, cmp.Or(w.service.pace.Poll, 30*time.Second), w.log) })
	tasks.Go(func() { w.reviews.Run(ctx) })
	for _, part := range w.parts() {
		tasks.Go(func() { part.keep(ctx) })
	}
	tasks.Wait()
}

// keep keeps the clusters of one part of the repository true until ctx ends.
func (w *watched) keep(ctx context.Context) {
	w.log.Info("watching", "host", w.host.String(), "repository", w.repo.String(), "follows", w.Git.Follows(), "path", w.Path)
	site := w.service.site
	sync.New(sync.Config{
		Repository: w.repo, Path: w.Path, Own: w.own, Claimant: w.claimant, Poster: heard{site.linked(w.spool), w.service.onStatus}, Pending: w.spool.Pending, Auditor: w.auditor(), Signatures: w.signatures, Promotion: w.promotion,
		Schedule: w.stream, Judge: w.judge, Run: w.reconcileAndTell, Plan: w.plan, Slots: w.slots, Log: w.log, OnResult: w.heardOf(w.service.onResult),
		OnTurn: func() { site.turned(w.title()) }, OnPoll: func(err error) { site.polled(w.title(), err) },
		OnHead: w.follows, Leads: w.service.leader.leads,
	}).Run(ctx)
}

// hear acts on what the Git host tells: a push to what is followed asks for a check.
func (w *watched) hear(e host.Heard) {
	if w.reviews != nil {
		w.reviews.Hear(e)
	}
	for _, part := range w.parts() {
		if e.Ref == part.Git.Ref() && e.Ref != "" {
			w.log.Info("heard of a push", "follows", part.Git.Follows(), "commit", printable.Shorten(e.After, 40))
			part.stream.Wake("")
		}
	}
}

// judge asks kops what else is wrong with manifests that have an error already.
func (w *watched) judge(c desired.Cluster, refused bool) (desired.Cluster, []desired.Problem) {
	ctx := context.Background() // kops has a limit of its own
	kops, err := w.service.reach.renderer()
	if err != nil {
		return c, nil
	}
	return bootfiles.Judge(ctx, kops, false, nil)(c, refused)
}

// plan plans for a cluster, and changes nothing.
func (w *watched) plan(ctx context.Context, c desired.Cluster) (reconcile.Planned, error) {
	c = w.orders.Obey(c)
	planner, err := w.service.reach.planner(ctx, c)
	if err != nil {
		return reconcile.Planned{}, err
	}
	return planner.Plan(ctx, c)
}

func (w *watched) reconcileAndTell(ctx context.Context, c desired.Cluster, commit string) reconcile.Result {
	began := time.Now()
	r := w.reconcile(ctx, c, commit)
	if r.Err == nil {
		w.blocked.Store(c.Name, blocked{c.Digest, r.Blockers()})
	}
	w.service.site.reconciled(c.Name, w.about(commit), r, time.Since(began), w.stream.Due(c.Name))
	if notifier := w.service.notifying.notifier; notifier != nil {
		notifier.Reconciled(c.Name, commit, r)
	}
	return r
}

// reconciler tells drift from what an author committed.
func (w *watched) reconciler(ctx context.Context, c desired.Cluster, commit string, held *lease.Lease) (reconcile.Reconciler, error) {
	r, err := w.service.reach.reconciler(ctx, c, commit, held)
	if err != nil {
		return r, err
	}
	events, err := w.service.reach.events(ctx, c)
	r.Drift = &drift.Keeper{Dir: filepath.Join(w.service.state, "drift"), Log: w.service.log, Events: events, ReadOnly: w.service.planOnly}
	return r, err
}

// compare is the reconcile of a service that only plans. Drift is not corrected then, whatever the manifest says.
func (w *watched) compare(ctx context.Context, c desired.Cluster, commit string) reconcile.Result {
	c.Policy.Paused, c.Policy.Drift = "", desired.DriftPolicy(desired.ReportDrift)
	reconciler, err := w.reconciler(ctx, c, commit, nil)
	if err != nil {
		return reconcile.Result{Err: err}
	}
	if etcd, _ := w.service.reach.members(ctx, c, nil); etcd.TLS == nil {
		reconciler.Status = nil // without a certificate no member answers, and an alert would report lost quorum
	}
	return reconciler.Run(ctx, c, commit)
}

// reconcile runs one reconcile under the cluster's lease.
func (w *watched) reconcile(ctx context.Context, c desired.Cluster, commit string) (r reconcile.Result) {
	if w.service.planOnly {
		return w.compare(ctx, c, commit)
	}
	c = w.orders.Obey(c)
	held, err := w.hold(ctx, c, commit)
	if err != nil {
		return reconcile.Result{Err: err}
	}
	defer func() { w.service.leader.leave(ctx, c.Name, held, r.InProgress()) }()
	reconciler, err := w.reconciler(ctx, c, commit, held)
	if err != nil {
		return reconcile.Result{Err: err}
	}
	reconciler.Home.Trail = w.homeOf
	reconciler.Progress, reconciler.OnPlan = w.service.progress, w.service.onPlan
	reconciler.Decision, reconciler.Begin = w.promotion.Decide, sync.Begin(w.auditor(), w.repo.Author)
	return reconciler.Run(ctx, c, commit)
}

// heard is a poster whose statuses a listener in this process hears, too.
type heard struct {
	commitstatus.Poster
	by func(commitstatus.Status)
}

func (h heard) Post(ctx context.Context, s commitstatus.Status) error {
	if h.by != nil {
		h.by(s)
	}
	return h.Poster.Post(ctx, s)
}
