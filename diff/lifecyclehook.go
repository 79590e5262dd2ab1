package diff

// Instances that are already waiting on the hook keep their original timeout.
var lifecycleHookFields = []fieldComparator{
	compareFields(InPlace, "transition", "defaultResult", "heartbeat"),
}
