package approval

import (
	"maps"
	"slices"
)

// maxUpgrades limits how many reviewed upgrade plans, and how many upgrade pull requests, are stored. The oldest entries are
// dropped first.
const maxUpgrades = 200

// reviewedSteps are the intermediate Kubernetes versions, by minor version, that a pull request's plan showed for an upgrade
// across several minor versions. Manifest is the digest of the planned manifests.
type reviewedSteps struct {
	Manifest string         `json:"manifestDigest"`
	Steps    map[int]string `json:"steps"`
}

// SaveUpgradeSteps records the Kubernetes versions that reviewers saw for the manifests with the given digest. The same versions
// are then applied even if the kops channel changes before the merge.
func (s *Store) SaveUpgradeSteps(digest string, steps map[int]string) error {
	if len(steps) == 0 {
		return nil
	}
	return s.update(func(d *document) {
		d.UpgradeSteps = slices.DeleteFunc(d.UpgradeSteps, func(r reviewedSteps) bool { return r.Manifest == digest })
		d.UpgradeSteps = append(d.UpgradeSteps[max(0, len(d.UpgradeSteps)-maxUpgrades+1):], reviewedSteps{digest, maps.Clone(steps)})
	})
}

// An UpgradePullRequest describes an upgrade pull request that the service opened, as of the service's last push to it.
type UpgradePullRequest struct {
	Number int    `json:"number"`
	Head   string `json:"head"`
	// Manifests are the manifest digests of the clusters that the pull request changes.
	Manifests []string `json:"manifestDigests"`
}

// SaveUpgradePullRequest stores pr, replacing any record with the same number.
func (s *Store) SaveUpgradePullRequest(pr UpgradePullRequest) error {
	return s.update(func(d *document) {
		d.Upgrades = slices.DeleteFunc(d.Upgrades, func(other UpgradePullRequest) bool { return other.Number == pr.Number })
		d.Upgrades = append(d.Upgrades[max(0, len(d.Upgrades)-maxUpgrades+1):], pr)
	})
}

// UpgradePullRequest returns the record of a pull request, or the zero value if the service did not open it.
func (s *Store) UpgradePullRequest(number int) UpgradePullRequest {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, pr := range s.data.Upgrades {
		if pr.Number == number {
			return pr
		}
	}
	return UpgradePullRequest{}
}

// IsEditedUpgrade reports whether the service opened the pull request and a user has since changed a cluster's manifests in it.
// head is the pull request's current head, and digest is the cluster's manifest digest.
func (s *Store) IsEditedUpgrade(number int, head, digest string) bool {
	pr := s.UpgradePullRequest(number)
	return pr.Number != 0 && pr.Head != head && !slices.Contains(pr.Manifests, digest)
}
