package awssim

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// queryTag is a tag in the requests and responses of IAM and Elastic Load Balancing.
type queryTag struct {
	Key   string
	Value string
}

// The patterns that a whole key or value must match. The API models of SQS, CloudWatch and EC2 have none.
var (
	// plainTagPattern is from the API models of IAM and Elastic Load Balancing, and from EventBridge's user guide.
	plainTagPattern = regexp.MustCompile(`^[\p{L}\p{Z}\p{N}_.:/=+\-@]*$`)
	// xmlTagPattern is from the API model of Auto Scaling, which allows the characters of XML 1.0.
	xmlTagPattern = regexp.MustCompile(`^[\t\n\r\x{20}-\x{D7FF}\x{E000}-\x{FFFD}\x{10000}-\x{10FFFF}]*$`)
)

// tagRules says which tags a service rejects, and with which error codes. The limits are the same for all services.
type tagRules struct {
	limit     string // more than maxTags on one resource
	duplicate string // a duplicate key in one request
	invalid   string // an invalid key or value

	pattern     *regexp.Regexp // nil if all characters are allowed
	ignoresCase bool           // keys of one request that differ only in case are duplicates
}

// allowsCharacters reports whether the key and the value match the service's pattern.
func (r tagRules) allowsCharacters(t queryTag) bool {
	return r.pattern == nil || r.pattern.MatchString(t.Key) && r.pattern.MatchString(t.Value)
}

// check validates the tags of a request. The resource's existing tags count towards the limit.
func (r tagRules) check(have map[string]string, tags []queryTag) error {
	after := maps.Clone(have)
	if after == nil {
		after = map[string]string{}
	}
	seen := map[string]bool{}
	for _, t := range tags {
		identity := t.Key
		if r.ignoresCase {
			identity = strings.ToLower(t.Key)
		}

		switch {
		case seen[identity]:
			return refuse(r.duplicate, "Duplicate tag keys found. Please note that Tag keys are case insensitive.")
		case t.Key == "" || utf8.RuneCountInString(t.Key) > maxTagKey:
			return refuse(r.invalid, "Tag keys must be between 1 and %d characters: '%s'", maxTagKey, t.Key)
		case utf8.RuneCountInString(t.Value) > maxTagValue:
			return refuse(r.invalid, "Tag value exceeds the maximum length of %d characters", maxTagValue)
		case strings.HasPrefix(strings.ToLower(t.Key), "aws:"):
			return refuse(r.invalid, "aws: prefixed tag key names are not allowed for external use.")
		case !r.allowsCharacters(t):
			return refuse(r.invalid, "The tag %q does not match the pattern %s", t.Key, r.pattern)
		}
		seen[identity] = true
		after[t.Key] = t.Value
	}
	if len(after) > maxTags {
		return refuse(r.limit, "The maximum number of tags (%d) for a resource has been reached.", maxTags)
	}
	return nil
}

// addTags validates tags with the rules of a service and adds them to a resource.
func (w *world) addTags(rules tagRules, arn string, tags []queryTag) error {
	if err := rules.check(w.Tags[arn], tags); err != nil {
		return err
	}
	for _, t := range tags {
		w.tag(arn, []tag{{t.Key, t.Value}})
	}
	return nil
}

// queryTags returns the tags of a resource, sorted by key.
func (w *world) queryTags(arn string) []queryTag {
	var list []queryTag
	for _, k := range slices.Sorted(maps.Keys(w.Tags[arn])) {
		list = append(list, queryTag{k, w.Tags[arn][k]})
	}
	return list
}
