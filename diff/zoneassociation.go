package diff

// Route 53 cannot modify an association, so one with another VPC is a new association.
var zoneAssociationFields = []fieldComparator{
	compareFields(Replace, "vpc"),
}
