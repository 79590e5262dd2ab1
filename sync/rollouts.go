package sync

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/review"
	"github.com/quorate/quorate/sync/rollouts"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/notify"
)

// mergeIndexTime is how long a Git host may take to associate a commit with the pull request that merged it. That is mostly seconds.
const mergeIndexTime = time.Hour

// A rolloutPublisher keeps the records of rollouts, and publishes their starts and ends.
type rolloutPublisher struct {
	service   *Service
	checkout  *checkout
	host      host.Host
	changelog *changelog.Reader
	auditLog  *audit.Log
	tracker   *rollouts.Tracker
	shown     *review.ShownPlans

	mu sync.Mutex
	// askAfter has the commits of which the Git host has known no pull request, and when to ask again.
	askAfter map[string]time.Time
}

// openRollouts opens the records of rollouts. A rollout is the applying of one change to one cluster, over many reconciles. Each
// change of a record updates the UI, and the comment on the merged pull request.
func (r *repository) openRollouts() error {
	doc, err := r.session.Open("rollouts.json")
	if err != nil {
		return err
	}

	r.rollouts = &rolloutPublisher{
		service:   r.service,
		checkout:  r.checkout,
		host:      r.host,
		changelog: &changelog.Reader{Repository: r.git, Units: r.readUnits},
		auditLog:  r.auditLog,
		askAfter:  map[string]time.Time{},
	}
	r.rollouts.tracker = rollouts.Open(doc, r.log, func(cluster string, records []rollouts.Record) {
		r.service.board.SetRollouts(cluster, records)
		if host.HasPullRequests(r.host) {
			r.reviews.RolloutChanged()
		}
	})
	return nil
}

// readUnits reads the manifests of a commit with the controller's reader, which has most of them in its cache.
func (r *repository) readUnits(commit string) (map[string]manifests.Unit, error) {
	ctrl := r.controller.Load()
	if ctrl == nil {
		return nil, errors.New("the repository has not been polled yet")
	}

	store := r.promotion.CurrentRulebook().Rules.StateStore
	return ctrl.reporter.manifests.AtWith(commit, store, manifests.Kops{Expand: ctrl.cfg.Expand})
}

// resumeRollouts shows the previous leader's rollout records in the UI, and sends the notifications and audit records that it
// left unsent.
func (p *rolloutPublisher) resumeRollouts() {
	for _, record := range p.tracker.All() {
		p.service.board.SetRollouts(record.Cluster, p.tracker.Records(record.Cluster))
		p.publishRollouts(record.Cluster)
	}
}

// rolloutTarget describes what a cluster is being rolled out to. The digest is left empty unless the manifests are valid.
func (p *rolloutPublisher) rolloutTarget(ctx context.Context, c desired.Cluster, head string, valid bool) rollouts.Target {
	target := rollouts.Target{
		Cluster:     c.Name,
		Head:        head,
		ListCommits: func(query changelog.Query) (changelog.Range, bool) { return p.listCommits(ctx, query) },
	}
	if valid {
		target.Digest = c.Digest
		target.SpecDigest = c.SpecDigest
	}
	return target
}

// listCommits returns the commits that are new to a cluster. It logs a failure, which must not keep them from being applied.
func (p *rolloutPublisher) listCommits(ctx context.Context, query changelog.Query) (changelog.Range, bool) {
	log := p.service.log.With("cluster", query.Cluster)

	// The records of rollouts are lost, or the cluster comes from another service.
	if query.Base == "" && len(query.Pending) == 0 {
		ctx, cancel := context.WithTimeout(ctx, postTimeout)
		defer cancel()

		applied, err := p.auditLog.LastApplied(ctx, query.Cluster)
		if err != nil {
			log.Warn("cannot read which commit was applied last; the audit log will name only the newest", "error", err)
		}
		query.Base = applied
	}

	listed, err := p.changelog.List(query)
	if err != nil {
		log.Warn("cannot list the commits of a rollout; the audit log will name them with the next one", "error", err)
	}
	return listed, err == nil
}

