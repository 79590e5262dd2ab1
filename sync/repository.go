package sync

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/sandbox"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/sync/audit/recording"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/leader"
	"github.com/quorate/quorate/sync/outbox"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/publishing"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/reporting"
	"github.com/quorate/quorate/sync/review"
	"github.com/quorate/quorate/sync/review/proposals"
	"github.com/quorate/quorate/sync/rollouts"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/notify"
	"github.com/quorate/quorate/sync/view/web"
)

// A repository is the watched Git repository, together with the mirrors, outputs and state that the service keeps for it. It is
// opened anew each time that the service becomes the leader. It is the controller's [backend] and its [subscriber].
type repository struct {
	checkout
	service *Service
	session *state.Session

	lastHead  *state.Document
	inventory *state.Document
	claims    *identity.Registry
	leases    *leader.ClusterLeases
	schedule  *schedule.Schedule
	promotion *promotion.Promotion

	host      host.StatusHost
	outbox    *outbox.Outbox
	statuses  *commitstatus.Sender
	corrector *reporting.Corrector
	audit     *recording.Appender
	notifier  *notify.Notifier
	publisher *publishing.Publisher
	rollouts  *rollouts.Publisher

	reviews      *review.Service
	proposals    *proposals.Planner
	upgradeSteps *proposals.UpgradeSteps

	// descendants has, for the commits that [gitSource.IsInHistory] has found, the last head that had them.
	descendants sync.Map
	// root is the last result of [gitSource.FindRoot].
	root atomic.Pointer[string]

	// controller points to nil until the repository runs. runContext then ends with the term; it is for work that outlives the poll
	// or the reconcile that starts it.
	controller atomic.Pointer[controller]
	runContext context.Context
	// pauseChanged makes the service read immediately which clusters are paused.
	pauseChanged chan struct{}
	// polled ends with the first poll, which calls markPolled.
	polled     context.Context
	markPolled context.CancelFunc
}

