package demo

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
)

// onPlan tells a plan, unless it is what is left of one that was told.
func (s *story) onPlan(p reconcile.Planned) {
	fresh := false
	s.mu.Lock()
	for _, c := range p.Plan.Changes {
		change := c.Effect.String() + " " + c.Ref.String()
		fresh = fresh || !s.planned[change]
		s.planned[change] = true
	}
	s.mu.Unlock()
	if fresh {
		plan := p.Render()
		s.tell("Plan: %s", plan.Summary())
		s.list(brief(plan))
		for _, c := range p.Plan.Forbidden() {
			s.tell("%s is refused: %s", c.Ref, c.Reason)
		}
	}
}

// done forgets what was planned: what comes next is news.
func (s *story) done() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.planned)
}

// progress remembers in which order zones are taken out, and tells the gate's numbers.
func (s *story) progress(_ string, o apply.Outcome) {
	if o.Zone == "" || !o.Acted || o.Effect != diff.Roll {
		return
	}
	s.mu.Lock()
	repeated := len(s.rolled) > 0 && s.rolled[len(s.rolled)-1] == o.Zone
	if !repeated {
		s.rolled = append(s.rolled, o.Zone)
	}
	s.mu.Unlock()
	if o.Verdict != nil && !repeated {
		m := o.Verdict.Margin
		s.tell("%s may go: %d of %d members healthy, %d stay, %d are a majority", o.Zone, m.HealthyNow, m.Voters, m.HealthyAfter, m.Majority)
	}
}

func (s *story) zones() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.rolled)
}

func (s *story) tellSummary(sum Summary) {
	for _, c := range sum.Clusters {
		s.tell("%s: %d resources, %d changes left, %d AWS calls.", c.Name, c.Resources, c.FinalChanges, c.Calls)
		s.tell("Client: %d writes, %d failed, %d lost, longest stall %.2f s.", c.Writes.Attempted, c.Writes.Failed, c.Writes.Lost, c.Writes.LongestStall)
		for _, e := range c.Etcd {
			s.tell("etcd %s: %d of %d members healthy, never fewer than %d.", e.Name, e.Healthy, e.Members, e.SmallestHealthy)
		}
		s.tell("Drift: %d found, %d corrected.", c.Drift.Found, c.Drift.Corrected)
	}
	for _, p := range sum.Problems {
		s.tell("PROBLEM: %s.", p)
	}
	if sum.OK {
		s.tell("Every check succeeded.")
	}
}

// stay keeps the world up for users who want to try it, and tells what becomes of their commits.
func (s *story) stay(ctx context.Context) {
	s.mu.Lock()
	s.yours = true
	s.mu.Unlock()
	s.print(fmt.Sprintf(`
── It is yours now; Ctrl-C ends it
  cd %s
  edit %s, say maxSize of the workers, then
  git commit -am 'Try it' && git push

  What became of each commit:
    git fetch origin refs/notes/quorate:refs/notes/quorate
    git log --notes=quorate
  What AWS has:
    export AWS_ENDPOINT_URL=%s AWS_REGION=us-east-1
    export AWS_ACCESS_KEY_ID=demo AWS_SECRET_ACCESS_KEY=demo
    aws autoscaling describe-auto-scaling-groups
`, s.stage.repo.clone, filepath.FromSlash(manifestPath), s.stage.url))
	for {
		select {
		case <-ctx.Done():
			s.print("")
			return
		case r := <-s.results:
			switch {
			case r.Err != nil:
				s.wait(r.Status.SyncReason().String())
			case r.Status.Converged:
				s.done()
			default:
				s.wait(r.Report.Reason())
			}
		}
	}
}

// onStatus tells what a commit came to, once users make commits; what is pending is told as it changes.
func (s *story) onStatus(status commitstatus.Status) {
	about := status.Commit + " " + status.Context
	s.mu.Lock()
	tell := s.yours && status.State != commitstatus.Pending && s.fates[about] != status.State
	s.fates[about] = status.State
	s.mu.Unlock()
	if !tell {
		return
	}
	s.tell("%.7s %s: %s: %s", status.Commit, status.Context, status.State, status.Description)
	if status.State == commitstatus.Failure && status.Context != "quorate/apply" { // a status has no room for all of them
		for _, p := range s.stage.repo.problems(status.Commit, s.stage.schema) {
			s.tell("%s", p)
		}
	}
}
