// Package pinning decides which AMI each instance group launches.
//
// Each group is pinned to one AMI, so that it does not roll whenever its image name resolves to a newer one. Start with [Decide].
// docs/development/design.md#image-pins explains the design.
//
// A pin has the AMI, and the name and refresh-image texts that it was resolved for. A group without one adopts the AMI of its
// launch template, if the manifest in the state store has the same name as Git. So if the pins are lost, only a refresh-image
// annotation resolves its name once more. A group that is new to a name gets the AMI of the other groups with that name, so that
// adding or renaming a group tests nothing new. A group that follows its image is planned with the newer AMI and, if the rules
// would not let that proceed, again with the pin.
//
// In an environment that comes after others, a name resolves to the AMI that those have soaked (promotion.go).
package pinning

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/rules"
)

// StoredImage reads an instance group's spec.image from the state store. found is false if the store has no such group.
type StoredImage func(ctx context.Context, cluster desired.Cluster, instanceGroup string) (image string, found bool, err error)

// Input is what the images of a cluster are decided from.
type Input struct {
	Cluster desired.Cluster
	// Observed must have the AMIs that [ListUnobserved] returns.
	Observed actual.State
	// Accepted are the settings of the last manifests that were allowed to proceed, with their pins.
	Accepted desired.Settings
	// Earlier has the environments that test an AMI first.
	Earlier rules.Earlier
	// UpdatesWait is set if the automatic updates of quorate.dev/follow-image have to wait.
	UpdatesWait bool
	StoredImage StoredImage
}

// Decide returns the image of each group with a launch template, in the order of the manifests.
func Decide(ctx context.Context, in Input) (Images, error) {
	pinner := imagePinner{
		state:     in.Observed,
		region:    in.Cluster.Region,
		earlier:   in.Earlier,
		oldPins:   map[topology.Ref]desired.ImagePin{},
		mayFollow: !in.UpdatesWait && !in.Cluster.Policy.Stopped && !keepsImages(in),
	}
	maps.Copy(pinner.oldPins, in.Accepted.Images)

	requests := in.Cluster.ImageRequests()
	for _, request := range requests {
		if err := pinner.adoptPin(ctx, in.Cluster, request, in.StoredImage); err != nil {
			return nil, err
		}
	}
	return pinner.decidePins(requests), nil
}

// ListUnobserved returns the pinned AMIs that an observation lacks, because they are in no launch template. That happens if a user
// changed the template, or if the service stopped before it could update the template.
func ListUnobserved(cluster desired.Cluster, observed actual.State, accepted desired.Settings) []string {
	var amis []string
	for _, request := range cluster.ImageRequests() {
		ami := accepted.Images[request.Group].AMI
		if _, isObserved := observed.Facts.AMIs[ami]; ami != "" && !isObserved {
			amis = append(amis, ami)
		}
	}
	return amis
}

// HasImage reports whether the AMI in the group's present launch template still exists.
func HasImage(observed actual.State, group topology.AutoScalingGroup) bool {
	pinner := imagePinner{state: observed}
	return pinner.amiExists(pinner.templateAMI(group.LaunchTemplate))
}

// keepsImages reports whether a rollout must keep the images that it started with. Otherwise a commit that only adds a worker would
// bring a newer AMI with it, and the nodes that are done would be replaced again. After a halt, a commit lets a newer one be the fix.
func keepsImages(in Input) bool {
	isRolling := false
	for group, marks := range in.Observed.Facts.Marks {
		if marks.IsHalted {
			return in.Accepted.SpecDigest == in.Cluster.SpecDigest
		}
		if marks.IsRolling && !in.Cluster.Rolling[group].Held {
			isRolling = true
		}
	}
	return isRolling
}

// adoptPin creates a pin for a group that has none, from the AMI in its launch template. The pin gets the image name that kops
// made the template from, so a different name in Git still counts as a change.
func (p imagePinner) adoptPin(ctx context.Context, cluster desired.Cluster, request desired.ImageRequest, storedImage StoredImage) error {
	ami := p.templateAMI(request.Template)
	old, isRecorded := p.oldPins[request.Group]

	// A template that is gone could never be recreated from an AMI that is gone too.
	if ami == "" && !p.amiExists(old.AMI) {
		delete(p.oldPins, request.Group)
	}
	if ami == "" || isRecorded {
		return nil
	}

	pin := desired.ImagePin{AMI: ami, Name: ami}
	switch {
	case p.resolveImage(request.Name) == ami:
		pin.Name = request.Name
	case !request.Default && p.mayHaveResolvedTo(request.Name, ami):
		stored, found, err := storedImage(ctx, cluster, request.InstanceGroup)
		if err != nil {
			return fmt.Errorf("read instance group %s from the state store: %w", request.InstanceGroup, err)
		}
		if found && stored != "" {
			pin.Name = stored
		}
	}

	p.oldPins[request.Group] = pin
	return nil
}

