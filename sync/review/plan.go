package review

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/reconcile"
)

// planLimit bounds one check of AWS.
const planLimit = 3 * time.Minute

// row is what is said of one cluster.
type row struct {
	name, path string
	state      commitstatus.State
	why        condition.Condition // of the status; a success has a text and no code
	file       string              // of the Cluster document, which selects the rules
	risk       diff.Risk
	risks      []diff.Risk // of all changes; each needs its approvals
	summary    render.Summary
	notes      []string // sentences below the summary
	body       string   // the folded details, in Markdown
	full       string   // and as quorate plan prints it
	// link is where its page is, and all where those of all plans of the commit shownOf are; empty if nowhere.
	link, all, shownOf string
	// plan and seen are digests: of what would change, and of what AWS had.
	plan, seen string
	at         time.Time
	// files and ruled are what it was made for; a row that came of an error is never kept.
	files, ruled string
	again        bool // it is worth trying again without a change of the pull request
}

// plan makes the rows of all changes, those that still hold from before.
func (s *Service) plan(ctx context.Context, changes []change, before map[string]row) map[string]row {
	rows := make([]row, len(changes))
	var tasks errgroup.Group
	tasks.SetLimit(s.cfg.Parallel)
	for i, c := range changes {
		if old, known := before[c.name]; known && s.holds(old, c) {
			rows[i] = old
			continue
		}
		tasks.Go(func() error {
			rows[i] = s.planOne(ctx, c)
			return nil
		})
	}
	_ = tasks.Wait() // a row tells what went wrong
	byName := map[string]row{}
	for _, r := range rows {
		byName[r.name] = r
	}
	return byName
}

// holds says that a row need not be made again: the merge result has the same files, the rules give it the same state store, and AWS is
// not known to have moved since it was checked.
func (s *Service) holds(r row, c change) bool {
	s.mu.Lock()
	moved := s.moved[c.name]
	s.mu.Unlock()
	expired := s.cfg.MaxAge > 0 && time.Since(r.at) >= s.cfg.MaxAge
	return !r.again && r.files == c.files && r.ruled == c.ruled() && !expired && !moved.After(r.at)
}

// ruled is what the rules of the branch contribute to a plan: the cluster's state store, and whether it may be read.
func (c change) ruled() string { return fmt.Sprint(c.want.ConfigBase, c.store, c.described) }

func (s *Service) planOne(ctx context.Context, c change) (made row) {
	s.watchCluster(c.name)
	at := time.Now()
	defer func() {
		if bug := recover(); bug != nil {
			s.cfg.Log.Error("planning ended in a bug", "cluster", c.name, "bug", bug)
			made = failedRow(c, condition.Of(condition.PlanningCrashed))
		}
		made.files, made.ruled, made.at = c.files, c.ruled(), at
	}()
	ctx, cancel := context.WithTimeout(ctx, planLimit)
	defer cancel()
	planned, err := s.planManaged(ctx, c)
	if err != nil {
		return unplannedRow(c, err)
	}
	if c.gone {
		return goneRow(c, planned)
	}
	return plannedRow(c, planned)
}

// failedRow is of a cluster that could not be planned, which must never count as success.
func failedRow(c change, why condition.Condition) row {
	return row{name: c.name, path: c.path, state: commitstatus.Error, why: why, summary: render.Summary{Headline: "planning failed"}, notes: []string{why.String()}, again: true}
}

func plannedRow(c change, p reconcile.Planned) row {
	r := described(c, p)
	r.risk, r.risks, r.state = p.Plan.Risk(), slices.Collect(maps.Keys(p.Plan.Risks())), commitstatus.Success
	r.why = noCondition(statusText(r, p))
	if p.Plan.EndsCluster() {
		r.notes = append(r.notes, inventory(p)...)
	}
	if forbidden := p.Plan.Forbidden(); len(forbidden) > 0 {
		r.state = commitstatus.Failure
		r.why = forbidden[0].Reason.Prefix("refused: " + forbidden[0].Ref.String() + ": ")
	}
	return r
}

// goneRow is of a cluster whose manifest goes. Nothing is destroyed by that.
func goneRow(c change, left reconcile.Planned) row {
	r := described(c, left)
	r.summary = render.Summary{Headline: "remove the manifests"}
	if left.Gone() {
		r.state, r.why = commitstatus.Success, noCondition(left.Ended())
		r.notes = append(r.notes, "The cluster is already deleted, so removing its manifests destroys nothing.")
		return r
	}
	r.state = commitstatus.Failure
	r.why = condition.Of(condition.ManifestWouldGo, "resources", len(left.Plan.Changes), "instances", len(left.Plan.Instances))
	first := "To delete the cluster, first commit the annotation quorate.dev/deletion with its name, and remove the folder when it is deleted."
	if c.want.Policy.Deletion {
		first = "Its deletion is not finished: remove the folder when the status says that it is."
	}
	r.notes = append(r.notes, "Removing the folder destroys nothing: the resources listed below would keep running, unmanaged.", first)
	return r
}

func described(c change, p reconcile.Planned) row {
	shown := p.Render()
	var full strings.Builder
	_ = render.Text(&full, shown, render.Plain) // a builder returns no error
	return row{
		name: c.name, path: c.path, file: c.want.File, summary: render.Summarize(shown), body: render.Details(shown), full: full.String(),
		plan: p.Plan.Digest(), seen: observed(p),
	}
}

// statusText is the commit status of a plan that can be applied.
func statusText(r row, p reconcile.Planned) string {
	const maxHeadline = 80 // a host shows 140 characters
	shown := p.Render()
	parts := []string{p.Plan.RiskLabel() + ": " + printable.Shorten(r.summary.Headline, maxHeadline)}
	if shown.Irreversible() {
		parts = append(parts, "cannot be undone")
	}
	if p.Rollout.Seconds > 0 {
		parts = append(parts, render.About(p.Rollout.Seconds))
	}
	if cost := shown.KnownCostChange(); cost != "" {
		parts = append(parts, cost+" a month")
	}
	return strings.Join(parts, "; ")
}

// observed stands for what AWS had: 64 hex digits of SHA-256 over resources, ids and instances.
func observed(p reconcile.Planned) string {
	sum := sha256.New()
	encoder := json.NewEncoder(sum)
	write := func(value any) {
		if encoder.Encode(value) != nil {
			fmt.Fprintf(sum, "%+v\n", value) // the text stands for what JSON has no word for
		}
	}
	for ref, resource := range p.State.Topology.All() {
		id, _ := p.State.Bindings.ID(ref)
		write([]any{ref.String(), id, resource})
	}
	for _, m := range p.State.Instances {
		write(m)
	}
	for _, l := range p.State.Leftovers {
		write([]any{l.Kind, l.ID})
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// show keeps the pages of the plans of this head, and returns where all of them are.
func (s *Service) show(pr host.PullRequest, p *pull) (all string) {
	for name, r := range p.rows {
		if r.plan == "" {
			continue
		}
		if r.shownOf != pr.Head {
			r.link, r.all = s.cfg.Show(render.Page{
				Cluster: r.name, Head: pr.Head, Base: pr.BaseCommit, Branch: pr.Base, Pull: pr.Number, Risk: r.risk.String(), Text: r.why.String(),
				Notes: r.notes, Plan: r.full, Digest: r.plan, Seen: r.seen, At: r.at,
			})
			r.shownOf = pr.Head
			p.rows[name] = r
		}
		all = r.all
	}
	return all
}
