package reconcile

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// planRestore adds the etcd restore that the manifests request to the plan. While a restore is requested or running, the plan
// changes no volume and replaces no node.
func (p Planner) planRestore(ctx context.Context, c desired.Cluster, planned *draft) error {
	if !planned.compared || !planned.restore.isActive() {
		planned.warnOfLostQuorum()
		return nil
	}

	plan := &planned.Plan
	ref := restore.Ref(c.Name)
	refusal := planned.findRestoreConflict(c)
	plan.Changes = listChangesBesideRestore(*plan)

	if !refusal.IsSet() && planned.restore.requested {
		var err error
		if refusal, err = p.completeRestore(ctx, c, planned); err != nil {
			return err
		}
	}

	switch next := planned.restore.next; {
	case refusal.IsSet():
		plan.Refuse(ref, refusal)
	case planned.restore.requested:
		change := diff.Change{
			Ref:    ref,
			Effect: diff.Replace,
			Reason: condition.Of(condition.RestoreLosesWrites, "taken", formatTime(next.Backups[0].Taken)),
		}
		for _, b := range next.Backups {
			change.Fields = append(change.Fields, diff.FieldChange{
				Path:   b.Etcd,
				Effect: diff.Replace,
				Have:   "current data",
				Want:   fmt.Sprintf("backup %s (%s)", b.Name, printable.Bytes(b.Size)),
			})
		}
		plan.Changes = slices.Insert(plan.Changes, 0, change)
	}
	return nil
}

// listChangesBesideRestore keeps the change of a group that gets a new launch template. Without it, the template would be written
// out of turn, and without its boot files.
func listChangesBesideRestore(plan diff.Plan) (changes []diff.Change) {
	for _, change := range plan.Changes {
		switch {
		case change.Ref.Kind == topology.KindVolume && change.Effect != diff.Forbid:
			continue
		case plan.TemplateChange(change.Ref).Effect != diff.None:
			change.Old = nil
		case change.Effect == diff.Roll && len(change.Old) > 0:
			continue
		}
		changes = append(changes, change)
	}
	return changes
}

// warnOfLostQuorum warns that a restore is needed if the plan recreates so many lost volumes that an etcd cluster has no quorum.
func (p *draft) warnOfLostQuorum() {
	lost := map[string]int{}
	for _, change := range p.Plan.Changes {
		v, _ := change.Want.(topology.Volume)
		if change.Effect != diff.Create || !slices.Contains(p.Identity.GivenUp, p.Identity.Identity.Volumes[v.Name]) {
			continue
		}
		lost[v.EtcdCluster]++
		if lost[v.EtcdCluster] == (len(v.Members)+1)/2 {
			p.Plan.Warnings = append(p.Plan.Warnings, condition.Of(condition.RestoreNeeded, "etcd", v.EtcdCluster).String())
		}
	}
}

// findRestoreConflict returns why the manifests cannot be combined with the active restore, or the zero condition.
func (p Planned) findRestoreConflict(c desired.Cluster) condition.Condition {
	isMoved := func(v topology.Volume) bool {
		want, _ := topology.Find[topology.Volume](p.Cluster.Topology, v.Ref())
		return want.Zone != v.Zone
	}

	switch {
	case p.restore.requested && p.restore.refusal.IsSet():
		return p.restore.refusal
	case !p.restore.requested && slices.ContainsFunc(p.LastRestore().Volumes, isMoved):
		return condition.Of(condition.RestoreKeepsZones)
	case c.Policy.Stopped:
		return condition.Of(condition.RestoreConflict, "what", "a control plane that is scaled to zero")
	case slices.ContainsFunc(p.Plan.Changes, disruption.AddsEtcdMembers):
		return condition.Of(condition.RestoreConflict, "what", "new etcd members")
	}
	return condition.Condition{}
}

// completeRestore builds the requested restore in planned.restore.next, or returns why it is refused. It lists the backup stores,
// but downloads no backup.
func (p Planner) completeRestore(ctx context.Context, c desired.Cluster, planned *draft) (refusal condition.Condition, err error) {
	request := c.Policy.Restore
	want := planned.Cluster.Topology
	next := restore.Restore{
		Request:      request.Text,
		Confirmation: planned.restore.confirmation,
		Volumes:      topology.EtcdVolumes(want),
		Groups:       map[string]restore.Group{},
		OldVolumes:   slices.Sorted(maps.Values(planned.Identity.Identity.Volumes)),
	}
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		if group.Role.ServesAPI() {
			next.Groups[group.Name] = restore.Group{Min: group.Min, Zones: group.Zones, Subnets: group.Subnets}
		}
	}

	for _, etcd := range etcdNames(next.Volumes) {
		backup := planned.restore.main // the confirmation covers this backup, so do not choose again
		if etcd != "main" {
			if backup, _, refusal, err = p.chooseBackup(ctx, c, etcd); err != nil || refusal.IsSet() {
				return refusal, err
			}
		}
		backup.EtcdVersion = wantedEtcdVersion(want, c, etcd)
		next.Backups = append(next.Backups, backup)
	}

	deregistered := blockedGroups(planned.Images)
	if why := findLostMajority(want, func(group topology.Ref) condition.Condition { return deregistered[group] }); why.IsSet() {
		return why, nil // this failure is certain, so a user cannot override it
	}

	planned.restore.next = next
	return condition.Condition{}, nil
}

// findLostMajority returns a condition if at least half of the control-plane groups have a problem, and otherwise zero.
func findLostMajority(want topology.Topology, problemOf func(group topology.Ref) condition.Condition) condition.Condition {
	groups := topology.ControlPlaneGroups(want)
	var problems []condition.Condition
	for _, group := range groups {
		if why := problemOf(group.Ref()); why.IsSet() {
			problems = append(problems, why)
		}
	}

	if len(problems) == 0 || 2*len(problems) < len(groups) {
		return condition.Condition{}
	}
	return condition.Of(condition.RestoreCannotLaunch, "why", problems[0])
}

