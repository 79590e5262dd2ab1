package promotion

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/git/gitrepo"
)

// ShardsRef is the notes ref on which each shard of a repository has a report. See docs/adr/0049-shards.md.
const ShardsRef = "refs/notes/quorate-shards"

const reportsFolder = "shards"

// reportHeartbeats is for how many heartbeats a report is valid.
const reportHeartbeats = 3

// A Shard is a service that manages one folder of a repository.
type Shard struct {
	// Folder is its path in the repository, and Follows its branch, tag or commit.
	Folder, Follows string
	// Name is the value of --shard.
	Name string
	// Heartbeat is how often a report is written although nothing has changed.
	Heartbeat time.Duration
	// Write is [gitrepo.Repo.WriteNotes] for [ShardsRef].
	Write func(context.Context, func(*gitrepo.Notes) error) error
}

// Declared says that the operator has named it a shard. Otherwise it reports only while there are rules and other clusters.
func (s *Shard) Declared() bool { return s.Name != "" }

// Contains reports whether a path of the repository is in the shard's folder.
func (s *Shard) Contains(path string) bool {
	return path == s.Folder || strings.HasPrefix(path, s.Folder+"/")
}

func (s *Shard) reportFile() string {
	return fmt.Sprintf("%s/%.8x.json", reportsFolder, sha256.Sum256([]byte(s.Follows+"\x00"+s.Folder)))
}

// A report is what one shard tells the others.
type report struct {
	Name    string    `json:"name,omitempty"`
	Folder  string    `json:"folder"`
	Follows string    `json:"follows"`
	Written time.Time `json:"written"`
	Expires time.Time `json:"expires"`
	// Managed are its clusters. Progress also has those that were moved away, until their new shard has applied them.
	Managed  []string            `json:"managed"`
	Progress map[string]progress `json:"clusters"`
	Baseline baseline            `json:"baseline"`
}

// shardState is what is known of the other shards. [Promotion.mu] guards it.
type shardState struct {
	// reports are those of the others, the oldest first. read is false until they have been read once.
	reports []report
	read    bool
	// expires is, by cluster, when the report of its shard becomes stale.
	expires map[string]time.Time
	// wake says that blocked clusters may get another verdict now.
	wake bool
}

// ErrReportsUnread says that a shard must not accept a commit yet: it may have been given a cluster with a history.
var ErrReportsUnread = errors.New("the reports of the other shards have not been read yet")

// ExchangeReports publishes the progress of this shard's clusters, and reads that of the others. It returns the blocked clusters
// that may go on now. It does nothing for a service that shares its repository with none.
func (p *Promotion) ExchangeReports(ctx context.Context) (unblocked []string, err error) {
	if !p.isSharing() {
		return nil, nil
	}
	p.exchangeMu.Lock()
	defer p.exchangeMu.Unlock()
	err = p.exchange(ctx, func() {})
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil && !p.shards.read && p.cfg.Shard.Declared() && p.state.Baseline.Commit == "" {
		err = fmt.Errorf("%w: %w", ErrReportsUnread, err)
	}
	if p.shards.wake {
		p.shards.wake, unblocked = false, p.unblock("")
	}
	return unblocked, err
}

// FindShardConflict says which running shard has the same name as this one, or a folder that overlaps; empty if there is none.
func (p *Promotion) FindShardConflict() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.shards.reports {
		switch own := p.cfg.Shard; {
		case r.Follows != own.Follows || !time.Now().Before(r.Expires):
		case own.Contains(r.Folder) || (&Shard{Folder: r.Folder}).Contains(own.Folder):
			return fmt.Sprintf("--path %s overlaps with the shard at %s; stop one, or change its --path", own.Folder, r.Folder)
		case own.Declared() && r.Name == own.Name:
			return fmt.Sprintf("the shard at %s is also called %s, so they overwrite each other's statuses; change --shard of one", r.Folder, own.Name)
		}
	}
	return ""
}

func (p *Promotion) isSharing() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.cfg.Shard != nil && (p.cfg.Shard.Declared() || p.book.Text != "" && slices.ContainsFunc(p.clusters, func(c Cluster) bool { return c.Foreign }))
}

// exchange reads all reports, calls decide, and writes this shard's. If another shard has pushed meanwhile, it starts over. The
// caller holds p.exchangeMu.
func (p *Promotion) exchange(ctx context.Context, decide func()) error {
	return p.cfg.Shard.Write(ctx, func(notes *gitrepo.Notes) error {
		own, others, err := p.readReports(notes)
		if err != nil {
			return err
		}
		p.mu.Lock()
		p.shards.reports = others
		p.shards.read = true
		p.adoptReports()
		p.mu.Unlock()
		decide()
		data, err := p.nextReport(own)
		if err != nil || data == nil {
			return err
		}
		return notes.Put(p.cfg.Shard.reportFile(), data)
	})
}

