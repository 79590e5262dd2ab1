package planning

import (
	"context"
	"errors"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/status/upkeep"
)

var errProposedChannel = errors.New("a channel that a pull request names is read only after the merge")

// startChannel starts to read the cluster's channel beside the plan, and returns the function that has the result.
func (p Planner) startChannel(ctx context.Context, cluster desired.Cluster, opts Options) func() (channel.Channel, error) {
	switch {
	case opts.distrustsChannel:
		return func() (channel.Channel, error) { return channel.Channel{}, errProposedChannel }
	case p.Channels == nil, cluster.Policy.Deletion:
		return func() (channel.Channel, error) { return channel.Channel{}, nil }
	}
	return p.Channels.Start(ctx, cluster.Channel())
}

// planOptions returns the options for the plan of a pull request. Its author must not choose what the service downloads.
func (m Merge) planOptions() Options {
	location := m.Result.Channel()
	isBuiltIn := location == "" || location == channel.Default || location == channel.None
	isMerged := m.Base != nil && m.Base.Channel() == location
	return Options{distrustsChannel: !isBuiltIn && !isMerged}
}

// collectUpkeep sets the facts of [Planned.UpkeepFacts]. It reads nothing: the plan has them all.
func (d *draft) collectUpkeep(loaded channel.Channel, channelErr error) {
	if !d.Compared {
		return
	}

	// The plan's own cluster may be an intermediate upgrade step, but only it was rendered with the state store.
	facts := upkeep.FactsOf(d.manifests)
	facts.Authorities = d.Cluster.Authorities

	facts.Channel = loaded
	if channelErr != nil {
		facts.ChannelErr = errors.New(printable.WithoutDialErrors(channelErr.Error()))
	}

	asked, accepted := d.manifests.Annotations()[""], d.Accepted.Annotations[""]
	isWaiting := func(annotation string) bool {
		return asked[annotation] != "" && asked[annotation] != accepted[annotation]
	}
	facts.RefreshWaits = isWaiting(upkeep.RefreshImage)
	facts.RotationWaits = isWaiting(upkeep.RotateKeys)
	d.upkeep = facts
}

// UpkeepFacts returns what [Planned.Upkeep] is computed from. Without a plan, little but the age of the instances is known.
func (p Planned) UpkeepFacts() upkeep.Facts {
	facts := p.upkeep
	if !p.Compared {
		facts.Unplanned = "the cluster has no plan"
		facts.ChannelErr = errors.New(facts.Unplanned)
	}

	facts.Now = p.At
	facts.Instances = p.State.Instances
	facts.ImageWait = p.ImageWait

	facts.Groups = slices.Clone(facts.Groups)
	for _, image := range p.Images {
		at := slices.IndexFunc(facts.Groups, func(group upkeep.Group) bool { return group.Group == image.Group })
		if at < 0 { // the images are pinned before kops can refuse the manifests
			at = len(facts.Groups)
			written := desired.WrittenImage{InstanceGroup: image.InstanceGroup, Group: image.Group, Image: image.Name}
			facts.Groups = append(facts.Groups, upkeep.Group{WrittenImage: written})
		}

		group := &facts.Groups[at]
		group.AMI, group.Resolves, group.Follows = image.Pin.AMI, image.Latest != "", image.Follow
		if image.Outdated() {
			group.Newer = image.Latest
			group.Withheld, group.Behind = image.Promotion.Withheld, image.Promotion.Behind
		}
	}
	return facts
}

// Upkeep says what is due. It is empty if AWS was not read, or if the cluster is being deleted.
func (p Planned) Upkeep() upkeep.Report {
	if p.At.IsZero() || p.Cluster.Policy.Deletion {
		return nil
	}
	return upkeep.Assess(p.UpkeepFacts())
}
