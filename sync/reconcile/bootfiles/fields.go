package bootfiles

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsfields"
)

// checkFields checks the manifests against the schema of a kops version. It returns warnings about fields that kops would ignore,
// or a [RefusalError].
func (f TopologyBuilder) checkFields(ctx context.Context, c desired.Cluster, version string) (warnings []string, err error) {
	if f.Schema == nil || f.Schema(ctx) == nil {
		return nil, nil
	}

	refusals, ignored, err := c.CheckFields(version, f.Schema(ctx))
	if errors.Is(err, kopsfields.ErrNoKops) {
		return nil, nil // the renderer reports the missing kops
	}

	// The fields that were refused before an error are the more useful answer.
	if len(refusals) > 0 {
		return nil, RefusalError{Problems: refusals}
	}
	if err != nil {
		return nil, fmt.Errorf("check the fields of the manifests: %w", err)
	}

	for _, problem := range ignored {
		problem.Severity = desired.Error // this severity has no prefix; the plan adds "warning" itself
		warnings = append(warnings, problem.String())
	}
	return warnings, nil
}
