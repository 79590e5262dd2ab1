package diff

// Everything that a rule allows is part of its name, so only its tags can differ.
var securityGroupRuleFields = []fieldComparator{
	missingTags,
}
