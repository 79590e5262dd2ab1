// Package report sends what the service has found and done to all of its outputs.
//
// [Outputs] has one method for each moment of a poll (poll.go) and of a reconcile (reconcile.go), which calls the outputs in order. It
// alone knows what a service that only plans or monitors may write. It decides nothing about a cluster, and calls nothing above it.
package report

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"sync"
	"time"

	"k8s.io/utils/lru"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/audit/recording"
	"github.com/quorate/quorate/sync/report/commits"
	"github.com/quorate/quorate/sync/report/metrics"
	"github.com/quorate/quorate/sync/report/notify"
	"github.com/quorate/quorate/sync/report/publishing"
	"github.com/quorate/quorate/sync/report/rollouts"
	"github.com/quorate/quorate/sync/report/web"
	"github.com/quorate/quorate/sync/rules/promotion"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/leader"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/sync/status"
)

// Config holds the dependencies of [Outputs].
type Config struct {
	Documents Documents

	// Git is the mirror, which also pushes the notes. Manifests reads the service's folder of it.
	Git       *manifests.Branch
	Manifests *manifests.Reader
	Host      host.StatusHost
	// Branch is where pull requests are merged. Source identifies the URL, the followed ref and the folder.
	Branch, Source string
	// Shard names this service among several that manage different folders of the repository; empty if there are no others.
	Shard string

	Promotion *promotion.Promotion
	// Approvals names the reviewers of a rollout.
	Approvals rollouts.Approvals
	// Plan is that of [commits.Config].
	Plan    func(context.Context, desired.Cluster) (planning.Planned, error)
	Access  *access.Provider
	Elector *leader.Elector

	// These outputs outlast a term as the leader.
	Board     *web.Board
	Plans     *web.Plans
	Metrics   *metrics.Metrics
	Receivers *notify.Source
	// StatusListener sees each status of a commit of the branch before it is posted.
	StatusListener func(commitstatus.Status)

	PlanOnly bool
	// ServesWeb is set if the UI and the metrics have an address. PublicURL, if set, makes statuses and notifications link to the UI.
	ServesWeb bool
	PublicURL *url.URL
	// Poll is the interval between polls of Git, or zero for the default.
	Poll    time.Duration
	Version string
	Log     *slog.Logger
}

// Documents store what the outputs have yet to deliver, and what they must remember.
type Documents struct {
	Audit, Notifications, Statuses, Rollouts *state.Document
}

// Outputs are the outputs of one term as the leader. They are safe for concurrent use.
type Outputs struct {
	// Commits decides which statuses a commit gets, and Statuses delivers them.
	Commits  *commits.Reporter
	Statuses *commitstatus.Sender
	// Records writes the audit records of reconciles and pushes, and Audit all others.
	Records recording.Writer
	Audit   *recording.Appender
	// Publisher sends the status of each cluster to the UI, the metrics, Notifier and the state store.
	Publisher *publishing.Publisher
	Notifier  *notify.Notifier
	// Rollouts keeps the record of each change. RolloutChanged gets a value after one has changed, if the host has pull requests.
	Rollouts       *rollouts.Publisher
	RolloutChanged <-chan struct{}

	cfg       Config
	outbox    *outbox.Outbox
	corrector *commits.Corrector
	invalid   invalidUnits
	// describedCommits has the results of [Outputs.describeCommit].
	describedCommits *lru.Cache
	// background runs the work that outlives the poll or the reconcile that starts it. termContext ends that work.
	background  sync.WaitGroup
	termContext context.Context
}

// defaultRetryInterval is how often audit records and commit statuses are retried if no poll interval is configured.
const defaultRetryInterval = 30 * time.Second

