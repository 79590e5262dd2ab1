package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// Disturbs reports whether the plan can break what runs. It cannot if it only changes tags, adds workers, creates resources, or
// changes what later nodes boot with.
func (p Plan) Disturbs() bool { return slices.ContainsFunc(p.Changes, Change.disturbs) }

func (c Change) disturbs() bool {
	file, isFile := c.Want.(topology.StoreFile)
	switch {
	case len(c.Old) > 0, c.ChangesNodeLabels():
		return true
	case c.Effect == Create, c.Ref.Kind == topology.KindLaunchTemplate:
		return false
	case isFile:
		return strings.HasPrefix(file.Path, "addons/") && !c.onlyResizesAutoscaler()
	case c.Effect != InPlace:
		return true
	}

	return !lists.Every(c.Fields, func(f FieldChange) bool {
		return f.isTag() || f.Path == "template" || f.Path == RelabelField || c.raisesWorkerSize(f)
	})
}
