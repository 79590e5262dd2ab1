package awssim

import (
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

// tag is a tag in EC2's requests and responses.
type tag struct {
	Key   string `xml:"key"`
	Value string `xml:"value"`
}

// tagSpecification is one TagSpecification.N of a create call.
type tagSpecification struct {
	ResourceType string
	Tags         []tag `wire:"Tag"`
}

// tagging is embedded in the input of create calls that accept tags.
type tagging struct {
	TagSpecifications []tagSpecification `wire:"TagSpecification"`
}

// tagsFor returns the tags for a resource type. It rejects tag specifications for other types.
func (t tagging) tagsFor(resourceType string) ([]tag, error) {
	var tags []tag
	for _, spec := range t.TagSpecifications {
		if spec.ResourceType != resourceType {
			return nil, refuse("InvalidParameterValue", "'%s' is not a valid taggable resource type for this operation.", spec.ResourceType)
		}
		tags = append(tags, spec.Tags...)
	}
	return tags, checkTags(tags)
}

// AWS's limits on tags: 50 per resource besides its own, keys of 1-128 characters (EC2 itself allows 127), and values of up to 256. In
// addition, user-defined keys must not start with "aws:".
const (
	maxTags     = 50
	maxTagKey   = 128
	maxTagValue = 256
)

var (
	errTagLimit    = refuse("TagLimitExceeded", "The maximum number of Tags for a resource has been reached.")
	errReservedTag = refuse("InvalidParameterValue", "Tag keys starting with 'aws:' are reserved for internal use")
)

func checkTags(tags []tag) error {
	if len(tags) > maxTags {
		return errTagLimit
	}
	seen := map[string]bool{}
	for _, t := range tags {
		switch {
		case t.Key == "" || utf8.RuneCountInString(t.Key) > maxTagKey:
			return refuse("InvalidParameterValue", "Tag keys must be between 1 and %d characters: '%s'", maxTagKey, t.Key)
		case utf8.RuneCountInString(t.Value) > maxTagValue:
			return refuse("InvalidParameterValue", "Tag value exceeds the maximum length of %d characters", maxTagValue)
		case strings.HasPrefix(t.Key, "aws:"):
			return errReservedTag
		case seen[t.Key]:
			return refuse("InvalidParameterValue", "Duplicate tag key '%s' specified.", t.Key)
		}
		seen[t.Key] = true
	}
	return nil
}

// tag adds tags to a resource and overwrites existing keys. The caller has validated the tags.
func (w *world) tag(id string, tags []tag) {
	if len(tags) == 0 {
		return
	}
	if w.Tags[id] == nil {
		w.Tags[id] = map[string]string{}
	}
	for _, t := range tags {
		w.Tags[id][t.Key] = t.Value
	}
}

// untag removes tag keys from a resource. It ignores keys that are not set.
func (w *world) untag(id string, keys ...string) {
	for _, k := range keys {
		delete(w.Tags[id], k)
	}
}

// tagsOf returns the tags of a resource, sorted by key.
func (w *world) tagsOf(id string) []tag {
	var list []tag
	for _, k := range slices.Sorted(maps.Keys(w.Tags[id])) {
		list = append(list, tag{k, w.Tags[id][k]})
	}
	return list
}

// tagSet returns the tags of a resource in EC2's response format.
func (w *world) tagSet(id string) items[tag] { return items[tag]{Items: w.tagsOf(id)} }

type tagsInput struct {
	ResourceIDs []string   `wire:"ResourceId"`
	Tags        []tagOrKey `wire:"Tag"`
}

// tagOrKey is a tag with an optional value. In DeleteTags, a nil Value matches any value.
type tagOrKey struct {
	Key   string
	Value *string
}

func (w *world) createTags(in tagsInput) (successOutput, error) {
	var tags []tag
	for _, t := range in.Tags {
		value := ""
		if t.Value != nil {
			value = *t.Value
		}
		tags = append(tags, tag{t.Key, value})
	}
	if err := checkTags(tags); err != nil {
		return successOutput{}, err
	}
	if err := w.checkResourcesExist(in.ResourceIDs); err != nil {
		return successOutput{}, err
	}
	for _, id := range in.ResourceIDs {
		if w.tooManyTags(id, tags) {
			return successOutput{}, errTagLimit
		}
	}
	for _, id := range in.ResourceIDs {
		w.tag(id, tags)
	}
	return success, nil
}

// checkResourcesExist returns an error if an ID is invalid or does not exist. AWS then tags none of the resources.
func (w *world) checkResourcesExist(ids []string) error {
	// A call may have 1,000 IDs, so each kind is listed only once.
	exists, isListed := map[string]bool{}, map[string]bool{}

	for _, id := range ids {
		kind, known := resourceKindOf(id)
		if !known {
			return refuse("InvalidID", "The ID '%s' is not valid", id)
		}

		if !isListed[kind.Type] {
			isListed[kind.Type] = true
			for existing := range kind.IDs(w) {
				exists[existing] = true
			}
		}
		if !exists[id] {
			return refuse(kind.NotFound, "The ID '%s' does not exist", id)
		}
	}
	return nil
}

func (w *world) tooManyTags(id string, more []tag) bool {
	n := 0
	for key := range w.Tags[id] {
		if !strings.HasPrefix(key, "aws:") {
			n++
		}
	}

	for _, t := range more {
		if _, replaces := w.Tags[id][t.Key]; !replaces {
			n++
		}
	}
	return n > maxTags
}

// deleteTags removes the given keys. If a value is given too, the tag must have that value. If no keys are given, it removes
// all tags except those with the aws: prefix.
func (w *world) deleteTags(in tagsInput) (successOutput, error) {
	if slices.ContainsFunc(in.Tags, func(t tagOrKey) bool { return strings.HasPrefix(t.Key, "aws:") }) {
		return successOutput{}, errReservedTag
	}
	if err := w.checkResourcesExist(in.ResourceIDs); err != nil {
		return successOutput{}, err
	}
	for _, id := range in.ResourceIDs {
		if len(in.Tags) == 0 {
			maps.DeleteFunc(w.Tags[id], func(k, _ string) bool { return !strings.HasPrefix(k, "aws:") })
		}
		for _, t := range in.Tags {
			if t.Value == nil || *t.Value == w.Tags[id][t.Key] {
				w.untag(id, t.Key)
			}
		}
	}
	return success, nil
}

// tagRow is one tag of one resource, the object that DescribeTags lists.
type tagRow struct {
	ResourceID   string `xml:"resourceId"`
	ResourceType string `xml:"resourceType"`
	tag
}

// tagRowFilters are the filters of DescribeTags, which uses key and value instead of tag-key and tag-value.
var tagRowFilters = filterTable[tagRow]{
	"resource-id":   func(_ *world, t tagRow) []string { return one(t.ResourceID) },
	"resource-type": func(_ *world, t tagRow) []string { return one(t.ResourceType) },
	"key":           func(_ *world, t tagRow) []string { return one(t.Key) },
	"value":         func(_ *world, t tagRow) []string { return one(t.Value) },
}

type describeTagsOutput struct {
	Tags      items[tagRow] `xml:"tagSet"`
	NextToken string        `xml:"nextToken,omitempty"`
}

func (w *world) describeTags(in struct{ query }) (describeTagsOutput, error) {
	for _, f := range in.Filters {
		if strings.HasPrefix(f.Name, "tag") {
			return describeTagsOutput{}, refuse("InvalidParameterValue", "The filter '%s' is invalid", f.Name)
		}
	}
	rows := map[string]tagRow{}
	for _, kind := range resourceKinds {
		if kind.Prefix == "" {
			continue
		}
		for id := range kind.IDs(w) {
			for _, t := range w.tagsOf(id) {
				rows[id+" "+t.Key] = tagRow{id, kind.Type, t}
			}
		}
	}
	list, next, err := describe(w, rows, nil, in.query, tagRowFilters, "")
	return describeTagsOutput{items[tagRow]{list}, next}, err
}
