package planning

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/pinning"
	"github.com/quorate/quorate/sync/rules"
)

// pinImages decides the AMI of each group, and writes those AMIs into the manifests' cluster.
func (p Planner) pinImages(ctx context.Context, planned *draft) error {
	cluster := planned.manifests
	if cluster.Policy.Deletion {
		return nil
	}

	amis := pinning.ListUnobserved(cluster, planned.State, planned.Accepted)
	images, err := p.decideImages(ctx, planned, amis)
	if err != nil {
		return err
	}

	// An earlier environment may have tested an AMI that no name of the manifests resolves to any more.
	tested, err := p.resolveImages(ctx, planned, images.ListUnobservedTested())
	if err != nil {
		return err
	}
	if len(tested) > 0 {
		if images, err = p.decideImages(ctx, planned, slices.Concat(amis, tested)); err != nil {
			return err
		}
	}

	planned.Images = images
	planned.manifests = cluster.WithImages(images.Pinned(planned.State))
	return nil
}

// decideImages adds the AMIs to the observation, and chooses among all that it has.
func (p Planner) decideImages(ctx context.Context, planned *draft, amis []string) (pinning.Images, error) {
	cluster := planned.manifests
	if len(amis) > 0 {
		scope := ScopeOf(cluster)
		scope.Images = append(scope.Images, amis...)

		state, err := p.Observe(ctx, scope)
		if err != nil {
			return nil, fmt.Errorf("observe %s: %w", cluster.Name, err)
		}
		planned.State = state
	}

	return pinning.Decide(ctx, pinning.Input{
		Cluster:     cluster,
		Observed:    planned.State,
		Accepted:    planned.Accepted,
		Earlier:     p.Earlier,
		UpdatesWait: planned.ImageWait.IsSet(),
		StoredImage: p.StoredImage,
	})
}

// resolveImages returns the IDs of the named images that exist. The plan must not be made from this observation, in which a launch
// template would refer to its AMI by a name that later reconciles do not have.
func (p Planner) resolveImages(ctx context.Context, planned *draft, names []string) ([]string, error) {
	if len(names) == 0 {
		return nil, nil
	}

	scope := ScopeOf(planned.manifests)
	scope.Images = names
	state, err := p.Observe(ctx, scope)
	if err != nil {
		return nil, fmt.Errorf("find the images of earlier environments: %w", err)
	}

	var amis []string
	for _, name := range names {
		if ami := state.Bindings[topology.Ref{Kind: topology.KindImage, Name: name}]; ami != "" {
			amis = append(amis, ami)
		}
	}
	return amis, nil
}

// OfferedImages returns the distinct AMIs of the plan, for later environments. An AMI is unused if no instance in service has the
// launch template that the plan wants.
func (p Planned) OfferedImages() []rules.Image {
	offered := []rules.Image{}
	for _, image := range p.Images {
		group, _ := topology.Find[topology.AutoScalingGroup](p.Cluster.Topology, image.Group)
		hasNode := slices.ContainsFunc(p.State.Instances, func(instance topology.Instance) bool {
			return instance.Group == image.Group && instance.InService() && instance.Template == group.Template
		})

		own := image.Describe(p.State, p.Cluster.Region)
		own.Unused = !hasNode

		at := slices.IndexFunc(offered, func(other rules.Image) bool { return other.Use == own.Use && other.AMI == own.AMI })
		switch {
		case at >= 0:
			offered[at].Unused = offered[at].Unused && own.Unused
		case own.AMI != "":
			offered = append(offered, own)
		}
	}
	return offered
}
