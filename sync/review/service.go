package review

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/schedule"
)

// A Service follows the open pull requests. What it keeps in memory saves work and nothing more: after a
// restart everything is planned once again.
type Service struct {
	cfg       Config
	schedule  *schedule.Schedule
	manifests *manifests.Reader

	// turn is a lock for the fields up to mu; see [Service.Run].
	turn chan struct{}
	// running are the reviews in progress, by pull request.
	running map[int]*runningReview
	pulls   map[int]*pull
	// tracked are the pull requests that were open at their last check, so that the last comments on one are read even
	// if it is closed while no service runs.
	tracked map[int]host.PullRequest
	// merged are the pull requests whose rollouts are followed.
	merged map[int]*mergedPull
	// mergeGroups are those of the branch's merge queue, by ref.
	mergeGroups map[string]*mergeGroup

	mu sync.Mutex
	// moved has the clusters that open pull requests have plans of, with the time at which each was last seen to change.
	moved map[string]time.Time
	// observations has that of each cluster's last reconcile.
	observations map[string]observation
	// heard are pull requests that the host told of.
	heard map[int]bool
}

// pull is what is known of a pull request from the last check of it.
type pull struct {
	seen    host.PullRequest
	touched touched
	refused condition.Condition
	rows    map[string]row
	told    string // the comment as it was kept last
	// toldUntil is when a freeze begins or ends, so that the comment must be written again; zero for never.
	toldUntil time.Time
	// permitted is the head of a fork that a reviewer asked to plan.
	permitted string
	// closed says that it is heard for the last time.
	closed bool
	// merged is set for commands after that; see [Service.answerMerged].
	merged *mergedState
	// goodbyes counts the tries to hear what was said before the pull request was closed.
	goodbyes int
	// unsettled says that the last poll found it changed: it is checked once more, for hosts count in
	// seconds.
	unsettled bool
}

// New makes a service.
func New(cfg Config) (*Service, error) {
	// A pull request that is due after a poll comes behind those that the host told of.
	stream, err := schedule.New(schedule.Config{Poll: cfg.Poll, Drift: "0 0 1 1 *", Soon: time.Millisecond, FirstRetry: time.Second})
	if err != nil {
		return nil, err
	}
	s := &Service{
		cfg: cfg, schedule: stream, pulls: map[int]*pull{}, tracked: map[int]host.PullRequest{}, merged: map[int]*mergedPull{},
		moved: map[string]time.Time{}, observations: map[string]observation{}, heard: map[int]bool{}, turn: make(chan struct{}, 1), running: map[int]*runningReview{},
	}
	// No Judge: kops only sees the manifests of a pull request once they are valid and may be planned.
	s.manifests = &manifests.Reader{Owner: cfg.Owner, Repository: cfg.Repository, Path: cfg.Path}
	return s, cfg.State.Load(&s.tracked)
}

// Hear takes what a webhook tells. It does not wait.
func (s *Service) Hear(e host.Heard) {
	if e.Number > 0 {
		s.mu.Lock()
		s.heard[e.Number] = true
		s.mu.Unlock()
		s.schedule.Wake(strconv.Itoa(e.Number))
	}
	_, queued := host.ParseMergeGroup(e.Ref, s.cfg.Branch)
	if queued || e.Ref == "refs/heads/"+s.cfg.Branch {
		s.schedule.Wake("")
	}
}

func (s *Service) list(ctx context.Context) (map[int]host.PullRequest, error) {
	all, err := s.cfg.Host.PullRequests(ctx)
	if err != nil {
		return nil, err
	}
	open := map[int]host.PullRequest{}
	for _, pr := range all {
		if pr.Base == s.cfg.Branch {
			open[pr.Number] = pr
		}
	}
	return open, nil
}