// imagePinner decides which AMI each group gets.
type imagePinner struct {
	state   actual.State
	region  string
	earlier rules.Earlier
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
func (p imagePinner) decidePins(requests []desired.ImageRequest) Images {
	images := make(Images, len(requests))
	var undecided []int
	for i, request := range requests {
		image := Image{ImageRequest: request, Latest: p.resolveImage(request.Name)}
		action := p.chooseAction(image)
		image.Pin = p.newPin(image, action)

		switch {
		case action == refreshPin:
			p.takeTested(&image)
		case action == shareAMI:
			undecided = append(undecided, i)
		case action == followImage:
			p.takeNewer(&image)
		case image.Outdated():
			image.Promotion.Behind = p.findBehind(image)
		}
		images[i] = image
	}

	// The copy keeps the choice for one undecided group from influencing that for the next.
	others := slices.Clone(images)
	for _, i := range undecided {
		images[i].Pin.AMI = p.sharedAMI(images[i].ImageRequest, others)
		if images[i].Pin.AMI == "" {
			p.takeTested(&images[i])
		}
	}

	for i := range images {
		image := &images[i]
		image.Deregistered = image.Pin.AMI != "" && !p.amiExists(image.Pin.AMI)
		image.Pin.Previous = p.previousPin(*image)
	}
	return images
}

// A pinAction says where a group's AMI comes from.
type pinAction int

const (
	keepPin     pinAction = iota
	revertPin             // the previous AMI, because a commit reverts the change
	refreshPin            // the tested AMI, because a commit asks for it
	followImage           // the tested AMI without a commit, if there is a newer one that need not wait
	shareAMI              // the AMI of the other groups with that image name, because the group or its image name is new
)

// chooseAction decides what happens to the pin of a group.
func (p imagePinner) chooseAction(image Image) pinAction {
	old, pinned := p.oldPins[image.Group]

	isNew := func(text, recorded string) bool { return text != "" && text != recorded }
	groupRefreshes := isNew(image.GroupRefresh, old.GroupRefresh)
	clusterRefreshes := pinned && isNew(image.ClusterRefresh, old.ClusterRefresh)
	isRenamed := !image.Default && image.Name != old.Name
	hasNewerImage := image.Latest != "" && image.Latest != old.AMI

	switch {
	case pinned && p.isReverted(image.ImageRequest, old):
		return revertPin
	case groupRefreshes, clusterRefreshes:
		return refreshPin
	case !pinned, isRenamed:
		return shareAMI
	case image.Follow && hasNewerImage:
		return followImage
	}
	return keepPin
}

// newPin returns the pin that an action begins with. decidePins then chooses any new AMI.
func (p imagePinner) newPin(image Image, action pinAction) desired.ImagePin {
	old := p.oldPins[image.Group]
	pin := desired.ImagePin{Name: image.Name, ClusterRefresh: image.ClusterRefresh, GroupRefresh: image.GroupRefresh}

	switch action {
	case keepPin, followImage:
		pin.AMI = old.AMI
		pin.Name = old.Name
		pin.Followed = old.Followed
		pin.TestedIn = old.TestedIn
	case revertPin:
		pin.AMI = old.Previous.AMI
		pin.Name = old.Previous.Name
		pin.TestedIn = old.Previous.TestedIn
	case refreshPin, shareAMI:
	}
	return pin
}

// isReverted reports whether a commit reverts the change that moved the pin, while the group still uses the previous AMI.
func (p imagePinner) isReverted(request desired.ImageRequest, pin desired.ImagePin) bool {
	matches := func(other desired.ImagePin) bool {
		sameName := request.Default || request.Name == other.Name
		return sameName && request.ClusterRefresh == other.ClusterRefresh && request.GroupRefresh == other.GroupRefresh
	}

	before := pin.Previous
	if before == nil || !matches(*before) {
		return false
	}
	stoppedFollowing := pin.Followed && !request.Follow
	return (!matches(pin) || stoppedFollowing) && p.isInUse(request, before.AMI)
}

func (p imagePinner) isInUse(request desired.ImageRequest, ami string) bool {
	return p.amiExists(ami) && slices.Contains(p.state.Facts.TemplateAMIs[request.Template], ami)
}

// previousPin returns the oldest earlier pin whose AMI the group still uses, or nil.
func (p imagePinner) previousPin(image Image) *desired.ImagePin {
	old := p.oldPins[image.Group]
	for _, pin := range []*desired.ImagePin{old.Previous, &old} {
		if pin != nil && pin.AMI != image.Pin.AMI && p.isInUse(image.ImageRequest, pin.AMI) {
			kept := *pin
			kept.Previous = nil
			return &kept
		}
	}
	return nil
}

// sharedAMI returns the existing AMI that most other groups use for the same image name, or "" if there is none. Groups that the
// commit removes count too, so that renaming a group does not change its image.
func (p imagePinner) sharedAMI(request desired.ImageRequest, others []Image) (ami string) {
	pins := map[topology.Ref]desired.ImagePin{}
	maps.Copy(pins, p.oldPins)
	for _, image := range others {
		pins[image.Group] = image.Pin
	}

	counts := map[string]int{}
	for _, pin := range pins {
		sameRefresh := request.ClusterRefresh == "" || request.ClusterRefresh == pin.ClusterRefresh
		if pin.Name == request.Name && p.amiExists(pin.AMI) && sameRefresh {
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

// templateAMI returns the AMI in the newest version of a launch template, or "" if there is no template.
func (p imagePinner) templateAMI(ref topology.Ref) string {
	template, _ := topology.Find[topology.LaunchTemplate](p.state.Topology, ref)
	return cmp.Or(p.resolveImage(template.Image), template.Image)
}

// mayHaveResolvedTo reports whether the image name may have resolved to the AMI in the past.
func (p imagePinner) mayHaveResolvedTo(name, ami string) bool {
	if isID(name) {
		return false
	}
	image := p.state.Facts.AMIs[ami]
	return desired.IsFloatingImage(name) || !image.Exists || strings.HasSuffix(name, image.Name)
}
