package diff

var natGatewayFields = []fieldComparator{
	compareFields(Replace, "subnet", "elasticIP"),
	missingTags,
}