// sift asks for each pull request that there is something new of.
func (s *Service) sift(ctx context.Context, open map[int]host.PullRequest) {
	s.endClosed(ctx, open)
	s.unwatchClusters()
	for number, pr := range open {
		if s.deferPoll(number) {
			continue
		}
		p := s.pulls[number]
		if p.hasMoved(pr) || p.hasNews(pr) || s.aged(p) {
			s.schedule.Waits(strconv.Itoa(number), 0)
		}
	}
}

// hasMoved reports that the pull request is new, which p is nil for, or that its head or its base has changed.
func (p *pull) hasMoved(pr host.PullRequest) bool {
	return p == nil || p.seen.Head != pr.Head || p.seen.BaseCommit != pr.BaseCommit
}

// hasNews reports that there may be comments to read or to write, although the plans may still hold.
func (p *pull) hasNews(pr host.PullRequest) bool {
	outdated := !p.toldUntil.IsZero() && !time.Now().Before(p.toldUntil)
	return outdated || p.unsettled || !p.seen.Updated.Equal(pr.Updated)
}

// needsRetry reports a failure that may end without a change of the pull request.
func (p *pull) needsRetry() bool {
	for _, r := range p.rows {
		if r.again {
			return true
		}
	}
	return p.touched.retry
}

// findNextFreezeChange returns the first time after now at which a freeze begins or ends; zero if none does.
func findNextFreezeChange(r rules.Rules, now time.Time) time.Time {
	var changes []time.Time
	for _, environment := range r.Environments {
		for _, freeze := range environment.Freezes {
			changes = append(changes, freeze.From, freeze.To)
		}
	}
	changes = slices.DeleteFunc(changes, func(at time.Time) bool { return !at.After(now) })
	if len(changes) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(changes, time.Time.Compare)
}

func (s *Service) aged(p *pull) bool {
	return slices.ContainsFunc(p.touched.changes, func(c change) bool {
		r, planned := p.rows[c.name]
		return planned && !r.again && !s.holds(r, c)
	})
}

// one checks one pull request, and asks for it again if that failed.
func (s *Service) one(ctx context.Context, pr host.PullRequest) {
	number := pr.Number
	s.mu.Lock()
	heard := s.heard[number]
	delete(s.heard, number)
	s.mu.Unlock()
	began := time.Now()
	again, err := s.review(ctx, pr, heard)
	key := strconv.Itoa(number)
	switch {
	case ctx.Err() != nil:
	case err != nil:
		s.cfg.Log.Warn("pull request", "number", number, "head", pr.Head, "error", err, "again", s.schedule.Fails(key))
	case again:
		s.cfg.Log.Warn("pull request: not all could be planned", "number", number, "head", pr.Head, "again", s.schedule.Fails(key))
	default:
		s.schedule.Settles(key)
		s.cfg.Log.Info("pull request", "number", number, "head", pr.Head, "base", pr.BaseCommit, "took", time.Since(began).Round(time.Millisecond))
	}
}

// review brings everything that is said of a pull request up to date. again asks for another try although
// all was said.
func (s *Service) review(ctx context.Context, pr host.PullRequest, heard bool) (again bool, err error) {
	p := s.pulls[pr.Number]
	moved := p.hasMoved(pr)
	if moved {
		fresh, err := s.open(ctx, pr, s.mayPlan(pr, p))
		if err != nil {
			return false, err
		}
		if p != nil && fresh.touched.landed {
			return false, nil // the approvals are read against p when the host reports the merge
		}
		if p != nil {
			fresh.rows = p.rows
			fresh.told = p.told
			fresh.permitted = p.permitted
		}
		p = fresh
		s.pulls[pr.Number] = p
	}
	var unheard error // it does not block a plan
	if moved || heard || p.hasNews(pr) {
		unheard = s.runCommands(ctx, pr, p)
	}
	p.unsettled = unheard != nil || heard || moved || !p.seen.Updated.Equal(pr.Updated)
	p.seen = pr
	if err := s.track(pr); err != nil {
		return false, err
	}
	if err := s.expandAgain(ctx, pr, p, moved); err != nil {
		return false, err
	}
	if err := s.findUnapplied(pr, p.touched); err != nil {
		return false, err
	}
	f := s.find(ctx, pr, p)
	if ctx.Err() != nil {
		return false, ctx.Err() // what was broken off says nothing
	}
	s.post(ctx, f.statuses()...)
	if err := s.tell(ctx, p, f); err != nil {
		return false, err
	}
	p.toldUntil = findNextFreezeChange(f.rules, f.at)
	return p.needsRetry(), unheard
}

