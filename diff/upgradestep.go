package diff

import (
	"fmt"
	"strings"
)

// An UpgradeStep is one step of an upgrade across several Kubernetes minor versions. API servers cannot skip a minor version,
// so each step takes all of them to the next one. The next step starts in the first reconcile that finds them all upgraded.
type UpgradeStep struct {
	// Number is the position of this step, starting at 1, and Total is the total number of steps.
	Number int `json:"number"`
	Total  int `json:"of"`
	// Version is what the API servers run at the end of the upgrade step.
	Version string `json:"version"`
	// Next lists the versions of the remaining steps. The last one is the version in the manifest.
	Next []string `json:"next,omitempty"`
}

// IsLast reports whether this is the final step. It is also true for a nil step.
func (s *UpgradeStep) IsLast() bool { return s == nil || len(s.Next) == 0 }

// UpgradeContinues reports whether further upgrade steps follow this plan, and none of them waits for a commit.
func (p Plan) UpgradeContinues() bool { return !p.UpgradeStep.IsLast() && len(p.Blocked) == 0 }

// String describes the step, such as "upgrade step 1 of 3: v1.32.13 now, then v1.33.13, v1.34.2".
func (s *UpgradeStep) String() string {
	text := fmt.Sprintf("upgrade step %d of %d: %s now", s.Number, s.Total, s.Version)
	if !s.IsLast() {
		text += ", then " + strings.Join(s.Next, ", ")
	}
	return text
}
