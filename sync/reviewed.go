package sync

import (
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/sync/authorization"
	"github.com/quorate/quorate/sync/publishing"
	"github.com/quorate/quorate/sync/rules"
)

// reviewedBranch is a repository as a [review.BranchState].
type reviewedBranch struct{ repo *repository }

func (b reviewedBranch) Baseline() authorization.Baseline   { return b.repo.baseline() }
func (b reviewedBranch) Owner(cluster string) string        { return b.repo.ownerUnit(cluster) }
func (b reviewedBranch) ListClusters() []rules.ClusterState { return b.repo.promotion.ListClusters() }

// reviewPublisher is a [review.Publisher] whose plans are pages of the web UI.
type reviewPublisher struct {
	*publishing.Publisher
	service *Service
}

func (p reviewPublisher) PublishPlan(page render.Page) (planURL, indexURL string) {
	return p.service.publishPlan(page)
}
