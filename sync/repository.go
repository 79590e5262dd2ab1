package sync

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/batch"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/queue"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/review"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/view/audit"
)

// RepositoryConfig names the repository, ref and folder that the service watches, and the credentials for them.
type RepositoryConfig struct {
	// Git has the URL and the branch, tag or commit. Its Dir is ignored: the mirrors are in [Config.StateDir].
	Git gitrepo.Config
	// TokenFile contains the token for fetches and pushes. If it is empty, the credential of Host is used.
	TokenFile string
	// Path is the folder that holds the clusters; empty for the whole repository.
	Path string
	Host host.Config
	// WebhookSecretFile contains the secret that webhooks are signed with. [Config.WebhookAddress] requires it.
	WebhookSecretFile string
	// TrustedKeysFile lists the public keys of which one must have signed the head. If it is empty, signatures are not required.
	TrustedKeysFile string
}

// branch returns the branch into which pull requests are merged.
func (c RepositoryConfig) branch() string { return cmp.Or(c.Git.Branch, "main") }

// A repository is the watched Git repository, together with the mirrors, outputs and state that the service keeps for it. It is
// opened anew each time that the service becomes the leader.
type repository struct {
	RepositoryConfig
	service *Service
	log     *slog.Logger
	session *state.Session

	git       *gitrepo.Repo
	host      host.Host
	batches   *batch.Window
	spool     *commitstatus.Spool
	auditLog  *audit.Log
	rollouts  *rolloutPublisher
	checkout  *checkout
	leases    *leaseKeeper
	lastHead  *state.Document
	schedule  *schedule.Schedule
	inventory *state.Document
	claims    *claimRegistry
	promotion *promotion.Promotion

	// controller points to nil until the repository runs.
	controller atomic.Pointer[controller]
	// pauseChanged makes the service read immediately which clusters are paused.
	pauseChanged chan struct{}
	publisher    *publisher

	reviews      *review.Service
	upgradeSteps *upgradeSteps
	// lastLiveFacts maps a cluster name to a planning.LiveFacts with the control-plane status that its last reconcile observed,
	// for the plans of pull requests.
	lastLiveFacts sync.Map
}

// openRepository opens the repository and its state documents, without contacting the Git remote.
func (s *Service) openRepository(session *state.Session) (*repository, error) {
	r := &repository{
		RepositoryConfig: s.cfg.Repository,
		service:          s,
		log:              s.log,
		session:          session,
		pauseChanged:     make(chan struct{}, 1),
	}
	r.Git.Dir = filepath.Join(s.cfg.StateDir, "git")
	r.Path = normalizePath(r.Path)
	r.publisher = newPublisher(r)

	if err := configureGitAuth(&r.RepositoryConfig); err != nil {
		return nil, fmt.Errorf("choose the credentials for Git: %w", err)
	}
	for _, dir := range []string{r.Git.Dir, filepath.Join(s.cfg.StateDir, "proposals")} {
		if err := durable.MakeCacheDir(s.cfg.StateDir, dir); err != nil {
			return nil, fmt.Errorf("create the cache directory: %w", err)
		}
	}

	// The rules need the mirror, and the outputs need both.
	if err := r.openInputs(); err != nil {
		return nil, err
	}
	if err := r.openPromotion(); err != nil {
		return nil, err
	}
	if err := r.openOutputs(); err != nil {
		return nil, err
	}
	return r, nil
}

// configureGitAuth chooses the credential for Git over HTTPS: the operator's token, or else the credential for the Git host's
// API.
func configureGitAuth(r *RepositoryConfig) error {
	auth := &r.Git.Auth
	switch {
	case r.TokenFile != "":
		auth.GetCredentials = func(context.Context) (string, string, error) {
			token, err := host.ReadSecret(r.TokenFile)
			return "", token, err
		}
	case auth.Token == "" && strings.HasPrefix(strings.ToLower(r.Git.URL), "https://"):
		cfg := r.Host
		cfg.Repository = r.Git.URL
		login, err := host.GitLogin(cfg)
		if err != nil {
			return err
		}
		auth.GetCredentials = login
	}
	return nil
}

