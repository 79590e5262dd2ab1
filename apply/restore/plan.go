package restore

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// New returns a restore that rebuilds the etcd volumes and the API servers of a topology. The caller adds the request, its
// confirmation and the backups.
func New(want topology.Topology) Restore {
	next := Restore{Volumes: topology.EtcdVolumes(want), Groups: map[string]Group{}}
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		if group.Role.ServesAPI() {
			next.Groups[group.Name] = Group{
				Min:     group.Min,
				Zones:   group.Zones,
				Subnets: group.Subnets,
			}
		}
	}
	return next
}

// Change returns the change that stands for the restore in a cluster's plan.
func (r Restore) Change(cluster string) diff.Change {
	taken := r.Backups[0].Taken.UTC().Format(time.RFC3339)
	change := diff.Change{
		Ref:    Ref(cluster),
		Effect: diff.Replace,
		Reason: condition.Of(condition.RestoreLosesWrites, "taken", taken),
	}

	for _, backup := range r.Backups {
		change.Fields = append(change.Fields, diff.FieldChange{
			Path:   backup.Etcd,
			Effect: diff.Replace,
			Have:   "current data",
			Want:   fmt.Sprintf("backup %s (%s)", backup.Name, printable.Bytes(backup.Size)),
		})
	}
	return change
}

// ListCompatibleChanges returns the changes of a plan that may be made while a restore is requested or running. None of them changes
// a volume or replaces a node.
func ListCompatibleChanges(plan diff.Plan) []diff.Change {
	var changes []diff.Change
	for _, change := range plan.Changes {
		if change.Ref.Kind == topology.KindVolume && change.Effect != diff.Forbid {
			continue
		}

		// A group that gets a new launch template keeps its change. Without it, the template would be written out of turn, and
		// without its boot files.
		if plan.TemplateChange(change.Ref).Effect != diff.None {
			change.Old = nil
		}

		replacesNodes := change.Effect == diff.Roll && len(change.Old) > 0
		if !replacesNodes {
			changes = append(changes, change)
		}
	}
	return changes
}

// ListResources returns the Auto Scaling groups that a restore stops and starts, and the volumes that it replaces.
func ListResources(want topology.Topology) []topology.Ref {
	var refs []topology.Ref
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		if group.Role.ServesAPI() {
			refs = append(refs, group.Ref())
		}
	}
	for _, volume := range topology.EtcdVolumes(want) {
		refs = append(refs, volume.Ref())
	}
	return refs
}

// FindNeededResources returns the set of the resources that [ListResources] lists, and of all that they depend on.
func FindNeededResources(want topology.Topology) map[topology.Ref]bool {
	needed := map[topology.Ref]bool{}
	addDependencies(want, ListResources(want), needed)
	return needed
}

// addDependencies adds refs and their transitive dependencies to needed.
func addDependencies(want topology.Topology, refs []topology.Ref, needed map[topology.Ref]bool) {
	for _, ref := range refs {
		if resource, isWanted := want.Get(ref); isWanted && !needed[ref] {
			needed[ref] = true
			addDependencies(want, topology.Dependencies(resource), needed)
		}
	}
}

// WarnOfLostQuorum returns a warning for each etcd cluster that needs a restore, because the plan recreates so many of its lost
// volumes that no majority has data.
func WarnOfLostQuorum(plan diff.Plan, isLost func(topology.Volume) bool) []string {
	var warnings []string
	lost := map[string]int{}
	for _, change := range plan.Changes {
		volume, _ := change.Want.(topology.Volume)
		if change.Effect != diff.Create || !isLost(volume) {
			continue
		}

		// Warn once for each etcd cluster, at the volume whose loss ends the majority.
		lost[volume.EtcdCluster]++
		halfRoundedUp := (len(volume.Members) + 1) / 2
		if lost[volume.EtcdCluster] == halfRoundedUp {
			warnings = append(warnings, condition.Of(condition.RestoreNeeded, "etcd", volume.EtcdCluster).String())
		}
	}
	return warnings
}

// FindLostMajority returns a condition if at least half of the control-plane groups could not launch after a restore, and otherwise
// zero. problems says why a group cannot launch.
func FindLostMajority(want topology.Topology, problems map[topology.Ref]condition.Condition) condition.Condition {
	groups := topology.ControlPlaneGroups(want)
	var reasons []condition.Condition
	for _, group := range groups {
		if why := problems[group.Ref()]; why.IsSet() {
			reasons = append(reasons, why)
		}
	}

	if len(reasons) == 0 || 2*len(reasons) < len(groups) {
		return condition.Condition{}
	}
	return condition.Of(condition.RestoreCannotLaunch, "why", reasons[0])
}

// FindEtcdVersion returns the etcd version from the cluster spec that kops writes into a backup store for etcd-manager. It returns ""
// if the topology has no such file, or the file names no version.
func FindEtcdVersion(resources topology.Topology, configBase, backupStore string) string {
	url := backupStore + "/control/etcd-cluster-spec"

	var spec struct{ EtcdVersion string }
	for _, file := range topology.Of[topology.StoreFile](resources) {
		// The path of a file is a URL if the file is outside the cluster's folder.
		if file.Path == url || strings.TrimRight(configBase, "/")+"/"+file.Path == url {
			_ = json.Unmarshal([]byte(file.Content), &spec) // a stored file that is damaged must not block a restore
		}
	}
	return spec.EtcdVersion
}

// CreatesEtcdCluster reports whether the plan creates new volumes for all members of etcd main, which then gets a new cluster ID
// without a restore.
func CreatesEtcdCluster(plan diff.Plan) bool {
	var created []topology.Volume
	for _, change := range plan.Changes {
		volume, _ := change.Want.(topology.Volume)
		if change.Effect == diff.Create && volume.EtcdCluster == "main" {
			created = append(created, volume)
		}
	}
	return len(created) > 0 && len(created) == len(created[0].Members)
}
