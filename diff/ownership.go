package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
)

// diffSharedResource compares a shared resource, which the manifest refers to by ID and Quorate does not own. It reports
// whether there is a change. Quorate only sets tags on such a resource, such as those by which Kubernetes finds subnets. If the
// resource is missing or an immutable field contradicts the manifest, the change is forbidden until an operator fixes that.
func diffSharedResource(c Change, found bool) (Change, bool) {
	c.Effect = Forbid
	if !found {
		c.Have = nil
		c.Reason = condition.Of(condition.SharedResourceMissing)
		return c, true
	}

	fields := kindRules[c.Ref.Kind].compare(c.Want, c.Have)
	c.Fields = slices.DeleteFunc(slices.Clone(fields), func(f FieldChange) bool { return f.Effect != Forbid })
	if len(c.Fields) > 0 {
		c.Reason = condition.Of(condition.SharedResourceDiffers)
		return c, true
	}

	c.Effect = InPlace
	c.Fields = slices.DeleteFunc(fields, func(f FieldChange) bool { return !strings.HasPrefix(f.Path, "tags[") || f.Want == "" })
	return c, len(c.Fields) > 0
}
