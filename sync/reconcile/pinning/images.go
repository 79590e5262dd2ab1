package pinning

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/rules"
)

// An Image is the image of one instance group.
type Image struct {
	desired.ImageRequest
	// Pin records the AMI that the group keeps using, even when its image name later resolves to a newer one. It has no AMI if a
	// commit asks for an image name that resolves to nothing. Such a plan is refused.
	Pin desired.ImagePin
	// Latest is the AMI that the name currently resolves to, or "".
	Latest string
	// Deregistered is set if the pinned AMI no longer exists, so that no instance can be launched from it.
	Deregistered bool
	// Follows is set if this plan updates the pin without a commit, as quorate.dev/follow-image allows.
	Follows bool

	Promotion Promotion
}

// Describe returns the pinned AMI as other clusters know it.
func (image Image) Describe(observed actual.State, region string) rules.Image {
	described := describeAMI(observed, region, image.Pin.AMI)
	described.Use = image.Use
	return described
}

// Outdated reports whether the name resolves to another AMI than the pinned one.
func (image Image) Outdated() bool { return image.Latest != "" && image.Latest != image.Pin.AMI }

// nameOf returns how the group's launch template refers to an AMI: by a name that currently resolves to it, or else by its ID.
func (image Image) nameOf(ami string, observed actual.State) string {
	if ami == image.Latest {
		return image.Name
	}
	return cmp.Or(observed.Facts.AMIs[ami].Image, ami)
}

// describeChoice explains a choice of image that the manifests do not show. It returns "" if there is nothing to explain.
func (image Image) describeChoice(have topology.Topology) string {
	template, hasTemplate := topology.Find[topology.LaunchTemplate](have, image.Template)
	isFloating := desired.IsFloatingImage(image.Name)
	promotion := image.Promotion
	switch {
	case image.Deregistered:
		return "" // it gets a warning instead
	case image.Follows && promotion.explanation != "":
		return "quorate.dev/follow-image asks for a newer image: " + promotion.explanation
	case image.Follows:
		return image.Name + " now resolves to " + image.Latest + ", and quorate.dev/follow-image asks for it"
	case promotion.explanation != "":
		return promotion.explanation
	case image.Pin.TestedIn != "" && image.Pin.Previous != nil:
		return fmt.Sprintf("it gets %s, which %s has tested", image.Pin.AMI, image.Pin.TestedIn)
	case promotion.Withheld.IsSet():
		return fmt.Sprintf("it is pinned to %s; a newer image waits: %s", image.Pin.AMI, promotion.Withheld)
	case promotion.Behind != "":
		return fmt.Sprintf("it is pinned to %s; a newer image exists, %s, which %s must test first", image.Pin.AMI, image.Latest, promotion.Behind)
	case image.Outdated():
		return fmt.Sprintf("it is pinned to %s; a newer image exists, %s: set quorate.dev/refresh-image to roll it out",
			image.Pin.AMI, image.Latest)
	case image.Default && !hasTemplate:
		return "its group names no image, and gets kops's default: " + image.Name
	case isFloating && hasTemplate && template.Image != image.Name && image.Latest != "": // the diff shows only the name
		return "it gets " + image.Latest + ", to which " + image.Name + " now resolves"
	case image.Latest == "" && image.Pin.AMI != "" && !image.Default:
		return "it is pinned to " + image.Pin.AMI + ", which still exists; " + image.Name + " no longer resolves to any image"
	}
	return ""
}

// Images are the images of a cluster's groups.
type Images []Image

// Pinned returns each group's AMI with the name to put in its launch template. That name must match the one that the observation of
// AWS reports for the template, or the plan would show a difference.
func (images Images) Pinned(observed actual.State) []desired.ResolvedImage {
	var pinned []desired.ResolvedImage
	for _, image := range images {
		pinned = append(pinned, desired.ResolvedImage{
			ImageRequest: image.ImageRequest,
			AMI:          image.Pin.AMI,
			Image:        image.nameOf(image.Pin.AMI, observed),
			AMIName:      observed.Facts.AMIs[image.Pin.AMI].FullName(),
		})
	}
	return pinned
}

// Pins returns the pins to record before the plan is applied, by Auto Scaling group.
func (images Images) Pins() map[topology.Ref]desired.ImagePin {
	pins := map[topology.Ref]desired.ImagePin{}
	for _, image := range images {
		if image.Pin.AMI != "" {
			pins[image.Group] = image.Pin
		}
	}
	return pins
}

// NameOf returns the name under which a launch template refers to an AMI.
func (images Images) NameOf(template topology.Ref, ami string, observed actual.State) string {
	for _, image := range images {
		if image.Template == template {
			return image.nameOf(ami, observed)
		}
	}
	return ami
}

// HasUpdate reports whether any group gets a newer image without a commit.
func (images Images) HasUpdate() bool {
	return slices.ContainsFunc(images, func(image Image) bool { return image.Follows })
}

// Unlaunchable returns a condition for each group whose AMI is deregistered. A plan replaces no instance of such a group, because no
// new one could launch.
func (images Images) Unlaunchable() map[topology.Ref]condition.Condition {
	groups := map[topology.Ref]condition.Condition{}
	for _, image := range images {
		if image.Deregistered {
			groups[image.Group] = condition.Of(condition.ImageDeregistered, "ami", image.Pin.AMI, "groups", image.InstanceGroup)
		}
	}
	return groups
}

// Notes returns the notes of a plan about the choices of image that the manifests do not show.
func (images Images) Notes(have topology.Topology) []diff.Note {
	var notes []diff.Note
	for _, image := range images {
		if text := image.describeChoice(have); text != "" {
			notes = append(notes, diff.Note{Ref: image.Template, Text: text})
		}
	}
	return notes
}

// DescribeDeregistered returns a condition for each pinned AMI that no longer exists.
func (images Images) DescribeDeregistered() []condition.Condition {
	deregistered := groupsByAMI{}
	for _, image := range images {
		if image.Deregistered {
			deregistered.add(image.Pin.AMI, image.InstanceGroup)
		}
	}

	var all []condition.Condition
	for _, ami := range deregistered.sortedAMIs() {
		all = append(all, condition.Of(condition.ImageDeregistered, "ami", ami, "groups", deregistered.describe(ami)))
	}
	return all
}

// groupsByAMI collects the names of instance groups, so that each AMI is reported once.
type groupsByAMI map[string][]string

func (g groupsByAMI) add(ami, group string) { g[ami] = append(g[ami], group) }

func (g groupsByAMI) sortedAMIs() []string { return slices.Sorted(maps.Keys(g)) }

func (g groupsByAMI) describe(ami string) condition.Long {
	return condition.Long{Whole: printable.JoinFirst(g[ami], 5, ", "), Short: printable.Count(len(g[ami]), "group")}
}
