package proposals

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/state"
)

// maxReviewedUpgrades limits how many upgrade plans are stored. The oldest are dropped first.
const maxReviewedUpgrades = 200

// A reviewedUpgrade has the intermediate Kubernetes versions, by minor version, that a pull request's plan showed for an upgrade
// across several minor versions. Manifest is the digest of the planned manifests.
type reviewedUpgrade struct {
	Manifest string         `json:"manifestDigest"`
	Steps    map[int]string `json:"steps"`
}

// UpgradeSteps stores the versions that reviewers saw, so that these are applied even if the kops channel changes before the
// merge. It is safe for concurrent use.
type UpgradeSteps struct {
	doc *state.Document

	mu       sync.Mutex
	upgrades []reviewedUpgrade // oldest first
}

// OpenUpgradeSteps loads the saved steps.
func OpenUpgradeSteps(doc *state.Document) *UpgradeSteps {
	s := &UpgradeSteps{doc: doc}
	state.Load(doc, &s.upgrades)
	return s
}

// save records the steps of the manifests with the given digest, and uploads them to the state store.
func (s *UpgradeSteps) save(digest string, steps map[int]string) error {
	if len(steps) == 0 {
		return nil
	}

	if err := s.add(reviewedUpgrade{Manifest: digest, Steps: maps.Clone(steps)}); err != nil {
		return fmt.Errorf("save the reviewed upgrade steps: %w", err)
	}
	if err := s.doc.Flush(); err != nil {
		return fmt.Errorf("upload the reviewed upgrade steps: %w", err)
	}
	return nil
}

// add saves an upgrade as the newest one, in place of any earlier one for the same manifests.
func (s *UpgradeSteps) add(upgrade reviewedUpgrade) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.upgrades = slices.DeleteFunc(s.upgrades, func(old reviewedUpgrade) bool { return old.Manifest == upgrade.Manifest })
	s.upgrades = append(s.upgrades, upgrade)
	if excess := len(s.upgrades) - maxReviewedUpgrades; excess > 0 {
		s.upgrades = s.upgrades[excess:]
	}
	return s.doc.Save(s.upgrades)
}

// AddTo returns a copy of the cluster with the steps that reviewers saw in the plan of its manifests.
func (s *UpgradeSteps) AddTo(cluster desired.Cluster) desired.Cluster {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, upgrade := range s.upgrades {
		if upgrade.Manifest == cluster.SpecDigest {
			cluster.ReviewedSteps = upgrade.Steps
		}
	}
	return cluster
}
