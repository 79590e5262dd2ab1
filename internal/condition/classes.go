package condition

// unobservable lists the messages that say only that something could not be observed.
var unobservable = []MessageID{
	ControlPlaneNoAnswer, DrainNotObserved, EtcdLeaderUnreachable, EtcdMemberUnknown, HealthUnknown, KubernetesSilent, LeaseUnreadable,
}

// IsUnobservable reports whether the condition says only that something could not be observed. That counts as neither healthy
// nor unhealthy.
func (c Condition) IsUnobservable() bool { return c.Is(unobservable...) }

// usuallyTransient lists the messages that have a remedy for a person, but normally end by themselves. If one lasts, Quorate
// reports the cluster as unhealthy, or raises another condition.
var usuallyTransient = []MessageID{
	ChangeGated, CheckUnknown, CommitUnconfirmed, DrainUnknown, EarlierUnhealthy, EtcdGrowthGated, KarpenterLags, NeighbourUnhealthy,
}

// NeedsPerson reports whether the condition lasts until a person acts.
func (c Condition) NeedsPerson() bool {
	return c.Who.IsPerson() && !c.IsUnobservable() && !c.Is(usuallyTransient...)
}

// withKnownEnd lists the messages that announce a wait that ends at [Condition.Until], if that is set. For others, that
// is a time limit.
var withKnownEnd = []MessageID{CanaryBaking, InstanceDraining, NameRemembered, NodeUnhealthy, RotationAwaitsTokens, VolumeJustChanged}

// HasKnownEnd reports whether the condition only waits for a time that is known.
func (c Condition) HasKnownEnd() bool {
	return !c.Until.IsZero() && c.Is(withKnownEnd...)
}

// IsLimit reports whether the condition says that Quorate has stopped changing one resource, while other changes go on.
func (c Condition) IsLimit() bool {
	return c.Is(WriteNotEffective, ReplacementLimitReached)
}