// Open opens the outputs for a term that lasts until ctx ends. It makes no request.
func Open(ctx context.Context, cfg Config) *Outputs {
	o := &Outputs{cfg: cfg, outbox: outbox.New(), describedCommits: lru.New(maxDescribedCommits), termContext: ctx}
	self := access.Identity("quorate run")
	retry := cfg.Poll
	if retry <= 0 {
		retry = defaultRetryInterval
	}

	// The audit log comes first, so that the outbox pushes a batch of records before the statuses that announce them.
	o.Audit = recording.NewAppender(audit.Open(audit.Config{
		State:         cfg.Documents.Audit,
		Outbox:        o.outbox,
		RetryInterval: retry,
		IsHeld:        func(ctx context.Context) bool { return !o.writesAuditLog() || cfg.Elector.IsDeposed(ctx) },
		Log:           cfg.Log,
		Version:       cfg.Version,
		Holder:        fmt.Sprintf("%s/%d", self.Host, self.Process),
		Write: func(ctx context.Context, change func(audit.Tree) error) error {
			return cfg.Git.WriteNotes(ctx, audit.Ref, func(n *gitrepo.Notes) error { return change(n) })
		},
		Read: func(ctx context.Context, read func(audit.Tree) error) error {
			return cfg.Git.ReadNotes(ctx, audit.Ref, func(n *gitrepo.Notes) error { return read(n) })
		},
		OnChange: cfg.Board.Refresh,
		OnPush:   func(pending int, err error) { o.Publisher.SetAuditPush(pending, err) },
		OnReport: func(finding audit.Record) { o.Publisher.SendAuditReport(finding) },
	}), o.writesAuditLog, cfg.Log)

	// Notifications. No leader takes over the queue of a service that only monitors, so that one delivers it to the end.
	isDeposed := cfg.Elector.IsDeposed
	if cfg.Elector.OnlyMonitors() {
		isDeposed = nil
	}
	notifications := notify.Config{
		Reread:      cfg.Receivers.NewReader(isDeposed),
		Environment: cfg.Promotion.EnvironmentOf,
		State:       cfg.Documents.Notifications,
		Outbox:      o.outbox,
		Journal:     o.Audit,
		OnResult:    cfg.Metrics.RecordNotification,
		Rollout: func(cluster string) rollouts.Record {
			record, _ := o.Rollouts.Latest(cluster)
			return record.WithEarlier().Attributed()
		},
		Log: cfg.Log,
	}
	if cfg.PublicURL != nil {
		notifications.PageURL = func(cluster, commit string) string { return web.CommitPageURL(cfg.PublicURL, cluster, commit) }
	}
	o.Notifier = notify.New(notifications)

	// The delivery of commit statuses.
	o.Statuses = commitstatus.NewSender(commitstatus.Config{
		State:         cfg.Documents.Statuses,
		Next:          host.PosterWhileLeading(cfg.Host, commitstatus.NewNotes(cfg.Git), cfg.Elector),
		Outbox:        o.outbox,
		RetryInterval: retry,
		IsHeld:        func(context.Context) bool { return cfg.Elector.OnlyMonitors() },
		Log:           cfg.Log,
	})
	o.corrector = &commits.Corrector{Statuses: o.Statuses, Host: cfg.Host, Elector: cfg.Elector, Interval: retry, Log: cfg.Log}

	// The status of each cluster.
	service := status.Service{State: status.ServiceRunning, Host: self.Host, Source: strings.TrimSpace(cfg.Source)}
	if cfg.PlanOnly {
		service.State = status.ServicePlanOnly
	}
	o.Publisher = publishing.New(publishing.Config{
		Board:    cfg.Board,
		Metrics:  cfg.Metrics,
		Notifier: o.Notifier,
		Log:      cfg.Log,
		Access:   cfg.Access,
		Elector:  cfg.Elector,
		Service:  service,
	})

	// The records of rollouts. They list their commits with the poll's reader, which has most manifests in its cache.
	rolloutChanged := make(chan struct{}, 1)
	showRollouts := func(cluster string, records []rollouts.Record) {
		cfg.Board.SetRollouts(cluster, records)
		if host.HasPullRequests(cfg.Host) {
			select {
			case rolloutChanged <- struct{}{}:
			default: // the last change has not been received yet
			}
		}
	}
	readUnits := func(commit string) (map[string]manifests.Unit, error) {
		store := cfg.Promotion.CurrentRulebook().Rules.StateStore
		return cfg.Manifests.AtWith(commit, store, manifests.Kops{Expand: cfg.Manifests.Expand})
	}
	o.RolloutChanged = rolloutChanged
	o.Rollouts = &rollouts.Publisher{
		Tracker:   rollouts.Open(cfg.Documents.Rollouts, cfg.Log, showRollouts),
		Changelog: &changelog.Reader{Repository: cfg.Git.Repo, Units: readUnits},
		Host:      host.API(cfg.Host),
		Branch:    cfg.Branch,
		Approvals: cfg.Approvals,
		AuditLog:  o.Audit,
		Notifier:  o.Notifier,
		Log:       cfg.Log,
	}

	// What a poll and a reconcile write to the commits and the audit log.
	o.Records = recording.Writer{Recorder: o.newRecorder(), Log: cfg.Log}
	o.Commits = commits.New(commits.Config{
		Poster:    o.newPoster(),
		Posted:    o.Statuses,
		Shard:     cfg.Shard,
		Manifests: cfg.Manifests,
		Promotion: cfg.Promotion,
		Auditor:   o.Records.Recorder,
		Plan:      cfg.Plan,
		Log:       cfg.Log,
	})
	return o
}

