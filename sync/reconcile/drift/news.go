package drift

import (
	"maps"
	"slices"
	"strings"
)

// News is what one check has learned about a drift that it does not correct: that it exists, or who has made it.
type News struct {
	Resource, Path string
	// Have and Want are empty if the drift was corrected before CloudTrail had its cause.
	Have, Want string
	Event      *Event
}

// listNews compares the history before a check with the one after it.
func listNews(before, after History, findings []Finding) (all []News) {
	for _, key := range slices.Sorted(maps.Keys(after.Traces)) {
		trace := after.Traces[key]
		news := News{Event: trace.Event}
		news.Resource, news.Path, _ = strings.Cut(key, " ")
		isNews := trace.Event != nil && before.Traces[key].Event == nil

		if at := slices.IndexFunc(findings, func(f Finding) bool { return f.key() == key }); at >= 0 {
			_, wasSeen := before.Seen[key]
			isNews = findings[at].Blocked() && (isNews || !wasSeen)
			news.Have = findings[at].Have
			news.Want = findings[at].Want
		}

		if isNews {
			all = append(all, news)
		}
	}
	return all
}
