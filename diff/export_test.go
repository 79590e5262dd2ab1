package diff

import "github.com/quorate/quorate/internal/topology"

const AutoscalerAddon = autoscalerAddon

var (
	DocumentChanges  = documentChanges
	SummarizeChanges = summarizeChanges
)

// KeepReasonOf returns the keepReason in the row of a kind, and whether the kind has a row.
func KeepReasonOf(kind topology.Kind) (string, bool) {
	rule, found := kindRules[kind]
	return rule.keepReason, found
}

func (p *Plan) MarkTeardown() { p.isTeardown = true }

// PlanRelaxing returns a plan that only relaxes the rolling update settings of the groups.
func PlanRelaxing(groups ...topology.InstanceGroup) Plan { return Plan{relaxedGroups: groups} }
