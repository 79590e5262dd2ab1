package report

import (
	"log/slog"
	"sync"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/branch"
	"github.com/quorate/quorate/sync/fleet"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/report/cause"
	"github.com/quorate/quorate/sync/status"
)

// invalidUnits remembers which commits have broken the invalid manifests of the head. A poll finds that out, because the mirror does not
// answer a reconcile while the next poll waits for the Git host. It is safe for concurrent use.
type invalidUnits struct {
	mu sync.Mutex
	// causes has the commits by the path of the unit, and units has those paths by cluster.
	causes map[string][]status.Cause
	units  map[string]string
}

// trace finds the commits that have broken the units of a new head, and returns them by path.
func (u *invalidUnits) trace(
	update branch.Update, git *gitrepo.Repo, reader *manifests.Reader, log *slog.Logger,
) map[string][]status.Cause {
	head := update.Commit.Hash
	history := changelog.Reader{Repository: git, Units: func(commit string) (map[string]manifests.Unit, error) {
		if commit == head {
			return update.Units, nil
		}
		return reader.At(commit, update.Rules.Rules.StateStore)
	}}

	causes := map[string][]status.Cause{}
	for path, unit := range update.Units {
		if len(unit.Errors()) == 0 {
			continue
		}

		commits, err := history.ListInvalid(head, path)
		if err != nil {
			log.Warn("cannot find the commit that has made the manifests invalid", "path", path, "error", err)
		}
		why := condition.Of(condition.ManifestInvalid, "why", "")
		causes[path] = cause.ForStatus(cause.Find(cause.Condition(why), cause.Evidence{Commits: commits}))
	}

	u.mu.Lock()
	defer u.mu.Unlock()
	u.causes = causes
	return causes
}

func (u *invalidUnits) setMembers(members map[string]fleet.Member) {
	u.mu.Lock()
	defer u.mu.Unlock()

	u.units = map[string]string{}
	for name, member := range members {
		u.units[name] = member.Unit
	}
}

func (u *invalidUnits) ofCluster(name string) []status.Cause {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.causes[u.units[name]]
}
