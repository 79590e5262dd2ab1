package bootfiles

import (
	"context"
	"errors"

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
	switch {
	case errors.Is(err, kopsfields.ErrNoKops):
		return nil, nil // the renderer reports the missing kops
	case len(refusals) > 0:
		return nil, RefusalError{Problems: refusals}
	}

	for _, p := range ignored {
		p.Severity = desired.Error // this severity has no prefix; the plan adds "warning" itself
		warnings = append(warnings, p.String())
	}
	return warnings, err
}
