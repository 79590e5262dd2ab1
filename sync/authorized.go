package sync

import (
	"context"
	"errors"
	"maps"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/authorization"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/state"
)

// An authorizedHead is what the service may apply of a commit.
type authorizedHead struct {
	// book has the last authorised rules, or the commit's if those are invalid. rulesHold is why they are not the commit's.
	book      promotion.Rulebook
	rulesHold condition.Condition
	// units are those in the service's folder, by path, and unmanaged are the clusters outside it.
	units     map[string]manifests.Unit
	unmanaged []promotion.Cluster
	holds     map[string]authorization.Hold
}

// hasSameHolds reports whether two results for one commit keep the same from being applied, for the same reasons.
func (h authorizedHead) hasSameHolds(other authorizedHead) bool {
	return h.rulesHold.String() == other.rulesHold.String() && maps.EqualFunc(h.holds, other.holds, authorization.Hold.Equal)
}

// readAuthorized reads the manifests of a commit, and checks its approvals. book has the commit's own rules.
func (p *poller) readAuthorized(ctx context.Context, commit string, book promotion.Rulebook) (head authorizedHead, err error) {
	head.book = book
	if p.approvals == nil {
		head.units, head.unmanaged, err = p.readManifests(commit, book)
		return head, err
	}

	pass := p.approvals.Begin(ctx, commit)
	if pass.RulesHold.IsSet() {
		head.book = promotion.Rulebook{Rules: pass.Rules, Text: pass.RulesText}
		head.rulesHold = pass.RulesHold
	}
	if head.units, head.unmanaged, err = p.readManifests(commit, head.book); err != nil {
		return authorizedHead{}, err
	}

	before := p.approvals.Baseline()
	head.holds = pass.Finish(ctx, head.units)
	if !before.Equal(p.approvals.Baseline()) {
		p.cfg.Subscriber.onBaseline()
	}
	return head, nil
}

// refuseUncovered adds an error to each unit with a cluster that is in no environment.
func refuseUncovered(units map[string]manifests.Unit, book rules.Rules) {
	for path, unit := range units {
		files := map[string]string{}
		for _, cluster := range unit.Clusters {
			files[cluster.Name] = cluster.File
		}
		if problems := book.FindUncovered(files); len(problems) > 0 {
			units[path] = unit.WithConflicts(problems...)
		}
	}
}

// applyHolds gives each held cluster its last authorised manifests. One that has none is only checked and repaired, where the
// inventory has it. The caller must hold set.mu.
func (set *clusterSet) applyHolds(members map[string]managedCluster, holds map[string]authorization.Hold) {
	for name, hold := range holds {
		member := members[name]
		paused := member.want.Policy.Paused
		member.want, member.hold = hold.Cluster, hold

		if hold.Cluster.Name == "" {
			member.want = set.inventory[name].toCluster()
			member.want.Name, member.want.Policy.Paused = name, paused
			member.skipErr = condition.Fail(hold.Reason)
		}
		members[name] = member
	}
}

// approvalsService implements [authorization.Service].
type approvalsService struct{ *poller }

func (s approvalsService) ReadUnits(commit, store string) (map[string]manifests.Unit, error) {
	return s.manifests.AtWith(commit, store, manifests.Kops{Expand: s.cfg.Kops.Expand})
}

func (s approvalsService) ReadAllUnits(commit, store string) (map[string]manifests.Unit, error) {
	if s.cfg.Path == "" {
		return s.ReadUnits(commit, store)
	}
	return s.repoManifests.At(commit, store)
}

func (s approvalsService) ChangesExisting(ctx context.Context, cluster desired.Cluster) (bool, error) {
	planned, err := s.cfg.Backend.Plan(ctx, cluster)
	if err == nil && !planned.Compared && !planned.Plan.IsTeardown() {
		return false, errors.New("its manifests cannot be planned")
	}
	return planned.ChangesExisting(), err
}

func (s approvalsService) OnlyMonitors() bool { return s.cfg.Approvals.onlyMonitors() }

func (s approvalsService) HasClaimConflict(ctx context.Context, cluster desired.Cluster) bool {
	return s.cfg.Approvals.hasClaimConflict(ctx, cluster)
}

func (s approvalsService) LastApplied(ctx context.Context, cluster string) (string, error) {
	s.set.mu.Lock()
	commit := s.set.inventory[cluster].Commit
	s.set.mu.Unlock()
	if commit != "" {
		return commit, nil
	}
	return s.cfg.Approvals.lastAudited(ctx, cluster)
}

func (s approvalsService) ClusterStore(ctx context.Context, cluster desired.Cluster) (*state.Store, error) {
	return s.cfg.Approvals.clusterStore(ctx, cluster)
}

func (s approvalsService) SaveAuthorized(record authorization.Record) { s.gate.saveAuthorized(record) }

// approvalsBackend is what the check of approvals needs of Git, its host and AWS.
type approvalsBackend interface {
	authorization.History
	authorization.Reviews
	// lastAudited returns the commit that the audit log has as the last that was applied to a cluster, or "".
	lastAudited(ctx context.Context, cluster string) (string, error)
	clusterStore(context.Context, desired.Cluster) (*state.Store, error)
	onlyMonitors() bool
	hasClaimConflict(context.Context, desired.Cluster) bool
}

// repositoryApprovals implements [approvalsBackend].
type repositoryApprovals struct {
	authorization.History
	authorization.Reviews
	repo *repository
}

func (a repositoryApprovals) lastAudited(ctx context.Context, cluster string) (string, error) {
	return a.repo.audit.LastApplied(ctx, cluster)
}

func (a repositoryApprovals) clusterStore(ctx context.Context, cluster desired.Cluster) (*state.Store, error) {
	return a.repo.service.access.ClusterStore(ctx, cluster)
}

func (a repositoryApprovals) onlyMonitors() bool { return a.repo.service.elector.OnlyMonitors() }

// hasClaimConflict reserves nothing. If the state stores cannot be read, it goes by the clusters of this service.
func (a repositoryApprovals) hasClaimConflict(ctx context.Context, cluster desired.Cluster) bool {
	found, err := a.repo.service.surveyClaims(ctx, cluster)
	if err != nil {
		found = identity.Survey{New: cluster.Claims().Items}
	}
	return found.Check(cluster, a.repo.claims.List()) != nil
}

// verifyAuthorized returns a wait if a cluster's state store has a verdict that the last poll has not seen, and then asks for a poll.
func (r *repository) verifyAuthorized(ctx context.Context, req reconcile.Request) condition.Condition {
	ctrl := r.controller.Load()
	if req.Skip != nil || ctrl == nil || ctrl.poller.approvals == nil {
		return condition.Condition{}
	}

	why := ctrl.poller.approvals.Verify(ctx, req.Cluster, req.Commit)
	if why.IsSet() && !req.Hold.IsSet() {
		r.schedule.Wake()
	}
	return why
}

// baseline returns what pull requests are compared with in place of the head.
func (r *repository) baseline() authorization.Baseline {
	if ctrl := r.controller.Load(); ctrl != nil && ctrl.poller.approvals != nil {
		return ctrl.poller.approvals.Baseline()
	}
	return nil
}
