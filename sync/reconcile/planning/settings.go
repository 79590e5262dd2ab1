package planning

import (
	"maps"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// SettingsToAccept returns the settings to store for the manifests before the plan is applied. Later plans read them as
// [Planned.Accepted].
func (p Planned) SettingsToAccept(manifests desired.Cluster) desired.Settings {
	areNew := manifests.Digest != p.Accepted.Digest

	settings := manifests.Settings()
	settings.Annotations = manifests.Annotations()
	settings.KopsVersion = kopsVersionIn(p.Cluster.Topology)
	settings.Rolling = p.rollingSettings()
	settings.Images = p.Images.Pins()
	settings.Inventory = nextInventory(p)
	settings.VolumeSizes = nextVolumeSizes(p)
	settings.Confirmations = p.Confirmations.Record(p.At, areNew)
	settings.PreviousAPI = findPreviousAPI(p, settings.APIEndpoint)
	return settings
}

// rollingSettings returns the rolling update settings of each group. A group that is being deleted keeps its last accepted
// settings for as long as it exists.
func (p Planned) rollingSettings() map[topology.Ref]topology.RollingUpdate {
	byGroup := map[topology.Ref]topology.RollingUpdate{}
	for _, change := range p.Plan.Changes {
		if group, isGroup := change.Have.(topology.InstanceGroup); isGroup && change.Effect == diff.Delete {
			settings := p.Accepted.Rolling[group.Ref()]
			settings.CloudOnly = isCloudOnly(p.Cluster)
			byGroup[group.Ref()] = settings
		}
	}

	maps.Copy(byGroup, p.Cluster.Rolling)
	return byGroup
}

// isCloudOnly reports whether the cluster's nodes may be terminated without a drain.
func isCloudOnly(cluster desired.Cluster) bool {
	for _, settings := range cluster.Rolling {
		if settings.CloudOnly {
			return true
		}
	}
	return false
}

// findPreviousAPI returns the former endpoint of the Kubernetes API, or nil. After the endpoint changes to next, the old one is kept
// until the plan is empty, because the new one may not work yet.
func findPreviousAPI(planned Planned, next desired.APIEndpoint) *desired.APIEndpoint {
	if planned.Plan.Empty() {
		return nil
	}

	accepted := planned.Accepted
	changesEndpoint := accepted.Name != "" && accepted.APIEndpoint != next
	if changesEndpoint && accepted.PreviousAPI == nil {
		return &accepted.APIEndpoint
	}
	return accepted.PreviousAPI
}
