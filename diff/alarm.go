package diff

// One API call updates all of these fields without recreating the alarm.
var alarmFields = []fieldComparator{
	compareFields(InPlace, "description", "watches", "loadBalancer", "namespace", "metric", "statistic", "comparison", "threshold", "period",
		"periods", "datapoints", "missingData", "alarmActions", "okActions", "noDataActions", "enabled"),
	missingTags,
}
