package review

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired/kopsbin"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
)

// maxGoodbyes is how often it is tried to hear what was said before a pull request was closed.
const maxGoodbyes = 20

// maxTracked bounds the open pull requests that are saved: strangers can open any number.
const maxTracked = 2000

// endClosed ends what was begun on pull requests that are no longer open, also those that were closed while no
// service ran: earlier comments are still read, and no status stays pending.
func (s *Service) endClosed(ctx context.Context, open map[int]host.PullRequest) {
	for number, pr := range s.tracked {
		if _, still := open[number]; still || s.deferPoll(number) {
			continue
		}
		if err := s.goodbye(kopsbin.ForPullRequest(ctx, pr.Fork), pr); err != nil {
			s.cfg.Log.Warn("closed pull request: what was said there last is not heard yet", "number", number, "error", err)
			if s.pulls[number].goodbyes++; s.pulls[number].goodbyes < maxGoodbyes || ctx.Err() != nil {
				continue
			}
		}
		s.forget(number)
	}
	for _, number := range slices.Sorted(maps.Keys(s.pulls)) {
		if _, still := open[number]; !still && !s.deferPoll(number) && s.pulls[number].goodbyes == 0 {
			s.forget(number)
		}
	}
	s.endPending(ctx, open)
}

func (s *Service) forget(number int) {
	s.keepListening(number)
	delete(s.pulls, number)
	s.schedule.Settles(strconv.Itoa(number))
	delete(s.tracked, number)
	if err := s.cfg.State.Save(s.tracked); err != nil {
		s.cfg.Log.Warn("closed pull request", "number", number, "error", err)
	}
}

// goodbye hears a pull request as it was checked last. Where it was merged to is not
// checked, for there everything of it is done.
func (s *Service) goodbye(ctx context.Context, pr host.PullRequest) error {
	p := cmp.Or(s.pulls[pr.Number], &pull{})
	if p.seen.Head != pr.Head {
		p = &pull{goodbyes: p.goodbyes}
		s.pulls[pr.Number] = p
		var err error
		if p.touched, err = s.between(ctx, pr, s.mayPlan(pr, p)); err != nil { // the mirror may be new
			for _, ref := range []string{pr.HeadRef, "refs/heads/" + pr.Base} {
				_, _ = s.cfg.Repository.Fetch(ctx, ref) // the head may be on the branch by now, and its ref gone
			}
			p.touched, err = s.between(ctx, pr, s.mayPlan(pr, p))
		}
		if err != nil {
			return err
		}
		p.seen = pr
	}
	p.closed = true
	return s.runCommands(ctx, pr, p)
}

// endPending gives a final status to abandoned plans.
func (s *Service) endPending(ctx context.Context, open map[int]host.PullRequest) {
	heads := map[string]bool{}
	for _, pr := range open {
		heads[pr.Head] = true
	}
	for _, r := range s.running {
		heads[r.head] = true
	}
	for _, group := range s.mergeGroups {
		heads[group.listed.Head] = true
	}
	for _, status := range s.cfg.Pending() {
		if ours := status.Context == rollUp || status.Context == rollUp+"@"+s.cfg.Shard || strings.HasPrefix(status.Context, rollUp+"/"); ours && !heads[status.Commit] {
			s.post(ctx, commitstatus.Status{
				Commit: status.Commit, Context: status.Context, State: commitstatus.Error,
				Description: commitstatus.Describe(condition.Of(condition.NeverPlanned)),
			})
		}
	}
}

// track saves an open pull request as it was checked last.
func (s *Service) track(pr host.PullRequest) error {
	pr.Updated = time.Time{} // it changes with every comment, and nothing depends on it
	if _, known := s.tracked[pr.Number]; !known && len(s.tracked) >= maxTracked {
		return nil
	}
	s.tracked[pr.Number] = pr
	return s.cfg.State.Save(s.tracked)
}
