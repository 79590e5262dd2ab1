package diff

import (
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// AddsCapacity reports whether the plan raises the minimum or maximum size of an existing worker group, in AWS or in the state
// store.
func (p Plan) AddsCapacity() bool {
	return slices.ContainsFunc(p.Changes, func(c Change) bool {
		return slices.ContainsFunc(c.Fields, c.raisesWorkerSize)
	})
}

// OnlyAddsCapacity reports whether the plan does nothing but raise the sizes of existing worker groups.
func (p Plan) OnlyAddsCapacity() bool {
	hasOtherEffects := len(p.Security) > 0 || p.HasRelaxedSettings() || p.UpgradeStep != nil
	if p.Empty() || hasOtherEffects {
		return false
	}

	for _, c := range p.Changes {
		if c.Effect != InPlace {
			return false
		}

		if !every(c.Fields, c.raisesWorkerSize) && !c.onlyResizesAutoscaler() {
			return false
		}
	}
	return true
}

// LowersSizes reports whether the plan lowers the minimum or maximum size of a group, in AWS or in the state store.
func (p Plan) LowersSizes() bool {
	lowersSize := func(f FieldChange) bool {
		to, from, areNumbers := f.intValues()
		mayBeLower := !areNumbers || to < from // a size that is added or removed may be lower
		isGroupSize := f.Path == "min" || f.Path == "max"
		isStoredSize := f.Setting == "spec.minSize" || f.Setting == "spec.maxSize"
		return (isGroupSize || isStoredSize) && mayBeLower
	}

	return slices.ContainsFunc(p.Changes, func(c Change) bool { return c.Effect != Create && slices.ContainsFunc(c.Fields, lowersSize) })
}

// raisesWorkerSize reports whether a field of the change raises a size of a worker group, or of its stored InstanceGroup.
func (c Change) raisesWorkerSize(f FieldChange) bool {
	to, from, areNumbers := f.intValues()
	if !areNumbers || to <= from {
		return false
	}

	switch have := c.Have.(type) {
	case topology.AutoScalingGroup:
		return have.Role == topology.Worker && (f.Path == "min" || f.Path == "max")
	case topology.StoreFile:
		isSize := f.Setting == "spec.minSize" || f.Setting == "spec.maxSize"
		return isSize && slices.ContainsFunc(decodeDocuments(have.Content), isWorkerManifest)
	}
	return false
}

func isWorkerManifest(doc map[string]any) bool {
	return stringAt(doc, "kind") == kindGroup && stringAt(doc, "spec", "role") == "Node"
}

// autoscalerAddon is the name of kops's addon for the cluster autoscaler.
const autoscalerAddon = "cluster-autoscaler.addons.k8s.io"

// autoscalerSizes matches --nodes=MIN:MAX:GROUP, which kops gives the cluster autoscaler for each worker group.
var autoscalerSizes = regexp.MustCompile(`--nodes=(\d+):(\d+):(\S+)`)

// onlyResizesAutoscaler reports whether the change only gives new group sizes to the cluster autoscaler.
func (c Change) onlyResizesAutoscaler() bool {
	want, _ := c.Want.(topology.StoreFile)
	have, _ := c.Have.(topology.StoreFile)
	if strings.HasPrefix(want.Path, "addons/"+autoscalerAddon+"/") {
		return autoscalerSizes.ReplaceAllString(want.Content, "$3") == autoscalerSizes.ReplaceAllString(have.Content, "$3")
	}

	// The channel has a hash of the addon.
	return len(c.Fields) == 1 && c.Fields[0].Setting == "spec.addons."+autoscalerAddon+".manifestHash"
}

// AddedCapacity returns the part of the change that raises the sizes of an existing worker group. It has no fields if there is
// no such part.
func (c Change) AddedCapacity() Change {
	grown, exists := c.Have.(topology.AutoScalingGroup)
	if !exists || grown.Role != topology.Worker {
		return Change{}
	}

	want, _ := c.Want.(topology.AutoScalingGroup)
	grown.Min = max(grown.Min, want.Min)
	grown.Max = max(grown.Max, want.Max)
	return c.Partial(grown)
}