// mayPlan reports whether kops may see the head of a pull request. p is nil for a new one.
func (s *Service) mayPlan(pr host.PullRequest, p *pull) bool {
	return !pr.Fork || s.cfg.NoSandbox == nil && (s.cfg.Forks || p != nil && p.permitted == pr.Head)
}

// expandAgain reads a pull request once more if its templates may be expanded by now, or if kops could not be run last time.
func (s *Service) expandAgain(ctx context.Context, pr host.PullRequest, p *pull, moved bool) error {
	pending := p.touched.notExpanded > 0 && p.refused.Code == "" || p.touched.retry && !moved
	if !pending || !s.mayPlan(pr, p) {
		return nil
	}
	fresh, err := s.open(ctx, pr, true)
	if err == nil {
		p.touched = fresh.touched
		p.refused = fresh.refused
	}
	return err
}

// open reads what the pull request touches. What its author must repair is no error.
func (s *Service) open(ctx context.Context, pr host.PullRequest, mayPlan bool) (*pull, error) {
	p := &pull{}
	t, err := s.touch(ctx, pr, mayPlan)
	switch {
	case errors.Is(err, gitrepo.ErrTooLarge):
		p.refused = condition.Of(condition.PullRequestTooLarge, "why", err)
	case errors.Is(err, gitrepo.ErrUnrelated):
		p.refused = condition.Of(condition.PullRequestUnrelated, "base", pr.Base)
	case err != nil:
		return nil, err
	}
	if n := max(len(t.changes), t.notExpanded); n > s.cfg.MaxClusters {
		p.refused = condition.Of(condition.TooManyClusters, "count", n, "most", s.cfg.MaxClusters)
		t.changes = nil
	}
	p.touched = t
	if len(t.conflicts) > 0 {
		p.refused = t.conflict(pr.Base)
	}
	return p, nil
}

func (s *Service) touch(ctx context.Context, pr host.PullRequest, mayPlan bool) (touched, error) {
	for ref, want := range map[string]string{pr.HeadRef: pr.Head, "refs/heads/" + pr.Base: pr.BaseCommit} {
		got, err := s.cfg.Repository.Fetch(ctx, ref)
		if err != nil {
			return touched{}, err
		}
		if got != want {
			return touched{}, fmt.Errorf("%s is %.12s and not %.12s: it moved while it was planned", ref, got, want)
		}
	}
	return s.between(ctx, pr, mayPlan)
}

// between finds what merging a pull request would change. Both of its commits must be in the mirror.
func (s *Service) between(ctx context.Context, pr host.PullRequest, mayPlan bool) (touched, error) {
	result, err := s.cfg.Repository.Merge(pr.BaseCommit, pr.Head)
	if err != nil {
		return touched{}, err
	}
	branch, merged, err := s.readUnits(ctx, result.Commit, pr, mayPlan)
	if err != nil {
		return touched{}, err
	}
	t := compare(branch, merged)
	t.landed = result.Landed
	t.trust(s.stateStore(pr.BaseCommit))
	s.markDescribed(t, pr.BaseCommit)
	s.markBehind(t.changes, pr.Head, result.Commit)
	if t.conflicts = result.Conflicts; len(t.conflicts) > 0 {
		t.problems = nil // they may come from the half-merged files
		return t, nil
	}
	var texts [2][]byte
	for i, commit := range []string{pr.BaseCommit, result.Commit} {
		if texts[i], err = s.cfg.Repository.File(commit, rules.File); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return t, err
		}
	}
	if t.rules = !bytes.Equal(texts[0], texts[1]); t.rules {
		t.problems = append(t.problems, s.cfg.Rules(result.Commit)...)
	}
	if t.rules && len(t.errors()) == 0 {
		t.ruled = rulesChange(texts, filesOf(merged))
		t.problems = append(t.problems, s.readRules(result.Commit).Unmatched(filesOf(merged))...)
	}
	return t, nil
}

