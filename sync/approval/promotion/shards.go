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

// ShardsRef is the Git notes ref on which each [Shard] of a repository publishes a report of how far its clusters have got. See
// docs/adr/0049-shards.md.
const ShardsRef = "refs/notes/quorate-shards"

const reportsFolder = "shards"

// reportHeartbeats is the number of heartbeat intervals after which a report expires.
const reportHeartbeats = 3

// A Shard is a service that manages one folder of a repository.
type Shard struct {
	// Folder is the shard's path in the repository. Ref is the branch, tag or commit that it applies.
	Folder, Ref string
	// Name is the value of --shard.
	Name string
	// Heartbeat is how often the report is rewritten even if nothing has changed.
	Heartbeat time.Duration
	// Write applies a change to the notes of [ShardsRef] and pushes it. If another shard pushed first, it calls the change again.
	Write func(context.Context, func(*gitrepo.Notes) error) error
}

// IsNamed reports whether the operator set --shard. An unnamed shard publishes a report only while the repository has rules and
// has clusters outside the shard's folder.
func (s *Shard) IsNamed() bool { return s.Name != "" }

// Contains reports whether a path of the repository is in the shard's folder.
func (s *Shard) Contains(path string) bool {
	return path == s.Folder || strings.HasPrefix(path, s.Folder+"/")
}

func (s *Shard) reportFile() string {
	return fmt.Sprintf("%s/%.8x.json", reportsFolder, sha256.Sum256([]byte(s.Ref+"\x00"+s.Folder)))
}

// A report is the state that one shard publishes for the other shards.
type report struct {
	Name    string    `json:"name,omitempty"`
	Folder  string    `json:"folder"`
	Follows string    `json:"follows"`
	Written time.Time `json:"written"`
	Expires time.Time `json:"expires"`
	// Managed names the shard's clusters. Progress also keeps clusters that were moved away, until their new shard has applied
	// them.
	Managed  []string            `json:"managed"`
	Progress map[string]progress `json:"clusters"`
	Baseline baseline            `json:"baseline"`
}

// shardState holds what this shard knows about the other shards. [Promotion.mu] guards it.
type shardState struct {
	// reports are the other shards' reports, oldest first.
	reports []report
	// loaded is false until the reports have been read once.
	loaded bool
	// expires maps a cluster name to the expiry time of its shard's report.
	expires map[string]time.Time
	// needsRecheck is true if blocked clusters may get a different verdict now.
	needsRecheck bool
}

// ErrReportsUnread means that a new shard must not accept a commit yet. It may have taken over a cluster whose progress is only
// in another shard's report.
var ErrReportsUnread = errors.New("the reports of the other shards have not been read yet")

// ExchangeReports publishes the progress of this shard's clusters and reads the other shards' reports. It returns the blocked
// clusters that may be able to proceed now. It does nothing if the service does not share its repository.
func (p *Promotion) ExchangeReports(ctx context.Context) (unblocked []string, err error) {
	if !p.isSharing() {
		return nil, nil
	}
	p.exchangeMu.Lock()
	defer p.exchangeMu.Unlock()
	err = p.syncReports(ctx, func() {})
	p.mu.Lock()
	defer p.mu.Unlock()
	isNewShard := p.cfg.Shard.IsNamed() && p.state.Baseline.Commit == ""
	if err != nil && !p.shards.loaded && isNewShard {
		err = fmt.Errorf("%w: %w", ErrReportsUnread, err)
	}
	if p.shards.needsRecheck {
		p.shards.needsRecheck = false
		unblocked = p.unblockAllExcept("")
	}
	return unblocked, err
}

// FindShardConflict returns a message if another running shard has the same name as this one, or an overlapping folder. It
// returns an empty string if there is no conflict.
func (p *Promotion) FindShardConflict() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.shards.reports {
		switch own := p.cfg.Shard; {
		case r.Follows != own.Ref || !time.Now().Before(r.Expires):
		case own.Contains(r.Folder) || (&Shard{Folder: r.Folder}).Contains(own.Folder):
			return fmt.Sprintf("--path %s overlaps with the shard at %s; stop one, or change its --path", own.Folder, r.Folder)
		case own.IsNamed() && r.Name == own.Name:
			return fmt.Sprintf("the shard at %s is also called %s, so they overwrite each other's statuses; change --shard of one", r.Folder, own.Name)
		}
	}
	return ""
}

// isSharing reports whether this service exchanges reports with other shards.
func (p *Promotion) isSharing() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cfg.Shard == nil {
		return false
	}
	if p.cfg.Shard.IsNamed() {
		return true
	}
	hasRules := p.book.Text != ""
	return hasRules && slices.ContainsFunc(p.clusters, func(c Cluster) bool { return c.InOtherShard })
}