// startRollout opens the record of a rollout, and sends its first notification.
func (p *rolloutPublisher) startRollout(ctx context.Context, c desired.Cluster, commit string, current status.Status) {
	p.tracker.Start(p.rolloutTarget(ctx, c, commit, true), current)
	if record, found := p.tracker.Latest(c.Name); found && !record.Published.Start {
		limited, cancel := context.WithTimeout(ctx, postTimeout)
		p.findPullRequests(limited, record) // so that the first notification names the approvers
		cancel()
	}
	p.publishRollouts(c.Name)
}

// updateRollout updates a cluster's rollout record with the result of a reconcile, and publishes it. It runs before the commit
// status is posted, so that a final status implies a final audit entry.
func (p *rolloutPublisher) updateRollout(ctx context.Context, t task, result reconcile.Result) {
	if !p.service.writesAuditLog() {
		return // a service that only monitors has old records, which the leader may have ended since
	}
	if wasCutShort(ctx, result) || errors.Is(result.Err, context.Canceled) {
		return // a shutdown makes probes and steps fail, which says nothing about the rollout
	}

	p.tracker.Update(p.rolloutTarget(ctx, t.cluster, t.commit, t.skipErr == nil), result.Status)

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), postTimeout)
	defer cancel()
	if record, found := p.tracker.Latest(t.cluster.Name); found && !record.IsOpen() && !record.Published.End {
		p.findPullRequests(ctx, record)
	}
	if appended := p.publishRollouts(t.cluster.Name); appended {
		_ = p.auditLog.Push(ctx, t.cluster.Name) // the next poll tries again, and logs the error
	}
}

// endRemovedRollouts ends the rollouts of the clusters that a commit has removed.
func (p *rolloutPublisher) endRemovedRollouts(commit string, isRemoved func(cluster string) bool) {
	if commit == "" || !p.service.writesAuditLog() {
		return
	}

	var removed []string
	p.tracker.EndRemoved(commit, func(cluster string) bool {
		if !isRemoved(cluster) {
			return false
		}
		removed = append(removed, cluster)
		return true
	})

	for _, cluster := range removed {
		p.publishRollouts(cluster)
	}
}

// publishRollouts sends the start and end notifications of a cluster's rollouts, and appends the audit records of those that have
// ended. Each is published once. It reports whether it appended any record.
func (p *rolloutPublisher) publishRollouts(cluster string) (appended bool) {
	for _, record := range slices.Backward(p.tracker.Records(cluster)) {
		if record.AnnouncesStart() && !record.Published.Start {
			p.service.notifier.SendRollout(record, notify.Started)
			p.tracker.Modify(record, func(record *rollouts.Record) { record.Published.Start = true })
		}
		if record.IsOpen() || record.Published.End {
			continue
		}

		if record.AnnouncesEnd() {
			p.service.notifier.SendRollout(record, notify.Finished)
		}
		if record.IsAudited() {
			p.auditRollout(record)
			appended = true
		}
		p.tracker.Modify(record, func(record *rollouts.Record) { record.Published.End = true })
	}
	return appended
}

func (p *rolloutPublisher) auditRollout(record rollouts.Record) {
	// After a failed upload the record stays queued in the audit log, and the upload is retried.
	if err := p.auditLog.Append(rolloutAuditRecord(record.Attributed())); err != nil {
		p.service.log.Warn("cannot save the audit record of a rollout; trying again later", "cluster", record.Cluster, "error", err)
	}

	p.service.log.Info("rollout ended",
		"cluster", record.Cluster,
		"commit", record.Commit,
		"result", record.State,
		"replaced", record.Replaced,
	)
}

// latestRollout returns the newest rollout record of a cluster, or a zero record if it has none.
func (s *Service) latestRollout(cluster string) rollouts.Record {
	repo, _ := s.findCluster(cluster)
	if repo == nil {
		return rollouts.Record{}
	}
	record, _ := repo.rollouts.tracker.Latest(cluster)
	return record.WithEarlier().Attributed()
}