// find plans what may be planned.
func (s *Service) find(ctx context.Context, pr host.PullRequest, p *pull) finding {
	f := finding{pull: p, pr: pr, rules: s.readRules(pr.BaseCommit), at: time.Now()}
	if !s.mayPlan(pr, p) && len(p.touched.changes) > 0 && p.refused.Code == "" {
		f.blocked = condition.Of(condition.ForkNotPlanned)
	}
	if f.blocked.Code != "" && s.cfg.NoSandbox != nil {
		f.blocked = condition.Of(condition.ForkNeedsSandbox, "why", condition.Long{Whole: s.cfg.NoSandbox.Error(), Short: "see the comment"})
	}
	if len(p.touched.changes) == 0 || p.refused.Code != "" || f.blocked.Code != "" {
		p.rows = nil
		return f
	}
	if !p.planned() {
		s.post(ctx, commitstatus.Status{Commit: pr.Head, Context: rollUp, State: commitstatus.Pending, Description: "planning"})
	}
	s.yieldTurn(func() { p.rows = s.plan(ctx, p.touched.changes, p.rows) })
	f.all = s.show(pr, p)
	return f
}

// planned says that every cluster has been planned as the pull request has it now.
func (p *pull) planned() bool {
	return !slices.ContainsFunc(p.touched.changes, func(c change) bool { return p.rows[c.name].files != c.files })
}

// tell keeps the comment. A pull request that never touched a cluster gets none.
func (s *Service) tell(ctx context.Context, p *pull, f finding) error {
	body := f.comment()
	if body == p.told || f.touched.landed {
		return nil
	}
	if f.touched.nothing() && f.refused.Code == "" && p.told == "" {
		ours, err := s.cfg.Host.StickyComments(ctx, f.pr.Number)
		if _, spoken := ours[commentName]; err != nil || !spoken {
			return err
		}
	}
	if p.told != "" && slices.ContainsFunc(f.touched.changes, func(c change) bool { return len(c.unapplied) > 0 }) {
		// An approval that came while the plan was made would seem older than the comment after this edit.
		if err := s.runCommands(ctx, f.pr, p); err != nil {
			p.unsettled = true
		}
	}
	if err := s.cfg.Host.Keep(ctx, f.pr.Number, host.StickyComment{Name: commentName, Body: body, Full: f.all}); err != nil {
		return err
	}
	p.told = body
	return nil
}

// stateStore is what quorate.yaml says at a commit of where clusters are kept.
func (s *Service) stateStore(commit string) string { return s.readRules(commit).StateStore }

// readRules returns no rules for a commit without a valid quorate.yaml.
func (s *Service) readRules(commit string) rules.Rules {
	data, _ := s.cfg.Repository.File(commit, rules.File)
	read, _ := rules.Read(data)
	return read
}

// rulesChange tells what the step from one quorate.yaml to another means to clusters, whose manifests are named by cluster.
func rulesChange(texts [2][]byte, manifests map[string]string) []rules.Change {
	var read [2]rules.Rules
	for i, text := range texts {
		var problems []desired.Problem
		if read[i], problems = rules.Read(text); text != nil && len(problems) > 0 {
			return []rules.Change{{Says: []string{"the rules before this cannot be read, and hold everything back; with these it goes on"}}}
		}
	}
	return rules.Changes(read[0], read[1], manifests)
}
