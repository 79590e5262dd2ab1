package diff

var elasticIPFields = []fieldComparator{
	missingTags,
}
