package sync

import (
	"cmp"
	"context"

	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/upgrade"
)

// proposeUpgrades opens pull requests for the Kubernetes versions and images that the kops channel recommends, until ctx ends, if
// quorate.yaml asks for them. It does nothing in a plan-only service. It also does nothing if the service follows a tag or a
// commit, because a merge would not move those.
func (r *repository) proposeUpgrades(ctx context.Context) {
	s := r.service
	if s.cfg.PlanOnly || r.Git.Tag != "" || r.Git.Commit != "" {
		return
	}
	proposer := upgrade.Proposer{
		Host: r.host, Mirror: r.proposals, Branch: cmp.Or(r.Git.Branch, "main"), Channels: s.access.Channels(), Approvals: r.approvals,
		Reader: &manifests.Reader{Repository: r.proposals, Path: r.Path, Expand: access.ExpandTemplates(ctx)},
		Head: func() (string, rules.Rules) {
			commit, book := r.promotion.Head()
			return commit, book.Rules
		},
		Order: r.promotion.DecideOrder, IsSettled: r.promotion.IsSettled, IsLeader: s.isActive, Log: r.log,
	}
	proposer.Run(ctx)
}
