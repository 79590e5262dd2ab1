package upkeep

import (
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// The annotations that end what is due.
const (
	KopsVersion  = "quorate.dev/kops-version"
	RefreshImage = "quorate.dev/refresh-image"
	RollAt       = "quorate.dev/roll-at"
	RotateKeys   = "quorate.dev/rotate-keys"
)

// Facts are what a [Report] is computed from.
type Facts struct {
	Now time.Time
	// Unplanned is why the cluster has no plan, so that its AMIs and its CAs are unknown. It is empty if it has one.
	Unplanned string

	// Kubernetes is the version in the manifests, and Kops the version that renders them. Each is empty if it is unknown.
	Kubernetes, Kops string
	// DeprecatedBefore is set if that kops deprecates Kubernetes. It is the oldest version that it does not.
	DeprecatedBefore string

	Channel channel.Channel
	// ChannelErr is why the channel cannot be read. HasNoChannel is set if the manifests turn it off.
	ChannelErr   error
	HasNoChannel bool

	Groups []Group
	// ImageWait is why the groups with quorate.dev/follow-image cannot take a newer AMI now, or zero.
	ImageWait condition.Condition
	// RefreshWaits and RotationWaits are set if the manifests have a new value of that annotation, which is yet to be applied.
	RefreshWaits, RotationWaits bool

	// Authorities has the expiry of each trusted CA certificate, by keyset.
	Authorities map[string][]time.Time
	Instances   []topology.Instance
}

// A Group is what is known of one instance group.
type Group struct {
	desired.WrittenImage
	// AMI is the one that the group is pinned to. Newer is set if its image name resolves to another.
	AMI, Newer string
	// Resolves is set if the name resolves to any AMI.
	Resolves bool
	// Follows is set by quorate.dev/follow-image.
	Follows bool
	// Withheld is why the earlier environments keep a group that follows its image from the newer AMI. Behind names the earlier
	// cluster that must test that first.
	Withheld condition.Condition
	Behind   string
	// RollAt has the times of quorate.dev/roll-at that apply to the group.
	RollAt []time.Time
}

// FactsOf returns what a cluster's manifests tell, and what kops has told if it has rendered them.
func FactsOf(cluster desired.Cluster) Facts {
	facts := Facts{
		Kubernetes:       cluster.KubernetesVersion,
		Kops:             cluster.RenderedBy,
		DeprecatedBefore: cluster.DeprecatedBefore,
		HasNoChannel:     cluster.Channel() == channel.None,
		Authorities:      cluster.Authorities,
	}
	if facts.Kops == "" {
		facts.Kops = cluster.Policy.KopsVersion
	}

	for _, written := range cluster.WrittenImages() {
		facts.Groups = append(facts.Groups, Group{WrittenImage: written, RollAt: cluster.Rolling[written.Group].RollAt})
	}
	return facts
}

// Assess says what is due. It is a pure function.
func Assess(f Facts) Report {
	f.Kubernetes = strings.TrimPrefix(f.Kubernetes, "v")
	return slices.Concat(f.assessKubernetes(), []Item{f.assessKops()}, f.assessImages(), f.assessAuthorities(), f.assessNodes())
}

// withoutChannel returns the item of something that is compared with the channel, if there is none to compare with.
func (f Facts) withoutChannel(item Item) (_ Item, isMissing bool) {
	switch {
	case f.HasNoChannel:
		return item.notCompared(Unchecked, "spec.channel is none"), true
	case f.ChannelErr != nil:
		return item.notCompared(Unknown, "the channel cannot be read: "+f.ChannelErr.Error()), true
	}
	return item, false
}
