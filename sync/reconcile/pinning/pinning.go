// Package pinning decides which AMI each instance group launches.
//
// Each group is pinned to one AMI, so that it does not roll whenever its image name resolves to a newer one. Start with [Decide].
// docs/adr/image-pinning.md explains the design.
package pinning

import (
	"context"
	"fmt"
	"maps"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/topology"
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
	// UpdatesWait is set if the automatic updates of quorate.dev/follow-image have to wait.
	UpdatesWait bool
	StoredImage StoredImage
}

// Decide returns the image of each group with a launch template, in the order of the manifests.
func Decide(ctx context.Context, in Input) (Images, error) {
	// A rollout of these manifests keeps the image that it started with.
	isRollingOut := in.Accepted.SpecDigest == in.Cluster.SpecDigest && isRollingOrHalted(in.Cluster, in.Observed)

	pinner := imagePinner{
		state:     in.Observed,
		oldPins:   map[topology.Ref]desired.ImagePin{},
		mayFollow: !in.UpdatesWait && !in.Cluster.Policy.Stopped && !isRollingOut,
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

// isRollingOrHalted reports whether any group has a rollout that is in progress or halted. That of a held group is not in progress.
func isRollingOrHalted(cluster desired.Cluster, observed actual.State) bool {
	for group, marks := range observed.Facts.Marks {
		inProgress := marks.IsRolling && !cluster.Rolling[group].Held
		if inProgress || marks.IsHalted {
			return true
		}
	}
	return false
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
