package demo

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// onPlan prints the first plan of a commit or of drift. The later ones are only what remains of it.
func (d *runner) onPlan(planned planning.Planned) {
	if planned.Plan.Empty() {
		return
	}

	d.mu.Lock()
	isAnnounced := d.announced == planned.Cluster.Digest
	d.announced = planned.Cluster.Digest
	d.mu.Unlock()
	if isAnnounced {
		return
	}

	plan := planned.Render()
	d.logf("Plan: %s", plan.Headline())
	d.printList(summarizePlan(plan))
	for _, change := range planned.Plan.Forbidden() {
		d.logf("%s is refused: %s", change.Ref, change.Reason)
	}
}

// resetPlanned forgets the printed plan, so that the next one is printed.
func (d *runner) resetPlanned() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.announced = ""
}

// onStep records the order in which zones are rolled, and prints the member counts of the quorum gate.
func (d *runner) onStep(_ string, o apply.Outcome) {
	if o.Zone == "" || !o.Acted || o.Effect != diff.Roll {
		return
	}
	d.mu.Lock()
	repeated := len(d.rolled) > 0 && d.rolled[len(d.rolled)-1] == o.Zone
	if !repeated {
		d.rolled = append(d.rolled, o.Zone)
	}
	d.mu.Unlock()
	if o.Verdict != nil && !repeated {
		m := o.Verdict.Margin
		d.logf("%s may go: %d of %d members healthy, %d stay, %d are a majority", o.Zone, m.HealthyNow, m.Voters, m.HealthyAfter, m.Majority)
	}
}

func (d *runner) rolledZones() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.rolled)
}

func (d *runner) printSummary(sum Summary) {
	for _, c := range sum.Clusters {
		d.logf("%s: %d resources, %d changes left, %d AWS calls.", c.Name, c.Resources, c.FinalChanges, c.Calls)
		d.logf("Client: %d writes, %d failed, %d lost, longest stall %.2f s.", c.Writes.Attempted, c.Writes.Failed, c.Writes.Lost, c.Writes.LongestStall)
		for _, e := range c.Etcd {
			d.logf("etcd %s: %d of %d members healthy, never fewer than %d.", e.Name, e.Healthy, e.Members, e.SmallestHealthy)
		}
		d.logf("Drift: %d found, %d corrected.", c.Drift.Found, c.Drift.Corrected)
	}
	for _, p := range sum.Problems {
		d.logf("PROBLEM: %s.", p)
	}
	if sum.OK {
		d.logf("Every check succeeded.")
	}
}

// runInteractive keeps the environment running for the user to try, and prints the results of the user's commits.
func (d *runner) runInteractive(ctx context.Context) {
	d.mu.Lock()
	d.interactive = true
	d.mu.Unlock()
	d.print(fmt.Sprintf(`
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
`, d.env.repo.clone, filepath.FromSlash(manifestPath), d.env.url))
	for {
		select {
		case <-ctx.Done():
			d.print("")
			return
		case r := <-d.results:
			switch {
			case r.Err != nil:
				d.showWaiting(r.Status.SyncReason().Describe(r.Status.Name).Reason)
			case r.Status.Converged:
				d.resetPlanned()
			default:
				d.showWaiting(r.Report.MainCondition().Describe(r.Status.Name).Reason)
			}
		}
	}
}

// onStatus prints the final statuses of the user's commits. runInteractive shows the progress of pending ones.
func (d *runner) onStatus(status commitstatus.Status) {
	key := status.Commit + " " + status.Context
	d.mu.Lock()
	shouldPrint := d.interactive && status.State != commitstatus.Pending && d.statusStates[key] != status.State
	d.statusStates[key] = status.State
	d.mu.Unlock()
	if !shouldPrint {
		return
	}
	d.logf("%.7s %s: %s: %s", status.Commit, status.Context, status.State, status.Description)
	if status.State == commitstatus.Failure && status.Context != "quorate/apply" { // a commit status is too short to list all problems
		for _, p := range d.env.repo.validateCommit(status.Commit, d.env.schema) {
			d.logf("%s", p)
		}
	}
}