// openRepository opens the repository and its state documents, without contacting the Git remote.
func (s *Service) openRepository(session *state.Session) (*repository, error) {
	r := &repository{
		checkout:     checkout{RepositoryConfig: s.cfg.Repository, log: s.log},
		service:      s,
		session:      session,
		outbox:       outbox.New(),
		pauseChanged: make(chan struct{}, 1),
	}
	r.polled, r.markPolled = context.WithCancel(context.Background())
	r.Git.Dir = filepath.Join(s.cfg.StateDir, "git")
	r.Path = normalizePath(r.Path)

	if err := configureGitAuth(&r.RepositoryConfig); err != nil {
		return nil, fmt.Errorf("choose the credentials for Git: %w", err)
	}
	for _, dir := range []string{r.Git.Dir, filepath.Join(s.cfg.StateDir, "proposals")} {
		if err := durable.MakeCacheDir(s.cfg.StateDir, dir); err != nil {
			return nil, fmt.Errorf("create the cache directory: %w", err)
		}
	}

	// Each part needs some of those before it.
	for _, open := range []func() error{r.openInputs, r.openAuditLog, r.openNotifier, r.openOutputs, r.openPullRequests} {
		if err := open(); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// openInputs opens the mirror, the last accepted head, the saved clusters with their claims, the rules and the schedule.
func (r *repository) openInputs() (err error) {
	if r.git, err = manifests.OpenBranch(r.Git); err != nil {
		return err
	}
	r.leases = &leader.ClusterLeases{Elector: r.service.elector, Access: r.service.access, History: r.git, Source: r.sourceID()}

	// The documents are named after the first six bytes of this hash, so that each repository, ref and folder has its own.
	source := sha256.Sum256([]byte(r.sourceID()))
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
	r.claims = identity.OpenRegistry(claims)

	progress, err := r.session.Open("promotion.json")
	if err != nil {
		return err
	}
	r.promotion = promotion.New(promotion.Config{History: r.git, State: progress, Log: r.log})

	r.schedule, err = schedule.New(r.service.cfg.Schedule)
	return err
}

// openNotifier opens the queue of notifications. Nothing is sent until it runs.
func (r *repository) openNotifier() error {
	s := r.service
	doc, err := r.session.Open("notifications.json")
	if err != nil {
		return err
	}

	// No leader takes over the queue of a service that only monitors, so that one delivers it to the end.
	isDeposed := s.elector.IsDeposed
	if s.elector.OnlyMonitors() {
		isDeposed = nil
	}

	cfg := notify.Config{
		Reread:      s.receivers.NewReader(isDeposed),
		Environment: r.promotion.EnvironmentOf,
		State:       doc,
		Outbox:      r.outbox,
		Journal:     r.audit,
		OnResult:    s.metrics.RecordNotification,
		Rollout:     r.latestRollout,
		Log:         r.log,
	}
	if public := s.cfg.Web.PublicURL; public != nil {
		cfg.PageURL = func(cluster, commit string) string { return web.CommitPageURL(public, cluster, commit) }
	}
	r.notifier = notify.New(cfg)
	return nil
}

// defaultRetryInterval is how often audit records and commit statuses are retried if no poll interval is configured.
const defaultRetryInterval = 30 * time.Second

func (s *Service) retryInterval() time.Duration {
	if poll := s.cfg.Schedule.Poll; poll > 0 {
		return poll
	}
	return defaultRetryInterval
}

// openOutputs opens the Git host, the queue of commit statuses and the published status.
func (r *repository) openOutputs() (err error) {
	s := r.service
	if r.host, err = openHost(r.RepositoryConfig, commitstatus.NewNotes(r.git), r.log); err != nil {
		return err
	}

	retry := s.retryInterval()
	doc, err := r.session.Open("statuses.json")
	if err != nil {
		return err
	}
	r.statuses = commitstatus.NewSender(commitstatus.Config{
		State:         doc,
		Next:          host.PosterWhileLeading(r.host, commitstatus.NewNotes(r.git), s.elector),
		Outbox:        r.outbox,
		RetryInterval: retry,
		IsHeld:        func(context.Context) bool { return s.elector.OnlyMonitors() },
		Log:           r.log,
	})
	r.corrector = &reporting.Corrector{Statuses: r.statuses, Host: r.host, Elector: s.elector, Interval: retry, Log: r.log}

	self := status.Service{State: status.ServiceRunning, Host: access.Identity("quorate run").Host, Source: strings.TrimSpace(r.sourceID())}
	if s.cfg.PlanOnly {
		self.State = status.ServicePlanOnly
	}
	r.publisher = publishing.New(publishing.Config{
		Board:    s.board,
		Metrics:  s.metrics,
		Notifier: r.notifier,
		Log:      r.log,
		Access:   s.access,
		Elector:  s.elector,
		Service:  self,
	})
	return nil
}

// openAuditLog must come before openOutputs, so that the outbox pushes a batch of records before the statuses that announce them.
func (r *repository) openAuditLog() error {
	by := access.Identity("quorate run")
	doc, err := r.session.Open("audit.json")
	if err != nil {
		return err
	}

	auditLog := audit.Open(audit.Config{
		State:         doc,
		Outbox:        r.outbox,
		RetryInterval: r.service.retryInterval(),
		IsHeld:        func(ctx context.Context) bool { return !r.service.writesAuditLog() || r.service.elector.IsDeposed(ctx) },
		Log:           r.log,
		Version:       r.service.cfg.Version,
		Holder:        fmt.Sprintf("%s/%d", by.Host, by.Process),
		Write: func(ctx context.Context, change func(audit.Tree) error) error {
			return r.git.WriteNotes(ctx, audit.Ref, func(n *gitrepo.Notes) error { return change(n) })
		},
		Read: func(ctx context.Context, read func(audit.Tree) error) error {
			return r.git.ReadNotes(ctx, audit.Ref, func(n *gitrepo.Notes) error { return read(n) })
		},
		OnChange: r.service.board.Refresh,
		OnPush:   func(pending int, err error) { r.publisher.SetAuditPush(pending, err) },
		OnReport: func(report audit.Record) { r.publisher.SendAuditReport(report) },
	})
	r.audit = recording.NewAppender(auditLog, r.service.writesAuditLog, r.log)
	return nil
}

// writesAuditLog reports whether this service writes the audit log. One that only plans or monitors has nothing to record.
func (s *Service) writesAuditLog() bool { return !s.cfg.PlanOnly && !s.elector.OnlyMonitors() }

// newAuditRecorder returns the recorder of reconciles, or nil if the service writes no audit log.
func (r *repository) newAuditRecorder() audit.Recorder {
	if !r.service.writesAuditLog() {
		return nil
	}
	return recording.WithRollouts(r.audit.Log, r.rollouts.Tracker)
}

// openPullRequests opens the records of rollouts and the reviews of pull requests. They need each other: a rollout names the reviewers
// whose approvals counted, and a merged pull request shows its rollout.
func (r *repository) openPullRequests() error {
	doc, err := r.session.Open("shown-plans.json")
	if err != nil {
		return err
	}
	shown := review.OpenShownPlans(doc)

	if err := r.openRollouts(shown); err != nil {
		return err
	}
	return r.openReviews(shown)
}

// openRollouts opens the records of rollouts. Each change of a record updates the UI, and the comment on the merged pull request.
func (r *repository) openRollouts(approvals rollouts.Approvals) error {
	doc, err := r.session.Open("rollouts.json")
	if err != nil {
		return err
	}

	tracker := rollouts.Open(doc, r.log, func(cluster string, records []rollouts.Record) {
		r.service.board.SetRollouts(cluster, records)
		if host.HasPullRequests(r.host) {
			r.reviews.RolloutChanged()
		}
	})
	r.rollouts = &rollouts.Publisher{
		Tracker:   tracker,
		Changelog: &changelog.Reader{Repository: r.git.Repo, Units: r.readUnits},
		Host:      host.API(r.host),
		Branch:    r.branch(),
		Approvals: approvals,
		AuditLog:  r.audit,
		Notifier:  r.notifier,
		Log:       r.log,
	}
	return nil
}

// readUnits reads the manifests of a commit with the controller's reader, which has most of them in its cache.
func (r *repository) readUnits(commit string) (map[string]manifests.Unit, error) {
	ctrl := r.controller.Load()
	if ctrl == nil {
		return nil, errors.New("the repository has not been polled yet")
	}

	store := r.promotion.CurrentRulebook().Rules.StateStore
	return ctrl.poller.manifests.AtWith(commit, store, manifests.Kops{Expand: ctrl.cfg.Kops.Expand})
}

// latestRollout returns the newest rollout record of a cluster, or a zero record if it has none.
func (r *repository) latestRollout(cluster string) rollouts.Record {
	record, _ := r.rollouts.Tracker.Latest(cluster)
	return record.WithEarlier().Attributed()
}

// openReviews opens the pull request planner. Pull requests are fetched into a separate mirror, from which nothing is ever
// applied.
func (r *repository) openReviews(shown *review.ShownPlans) error {
	s := r.service
	mirror, err := r.git.OpenPulls(filepath.Join(s.cfg.StateDir, "proposals"), r.Path)
	if err != nil {
		return fmt.Errorf("open the mirror for pull requests: %w", err)
	}

	doc, err := r.session.Open("upgrade-steps.json")
	if err != nil {
		return err
	}
	r.upgradeSteps = proposals.OpenUpgradeSteps(doc)

	provider := s.pullRequestAccess()
	r.proposals = &proposals.Planner{
		Access:       provider,
		MergedAccess: s.access,
		Clusters:     r,
		Promotion:    r.promotion,
		Claims:       r.claims,
		UpgradeSteps: r.upgradeSteps,
		Prices:       s.cfg.Prices,
	}

	cfg := s.cfg.PullRequests
	r.reviews = review.New(review.Config{
		Host:           host.WithShard(host.WhileLeading(host.API(r.host), s.elector), s.cfg.Shard),
		Shard:          s.cfg.Shard,
		Repository:     mirror,
		Path:           r.Path,
		Branch:         r.branch(),
		Statuses:       r.statuses,
		Planner:        r.proposals,
		BranchState:    reviewedBranch{r},
		Publisher:      reviewPublisher{Publisher: r.publisher, service: s},
		Shown:          shown,
		FindPipeline:   host.NewPipelineFinder(r.host),
		Rollouts:       r.rollouts,
		Board:          s.board,
		PlanForks:      cfg.PlanForks,
		NoSandbox:      sandbox.Check(),
		WithoutSandbox: cfg.WithoutSandbox,
		MaxAge:         cfg.MaxAge,
		Poll:           s.cfg.Schedule.Poll,
		MaxClusters:    cfg.MaxClusters,
		Parallel:       s.cfg.Parallel,
		Log:            r.log,
	})
	return nil
}

// pullRequestAccess returns the AWS access for the plans of pull requests. It is read-only, and cannot reach Kubernetes.
func (s *Service) pullRequestAccess() *access.Provider {
	own := s.cfg.Access
	roles := map[string]string{}
	maps.Copy(roles, own.Roles)
	maps.Copy(roles, s.cfg.PullRequests.Roles)

	return s.access.Derive(access.Config{
		Role:        cmp.Or(s.cfg.PullRequests.Role, own.Role),
		Roles:       roles,
		ExternalID:  own.ExternalID,
		ExternalIDs: own.ExternalIDs,
		Environment: own.Environment,
		ReadOnly:    true,
	})
}
