package approval

import (
	"maps"
	"slices"
)

// maxUpgrades bounds each of the two lists of this file. The newest entries are kept.
const maxUpgrades = 200

// reviewedSteps are the upgrade steps that the plan of a pull request showed for the manifests with a digest.
type reviewedSteps struct {
	Manifest string         `json:"manifestDigest"`
	Steps    map[int]string `json:"steps"`
}

// SaveUpgradeSteps records the versions that reviewers saw, so that the same ones are applied if the channel changes before the merge.
func (s *Store) SaveUpgradeSteps(digest string, steps map[int]string) error {
	if len(steps) == 0 {
		return nil
	}
	return s.update(func(d *document) {
		d.UpgradeSteps = slices.DeleteFunc(d.UpgradeSteps, func(r reviewedSteps) bool { return r.Manifest == digest })
		d.UpgradeSteps = append(d.UpgradeSteps[max(0, len(d.UpgradeSteps)-maxUpgrades+1):], reviewedSteps{digest, maps.Clone(steps)})
	})
}

// An UpgradePullRequest is one that the service opened, as the service last pushed it.
type UpgradePullRequest struct {
	Number int    `json:"number"`
	Head   string `json:"head"`
	// Manifests are the digests of the clusters that it changes.
	Manifests []string `json:"manifestDigests"`
}

// SaveUpgradePullRequest replaces the record with the same number.
func (s *Store) SaveUpgradePullRequest(pr UpgradePullRequest) error {
	return s.update(func(d *document) {
		d.Upgrades = slices.DeleteFunc(d.Upgrades, func(other UpgradePullRequest) bool { return other.Number == pr.Number })
		d.Upgrades = append(d.Upgrades[max(0, len(d.Upgrades)-maxUpgrades+1):], pr)
	})
}

// UpgradePullRequest returns the record of a pull request; its number is zero if the service did not open it.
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

// IsEditedUpgrade reports that the service opened a pull request, and that a user has changed what it does to a cluster's manifests.
func (s *Store) IsEditedUpgrade(number int, head, digest string) bool {
	pr := s.UpgradePullRequest(number)
	return pr.Number != 0 && pr.Head != head && !slices.Contains(pr.Manifests, digest)
}
