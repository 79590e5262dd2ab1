package diff

// Quorate names a rule after everything that it allows, so a changed rule is a new resource, and only its tags can differ.
var securityGroupRuleFields = []fieldComparator{
	missingTags,
}