// openInputs opens the mirror, the last accepted head, the saved clusters with their claims, and the schedule.
func (r *repository) openInputs() (err error) {
	if r.git, err = gitrepo.Open(r.Git); err != nil {
		return err
	}
	r.checkout = &checkout{RepositoryConfig: r.RepositoryConfig, git: r.git, log: r.log}
	r.leases = &leaseKeeper{service: r.service, checkout: r.checkout}

	source := sha256.Sum256([]byte(r.checkout.sourceID()))
	if r.lastHead, err = r.session.Open(fmt.Sprintf("head-%.6x.json", source)); err != nil {
		return err
	}
	if r.inventory, err = r.session.Open(fmt.Sprintf("clusters-%.6x.json", source)); err != nil {
		return err
	}

	claims, err := r.session.Open("cluster-claims.json")
	if err != nil {
		return err
	}
	if r.claims, err = openClaimRegistry(claims); err != nil {
		return err
	}

	r.schedule, err = schedule.New(r.service.cfg.Schedule)
	return err
}

// openOutputs opens what the service writes to: the Git host, the queue of commit statuses, the audit log, the
// progress records of changes and the pull request planner.
func (r *repository) openOutputs() (err error) {
	if r.host, err = openHost(r.RepositoryConfig, commitstatus.NewNotes(r.git), r.log); err != nil {
		return err
	}

	doc, err := r.session.Open("statuses.json")
	if err != nil {
		return err
	}
	if r.spool, err = commitstatus.NewSpool(doc, r.newStatusPoster()); err != nil {
		return err
	}
	r.batches = batch.NewWindow()
	r.spool.Window = r.batches

	if r.auditLog, err = r.openAuditLog(); err != nil {
		return err
	}
	if err := r.openRollouts(); err != nil {
		return err
	}
	r.reviews, err = r.openReviews()
	return err
}

func (r *repository) openAuditLog() (*audit.Log, error) {
	by := access.Identity("quorate run")
	doc, err := r.session.Open("audit.json")
	if err != nil {
		return nil, err
	}

	return audit.Open(audit.Config{
		State:   doc,
		Window:  r.batches,
		Log:     r.log,
		Version: r.service.cfg.Version,
		Holder:  fmt.Sprintf("%s/%d", by.Host, by.Process),
		Write: func(ctx context.Context, change func(audit.Tree) error) error {
			return r.git.WriteNotes(ctx, audit.Ref, func(n *gitrepo.Notes) error { return change(n) })
		},
		OnPush: r.reportAuditPush,
		OnTampered: func(f audit.Finding) {
			r.log.Error("the audit log was tampered with", "cluster", f.Cluster, "finding", f.Text)
		},
	})
}

// openPromotion opens the evaluator of quorate.yaml.
func (r *repository) openPromotion() error {
	doc, err := r.session.Open("promotion.json")
	if err != nil {
		return err
	}
	r.promotion = promotion.New(promotion.Config{History: r.git, State: doc, Log: r.log})
	return nil
}

// run reconciles the repository's clusters and plans its pull requests until ctx ends.
func (r *repository) run(ctx context.Context) {
	if !r.service.cfg.PlanOnly {
		r.rollouts.resumeRollouts()
	}

	out := &outbox{service: r.service, batches: r.batches, spool: r.spool, auditLog: r.auditLog}
	var tasks sync.WaitGroup
	tasks.Go(func() { out.flushOutputs(ctx) })
	tasks.Go(func() { r.reviews.Run(ctx) })
	r.runController(ctx)

	tasks.Wait()
	out.flushLastBatch(ctx)
}

