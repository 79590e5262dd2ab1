package diff

var zoneAssociationFields = []fieldComparator{
	compareFields(Replace, "vpc"),
}
