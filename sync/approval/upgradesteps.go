package approval

import (
	"maps"
	"slices"
)

// maxUpgrades limits how many reviewed upgrade plans are stored. The oldest entries are dropped first.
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