// preflightRestore checks that a requested restore can finish: a majority of the control-plane groups can launch with new
// volumes, and etcd-manager can restore the backups. A problem in a minority of the zones is only a warning.
func (p Planner) preflightRestore(ctx context.Context, planned Planned) (found preflight.Findings, err error) {
	next := planned.restore.next
	want := planned.Cluster.Topology
	if next.Request == "" {
		return found, nil
	}

	problems := map[topology.Ref]condition.Condition{}
	for _, group := range topology.ControlPlaneGroups(want) {
		in := preflight.Input{Cluster: planned.Cluster.Name, Region: planned.Cluster.Region, Want: want, Have: planned.State}
		template, _ := want.Get(group.LaunchTemplate)
		in.Changes = []preflight.Change{{
			Ref:    group.LaunchTemplate,
			Want:   template,
			Have:   template,
			Fields: []string{"image", "instanceType", "blockDevices"},
		}}
		for _, v := range next.Volumes {
			if slices.Contains(group.Zones, v.Zone) {
				in.Changes = append(in.Changes, preflight.Change{Ref: v.Ref(), Want: v})
			}
		}

		fromAWS, err := p.Preflight(ctx, in)
		if err != nil {
			return found, err
		}
		found.Warnings = append(found.Warnings, fromAWS.Warnings...)
		if len(fromAWS.Problems) > 0 {
			problems[group.Ref()] = fromAWS.Problems[0].Reason
			found.Warnings = append(found.Warnings,
				group.Ref().String()+" would not start after the restore: "+fromAWS.Problems[0].Reason.Cause())
		}
	}

	refusals := []condition.Condition{findLostMajority(want, func(group topology.Ref) condition.Condition { return problems[group] })}
	for _, b := range next.Backups {
		refusals = append(refusals, checkEtcdutl(want, b))
	}
	if i := slices.IndexFunc(refusals, func(why condition.Condition) bool { return why.IsSet() }); i >= 0 {
		found.Problems = []preflight.Finding{{Ref: restore.Ref(planned.Cluster.Name), Reason: refusals[i]}}
	}
	return found, nil
}

// etcdNames returns the names of the volumes' etcd clusters, with main first.
func etcdNames(volumes []topology.Volume) []string {
	names := []string{"main"}
	for _, v := range volumes {
		if !slices.Contains(names, v.EtcdCluster) {
			names = append(names, v.EtcdCluster)
		}
	}
	return names
}

// wantedEtcdVersion returns the etcd version from the cluster spec that kops writes for etcd-manager, or "" if there is none.
func wantedEtcdVersion(want topology.Topology, c desired.Cluster, etcd string) string {
	var spec struct{ EtcdVersion string }
	for _, f := range topology.Of[topology.StoreFile](want) {
		if url := c.BackupStore(etcd) + "/control/etcd-cluster-spec"; f.Path == url || strings.TrimRight(c.ConfigBase, "/")+"/"+f.Path == url {
			_ = json.Unmarshal([]byte(f.Content), &spec) // kops generated the file, so it is valid JSON
		}
	}
	return spec.EtcdVersion
}

const (
	// firstManagerWithEtcdutl is the first release of etcd-manager that restores etcd 3.6 with etcdutl.
	firstManagerWithEtcdutl = "v3.0.20260512"
	// etcdForRestore is the path of the etcd that reads any 3.6 backup, in etcd-manager releases from that one up to
	// v3.0.20260707. kops installs it since 1.34.3 and 1.35.1.
	etcdForRestore = "/opt/etcd-v3.6.11"
)

var managerRelease = regexp.MustCompile(`etcd-manager[a-z-]*:(v3\.0\.\d{8})`)

// checkEtcdutl refuses an etcd 3.6 restore if etcd-manager cannot use etcdutl. etcdctl 3.6 cannot restore a snapshot, so
// etcd-manager would retry forever.
func checkEtcdutl(want topology.Topology, b restore.Backup) condition.Condition {
	if semver.MajorMinor("v"+b.EtcdVersion) != "v3.6" {
		return condition.Condition{}
	}

	for _, group := range topology.ControlPlaneGroups(want) {
		for _, f := range group.BootFiles {
			if !strings.HasPrefix(f.Path, "manifests/etcd/"+b.Etcd+"-") {
				continue
			}
			if why, fix := findEtcdutlProblem(f.Content); why != "" {
				return condition.Of(condition.RestoreImpossible, "version", b.EtcdVersion, "why", why, "fix", fix)
			}
		}
	}
	return condition.Condition{}
}

// findEtcdutlProblem checks whether etcd-manager's pod manifest supports an etcd 3.6 restore. If not, it returns why, and the
// setting to change.
func findEtcdutlProblem(manifest string) (why, fix string) {
	release := managerRelease.FindStringSubmatch(manifest)
	switch {
	case !strings.Contains(manifest, etcdForRestore):
		return "their kops is too old", "quorate.dev/kops-version to 1.34.3, 1.35.1 or later"
	case release != nil && release[1] < firstManagerWithEtcdutl:
		return "etcd-manager " + release[1] + " is too old", "etcdClusters[].manager.image to " + firstManagerWithEtcdutl + " or later"
	case strings.Contains(manifest, "--src=/usr/local/bin/etcdctl") && !strings.Contains(manifest, "etcdutl"):
		return "they have no etcdutl", "spec.containerd.version to 2.1 or later"
	}
	return "", ""
}
