package upkeep

import (
	"cmp"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// assessImages returns one item for each set of groups that have the same image, and would get the same newer one.
func (f Facts) assessImages() []Item {
	if len(f.Groups) == 0 && f.Unplanned != "" {
		return []Item{Item{Kind: Image}.notCompared(Unknown, f.Unplanned)}
	}

	var items []Item
	for _, group := range f.Groups {
		items = append(items, f.assessImage(group))
	}
	items = mergeItems(items, func(a, b Item) bool {
		hasSameImages := a.Current == b.Current && a.Target == b.Target
		hasSameVerdict := a.State == b.State && a.Why.Is(b.Why.MessageID) && a.Requested == b.Requested
		return hasSameImages && hasSameVerdict
	})

	// The conditions name all groups of their item.
	for _, item := range items {
		if item.State.IsDue() {
			const maxNamed = 5
			item.Why.Args["groups"] = condition.Long{
				Whole: printable.JoinFirst(item.Subjects, maxNamed, ", "),
				Short: printable.Count(len(item.Subjects), "group"),
			}
		}
	}
	return items
}

// assessImage compares a group's image with the newest of its kind. For a dated name of Ubuntu that is the channel's. For an SSM
// parameter, a wildcard and kops's default it is the AMI that the name resolves to today.
func (f Facts) assessImage(group Group) Item {
	item := Item{Kind: Image, State: Current, Subjects: []string{group.InstanceGroup}, Current: group.Image}
	isDefault := group.Image == ""
	isFloating := desired.IsFloatingImage(group.Image)
	isStock := f.Channel.IsStockImage(group.Image)

	recommended := f.Channel.RecommendedImage(group.Architecture, f.Kubernetes)
	if !channel.IsImageName(recommended) {
		recommended = ""
	}
	recommendsOther := recommended != "" && recommended != group.Image
	if isStock && recommendsOther && !channel.IsOlderImage(recommended, group.Image) {
		item.State, item.Target = Due, recommended
		item.Why = condition.Of(condition.ImageRecommended, "image", recommended, "groups", group.InstanceGroup)
		return item
	}
	if group.Newer != "" {
		return f.offerAMI(item, group)
	}

	if isDefault || isFloating {
		item.Current = cmp.Or(group.AMI, group.Image)
	}
	if isDefault || isStock {
		if item, isMissing := f.withoutChannel(item); isMissing {
			return item
		}
	}

	switch {
	case isStock && recommended == "":
		return item.notCompared(Unchecked, "its channel recommends no image for it")
	case isStock, group.Image == recommended && !isDefault:
		return item
	case !isDefault && !isFloating:
		return item.notCompared(Unchecked, "it is a custom image")
	case f.Unplanned != "":
		return item.notCompared(Unknown, f.Unplanned)
	case group.AMI == "":
		return item.notCompared(Unchecked, "Quorate pins no AMI for it")
	case !group.Resolves:
		return item.notCompared(Unknown, "its name resolves to no AMI")
	}
	return item
}

// offerAMI returns the item of a group whose image name resolves to another AMI than the one that it is pinned to.
func (f Facts) offerAMI(item Item, group Group) Item {
	item.State, item.Current, item.Target = Due, group.AMI, group.Newer
	item.Requested = group.Follows || f.RefreshWaits

	wait := condition.First(group.Withheld, f.ImageWait)
	switch {
	case group.Behind != "":
		item.Why = condition.Of(condition.ImageNotPromoted, "ami", group.Newer, "groups", group.InstanceGroup, "cluster", group.Behind)
	case group.Follows && wait.IsSet():
		item.Why = condition.Of(condition.ImageUpdateWaits, "ami", group.Newer, "groups", group.InstanceGroup, "why", wait)
		if wait.Is(condition.ImageUnavailable, condition.ImageNotRun) {
			item.Why = item.Why.WithActor(wait.Who) // no other condition tells that user
			item.Why.JudgedRemedy = wait.Remedy()
		}
	default:
		item.Why = condition.Of(condition.ImageOutdated, "ami", group.Newer, "groups", group.InstanceGroup)
	}
	return item
}
