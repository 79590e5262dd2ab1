package reconcile

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/topology"
)

// A GroupImage is the image of one instance group.
type GroupImage struct {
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
}

// Outdated reports whether the name resolves to another AMI than the pinned one.
func (g GroupImage) Outdated() bool { return g.Latest != "" && g.Latest != g.Pin.AMI }

// imagePinner decides which AMI each group gets. It does no I/O. See docs/adr/image-pinning.md.
type imagePinner struct {
	state actual.State
	// oldPins are the pins from before this plan, by Auto Scaling group. For a group without a stored pin, it is derived from the
	// launch template.
	oldPins map[topology.Ref]desired.ImagePin
	// mayFollow is false while automatic image updates (quorate.dev/follow-image) have to wait, such as during a rollout.
	mayFollow bool
}

func (p imagePinner) resolveImage(name string) string {
	return p.state.Bindings[topology.Ref{Kind: topology.KindImage, Name: name}]
}

func (p imagePinner) amiExists(ami string) bool { return p.state.Facts.AMIs[ami].Exists }

// decidePins returns one image for each request, in the same order.
func (p imagePinner) decidePins(requests []desired.ImageRequest) []GroupImage {
	images := make([]GroupImage, len(requests))
	var undecided []int
	for i, r := range requests {
		images[i] = GroupImage{ImageRequest: r, Latest: p.resolveImage(r.Name)}
		if !p.updatePin(&images[i]) {
			undecided = append(undecided, i)
		}
	}

	// The copy keeps the choice for one undecided group from influencing that for the next.
	others := slices.Clone(images)
	for _, i := range undecided {
		images[i].Pin.AMI = cmp.Or(p.sharedAMI(images[i].ImageRequest, others), images[i].Latest)
	}

	for i := range images {
		g := &images[i]
		g.Deregistered = g.Pin.AMI != "" && !p.amiExists(g.Pin.AMI)
		g.Pin.Previous = p.previousPin(*g)
	}
	return images
}

// updatePin sets the pin of a group. It returns false and leaves the AMI empty if the group is new or has changed its image name.
// Such a group takes the AMI of the other groups with that name.
func (p imagePinner) updatePin(g *GroupImage) bool {
	old, pinned := p.oldPins[g.Group]
	g.Pin = desired.ImagePin{Name: g.Name, ClusterRefresh: g.ClusterRefresh, GroupRefresh: g.GroupRefresh}

	isNew := func(text, recorded string) bool { return text != "" && text != recorded }
	hasNewerImage := g.Latest != "" && g.Latest != old.AMI
	switch {
	case pinned && p.isReverted(g.ImageRequest, old):
		g.Pin.AMI = old.Previous.AMI
		g.Pin.Name = old.Previous.Name
	case isNew(g.GroupRefresh, old.GroupRefresh), pinned && isNew(g.ClusterRefresh, old.ClusterRefresh):
		g.Pin.AMI = g.Latest
	case !pinned, !g.Default && g.Name != old.Name:
		return false
	case g.Follow && p.mayFollow && hasNewerImage:
		g.Pin.AMI = g.Latest
		g.Pin.Followed = true
		g.Follows = true
	default:
		g.Pin.AMI = old.AMI
		g.Pin.Name = old.Name
		g.Pin.Followed = old.Followed
	}
	return true
}

// isReverted reports whether a commit reverts the change that moved the pin, while the group still uses the previous AMI.
func (p imagePinner) isReverted(r desired.ImageRequest, pin desired.ImagePin) bool {
	matches := func(other desired.ImagePin) bool {
		sameName := r.Default || r.Name == other.Name
		return sameName && r.ClusterRefresh == other.ClusterRefresh && r.GroupRefresh == other.GroupRefresh
	}

	before := pin.Previous
	if before == nil || !matches(*before) {
		return false
	}
	stoppedFollowing := pin.Followed && !r.Follow
	return (!matches(pin) || stoppedFollowing) && p.isInUse(r, before.AMI)
}

func (p imagePinner) isInUse(r desired.ImageRequest, ami string) bool {
	return p.amiExists(ami) && slices.Contains(p.state.Facts.TemplateAMIs[r.Template], ami)
}

// previousPin returns the oldest earlier pin whose AMI the group still uses, or nil.
func (p imagePinner) previousPin(g GroupImage) *desired.ImagePin {
	old := p.oldPins[g.Group]
	for _, pin := range []*desired.ImagePin{old.Previous, &old} {
		if pin != nil && pin.AMI != g.Pin.AMI && p.isInUse(g.ImageRequest, pin.AMI) {
			kept := *pin
			kept.Previous = nil
			return &kept
		}
	}
	return nil
}

// sharedAMI returns the existing AMI that most other groups use for the same image name, or "" if there is none. Groups that the
// commit removes count too, so that renaming a group does not change its image.
func (p imagePinner) sharedAMI(r desired.ImageRequest, others []GroupImage) (ami string) {
	pins := map[topology.Ref]desired.ImagePin{}
	maps.Copy(pins, p.oldPins)
	for _, g := range others {
		pins[g.Group] = g.Pin
	}

	counts := map[string]int{}
	for _, pin := range pins {
		sameRefresh := r.ClusterRefresh == "" || r.ClusterRefresh == pin.ClusterRefresh
		if pin.Name == r.Name && p.amiExists(pin.AMI) && sameRefresh {
			counts[pin.AMI]++
		}
	}

	for _, other := range slices.Sorted(maps.Keys(counts)) {
		if counts[other] > counts[ami] {
			ami = other
		}
	}
	return ami
}

// templateAMI returns the AMI in the newest version of the group's launch template, or "" if there is no template.
func (p imagePinner) templateAMI(r desired.ImageRequest) string {
	template, _ := topology.Find[topology.LaunchTemplate](p.state.Topology, r.Template)
	return cmp.Or(p.resolveImage(template.Image), template.Image)
}

// mayHaveResolvedTo reports whether the image name may have resolved to the AMI in the past.
func (p imagePinner) mayHaveResolvedTo(name, ami string) bool {
	if strings.HasPrefix(name, "ami-") {
		return false
	}
	image := p.state.Facts.AMIs[ami]
	return desired.IsFloatingImage(name) || !image.Exists || strings.HasSuffix(name, image.Name)
}

// pinnedImages returns each group's AMI with the name to put in its launch template. That name must match the one that the
// observation of AWS reports for the template, or the plan would show a difference.
func (p imagePinner) pinnedImages(images []GroupImage) (pinned []desired.PinnedImage) {
	for _, g := range images {
		pinned = append(pinned, desired.PinnedImage{
			ImageRequest: g.ImageRequest,
			AMI:          g.Pin.AMI,
			Image:        g.nameOf(g.Pin.AMI, p.state),
		})
	}
	return pinned
}

// nameOf returns how the group's launch template refers to an AMI: by a name that currently resolves to it, or else by its ID.
func (g GroupImage) nameOf(ami string, state actual.State) string {
	if ami == g.Latest {
		return g.Name
	}
	return cmp.Or(state.Facts.AMIs[ami].Image, ami)
}
