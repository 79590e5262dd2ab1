package condition

import "slices"

// unseen are the codes that say no more than that something could not be observed.
var unseen = []Code{ControlPlaneNoAnswer, DrainUnseen, DrainsUnseen, EtcdMemberUnknown, HealthUnknown, KubernetesSilent, LeaseUnseen}

// Unseen reports that it could not be observed, which is neither healthy nor unhealthy.
func (c Condition) Unseen() bool { return slices.Contains(unseen, c.Code) }

// usuallyTransient are the codes that have a remedy for a person, but normally end without one. If a person is needed, the
// health of the cluster or another condition says so.
var usuallyTransient = []Code{ChangeGated, CheckUnknown, CommitUnconfirmed, DrainUnknown, EarlierUnhealthy, EtcdGrowthGated, KarpenterLags, NeighbourUnhealthy}

// NeedsPerson reports that waiting does not end the condition.
func (c Condition) NeedsPerson() bool {
	return c.Who.Person() && !c.Unseen() && !slices.Contains(usuallyTransient, c.Code)
}

// pointingToCheck are the codes whose remedy is only to run quorate check.
var pointingToCheck = []Code{
	ControlPlaneVacant, EtcdDefragWaits, EtcdHealthUnknown, EtcdMemberUnhealthy, EtcdMemberUnknown, EtcdNearQuota, EtcdReadOnly,
	EtcdTooFewHealthy, GroupShort, LastToServe,
}

// PointsToCheck reports that the remedy tells a reader of quorate check nothing.
func (c Condition) PointsToCheck() bool { return slices.Contains(pointingToCheck, c.Code) }
