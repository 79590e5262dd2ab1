package condition

import "slices"

// unobservableCodes say only that something could not be observed.
var unobservableCodes = []Code{ControlPlaneNoAnswer, DrainNotObserved, EtcdLeaderUnreachable, EtcdMemberUnknown, HealthUnknown, KubernetesSilent, LeaseUnreadable}

// IsUnobservable reports whether the condition says only that something could not be observed. That counts as neither healthy
// nor unhealthy.
func (c Condition) IsUnobservable() bool { return slices.Contains(unobservableCodes, c.Code) }

// usuallyTransientCodes have a remedy for a person, but normally end by themselves. If one lasts, Quorate reports the cluster as
// unhealthy, or raises another condition.
var usuallyTransientCodes = []Code{ChangeGated, CheckUnknown, CommitUnconfirmed, DrainUnknown, EarlierUnhealthy, EtcdGrowthGated, KarpenterLags, NeighbourUnhealthy}

// NeedsPerson reports whether the condition lasts until a person acts.
func (c Condition) NeedsPerson() bool {
	return c.Who.IsPerson() && !c.IsUnobservable() && !slices.Contains(usuallyTransientCodes, c.Code)
}

// checkOnlyRemedyCodes have no remedy other than to run quorate check.
var checkOnlyRemedyCodes = []Code{
	EtcdDefragWaits, EtcdHealthUnknown, EtcdMemberUnhealthy, EtcdMemberUnknown, EtcdNearQuota, EtcdReadOnly,
	EtcdTooFewHealthy, GroupShort, LastToServe,
}

// PointsToCheck reports whether the remedy is only to run quorate check. The output of that command omits such a remedy.
func (c Condition) PointsToCheck() bool {
	return c.Override == "" && slices.Contains(checkOnlyRemedyCodes, c.Code)
}

// knownEndCodes are waits that end at [Condition.Until], if that is set. For other codes, it is a time limit.
var knownEndCodes = []Code{CanaryBaking, InstanceDraining, NameRemembered, NodeUnhealthy, VolumeJustChanged}

// HasKnownEnd reports whether the condition only waits for a time that is known.
func (c Condition) HasKnownEnd() bool {
	return !c.Until.IsZero() && slices.Contains(knownEndCodes, c.Code)
}

// IsLimit reports whether the condition says that Quorate has stopped changing one resource, while other changes go on.
func (c Condition) IsLimit() bool {
	return c.Code == WriteNotEffective || c.Code == ReplacementLimitReached
}
