package planning

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/edits"
)

// readLaunchSettings returns the settings of each group in the manifests of a state store. resources has that store's files.
func readLaunchSettings(documents []string, resources topology.Topology) map[string]manifest.LaunchSettings {
	parsed := manifest.Parse(manifest.Set{Documents: documents})

	byGroup := map[string]manifest.LaunchSettings{}
	for group := range parsed.Groups {
		byGroup[group] = parsed.LaunchSettings(group)
		byGroup[group].Set("kops version", kopsVersionIn(resources))
	}
	return byGroup
}

// LaunchEdits returns what new manifests change in the launches of an existing cluster.
func (p Planned) LaunchEdits() []rules.LaunchEdit {
	// Once manifests are admitted, the state store differs from them only by drift.
	isNew := p.Accepted.SpecDigest != p.SpecDigest
	if !p.Compared || !isNew || len(topology.ControlPlaneGroups(p.State.Topology)) == 0 {
		return nil
	}

	after := readLaunchSettings(p.Cluster.RenderedManifests, p.Cluster.Topology)
	maps.DeleteFunc(after, func(group string, _ manifest.LaunchSettings) bool { return !p.changesLaunchOf(group) })
	return rules.ListLaunchEdits(readLaunchSettings(p.Cluster.StoredManifests, p.State.Topology), after)
}

// changesLaunchOf reports whether an instance group is to launch other nodes than now, in this plan or in a later step of an upgrade.
func (p Planned) changesLaunchOf(name string) bool {
	wanted, found := findScalingGroup(p.Cluster.Topology, name)
	if !found {
		return slices.ContainsFunc(p.Plan.Changes, diff.Change.ReplacesKarpenterNodes)
	}

	current, _ := topology.Find[topology.AutoScalingGroup](p.State.Topology, wanted.Ref())
	return wanted.Template != current.Template || p.Plan.Change(wanted.Ref()).Has("mixed")
}

func findScalingGroup(resources topology.Topology, instanceGroup string) (_ topology.AutoScalingGroup, found bool) {
	for _, group := range topology.Of[topology.AutoScalingGroup](resources) {
		if group.Tags[topology.TagGroup] == instanceGroup {
			return group, true
		}
	}
	return topology.AutoScalingGroup{}, false
}

// OfferedLaunches returns what each group launches, and what its present nodes have run of that, for later environments. It returns
// nil if that is unknown.
func (p Planned) OfferedLaunches() []rules.Launch {
	if p.Plan.IsTeardown() {
		return []rules.Launch{}
	}
	if !p.Compared {
		return nil
	}

	offered := []rules.Launch{}
	byGroup := readLaunchSettings(p.Cluster.RenderedManifests, p.Cluster.Topology)
	for _, name := range slices.Sorted(maps.Keys(byGroup)) {
		offered = append(offered, p.describeLaunch(name, byGroup[name]))
	}
	return offered
}

// describeLaunch compares the settings of a group with its working nodes.
func (p Planned) describeLaunch(name string, settings manifest.LaunchSettings) rules.Launch {
	group, isScalingGroup := findScalingGroup(p.Cluster.Topology, name)
	owner := group.Ref()
	if !isScalingGroup {
		owner = topology.NodePool{Name: name}.Ref()
	}
	launch := rules.Launch{Group: name, Settings: settings, Held: p.Cluster.Rolling[owner].Held}

	types := map[string]bool{}
	for _, instance := range topology.ActiveInstances(owner, p.State.Instances) {
		isCurrent := instance.Template == group.Template
		if !isScalingGroup {
			isCurrent = !slices.Contains(p.Plan.LeftToKarpenter, instance.ID)
		}
		if !isCurrent || !p.isWorking(instance) {
			continue
		}

		launch.HasRun = true
		types[instance.InstanceType] = true
		if !isScalingGroup && instance.Launched.After(launch.NewestNode) {
			launch.NewestNode = instance.Launched
		}
	}

	for _, path := range slices.Sorted(maps.Keys(settings)) {
		if instanceType, isType := manifest.InstanceTypeOf(path); isType && !types[instanceType] {
			launch.Untried = append(launch.Untried, path)
		}
	}
	return launch
}

// isWorking reports whether an instance has booted. AWS puts one in service before it has joined, so that counts only if Kubernetes
// is not asked.
func (p Planned) isWorking(instance topology.Instance) bool {
	if p.Nodes.HasAccess && instance.Role != topology.Bastion {
		return p.Nodes.ByInstance[instance.ID].Ready
	}
	return instance.InService() || instance.NodePool != ""
}

// ListFirstEdits returns the settings that count as edited in a cluster without a record. They are known only for a cluster that is taken
// over from kops, whose state store has the manifests from before.
func (p Planned) ListFirstEdits() (settings []edits.Setting) {
	isTakenOver := p.Accepted.Digest == "" && !HasAppliedTag(p.State) && p.State.HasControlPlane()
	if !isTakenOver || !p.Compared {
		return []edits.Setting{edits.AnySetting}
	}

	before := manifest.Set{Documents: p.Cluster.StoredManifests}
	after := manifest.Set{Documents: p.Cluster.RenderedManifests}
	for _, edit := range manifest.Edits(before, after) {
		if path := edit.Path[1:]; len(path) == 0 || path[0] == "spec" {
			settings = append(settings, edits.SettingAt(path))
		}
	}
	for _, annotations := range p.Cluster.Annotations() {
		for name := range annotations {
			settings = append(settings, edits.SettingAt([]string{"metadata", "annotations", name}))
		}
	}
	return edits.Union(settings)
}
