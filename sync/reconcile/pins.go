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
	// Pin has no AMI if a commit asks for a name that resolves to nothing. Such a plan is refused.
	Pin desired.ImagePin
	// Latest is the AMI that the name resolves to today; empty if there is none.
	Latest string
	// Deregistered says that no instance can be launched from the pinned AMI.
	Deregistered bool
	// Follows says that this plan moves the pin without a commit, as quorate.dev/follow-image allows.
	Follows bool
}

// Outdated reports whether the name resolves to another AMI than the pinned one.
func (g GroupImage) Outdated() bool { return g.Latest != "" && g.Latest != g.Pin.AMI }

// pinning decides which AMI each group gets; see docs/adr/0032-images-are-pinned.md. It does no I/O.
type pinning struct {
	state actual.State
	// earlier are the recorded and the adopted pins, by Auto Scaling group.
	earlier map[topology.Ref]desired.ImagePin
	// mayFollow is false while quorate.dev/follow-image has to wait.
	mayFollow bool
}

func (p pinning) resolve(name string) string {
	return p.state.Bindings[topology.Ref{Kind: topology.KindImage, Name: name}]
}

func (p pinning) exists(ami string) bool { return p.state.Facts.AMIs[ami].Exists }

// decide returns one image for each request, in their order.
func (p pinning) decide(requests []desired.ImageRequest) []GroupImage {
	images := make([]GroupImage, len(requests))
	var joining []int
	for i, r := range requests {
		images[i] = GroupImage{ImageRequest: r, Latest: p.resolve(r.Name)}
		if !p.move(&images[i]) {
			joining = append(joining, i)
		}
	}
	others := slices.Clone(images)
	for _, i := range joining {
		images[i].Pin.AMI = cmp.Or(p.sharedAMI(images[i].ImageRequest, others), images[i].Latest)
	}
	for i := range images {
		g := &images[i]
		g.Deregistered = g.Pin.AMI != "" && !p.exists(g.Pin.AMI)
		g.Pin.Previous = p.previous(*g)
	}
	return images
}

// move sets the pin of a group. It returns false, and sets no AMI, if the group is new to its image name and takes the
// AMI of the other groups with that name.
func (p pinning) move(g *GroupImage) bool {
	old, pinned := p.earlier[g.Group]
	g.Pin = desired.ImagePin{Name: g.Name, ClusterRefresh: g.ClusterRefresh, GroupRefresh: g.GroupRefresh}
	isNew := func(text, recorded string) bool { return text != "" && text != recorded }
	switch {
	case pinned && p.reverts(g.ImageRequest, old):
		g.Pin.AMI = old.Previous.AMI
		g.Pin.Name = old.Previous.Name
	case isNew(g.GroupRefresh, old.GroupRefresh), pinned && isNew(g.ClusterRefresh, old.ClusterRefresh):
		g.Pin.AMI = g.Latest
	case !pinned, !g.Default && g.Name != old.Name:
		return false
	case g.Follow && p.mayFollow && g.Latest != "" && g.Latest != old.AMI:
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

// reverts reports whether a commit takes back what moved the pin, before the group has finished rolling.
func (p pinning) reverts(r desired.ImageRequest, pin desired.ImagePin) bool {
	matches := func(other desired.ImagePin) bool {
		return (r.Default || r.Name == other.Name) && r.ClusterRefresh == other.ClusterRefresh && r.GroupRefresh == other.GroupRefresh
	}
	before := pin.Previous
	return before != nil && matches(*before) && (!matches(pin) || pin.Followed && !r.Follow) && p.isInUse(r, before.AMI)
}

func (p pinning) isInUse(r desired.ImageRequest, ami string) bool {
	return p.exists(ami) && slices.Contains(p.state.Facts.TemplateAMIs[r.Template], ami)
}

// previous is the oldest other pin whose AMI the group still uses.
func (p pinning) previous(g GroupImage) *desired.ImagePin {
	old := p.earlier[g.Group]
	for _, pin := range []*desired.ImagePin{old.Previous, &old} {
		if pin != nil && pin.AMI != g.Pin.AMI && p.isInUse(g.ImageRequest, pin.AMI) {
			kept := *pin
			kept.Previous = nil
			return &kept
		}
	}
	return nil
}

// sharedAMI is the AMI that most other groups have for the same name; empty if none has one that exists. Groups that the
// commit removes count, so that renaming a group changes no image.
func (p pinning) sharedAMI(r desired.ImageRequest, others []GroupImage) (ami string) {
	pins := map[topology.Ref]desired.ImagePin{}
	maps.Copy(pins, p.earlier)
	for _, g := range others {
		pins[g.Group] = g.Pin
	}
	counts := map[string]int{}
	for _, pin := range pins {
		if pin.Name == r.Name && p.exists(pin.AMI) && (r.ClusterRefresh == "" || r.ClusterRefresh == pin.ClusterRefresh) {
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

// templateAMI is that of the newest version of the group's launch template; empty if there is no template.
func (p pinning) templateAMI(r desired.ImageRequest) string {
	template, _ := topology.Find[topology.LaunchTemplate](p.state.Topology, r.Template)
	return cmp.Or(p.resolve(template.Image), template.Image)
}

// couldHaveMeant reports whether the name may have resolved to the AMI at an earlier time.
func (p pinning) couldHaveMeant(name, ami string) bool {
	image := p.state.Facts.AMIs[ami]
	return !strings.HasPrefix(name, "ami-") && (desired.IsFloatingImage(name) || !image.Exists || strings.HasSuffix(name, image.Name))
}

// pinnedImages says how the launch templates write each AMI, which must be as [actual.Observe] writes it.
func (p pinning) pinnedImages(images []GroupImage) (pinned []desired.PinnedImage) {
	for _, g := range images {
		pinned = append(pinned, desired.PinnedImage{ImageRequest: g.ImageRequest, AMI: g.Pin.AMI, Image: g.nameOf(g.Pin.AMI, p.state)})
	}
	return pinned
}

// nameOf is how the group's launch template writes an AMI: a name that resolves to it today, or else its ID.
func (g GroupImage) nameOf(ami string, state actual.State) string {
	if ami == g.Latest {
		return g.Name
	}
	return cmp.Or(state.Facts.AMIs[ami].Image, ami)
}
