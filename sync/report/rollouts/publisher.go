package rollouts

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/report/cause"
	"github.com/quorate/quorate/sync/status"
)

// MergeIndexTime is how long a Git host may take to associate a commit with the pull request that merged it. That is mostly seconds.
const MergeIndexTime = time.Hour

// requestTimeout bounds the requests to Git and its host that one step of publishing makes.
const requestTimeout = 10 * time.Second

// AuditLog is the part of the audit log that records rollouts.
type AuditLog interface {
	AppendRollout(Record)
	AppendOrigin(cluster string, commit changelog.Commit)
	Push(ctx context.Context, cluster string) error
	LastApplied(ctx context.Context, cluster string) (commit string, err error)
}

// A Notifier announces rollouts.
type Notifier interface {
	SendRolloutStart(Record)
	SendRolloutEnd(Record)
}

// Approvals has the reviewers whose approvals counted for a pull request. wasJudged is false if it does not know the pull request.
type Approvals interface {
	Approvers(host.PullRequest) (approvers []string, wasJudged bool)
}

// A Publisher keeps a [Tracker] up to date, and publishes the starts and ends of its rollouts. All exported fields but Host are required.
type Publisher struct {
	*Tracker
	Changelog *changelog.Reader
	// Host is nil for plain Git.
	Host host.Host
	// Branch is the branch into which pull requests are merged.
	Branch    string
	Approvals Approvals
	AuditLog  AuditLog
	Notifier  Notifier
	Log       *slog.Logger

	// askAfter has the commits of which the Git host has known no pull request, and when to ask again.
	mu       sync.Mutex
	askAfter map[string]time.Time
	// unplanned has, by cluster, the last listing of commits that have no record. The mirror does not answer during a poll.
	unplanned map[string]changelog.Range
}

// Resume calls show with the previous leader's records of each cluster, and sends the notifications and audit records that it left
// unsent.
func (p *Publisher) Resume(show func(cluster string, records []Record)) {
	for _, record := range p.Tracker.All() {
		show(record.Cluster, ListForDisplay(p.Tracker.Records(record.Cluster)))
		p.publish(record.Cluster)
	}
}