// readReports skips a damaged report, so its clusters are unknown.
func (p *Promotion) readReports(notes *gitrepo.Notes) (own report, others []report, err error) {
	names, err := notes.Names(reportsFolder)
	if err != nil {
		return own, nil, err
	}
	for _, name := range names {
		var r report
		file := reportsFolder + "/" + name
		data, err := notes.Read(file)
		switch {
		case errors.Is(err, gitrepo.ErrCorrupt):
			return own, nil, err
		case err != nil || json.Unmarshal(data, &r) != nil:
		case file == p.cfg.Shard.reportFile():
			own = r
		default:
			others = append(others, r)
		}
	}
	slices.SortFunc(others, func(a, b report) int { return a.Written.Compare(b.Written) })
	return own, others, nil
}

// nextReport is nil if the last one is still good, or if no commit has been read.
func (p *Promotion) nextReport(last report) ([]byte, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	shard := p.cfg.Shard
	now := time.Now().UTC()
	next := report{Name: shard.Name, Folder: shard.Folder, Follows: shard.Follows, Written: last.Written, Expires: last.Expires, Progress: map[string]progress{}, Baseline: p.state.Baseline}
	for name, progress := range p.state.Progress {
		c := p.cluster(name)
		if !c.Foreign {
			next.Managed = append(next.Managed, name)
		}
		if !c.Foreign || shard.Contains(progress.Path) {
			next.Progress[name] = progress
		}
	}
	slices.Sort(next.Managed)
	if p.head.Hash == "" || reflect.DeepEqual(next, last) && now.Sub(last.Written).Abs() < shard.Heartbeat {
		return nil, nil
	}
	next.Written, next.Expires = now, now.Add(reportHeartbeats*shard.Heartbeat)
	return json.MarshalIndent(next, "", " ")
}

// adoptReports copies the progress of other shards' clusters, so a cluster that is moved here has its history. The caller holds p.mu.
func (p *Promotion) adoptReports() {
	managed := map[string]progress{}
	known := map[string]progress{}
	expires := map[string]time.Time{}
	for _, r := range p.shards.reports {
		maps.Copy(known, r.Progress)
		for _, name := range r.Managed {
			if managed[name] = r.Progress[name]; time.Now().Before(r.Expires) {
				expires[name] = r.Expires
			} else {
				delete(expires, name)
			}
		}
	}
	for _, c := range p.clusters {
		before, has := p.state.Progress[c.Name]
		if now, reported := managed[c.Name]; c.Foreign && reported {
			p.shards.wake = p.shards.wake || !now.sameForOthers(before) || expires[c.Name].IsZero() != p.shards.expires[c.Name].IsZero()
			p.setProgress(c.Name, now)
		} else if now, reported := known[c.Name]; reported && (!has || p.isOutdatedCopy(before, now)) {
			p.setProgress(c.Name, now)
		}
	}
	p.shards.expires = expires
}

// isOutdatedCopy reports whether the former shard of a moved cluster has applied more than this one knows. Its last report can
// arrive after the commit that moves the cluster.
func (p *Promotion) isOutdatedCopy(own, reported progress) bool {
	if p.cfg.Shard.Contains(own.Path) || own.Busy != "" {
		return false // this shard has taken over
	}
	return own.Applied != reported.Applied
}

// adoptBaseline lets a new shard begin with the rules that the others have agreed to, and not with those of the head. The caller
// holds p.mu.
func (p *Promotion) adoptBaseline() {
	if n := len(p.shards.reports); n > 0 && p.state.Baseline.Commit == "" {
		p.state.Baseline = p.shards.reports[n-1].Baseline
	}
}

// discountStale makes the health of another shard's cluster unknown unless its report is current. A cluster that was busy keeps
// its place. The caller holds p.mu.
func (p *Promotion) discountStale(c Cluster, o *rules.Other) {
	if c.Foreign && c.Digest != "" && !time.Now().Before(p.shards.expires[c.Name]) {
		o.Healthy = time.Time{}
		o.Trouble = "unknown: no current report from its shard"
	}
}

// admitAmongShards is [Promotion.admit]. If a limit on clusters at once may apply, the cluster gets its place by a push of this
// shard's report, which succeeds only on top of the reports that the verdict was based on.
func (p *Promotion) admitAmongShards(ctx context.Context, q rules.Question, digest, commit string, earlier ...judge) rules.Verdict {
	p.mu.Lock()
	before := p.state.Progress[q.Cluster]
	r := p.book.Rules
	p.mu.Unlock()
	limited := r.AtOnce+r.QuorumAtOnce+r.Of(q.Path).AtOnce > 0 || slices.ContainsFunc(earlier, func(j judge) bool { return j != nil })
	hasPlace := before.Busy != "" && (q.Risk < diff.RiskQuorum || before.Risk >= diff.RiskQuorum)
	if !limited || hasPlace || q.Risk == diff.RiskNothing || !p.isSharing() {
		return p.admit(q, digest, commit, earlier...)
	}
	p.exchangeMu.Lock()
	defer p.exchangeMu.Unlock()
	var verdict rules.Verdict
	undo := func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if verdict.Answer == rules.Proceed {
			p.setProgress(q.Cluster, before)
			p.shards.wake = true
		}
	}
	err := p.exchange(ctx, func() {
		undo()
		verdict = p.admit(q, digest, commit, earlier...)
	})
	if err != nil {
		undo()
		return p.block(q.Cluster, askAgain(fmt.Errorf("push to %s: %w", ShardsRef, err))).Verdict
	}
	return verdict
}
