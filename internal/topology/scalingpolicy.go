package topology

import "strings"

// ScalingPolicy lets AWS adjust a group's desired capacity, within its minimum and maximum, to keep a metric near a target.
// Policies have no tags. A policy belongs to the cluster if its group does and its name satisfies [IsScalingName].
type ScalingPolicy struct {
	// Name is unique within the group.
	Name  string `json:"name"`
	Group Ref    `json:"group"`
	// Type is [TargetTracking], unless another tool has created a policy of a different type under Quorate's name.
	Type string `json:"type"`
	// Metric is a predefined AWS metric, such as [AverageCPU].
	Metric string `json:"metric"`
	// Target is the target value in the metric's unit, which is percent for [AverageCPU].
	Target float64 `json:"target"`
	// ScaleIn also allows the policy to remove instances.
	ScaleIn   bool      `json:"scaleIn"`
	Enabled   bool      `json:"enabled"`
	Ownership Ownership `json:"ownership"`
}

// The only policy type and metric that Quorate uses.
const (
	TargetTracking = "TargetTrackingScaling"
	AverageCPU     = "ASGAverageCPUUtilization"
)

// CPUPolicyName is the name of the policy that keeps a group's CPU near a target.
const CPUPolicyName = scalingPrefix + "cpu-target"

// scalingPrefix is the name prefix of the scaling policies that Quorate creates.
const scalingPrefix = "quorate-"

// IsScalingName reports whether a scaling policy has one of Quorate's names. Others were added by users or other tools.
func IsScalingName(name string) bool { return strings.HasPrefix(name, scalingPrefix) }

// TagScaling is set on the groups that have a scaling policy from Quorate. AWS lists policies per group, so the tag saves
// the calls for the many groups that have none.
const TagScaling = "quorate.dev/scaling"

func (p ScalingPolicy) Ref() Ref {
	return Ref{Kind: KindScalingPolicy, Name: p.Group.Name + "/" + p.Name}
}