// runController builds the controller, and runs it together with the health, pause and backup watchers until ctx ends.
func (r *repository) runController(ctx context.Context) {
	r.log.Info("watching", "host", r.host.String(), "repository", r.git.String(), "follows", r.Git.DescribeRef(), "path", r.Path)

	s := r.service
	ctrl := newController(controllerConfig{
		Repository: r.git,
		Path:       r.Path,
		Shard:      s.cfg.Shard,

		Poster:   notifyingPoster{Poster: s.withLinks(r.spool), listener: s.cfg.Listeners.OnStatus},
		Pending:  r.spool.Pending,
		Statuses: r.spool.Statuses,
		Auditor:  r.newAuditRecorder(),

		Verify:    r.checkout.verifyCommit,
		LastHead:  r.lastHead,
		Promotion: r.promotion,
		CheckEnforcement: func(ctx context.Context) condition.Condition {
			return review.CheckEnforcement(ctx, r.host, r.branch(), s.cfg.Shard)
		},

		Judge:  s.newKopsValidator(ctx),
		Expand: access.ExpandTemplates(ctx),
		Schema: s.access.KopsSchema(ctx),

		Schedule:  r.schedule,
		Inventory: r.inventory,
		Run:       r.reconcileAndPublish,
		Plan:      r.planCluster,
		IsHandedBack: func(ctx context.Context, removed desired.Cluster) bool {
			r.publisher.setUnmanaged(ctx, removed) // first, because a cluster that is handed back is forgotten at once
			return s.isHandedBack(ctx, removed)
		},
		Queue: queue.New(s.cfg.Parallel),
		Log:   r.log,

		OnResult:  r.resultHandler(), //nolint:contextcheck // it has its own timeout
		OnPoll:    r.onPoll,
		OnVerdict: r.publisher.setVerdict,
		OnHead:    r.onHead,
		OnRemoved: r.onRemoved,
		Leads:     s.isActive,
	})
	r.controller.Store(ctrl)

	ctrl.tasks.Go(func() { r.watchHealth(ctx, ctrl) })
	ctrl.tasks.Go(func() { r.watchPauses(ctx, ctrl) })
	if !s.elector.OnlyMonitors() {
		ctrl.tasks.Go(func() { s.watchBackups(ctx, ctrl) })
	}
	ctrl.Run(ctx)
}

// onPoll hands the result of a poll of Git to the readiness probe, the statuses of the clusters and the listener.
func (r *repository) onPoll(commit string, err error) {
	r.service.health.RecordPoll(err)
	r.publisher.setPolled(err)
	r.service.cfg.Listeners.OnPoll(commit, err)
}

// onHead shows a new head in the UI, and ends the claims and rollouts of the clusters that are no longer managed.
func (r *repository) onHead(commit gitrepo.Commit, units map[string]manifests.Unit, clusters []string) {
	r.service.board.SetHead(r.checkout.describeCommit(commit.Hash), units, clusters...)
	if commit.Hash != "" {
		err := r.claims.releaseUnmanaged(clusters)
		r.logUnsavedClaims(err)
	}

	isRemoved := func(cluster string) bool { return !slices.Contains(clusters, cluster) }
	r.rollouts.endRemovedRollouts(commit.Hash, isRemoved)
}

// onRemoved drops what the service remembers about a cluster that it no longer manages.
func (r *repository) onRemoved(cluster string) {
	s := r.service
	s.metrics.Forget(cluster)
	s.health.Forget(cluster)
	s.reconciler.Forget(cluster)
	s.notifier.Forget(cluster)
	r.publisher.forgetCluster(cluster)
	r.reviews.Clusters.Forget(cluster)
}

// handleWebhook forwards a webhook event to the pull request planner, and polls immediately if the followed ref was pushed.
func (r *repository) handleWebhook(event host.WebhookEvent) {
	if r.reviews != nil {
		r.reviews.HandleWebhook(event)
	}
	if event.Ref != "" && event.Ref == r.Git.Ref() {
		r.log.Info("a webhook announced a push", "follows", r.Git.DescribeRef(), "commit", printable.Shorten(event.After, 40))
		r.schedule.Wake("")
	}
}

// newKopsValidator returns a function that runs kops on manifests which already have an error, to find further problems. It finds
// none if kops is not available.
func (s *Service) newKopsValidator(ctx context.Context) desired.ValidateFunc {
	return func(c desired.Cluster, refused bool) (desired.Cluster, []desired.Problem) {
		kops, err := s.access.Renderer()
		if err != nil {
			return c, nil
		}
		return bootfiles.NewValidator(ctx, kops, false, nil)(c, refused)
	}
}

// notifyingPoster calls a listener before it posts each status.
type notifyingPoster struct {
	commitstatus.Poster
	listener func(commitstatus.Status)
}

func (p notifyingPoster) Post(ctx context.Context, s commitstatus.Status) error {
	p.listener(s)
	return p.Poster.Post(ctx, s)
}
