package diff

import "github.com/quorate/quorate/internal/condition"

// diffSharedResource compares a shared resource, which the manifest refers to by ID and Quorate does not own. It reports
// whether there is a change. Quorate only sets tags on such a resource, such as those by which Kubernetes finds subnets. If an
// immutable field contradicts the manifest, the change is forbidden until an operator fixes that.
func diffSharedResource(c Change) (Change, bool) {
	fields := kindRules[c.Ref.Kind].compare(c.Want, c.Have)

	immutable, _ := partition(fields, func(f FieldChange) bool { return f.Effect == Forbid })
	if len(immutable) > 0 {
		c.Fields = immutable
		c.forbid(condition.Of(condition.SharedResourceDiffers))
		return c, true
	}

	c.Effect = InPlace
	c.Fields, _ = partition(fields, func(f FieldChange) bool { return f.isTag() && f.Want != "" })
	return c, len(c.Fields) > 0
}