// findPullRequests asks the Git host which pull requests have merged a rollout's commits, and saves the answers in the record. They
// are only reported, and decide nothing.
func (p *rolloutPublisher) findPullRequests(ctx context.Context, record rollouts.Record) {
	if record.Published.Origin || !host.HasPullRequests(p.host) {
		return
	}

	isComplete := true
	for _, commit := range record.Commits {
		if commit.PullRequest.Number > 0 && !commit.HostFailed {
			continue
		}
		if !p.mayAskAgain(commit.Hash) {
			isComplete = false
			continue
		}

		err := p.askHost(ctx, &commit)
		if err != nil {
			p.service.log.Debug("cannot read the pull request of a commit", "cluster", record.Cluster, "commit", commit.Hash, "error", err)
		}
		commit.HostFailed = err != nil

		isAudited := false
		p.tracker.Modify(record, func(record *rollouts.Record) {
			record.SetPullRequest(commit)
			isAudited = record.Published.End && record.IsAudited()
		})

		age := time.Since(record.Created)
		switch {
		case commit.HostFailed:
			isComplete = false
		case commit.PullRequest.Number == 0 && age <= mergeIndexTime:
			isComplete = false
			p.postponeAsking(commit.Hash, age/10)
		case commit.PullRequest.Number > 0 && isAudited:
			p.auditOrigin(record.Cluster, commit)
		}
	}
	p.tracker.Modify(record, func(record *rollouts.Record) { record.Published.Origin = isComplete })
}

func (p *rolloutPublisher) mayAskAgain(commit string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	maps.DeleteFunc(p.askAfter, func(_ string, after time.Time) bool { return time.Now().After(after) })
	return p.askAfter[commit].IsZero()
}

// postponeAsking keeps a direct push to a hundred clusters from costing a hundred requests at each poll.
func (p *rolloutPublisher) postponeAsking(commit string, delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.askAfter[commit] = time.Now().Add(delay)
}

// auditOrigin appends the pull request of a commit that is in the audit log without one. Records are never edited.
func (p *rolloutPublisher) auditOrigin(cluster string, commit changelog.Commit) {
	now := time.Now()
	record := audit.Record{
		ID:      "origin-" + commit.Hash + "-" + cluster,
		Cluster: cluster,
		Commit:  commit.Hash,
		Result:  audit.Noticed,
		Reason:  "the Git host has named the pull request of an earlier entry",
		Began:   now,
		Ended:   now,
	}

	if err := p.auditLog.Append(withCommits(record, []changelog.Commit{commit})); err != nil {
		p.service.log.Warn("cannot save the audit record of a pull request; trying again later", "cluster", cluster, "error", err)
	}
}

// askHost adds to a commit its pull request, if it has one, with who has opened, approved and merged that.
func (p *rolloutPublisher) askHost(ctx context.Context, commit *changelog.Commit) error {
	pr, err := p.host.Merged(ctx, p.checkout.branch(), commit.Hash)
	if errors.Is(err, host.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}

	// A commit that is merged without being rewritten keeps the time at which its author made it.
	if !pr.MergedAt.IsZero() {
		commit.Time = pr.MergedAt.UTC()
	}

	commit.MergedBy = cmp.Or(printable.Line(pr.MergedBy), commit.MergedBy)
	commit.PullRequest = changelog.PullRequest{
		Number:   pr.Number,
		URL:      printable.Line(pr.URL),
		OpenedBy: printable.Line(pr.Author),
	}

	// The rules may accept fewer reviewers than the Git host does, and an approval may have outlasted a push.
	approvers, wasJudged := p.shown.Approvers(pr)
	if !wasJudged {
		approvers, err = host.Approvers(ctx, p.host, pr)
	}
	commit.PullRequest.Approvers = approvers
	return err
}
