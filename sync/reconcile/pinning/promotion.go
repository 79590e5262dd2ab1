package pinning

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/rules"
)

// A Promotion says how the earlier environments have decided a group's AMI. It is zero for a cluster without any.
type Promotion struct {
	// Wait has a reason if the plan must not begin, because the group's new AMI has not soaked, or is not the one that has.
	Wait rules.Verdict
	// Withheld is why a group that follows its image does not get the newer one yet.
	Withheld condition.Condition
	// Behind names the earlier cluster that must test a newer image, before this group can get one.
	Behind string

	// explanation is the note of the plan.
	explanation string
	// unobserved has the image names under which AWS may have the tested AMI, if the observation lacks that.
	unobserved []string
}

// takeTested gives a group the AMI that a commit asks for: the one of the earlier environments, or else the latest.
//
// While that AMI is unknown or unavailable, the plan shows the latest and waits. So a user who overrides the wait knows what it
// releases.
func (p imagePinner) takeTested(image *Image) {
	image.Pin.AMI = image.Latest
	image.Pin.TestedIn = ""
	if !p.earlier.Exists() {
		return
	}

	pinned := p.oldPins[image.Group].AMI
	source := p.earlier.FindImage(image.Use, p.describeAMI(pinned))
	tested := p.findAMI(*image, source.Image)
	promotion := &image.Promotion

	// Such a name is the same image wherever it resolves, so the soak of the commit covers it.
	namesOwner := isID(image.Name) || strings.Contains(image.Name, "/")
	isExact := namesOwner && !image.Default && !desired.IsFloatingImage(image.Name)

	switch {
	case source.Cluster == "":
		promotion.explanation = "no earlier cluster uses this image, so it is untested; it resolves to " + p.formatAMI(image.Latest)
	case isExact && image.Latest == "":
		// The preflight refuses the name.
	case isExact && source.Image.AMI == "":
		promotion.explanation = fmt.Sprintf("it gets %s, once %s has tested it", p.formatAMI(image.Latest), source.Cluster)
	case source.Image.AMI == "":
		promotion.Wait = source.Wait
		promotion.explanation = fmt.Sprintf("it gets the AMI that %s tests, which is not known yet; today the image resolves to %s",
			source.Cluster, p.formatAMI(image.Latest))
	case tested == "":
		promotion.unobserved = p.listNamesInRegion(*image, source.Image)
		promotion.Wait = rules.Verdict{Answer: rules.Wait, Reason: p.describeUnavailable(*image, source)}
		promotion.explanation = fmt.Sprintf("%s has %s, which is not available here; only an override of the wait gives it the untested %s",
			source.Cluster, promotion.unobserved[0], p.formatAMI(image.Latest))
	default:
		p.pinToSource(image, source, tested)
		if isCovered := isExact && tested == image.Latest; !isCovered && tested != pinned {
			promotion.Wait = source.Wait
		}
	}
}

// takeNewer gives a group with quorate.dev/follow-image a newer AMI, if the earlier environments have soaked one, or do not use its
// image. No commit has asked for it, so nothing waits if they have not: the group keeps its pin.
func (p imagePinner) takeNewer(image *Image) {
	pinned := p.describeAMI(image.Pin.AMI)
	source := p.earlier.FindImage(image.Use, pinned)
	tested := p.findAMI(*image, source.Image)

	// An earlier cluster may be behind this one, and must not take it back. Only the publisher may, by withdrawing an image.
	isUpdate := source.Image.IsNewerThan(pinned) || tested == image.Latest

	switch {
	case source.Cluster == "" && p.mayFollow:
		p.takeTested(image)
	case source.Cluster == "":
		return
	case source.Image.AMI != "" && !isUpdate && !source.Image.Use.Follow:
		image.Promotion.Behind = source.Cluster
		return
	case source.Wait.Reason.IsSet() && (isUpdate || source.Image.AMI == ""):
		image.Promotion.Withheld = source.Wait.Reason
		return
	case !isUpdate:
		image.Promotion.Withheld = condition.Of(condition.ImageUntested, "cluster", source.Cluster)
		return
	case !p.mayFollow:
		return
	case tested == "":
		image.Promotion.unobserved = p.listNamesInRegion(*image, source.Image)
		image.Promotion.Withheld = p.describeUnavailable(*image, source)
		return
	default:
		p.pinToSource(image, source, tested)
	}

	image.Follows = true
	image.Pin.Name = image.Name
	image.Pin.Followed = true
}

// findBehind returns the earlier cluster that has nothing newer than a group's pin, so that a refresh of the group alone would
// not update it. It returns "" if there is none.
func (p imagePinner) findBehind(image Image) string {
	pinned := p.describeAMI(image.Pin.AMI)
	source := p.earlier.FindImage(image.Use, pinned)
	if source.Image.AMI == "" || source.Image.IsNewerThan(pinned) || source.Image.Use.Follow {
		return ""
	}
	return source.Cluster
}

