package awssim

import (
	"maps"
	"slices"
	"strconv"
)

// scalingTag is a tag of an Auto Scaling group, as used in requests and responses.
type scalingTag struct {
	ResourceID        string `wire:"ResourceId" xml:"ResourceId"`
	ResourceType      string
	Key               string
	Value             string
	PropagateAtLaunch bool
}

func plainTags(tags []scalingTag) []queryTag {
	var list []queryTag
	for _, t := range tags {
		list = append(list, queryTag{t.Key, t.Value})
	}
	return list
}

func (w *world) setScalingTags(g *scalingGroup, tags []scalingTag) {
	for _, t := range tags {
		w.tag(g.ARN, []tag{{t.Key, t.Value}})
		g.Propagate[t.Key] = t.PropagateAtLaunch
	}
}

// scalingTagsOf returns the tags of a group, sorted by key.
func (w *world) scalingTagsOf(g *scalingGroup) []scalingTag {
	var list []scalingTag
	tags := w.Tags[g.ARN]
	for _, k := range slices.Sorted(maps.Keys(tags)) {
		list = append(list, scalingTag{g.Name, "auto-scaling-group", k, tags[k], g.Propagate[k]})
	}
	return list
}

// propagatedTags returns the tags that a group propagates to new instances.
func (w *world) propagatedTags(g *scalingGroup) []tag {
	var list []tag
	for _, t := range w.scalingTagsOf(g) {
		if t.PropagateAtLaunch {
			list = append(list, tag{t.Key, t.Value})
		}
	}
	return list
}

type scalingTagsInput struct {
	Tags []scalingTag
}

// tagsByScalingGroup groups a request's tags by Auto Scaling group. It returns an error if a group does not exist.
func (w *world) tagsByScalingGroup(tags []scalingTag) (map[*scalingGroup][]scalingTag, error) {
	byGroup := map[*scalingGroup][]scalingTag{}
	for _, t := range tags {
		if t.ResourceType != "auto-scaling-group" {
			return nil, invalidScaling("Resource type '%s' is not valid. Valid resource type: auto-scaling-group", t.ResourceType)
		}
		g, err := w.scalingGroup(t.ResourceID)
		if err != nil {
			return nil, err
		}
		byGroup[g] = append(byGroup[g], t)
	}
	return byGroup, nil
}

func (w *world) createOrUpdateScalingTags(in scalingTagsInput) (none, error) {
	byGroup, err := w.tagsByScalingGroup(in.Tags)
	if err != nil {
		return none{}, err
	}
	for g, tags := range byGroup {
		if err := scalingTags.check(w.Tags[g.ARN], plainTags(tags)); err != nil {
			return none{}, err
		}
	}
	for g, tags := range byGroup {
		w.setScalingTags(g, tags)
	}
	return none{}, nil
}

type deleteScalingTagsInput struct {
	Tags []struct {
		ResourceID        string `wire:"ResourceId"`
		ResourceType      string
		Key               string
		Value             *string
		PropagateAtLaunch bool
	}
}

// deleteScalingTags leaves a tag if the request names another value than the tag's.
func (w *world) deleteScalingTags(in deleteScalingTagsInput) (none, error) {
	for _, t := range in.Tags {
		g, err := w.scalingGroup(t.ResourceID)
		if err != nil {
			return none{}, err
		}
		if t.Value == nil || *t.Value == w.Tags[g.ARN][t.Key] {
			w.untag(g.ARN, t.Key)
			delete(g.Propagate, t.Key)
		}
	}
	return none{}, nil
}

type describeScalingTagsInput struct {
	Filters []scalingFilter
	scalingPage
}

type describeScalingTagsOutput struct {
	Tags      members[scalingTag]
	NextToken string `xml:",omitempty"`
}

func (w *world) describeScalingTags(in describeScalingTagsInput) (describeScalingTagsOutput, error) {
	var found []scalingTag
	for _, g := range sortedRows(w.ScalingGroups) {
		for _, t := range w.scalingTagsOf(g) {
			matched, err := t.matches(in.Filters)
			if err != nil {
				return describeScalingTagsOutput{}, err
			}
			if matched {
				found = append(found, t)
			}
		}
	}
	// NUL sorts before every character of a group name, so the page key below sorts in the same order as the list.
	cut, next, err := scalingList(found, func(t scalingTag) string { return t.ResourceID + "\x00" + t.Key }, in.scalingPage)
	return describeScalingTagsOutput{members[scalingTag]{cut}, next}, err
}

func (t scalingTag) matches(filters []scalingFilter) (bool, error) {
	all := true
	for _, f := range filters {
		switch f.Name {
		case "auto-scaling-group":
			all = all && f.matchesAny(t.ResourceID)
		case "key":
			all = all && f.matchesAny(t.Key)
		case "value":
			all = all && f.matchesAny(t.Value)
		case "propagate-at-launch":
			all = all && f.matchesAny(strconv.FormatBool(t.PropagateAtLaunch))
		default:
			return false, invalidScaling("Filter type %s is not correct. Allowed Filter types are: auto-scaling-group, key, value, propagate-at-launch", f.Name)
		}
	}
	return all, nil
}
