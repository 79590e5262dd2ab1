package awssim

import (
	"cmp"
	"slices"
)

// autoScalingOperations lists the simulated Auto Scaling operations, grouped by resource kind.
var autoScalingOperations = map[string]operation{
	"CreateAutoScalingGroup":    mutates((*world).createScalingGroup),
	"UpdateAutoScalingGroup":    mutates((*world).updateScalingGroup),
	"DeleteAutoScalingGroup":    mutates((*world).deleteScalingGroup),
	"DescribeAutoScalingGroups": reads((*world).describeScalingGroups),
	"SetDesiredCapacity":        mutates((*world).setDesiredCapacity),
	"EnableMetricsCollection":   mutates((*world).enableMetricsCollection),
	"DisableMetricsCollection":  mutates((*world).disableMetricsCollection),
	"SuspendProcesses":          mutates((*world).suspendProcesses),
	"ResumeProcesses":           mutates((*world).resumeProcesses),

	"CreateOrUpdateTags": mutates((*world).createOrUpdateScalingTags),
	"DeleteTags":         mutates((*world).deleteScalingTags),
	"DescribeTags":       reads((*world).describeScalingTags),

	"AttachLoadBalancerTargetGroups":   mutates((*world).attachTargetGroups),
	"DetachLoadBalancerTargetGroups":   mutates((*world).detachTargetGroups),
	"DescribeLoadBalancerTargetGroups": reads((*world).describeAttachedTargetGroups),

	"AttachLoadBalancers": mutates((*world).attachClassic),
	"DetachLoadBalancers": mutates((*world).detachClassic),

	"DescribeAccountLimits":               reads((*world).describeScalingLimits),
	"DescribeAutoScalingInstances":        reads((*world).describeScalingInstances),
	"DescribeScalingActivities":           reads((*world).describeScalingActivities),
	"TerminateInstanceInAutoScalingGroup": mutates((*world).terminateScalingInstance),
	"AttachInstances":                     mutates((*world).attachScalingInstances),
	"DetachInstances":                     mutates((*world).detachScalingInstances),
	"EnterStandby":                        mutates((*world).enterStandby),
	"ExitStandby":                         mutates((*world).exitStandby),
	"SetInstanceHealth":                   mutates((*world).setInstanceHealth),
	"SetInstanceProtection":               mutates((*world).setInstanceProtection),

	"PutLifecycleHook":               mutates((*world).putLifecycleHook),
	"DescribeLifecycleHooks":         reads((*world).describeLifecycleHooks),
	"DeleteLifecycleHook":            mutates((*world).deleteLifecycleHook),
	"CompleteLifecycleAction":        mutates((*world).completeLifecycleAction),
	"RecordLifecycleActionHeartbeat": mutates((*world).recordLifecycleActionHeartbeat),

	"PutScalingPolicy": mutates((*world).putScalingPolicy),
	"DescribePolicies": reads((*world).describeScalingPolicies),
	"DeletePolicy":     mutates((*world).deleteScalingPolicy),

	"PutScheduledUpdateGroupAction": mutates((*world).putScheduledAction),
	"DescribeScheduledActions":      reads((*world).describeScheduledActions),
	"DeleteScheduledAction":         mutates((*world).deleteScheduledAction),

	"PutWarmPool":      mutates((*world).putWarmPool),
	"DescribeWarmPool": reads((*world).describeWarmPool),
	"DeleteWarmPool":   mutates((*world).deleteWarmPool),
}

// scalingTags holds Auto Scaling's error codes for invalid tags.
var scalingTags = tagRules{limit: "LimitExceeded", duplicate: "ValidationError", invalid: "ValidationError", pattern: xmlTagPattern}

// invalidScaling returns a ValidationError, the code that Auto Scaling uses for almost every error.
func invalidScaling(format string, args ...any) *apiError {
	return refuse("ValidationError", format, args...)
}

// scalingPage is embedded in the input of paginated Describe operations.
type scalingPage struct {
	MaxRecords *int
	NextToken  string
}

// scalingList returns one page of a list that is sorted by key. The page size defaults to 50 and is limited to 100, as it is for
// most Auto Scaling operations.
func scalingList[T any](list []T, key func(T) string, p scalingPage) ([]T, string, error) {
	size := cmp.Or(p.MaxRecords, new(50))
	return page(list, key, paging{MaxResults: size, NextToken: p.NextToken}, 100)
}

// scalingFilter is an Auto Scaling filter. It matches any of its values exactly, without wildcards.
type scalingFilter struct {
	Name   string
	Values []string
}

// matchesAny reports whether the filter matches one of the given values.
func (f scalingFilter) matchesAny(values ...string) bool {
	return slices.ContainsFunc(values, func(v string) bool { return slices.Contains(f.Values, v) })
}
