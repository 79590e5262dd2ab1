package diff

import (
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// Disturbs reports whether the plan can break what runs. It cannot if it only changes tags, adds workers, or changes what
// later nodes boot with.
func (p Plan) Disturbs() bool { return slices.ContainsFunc(p.Changes, Change.disturbs) }

// groupKinds are what a new instance group consists of.
var groupKinds = []topology.Kind{
	topology.KindAutoScalingGroup, topology.KindLifecycleHook, topology.KindNodePool, topology.KindScalingPolicy, topology.KindStoreFile,
}

func (c Change) disturbs() bool {
	file, isFile := c.Want.(topology.StoreFile)
	switch {
	case len(c.Old) > 0, c.ChangesNodeLabels():
		return true
	case c.Ref.Kind == topology.KindLaunchTemplate:
		return false
	case c.Effect == Create:
		return !slices.Contains(groupKinds, c.Ref.Kind) // a new policy may deny, and a new route may lead nowhere
	case isFile:
		return strings.HasPrefix(file.Path, "addons/") && c.changesAddon()
	case c.Effect != InPlace:
		return true
	}

	return !lists.Every(c.Fields, func(f FieldChange) bool {
		return f.isTag() || f.Path == "template" || f.Path == RelabelField || c.raisesWorkerSize(f)
	})
}

// tagFlags matches the flags in which kops gives cloudLabels to the controllers for EBS and for load balancers.
var tagFlags = regexp.MustCompile(`--(extra|default)-tags=.*`)

// changesAddon reports whether a file in the folder of addons changes in more than tags and the sizes of groups. The hash of an addon
// in the channel does not count, because the addon's own file does.
func (c Change) changesAddon() bool {
	want, _ := c.Want.(topology.StoreFile)
	have, _ := c.Have.(topology.StoreFile)

	onlyRetags := tagFlags.ReplaceAllString(want.Content, "") == tagFlags.ReplaceAllString(have.Content, "")
	onlyHashes := len(c.Fields) > 0 && lists.Every(c.Fields, isGenerationOrHash)
	return !onlyRetags && !onlyHashes && !c.onlyResizesAutoscaler()
}
