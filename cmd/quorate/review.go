package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"strings"
	gosync "sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/explain"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/signature"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/sync/view/review"
)

// reviewing is how pull requests are checked.
type reviewing struct {
	forks    bool
	role     string
	roles    map[string]string
	age      time.Duration
	clusters int
}

func (r *reviewing) flags(c *cobra.Command) {
	f := c.Flags()
	f.BoolVar(&r.forks, "plan-forks", false, "plan pull requests from forks without being asked; otherwise they are validated, and planned when a user with write access comments /quorate plan")
	f.StringVar(&r.role, "plan-role-arn", "", "IAM role to assume for the plans of pull requests, such as one that can only read (default that of --role-arn)")
	f.StringToStringVar(&r.roles, "plan-cluster-role-arn", nil, "the same as --plan-role-arn for one cluster, as `CLUSTER=ARN`; may be repeated (default that of --cluster-role-arn)")
	f.DurationVar(&r.age, "plan-age", 15*time.Minute, "how old the plan of an open pull request may become while nothing is known to have moved")
	f.IntVar(&r.clusters, "plan-clusters", 20, "clusters that one pull request may touch")
}

// openReviews makes what follows the pull requests. What strangers propose is fetched into a mirror of its
// own, which the service applies nothing from.
func (w *watched) openReviews() (*review.Service, error) {
	at := w.Git
	at.Dir = filepath.Join(w.dir, "proposals")
	repo, err := gitrepo.Open(at)
	if err != nil {
		return nil, err
	}
	plan, err := w.service.plansApart()
	if err != nil {
		return nil, err
	}
	if w.orders, err = review.OpenOrders(filepath.Join(w.dir, "orders.json")); err != nil {
		return nil, err
	}
	r := w.service.reviews
	return review.New(review.Config{
		Host: w.voice(), Repository: repo, Path: w.Path, Branch: cmp.Or(w.Git.Branch, "main"), Poster: w.spool,
		Plan: func(ctx context.Context, c desired.Cluster, store bool) (reconcile.Planned, error) {
			return plan(ctx, w.orders.Obey(c), store)
		},
		Orders: w.orders, Ordered: func(cluster string) { w.stream.Waits(cluster) }, Explain: w.explain,
		Record: w.recordOrder, Show: w.service.site.planned, Pending: w.spool.Pending,
		Judge:    w.judge,
		Rules:    func(commit string) []desired.Problem { return rulesProblems(repo, commit) },
		PlanOnly: w.service.planOnly, Forks: r.forks, MaxAge: r.age, Poll: w.service.pace.Poll, MaxClusters: r.clusters, Parallel: w.service.parallel, Log: w.log,
	})
}

// maxReaders bounds the clusters whose clients are kept: strangers think of as many names as they like.
const maxReaders = 100

// plansApart plans what is not merged. It has no way to Kubernetes, whatever the service itself may do there: a manifest says at which address
// its API is, and in which state store its authority. AWS is asked where AWS is, and instances at the
// addresses that AWS says they have. The state store is read if the branch names it, too.
func (s serving) plansApart() (func(ctx context.Context, c desired.Cluster, store bool) (reconcile.Planned, error), error) {
	known, err := priceTable()
	if err != nil {
		return nil, err
	}
	roles := maps.Collect(maps.All(s.reach.roles))
	maps.Copy(roles, s.reviews.roles)
	apart := &reach{role: cmp.Or(s.reviews.role, s.reach.role), roles: roles, proxy: s.reach.proxy, dial: s.reach.dial, calls: s.reach.calls, readOnly: true}
	return apart.plansProposals(known), nil
}

