package diff

// One API call updates all of these fields without recreating the alarm.
var alarmFields = []fieldComparator{
	compareFields(InPlace, "description", "watches", "loadBalancer"),
	compareFields(InPlace, "namespace", "metric", "statistic"),
	compareFields(InPlace, "comparison", "threshold", "period", "periods", "datapoints", "missingData"),
	compareFields(InPlace, "alarmActions", "okActions", "noDataActions", "enabled"),
	missingTags,
}
