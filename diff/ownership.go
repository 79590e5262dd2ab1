package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
)

// sharedChange judges a resource that the manifest gives by id. It is wanted as found, but for the tags by which
// Kubernetes finds subnets. The other differences are that it is not there, and that it is not what the manifest says of it;
// both are for an operator to repair.
func sharedChange(c Change, found bool) (Change, bool) {
	c.Effect = Forbid
	if !found {
		c.Have = nil
		c.Reason = condition.Of(condition.GivenMissing)
		return c, true
	}
	fields := rows[c.Ref.Kind].compare(c.Want, c.Have)
	c.Fields = slices.DeleteFunc(slices.Clone(fields), func(f FieldChange) bool { return f.Effect != Forbid })
	if len(c.Fields) > 0 {
		c.Reason = condition.Of(condition.GivenDiffers)
		return c, true
	}
	c.Effect = InPlace
	c.Fields = slices.DeleteFunc(fields, func(f FieldChange) bool { return !strings.HasPrefix(f.Path, "tags[") || f.Want == "" })
	return c, len(c.Fields) > 0
}