func (r *reach) plansProposals(known prices.Table) func(context.Context, desired.Cluster, bool) (reconcile.Planned, error) {
	return func(ctx context.Context, c desired.Cluster, store bool) (reconcile.Planned, error) {
		r.mu.Lock()
		if len(r.open) >= maxReaders {
			clear(r.open)
			r.kept.Clear()
		}
		r.mu.Unlock()
		planner, err := r.planner(ctx, c)
		if err != nil {
			return reconcile.Planned{}, err
		}
		planner.Prices = known
		if !store {
			planner.Kops, planner.Home = unread{planner.Kops}, nil
		}
		return planner.Plan(ctx, c)
	}
}

// unread is kops for a state store that only a proposal names: its author could name any.
type unread struct{ reconcile.Kops }

func (unread) Complete(_ context.Context, c desired.Cluster, state actual.State) (desired.Cluster, actual.State, error) {
	if len(c.Elsewhere()) > 0 {
		return c, state, fmt.Errorf("no merged manifest names all of the configBase, keyStore and secretStore of %s, so none is read; plan it with quorate plan", c.Name)
	}
	return c, state, fmt.Errorf("no merged manifest names the state store of %s, so it is not read; merge its address into %s first: stateStore: %s",
		c.Name, rules.File, strings.TrimSuffix(c.ConfigBase, "/"+c.Name))
}

// rulesProblems are what is wrong with quorate.yaml at a commit.
func rulesProblems(repo *gitrepo.Repo, commit string) []desired.Problem {
	data, err := repo.File(commit, rules.File)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return []desired.Problem{{File: rules.File, Severity: desired.Error, Message: err.Error()}}
	}
	_, problems := rules.Read(data)
	_, more := signature.Read(data, func(path string) ([]byte, error) { return repo.File(commit, path) })
	return append(problems, more...)
}

// recordOrder puts what a user ordered in a comment on record, at the commit of the branch: that of the pull
// request may be gone one day.
func (w *watched) recordOrder(ctx context.Context, o review.Order) error {
	now := time.Now()
	r := audit.Record{
		Cluster: o.Cluster, Commit: o.Commit, PullRequest: o.Pull, Author: o.By, Trigger: "comment",
		Result: audit.Ordered, Reason: strings.TrimSpace(o.Verb + " " + o.Argument), Began: now, Ended: now,
	}
	if o.Verb == "approve" {
		r.Approver, r.Reason = o.By, "approve commit "+o.Head
	}
	err := w.trail.Tell(ctx, r)
	if errors.Is(err, audit.ErrDeferred) {
		w.log.Warn("audit trail not pushed yet", "cluster", o.Cluster, "error", err)
		return nil
	}
	return err
}

// blocked is what kept the last reconcile from applying the manifests of that digest.
type blocked struct {
	digest string
	by     []condition.Condition
}

// explain says what a cluster of the branch waits for.
func (w *watched) explain(ctx context.Context, c desired.Cluster) (string, error) {
	facts, err := w.service.reach.facts(ctx, w.orders.Obey(c))
	if err != nil {
		return "", err
	}
	if kept, is := w.blocked.Load(c.Name); is && kept.(blocked).digest == c.Digest {
		facts.Blockers = kept.(blocked).by
	}
	var text strings.Builder
	err = explain.Text(&text, explain.Of(facts), explain.Plain)
	return text.String(), err
}

// heardOf tells those who plan pull requests when a cluster has come to rest in another state.
func (w *watched) heardOf(next func(schedule.Reason, desired.Cluster, reconcile.Result)) func(schedule.Reason, desired.Cluster, reconcile.Result) {
	var mu gosync.Mutex
	acted := map[string]bool{}
	return func(reason schedule.Reason, c desired.Cluster, r reconcile.Result) {
		mu.Lock()
		acted[c.Name] = acted[c.Name] || r.Report.Acted()
		rests := acted[c.Name] && (r.Converged() || r.Report.Stopped())
		if rests {
			delete(acted, c.Name)
		}
		mu.Unlock()
		if rests {
			w.reviews.Moved(c.Name)
		}
		if next != nil {
			next(reason, c, r)
		}
	}
}
