package sync

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/batch"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/review"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/state"
)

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
	// checkedCommit is the commit of the latest drift check, until its statuses have been compared with those of the Git host.
	checkedCommit atomic.Pointer[string]
	pauseChanged  chan struct{}
	publisher     *publisher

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

// openInputs opens the mirror, the last accepted head, the saved clusters with their claims, and the schedule.
func (r *repository) openInputs() (err error) {
	if r.git, err = gitrepo.Open(r.Git); err != nil {
		return err
	}
	r.checkout = &checkout{RepositoryConfig: r.RepositoryConfig, git: r.git, log: r.log}
	r.leases = &leaseKeeper{service: r.service, checkout: r.checkout}

	// The documents are named after the first six bytes of this hash, so that each repository, ref and folder has its own.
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
		OnPush:   r.reportAuditPush,
		OnReport: r.publishAuditReport,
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

// managedClusters returns the clusters that the controller reconciles, by name. It returns nil before the controller runs.
func (r *repository) managedClusters() map[string]desired.Cluster {
	ctrl := r.controller.Load()
	if ctrl == nil {
		return nil
	}
	clusters, _ := ctrl.set.snapshotClusters()
	return clusters
}