// target describes what a cluster is being rolled out to. The digest is left empty unless the manifests are valid.
func (p *Publisher) target(ctx context.Context, c desired.Cluster, head string, valid bool) Target {
	target := Target{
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
func (p *Publisher) listCommits(ctx context.Context, query changelog.Query) (changelog.Range, bool) {
	log := p.Log.With("cluster", query.Cluster)

	// The records of rollouts are lost, or the cluster comes from another service.
	if query.Base == "" && len(query.Pending) == 0 {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()

		applied, err := p.AuditLog.LastApplied(ctx, query.Cluster)
		if err != nil {
			log.Warn("cannot read which commit was applied last; the audit log will name only the newest", "error", err)
		}
		query.Base = applied
	}

	listed, err := p.Changelog.List(query)
	if err != nil {
		log.Warn("cannot list the commits of a rollout; the audit log will name them with the next one", "error", err)
	}
	return listed, err == nil
}

// Start opens the record of a rollout, and sends its first notification.
func (p *Publisher) Start(ctx context.Context, c desired.Cluster, commit string, current status.Status) {
	p.Tracker.Start(p.target(ctx, c, commit, true), current)
	if record, found := p.Tracker.Latest(c.Name); found && !record.Published.Start {
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		p.FindPullRequests(limited, record) // so that the first notification names the approvers
		cancel()
	}
	p.publish(c.Name)
}

// Update updates a cluster's rollout record with the status of a reconcile, and publishes it. valid is false if the manifests
// could not be planned. Call it before the commit status is posted, so that a final status implies a final audit entry.
func (p *Publisher) Update(ctx context.Context, c desired.Cluster, commit string, valid bool, current status.Status) {
	p.Tracker.Update(p.target(ctx, c, commit, valid), current)

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	for i, record := range p.Tracker.Records(c.Name) {
		// The commits that wait have a newer record than those that have gone ahead.
		if !record.IsOpen() && !record.Published.End && (i == 0 || record.Partial) {
			p.FindPullRequests(ctx, record)
		}
	}
	if appended := p.publish(c.Name); appended {
		_ = p.AuditLog.Push(ctx, c.Name) // the next poll tries again, and logs the error
	}
}

// FindCauses returns [status.Status.Causes] for the status of a reconcile. Call it after [Publisher.Update]. damagedAt is the head at
// which the change was applied that damage has followed, or empty.
func (p *Publisher) FindCauses(ctx context.Context, c desired.Cluster, valid bool, current status.Status, damagedAt string) []status.Cause {
	target := p.target(ctx, c, current.Commit, valid)
	target.ListCommits = func(query changelog.Query) (changelog.Range, bool) {
		p.mu.Lock()
		listed := p.unplanned[c.Name]
		p.mu.Unlock()
		if listed.Head == query.Head {
			return listed, true
		}

		listed, isListed := p.listCommits(ctx, query)
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.unplanned == nil {
			p.unplanned = map[string]changelog.Range{}
		}
		p.unplanned[c.Name] = listed
		return listed, isListed
	}
	return cause.ForStatus(p.Tracker.findStatusCauses(target, current, damagedAt))
}

// EndRemoved ends the rollouts of the clusters that a commit has removed.
func (p *Publisher) EndRemoved(commit string, isRemoved func(cluster string) bool) {
	for _, cluster := range p.Tracker.EndRemoved(commit, isRemoved) {
		p.publish(cluster)
	}
}

// publish sends the start and end notifications of a cluster's rollouts, and appends the audit records of those that have
// ended. Each is published once. It reports whether it appended any record.
func (p *Publisher) publish(cluster string) (appended bool) {
	for _, record := range slices.Backward(p.Tracker.Records(cluster)) {
		if record.AnnouncesStart() && !record.Published.Start {
			p.Notifier.SendRolloutStart(record)
			p.Tracker.Modify(record, func(record *Record) { record.Published.Start = true })
		}
		if record.IsOpen() || record.Published.End {
			continue
		}

		// The time of the end is in the ID of the result. A standby that ended the rollout again would record it twice.
		if record.IsAudited() {
			p.Tracker.flush()
		}
		if record.AnnouncesEnd() {
			p.Notifier.SendRolloutEnd(record)
		}
		if record.IsAudited() {
			p.AuditLog.AppendRollout(record)
			p.Log.Info("rollout ended", "cluster", cluster, "commit", record.Commit, "result", record.State,
				"replaced", record.WithEarlier().Replaced)
			appended = true
		}
		p.Tracker.Modify(record, func(record *Record) { record.Published.End = true })
	}
	return appended
}

// FindPullRequests asks the Git host which pull requests have merged a rollout's commits, and saves the answers in the record. They
// are only reported, and decide nothing.
func (p *Publisher) FindPullRequests(ctx context.Context, record Record) {
	if record.Published.Origin || !host.HasPullRequests(p.Host) {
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
			p.Log.Debug("cannot read the pull request of a commit", "cluster", record.Cluster, "commit", commit.Hash, "error", err)
		}
		commit.HostFailed = err != nil

		isAudited := false
		p.Tracker.Modify(record, func(record *Record) {
			record.SetPullRequest(commit)
			isAudited = record.Published.End && record.IsAudited()
		})

		age := time.Since(record.Created)
		switch {
		case commit.HostFailed:
			isComplete = false
		case commit.PullRequest.Number == 0 && age <= MergeIndexTime:
			isComplete = false
			p.postponeAsking(commit.Hash, age/10)
		case commit.PullRequest.Number > 0 && isAudited:
			p.AuditLog.AppendOrigin(record.Cluster, commit)
		}
	}
	p.Tracker.Modify(record, func(record *Record) { record.Published.Origin = isComplete })
}

func (p *Publisher) mayAskAgain(commit string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	maps.DeleteFunc(p.askAfter, func(_ string, after time.Time) bool { return time.Now().After(after) })
	return p.askAfter[commit].IsZero()
}

// postponeAsking keeps a direct push to a hundred clusters from costing a hundred requests at each poll.
func (p *Publisher) postponeAsking(commit string, delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.askAfter == nil {
		p.askAfter = map[string]time.Time{}
	}
	p.askAfter[commit] = time.Now().Add(delay)
}

// FindOrigins fills in the pull requests of the commits. It returns those of which the Git host knows none yet.
func (p *Publisher) FindOrigins(ctx context.Context, commits []changelog.Commit) (unknown []changelog.Commit) {
	if !host.HasPullRequests(p.Host) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for i := range commits {
		commit := &commits[i]
		commit.HostFailed = p.askHost(ctx, commit) != nil
		if commit.HostFailed || commit.PullRequest.Number == 0 {
			unknown = append(unknown, *commit)
		}
	}
	return unknown
}

// askHost adds to a commit its pull request, if it has one, with who has opened, approved and merged that.
func (p *Publisher) askHost(ctx context.Context, commit *changelog.Commit) error {
	pr, err := p.Host.Merged(ctx, p.Branch, commit.Hash)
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
	approvers, wasJudged := p.Approvals.Approvers(pr)
	if !wasJudged {
		approvers, err = host.Approvers(ctx, p.Host, pr)
	}
	commit.PullRequest.Approvers = approvers
	return err
}
