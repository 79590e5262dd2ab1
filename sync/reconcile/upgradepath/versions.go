package upgradepath

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

// maxUpgradeSteps bounds the work for a mistyped version.
const maxUpgradeSteps = 20

// IntermediateMinors returns the minor versions strictly between the oldest API server's and the wanted one. isUpgrade reports
// whether the wanted minor version is newer at all.
func IntermediateMinors(want desired.Cluster, observed actual.State) (minors []int, isUpgrade bool) {
	path, isUpgrade := newUpgradePath(want, observed)
	if !isUpgrade {
		return nil, false
	}

	for minor := path.oldest + 1; minor < min(path.wanted, path.oldest+maxUpgradeSteps); minor++ {
		minors = append(minors, minor)
	}
	return minors, true
}

// ResolveVersions picks a full version for each minor version. In order of preference, it takes the one in the manifests, the one
// that an earlier reconcile pinned, the one that reviewers saw in the pull request's plan, or the kops channel's recommendation. A
// change to the channel therefore does not affect an upgrade that was already reviewed or merged.
func ResolveVersions(
	ctx context.Context, fetch channel.Fetch, cluster desired.Cluster, minors []int, pinned map[int]string,
) (map[int]string, error) {
	const remedy = "name the versions on the way in the annotation quorate.dev/upgrade-steps"
	loadChannel := sync.OnceValues(func() (channel.Channel, error) { return fetch.Load(ctx, cluster.Channel()) })

	versions := map[int]string{}
	for _, minor := range minors {
		if known := cmp.Or(cluster.UpgradeSteps[minor], pinned[minor], cluster.ReviewedSteps[minor]); known != "" {
			versions[minor] = known
			continue
		}

		recommendations, err := loadChannel()
		if err != nil {
			return nil, fmt.Errorf("the upgrade goes through Kubernetes 1.%d: %w; or %s", minor, err, remedy)
		}

		recommended := recommendations.RecommendedPatch(fmt.Sprintf("1.%d.0", minor))
		if recommended == "" {
			why := fmt.Sprintf("the upgrade goes through Kubernetes 1.%d, and the cluster's channel recommends no version of it; %s",
				minor, remedy)
			return nil, bootfiles.RefusalError{Problems: []desired.Problem{cluster.VersionProblem(why)}}
		}
		versions[minor] = recommended
	}
	return versions, nil
}
