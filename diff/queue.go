package diff

var queueFields = []fieldComparator{
	compareFields(InPlace, "retention", "policy"),
	missingTags,
}