// pinToSource pins a group to the AMI that the source's image has in this region.
func (p imagePinner) pinToSource(image *Image, source rules.ImageSource, ami string) {
	image.Pin.AMI = ami
	image.Pin.TestedIn = source.Cluster
	if image.Outdated() && !source.Image.Use.Follow {
		image.Promotion.Behind = source.Cluster
	}

	text := fmt.Sprintf("it gets %s, which %s has tested", p.formatAMI(ami), source.Cluster)
	switch {
	case ami == p.oldPins[image.Group].AMI:
		text = fmt.Sprintf("it keeps %s, which %s has too", p.formatAMI(ami), source.Cluster)
	case source.Wait.Reason.IsSet():
		text = fmt.Sprintf("it gets %s, once %s has tested it", p.formatAMI(ami), source.Cluster)
		image.Pin.TestedIn = "" // the pin is stored only if a user overrides the wait
	}

	if source.Image.Region != p.region {
		text += fmt.Sprintf(" as %s in %s", source.Image.AMI, source.Image.Region)
	}
	if image.Outdated() {
		text += fmt.Sprintf("; the latest, %s, must be tested there first", image.Latest)
	}
	image.Promotion.explanation = text
}

// findAMI returns the observed AMI that a group can launch here for an earlier cluster's image, or "".
func (p imagePinner) findAMI(group Image, tested rules.Image) string {
	names := p.listNamesInRegion(group, tested)
	amis := p.state.Facts.AMIs
	for _, id := range slices.Sorted(maps.Keys(amis)) {
		isSame := slices.Contains(names, id) || slices.Contains(names, amis[id].Owner+"/"+amis[id].Name)
		if isSame && amis[id].Exists {
			return id
		}
	}
	return ""
}

// listNamesInRegion returns an earlier cluster's image as spec.image could name it in this region, the likeliest name first.
//
// Amazon publishes from other accounts in opt-in regions, and a public parameter shows which one that is here. Any other parameter
// proves nothing: two accounts may each build an image of the same name.
func (p imagePinner) listNamesInRegion(group Image, tested rules.Image) []string {
	if tested.Region == p.region || tested.Name == "" {
		return []string{tested.AMI}
	}

	name := tested.Owner + "/" + tested.Name
	publisher := p.state.Facts.AMIs[group.Latest].Owner
	if group.Use.IsPublicParameter() && publisher != "" && publisher != tested.Owner {
		return []string{publisher + "/" + tested.Name, name}
	}
	return []string{name}
}

func (p imagePinner) describeUnavailable(group Image, source rules.ImageSource) condition.Condition {
	name := p.listNamesInRegion(group, source.Image)[0]
	return condition.Of(condition.ImageUnavailable, "cluster", source.Cluster, "region", p.region, "image", name)
}

func (p imagePinner) describeAMI(ami string) rules.Image { return describeAMI(p.state, p.region, ami) }

func describeAMI(observed actual.State, region, ami string) rules.Image {
	facts := observed.Facts.AMIs[ami]
	return rules.Image{AMI: ami, Region: region, Owner: facts.Owner, Name: facts.Name, Created: facts.Created}
}

// formatAMI returns the ID of an AMI with its name, which tells a reader how old it is.
func (p imagePinner) formatAMI(ami string) string {
	if ami == "" {
		return "no AMI"
	}
	if name := p.state.Facts.AMIs[ami].Name; name != "" {
		return ami + " (" + name + ")"
	}
	return ami
}

func isID(image string) bool { return strings.HasPrefix(image, "ami-") }

// AsksEarlier reports whether the group's AMI depends on what the earlier environments run.
func (image Image) AsksEarlier() bool {
	return image.Promotion.explanation != "" || image.Promotion.Withheld.IsSet()
}

// ListUnobservedTested returns the image names under which AWS may have AMIs of earlier clusters that the observation lacks. The
// caller must observe those, and decide again.
func (images Images) ListUnobservedTested() []string {
	var names []string
	for _, image := range images {
		for _, name := range image.Promotion.unobserved {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// Wait returns what the plan's new AMIs wait for. Its reason is zero if they wait for nothing.
func (images Images) Wait() rules.Verdict {
	var wait rules.Verdict
	for _, image := range images {
		// A user must not learn of a wait that needs an action only after a soak.
		own := image.Promotion.Wait
		if !wait.Reason.IsSet() || (own.Reason.NeedsPerson() && !wait.Reason.NeedsPerson()) {
			wait = own
		}
	}
	return wait
}