// syncReports reads all reports, calls decide, and writes this shard's report. If another shard pushes in the meantime, it starts
// over, so decide can run more than once. The caller holds p.exchangeMu.
func (p *Promotion) syncReports(ctx context.Context, decide func()) error {
	return p.cfg.Shard.Write(ctx, func(notes *gitrepo.Notes) error {
		own, others, err := p.readReports(notes)
		if err != nil {
			return err
		}
		p.mu.Lock()
		p.shards.reports = others
		p.shards.loaded = true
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

// readReports returns this shard's report and the others, oldest first. It skips an unreadable report, so the state of that
// shard's clusters is unknown.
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

// nextReport returns this shard's new report as JSON. It returns nil if there is no head yet, or if the last report is unchanged
// and newer than one heartbeat.
func (p *Promotion) nextReport(last report) ([]byte, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	shard := p.cfg.Shard
	now := time.Now().UTC()
	next := report{Name: shard.Name, Folder: shard.Folder, Follows: shard.Ref, Written: last.Written, Expires: last.Expires, Progress: map[string]progress{}, Baseline: p.state.Baseline}
	for name, progress := range p.state.Progress {
		c := p.findCluster(name)
		if !c.InOtherShard {
			next.Managed = append(next.Managed, name)
		}
		if !c.InOtherShard || shard.Contains(progress.Path) {
			next.Progress[name] = progress
		}
	}
	slices.Sort(next.Managed)
	if p.head.Hash == "" || reflect.DeepEqual(next, last) && now.Sub(last.Written).Abs() < shard.Heartbeat {
		return nil, nil
	}
	next.Written = now
	next.Expires = now.Add(reportHeartbeats * shard.Heartbeat)
	return json.MarshalIndent(next, "", " ")
}

// adoptReports copies the progress of other shards' clusters from their reports. A cluster that is moved to this shard therefore
// keeps its progress. The caller holds p.mu.
func (p *Promotion) adoptReports() {
	managed := map[string]progress{}
	known := map[string]progress{}
	expires := map[string]time.Time{}
	for _, r := range p.shards.reports {
		maps.Copy(known, r.Progress)
		for _, name := range r.Managed {
			managed[name] = r.Progress[name]
			if time.Now().Before(r.Expires) {
				expires[name] = r.Expires
			} else {
				delete(expires, name)
			}
		}
	}
	for _, c := range p.clusters {
		before, isTracked := p.state.Progress[c.Name]
		if reportedProgress, found := managed[c.Name]; c.InOtherShard && found {
			freshnessChanged := expires[c.Name].IsZero() != p.shards.expires[c.Name].IsZero()
			p.shards.needsRecheck = p.shards.needsRecheck || !reportedProgress.isEquivalentForOthers(before) || freshnessChanged
			p.setProgress(c.Name, reportedProgress)
		} else if reportedProgress, found := known[c.Name]; found && (!isTracked || p.isOutdatedCopy(before, reportedProgress)) {
			p.setProgress(c.Name, reportedProgress)
		}
	}
	p.shards.expires = expires
}

// isOutdatedCopy reports whether the former shard of a moved cluster has applied more than this shard knows of. That happens if
// the former shard's last report arrives after the commit that moves the cluster.
func (p *Promotion) isOutdatedCopy(own, reported progress) bool {
	if p.cfg.Shard.Contains(own.Path) || own.Busy != "" {
		return false // this shard has taken over
	}
	return own.Applied != reported.Applied
}

// adoptBaseline gives a new shard the last approved version of the rules, from the newest report. It then does not start from the
// rules at the head, which may be unapproved. The caller holds p.mu.
func (p *Promotion) adoptBaseline() {
	if n := len(p.shards.reports); n > 0 && p.state.Baseline.Commit == "" {
		p.state.Baseline = p.shards.reports[n-1].Baseline
	}
}

// clearStaleHealth marks the health of another shard's cluster as unknown if that shard has no current report. A busy cluster
// still counts against the concurrency limits. The caller holds p.mu.
func (p *Promotion) clearStaleHealth(c Cluster, o *rules.OtherCluster) {
	if c.InOtherShard && c.Digest != "" && !time.Now().Before(p.shards.expires[c.Name]) {
		o.Healthy = time.Time{}
		o.UnhealthyReason = "unknown: no current report from its shard"
	}
}

// admitAmongShards evaluates the rules, and marks the cluster as changing if they allow it. It enforces the limits on concurrent
// changes across all shards. If a limit may apply, the cluster claims its slot by pushing this shard's report. The push succeeds
// only if no report has changed since the verdict was made.
func (p *Promotion) admitAmongShards(ctx context.Context, q rules.Request, digest, commit string, earlier ...decideFunc) rules.Verdict {
	p.mu.Lock()
	before := p.state.Progress[q.Cluster]
	r := p.book.Rules
	p.mu.Unlock()
	mayBeLimited := r.MaxConcurrent+r.MaxConcurrentQuorum+r.EnvironmentFor(q.Path).MaxConcurrent > 0 || slices.ContainsFunc(earlier, func(j decideFunc) bool { return j != nil })
	hasSlot := before.Busy != "" && (q.Risk < diff.RiskQuorum || before.Risk >= diff.RiskQuorum)
	needsSlot := mayBeLimited && !hasSlot && q.Risk != diff.RiskNothing
	if !needsSlot || !p.isSharing() {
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
			p.shards.needsRecheck = true
		}
	}
	err := p.syncReports(ctx, func() {
		undo()
		verdict = p.admit(q, digest, commit, earlier...)
	})
	if err != nil {
		undo()
		return p.block(q.Cluster, retryVerdict(fmt.Errorf("push to %s: %w", ShardsRef, err))).Verdict
	}
	return verdict
}
