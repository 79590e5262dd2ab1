package review

import (
	"context"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// stubs implements the interfaces of a [Config] with functions that a test can replace.
type stubs struct {
	commitstatus.Poster
	plan            func(context.Context, planning.Merge, bool) (planning.Proposal, error)
	compare         func(context.Context, planning.Merge) (diff.Plan, bool, error)
	kops            func(context.Context) manifests.Kops
	pendingStatuses func() []commitstatus.Status
	failedStatuses  func() map[string]error
	publishPlan     func(render.Page) (string, string)
	onHealth        func(context.Context, condition.Condition)
}

func newStubs() *stubs {
	return &stubs{
		kops:            func(context.Context) manifests.Kops { return manifests.Kops{} },
		pendingStatuses: func() []commitstatus.Status { return nil },
		failedStatuses:  func() map[string]error { return nil },
		publishPlan:     func(render.Page) (string, string) { return "", "" },
		onHealth:        func(context.Context, condition.Condition) {},
	}
}

func stubsOf(cfg *Config) *stubs { return cfg.Planner.(*stubs) }

func (s *stubs) Plan(ctx context.Context, merge planning.Merge, trustedStore bool) (planning.Proposal, error) {
	return s.plan(ctx, merge, trustedStore)
}

func (s *stubs) Compare(ctx context.Context, merge planning.Merge) (diff.Plan, bool, error) {
	return s.compare(ctx, merge)
}

func (s *stubs) CheckManaged(context.Context, desired.Cluster, bool) error  { return nil }
func (s *stubs) Kops(ctx context.Context) manifests.Kops                    { return s.kops(ctx) }
func (s *stubs) Pending() []commitstatus.Status                             { return s.pendingStatuses() }
func (s *stubs) FailedMergeChecks() map[string]error                        { return s.failedStatuses() }
func (s *stubs) PublishPlan(page render.Page) (string, string)              { return s.publishPlan(page) }
func (s *stubs) SetReviewHealth(ctx context.Context, c condition.Condition) { s.onHealth(ctx, c) }