// writesAuditLog reports whether this service writes the audit log. One that only plans or monitors has nothing to record.
func (o *Outputs) writesAuditLog() bool { return !o.cfg.PlanOnly && !o.cfg.Elector.OnlyMonitors() }

// newRecorder returns the recorder of reconciles, or nil if the service writes no audit log.
func (o *Outputs) newRecorder() audit.Recorder {
	if !o.writesAuditLog() {
		return nil
	}
	return recording.WithRollouts(o.Audit.Log, o.Rollouts.Tracker)
}

// newPoster returns the poster of the branch's statuses. It returns nil for a service that only monitors, because the queue would
// take its statuses for posted.
func (o *Outputs) newPoster() commitstatus.Poster {
	if o.cfg.Elector.OnlyMonitors() {
		return nil
	}

	var poster commitstatus.Poster = o.Statuses
	if o.cfg.PublicURL != nil {
		poster = web.LinkingPoster{Next: poster, PublicURL: o.cfg.PublicURL}
	}
	return notifyingPoster{Poster: poster, listener: o.cfg.StatusListener}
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

// Deliver sends the queued audit records, commit statuses and notifications until ctx ends, and then what is left of them.
func (o *Outputs) Deliver(ctx context.Context) { o.outbox.Run(ctx) }

// Resume shows the rollouts of the previous leader, and sends what it left unsent of them.
func (o *Outputs) Resume() {
	if !o.cfg.PlanOnly {
		o.Rollouts.Resume(o.cfg.Board.SetRollouts)
	}
}

// Guard looks for commit statuses and audit records that someone else has written, until ctx ends.
func (o *Outputs) Guard(ctx context.Context) {
	var corrector sync.WaitGroup
	corrector.Go(func() { o.corrector.Run(ctx) })
	o.Audit.Watch(ctx, o.cfg.Elector.IsDeposed)
	corrector.Wait()
}

// Wait returns once the reports that polls and reconciles have left running have ended.
func (o *Outputs) Wait() {
	o.Commits.Wait()
	o.background.Wait()
}

// PublishPlan stores the page of a pull request's plan. It returns the public URLs of the plan for this cluster and of the plans
// for all clusters. Both are empty if the UI has no public URL.
func (o *Outputs) PublishPlan(page render.Page) (clusterURL, overviewURL string) {
	if !o.cfg.ServesWeb {
		return "", ""
	}
	o.cfg.Plans.Save(page)
	if o.cfg.PublicURL == nil {
		return "", ""
	}
	return web.PlanPageURLs(o.cfg.PublicURL, page.Head, page.Cluster)
}

// SetReviewHealth publishes why pull requests cannot be reviewed. problem is zero if they can.
func (o *Outputs) SetReviewHealth(ctx context.Context, problem condition.Condition) {
	o.Publisher.SetReviewHealth(ctx, problem)
}

// maxDescribedCommits allows for the last change of each of 1,000 clusters, and the head.
const maxDescribedCommits = 1024

// describeCommit returns the author and subject of a commit for the UI. They are empty if they cannot be read. They are cached,
// because the mirror does not answer while a poll waits for the Git host.
func (o *Outputs) describeCommit(commit string) web.Commit {
	if commit == "" {
		return web.Commit{}
	}
	if cached, found := o.describedCommits.Get(commit); found {
		return cached.(web.Commit)
	}

	author, subject, err := o.cfg.Git.AuthorAndSubject(commit)
	described := web.Commit{Hash: commit, Subject: subject, Author: author}
	if err == nil {
		o.describedCommits.Add(commit, described)
	}
	return described
}
