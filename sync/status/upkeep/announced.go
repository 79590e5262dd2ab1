package upkeep

import (
	"maps"
	"slices"
	"strings"
)

// Announced has the versions and images that operators were told are due. A key is "KIND SUBJECT", and each of its values is
// "STATE TARGET". Both are stored, so a new format announces every item again.
type Announced map[string][]string

// Next returns the items of a report that are news, and what is announced with them. It does not change a. Certificates are left
// out: they are warnings of the status, which also get a recovery.
func (a Announced) Next(report Report) (news Report, _ Announced) {
	next := Announced{}
	for _, kind := range []Kind{Kubernetes, Kops, Image} {
		items := report.Of(kind)

		// What cannot be seen is not over. Forgetting it would repeat the notification after each outage of the channel's host.
		isUnseen := len(items) == 0 || slices.ContainsFunc(items, func(item Item) bool { return item.State == Unknown })
		for key, told := range a {
			if isUnseen && strings.HasPrefix(key, string(kind)+" ") {
				next[key] = told
			}
		}

		for _, item := range items.Due() {
			if next.add(item, a) {
				news = append(news, item)
			}
		}
	}
	return news, next
}

// add records an item, with what was announced earlier for its subjects. It reports whether any of that is new.
//
// An item that a commit has asked for is neither news nor recorded. Prod's refresh may end on staging's AMI while a newer one exists,
// and nobody would hear of that one if it counted as announced.
func (a Announced) add(item Item, earlier Announced) (isNew bool) {
	// The target of a deprecation comes from the channel, and comes and goes with it.
	value := string(item.State) + " " + item.Target
	if item.State == Deprecated {
		value = string(item.State) + " " + nextMinor(item.Current)
	}

	subjects := item.Subjects
	if len(subjects) == 0 {
		subjects = []string{""}
	}
	for _, subject := range subjects {
		key := string(item.Kind) + " " + subject
		if a[key] == nil && earlier[key] != nil {
			a[key] = earlier[key]
		}
		if !item.Requested && !slices.Contains(a[key], value) {
			// A group may stay due for years, with a new AMI each day. Kubernetes can be due and deprecated at once.
			others := slices.DeleteFunc(slices.Clone(a[key]), func(told string) bool { return strings.HasPrefix(told, string(item.State)+" ") })
			a[key] = append(others, value)
			isNew = true
		}
	}
	return isNew
}

// Equal reports whether both have announced the same.
func (a Announced) Equal(other Announced) bool { return maps.EqualFunc(a, other, slices.Equal) }
