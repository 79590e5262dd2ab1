// Package restore decides how etcd is restored from a backup, and validates the confirmations for that. It does no I/O.
//
// Before a restore, confirmation.go decides whether it is confirmed, plan.go how it fits into a plan, and alone.go what may go ahead
// while the rest of that plan waits. Package sync/reconcile/restoring reads what these rules need, and queues the restore.
//
// [Next] then advances the newest [Restore] of the [Log]. Nothing is validated, repaired or drained meanwhile, because there is no
// Kubernetes API. A pause does not stop a restore that has started: the cluster works again only when it ends.
//
// docs/development/design.md#restores explains the design.
//
// The order of a restore follows from how etcd-manager behaves:
//
//   - It reads commands when it becomes leader, and while etcd has no quorum. On a healthy cluster, a command lies there until
//     the next control-plane node is replaced. So the control plane starts only after the next phase is on record, and that phase
//     writes none.
//   - It starts as soon as a majority of the managers is up, and adds a later member only if its volume is empty. So every member
//     gets an empty volume. The first gets it before the others, so that its manager leads from the start; if its zone is down,
//     the others go ahead after four minutes.
//   - Only the leader that executes a command drops it from its cache. An earlier leader executes it when it next leads the same
//     peers, which is why [Membership.Fence] has such nodes replaced.
//   - It copies keys without their leases, so the entries of old API servers never expire.
//
// quorate restore queues its record without the lease, because a service that waits for a dead cluster holds it. A queued record
// expires after 15 minutes, and a conditional write decides between beginning and canceling. A refusal that time could lift, such
// as that of a time in the future, is recorded and final.
package restore

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/keysample"
	"github.com/quorate/quorate/internal/topology"
)

// A Phase is the stage that a restore has reached. A restore never returns to an earlier phase.
type Phase string

const (
	// Queued means that the restore is recorded. The process that holds the lock for changing the cluster tries the backup stores,
	// and creates the new volumes. No instance has been terminated yet.
	Queued Phase = "Queued"
	// Canceled removes a queued restore from the log, as if it had never been requested.
	Canceled Phase = "Canceled"
	// Stopping terminates the control plane, retags the etcd volumes so that they are no longer used, and writes the restore
	// commands for etcd-manager. Everything in it can be repeated, because nothing runs that could read a command.
	Stopping Phase = "Stopping"
	// Restoring starts the control plane on empty volumes, waits for etcd-manager, and replaces the nodes on which it could run
	// the restore again. No command is written in it.
	Restoring Phase = "Restoring"
	// Finished means that every etcd cluster has quorum with the data of its backup.
	Finished Phase = "Finished"
)

// A Restore is the record of one restore. It holds everything needed to finish it, so that a started restore depends on neither
// Git nor the manifests.
type Restore struct {
	// Request is the value of quorate.dev/restore, with single spaces.
	Request string `json:"request"`
	// Confirmation is the ID that confirmed the restore. It also identifies the restore.
	Confirmation string `json:"confirmation"`
	Phase        Phase  `json:"phase"`
	// Manifests is the spec digest of the manifests whose plan was allowed together with the restore. It is empty if none was.
	Manifests string `json:"manifests,omitempty"`

	// Started is when the restore was recorded, and is reset when it leaves the queue. Stopped and Finished are when the phases
	// Stopping and Restoring ended.
	Started  time.Time `json:"started"`
	Stopped  time.Time `json:"stopped,omitzero"`
	Finished time.Time `json:"finished,omitzero"`

	// Backups has one entry for each etcd cluster, main first.
	Backups []Backup `json:"backups"`
	// Sample holds keys sampled from the backup of etcd main. It is dropped once the restored data has been compared with it.
	Sample keysample.Sample `json:"sample,omitempty"`
	// Groups are the control-plane and API server groups, by name.
	Groups map[string]Group `json:"groups,omitempty"`
	// Volumes are the ones to create, and OldVolumes the IDs of those that they replace, lost ones included.
	Volumes    []topology.Volume `json:"volumes,omitempty"`
	OldVolumes []string          `json:"oldVolumes,omitempty"`
	// Reserved is when a queued restore first requested all volumes, as spares. Spares has the IDs of those that AWS had provided
	// when it left the queue, by the name of the volume.
	Reserved time.Time         `json:"reserved,omitzero"`
	Spares   map[string]string `json:"spares,omitempty"`
	// Refusal is why a canceled restore must not be queued again with the same confirmation. It is stored in [Log.Refusals].
	Refusal condition.Condition `json:"-"`

	// Revision is that of etcd main when the restore finished. etcd-manager copies the keys into a new etcd cluster, so it is
	// unrelated to the revision of the backup.
	Revision int64 `json:"revision,omitempty"`
	// Fence lists what is replaced after the restore. It is zero until etcd-manager has executed all commands.
	Fence Fence `json:"fence,omitzero"`
	// ClusterID is that of the restored etcd main, and Mismatches counts its keys that differ from the sample.
	ClusterID  string `json:"clusterID,omitempty"`
	Mismatches int    `json:"mismatches,omitempty"`
}

// A Group holds the settings with which an Auto Scaling group is started again after the restore.
type Group struct {
	Min     int            `json:"min"`
	Zones   []string       `json:"zones"`
	Subnets []topology.Ref `json:"subnets"`
	// SubnetIDs are set before the control plane stops, if the group moves to other zones.
	SubnetIDs []string `json:"subnetIDs,omitempty"`
	// OldTemplate is the digest of the group's launch template, if the manifests that asked for the restore replace it.
	OldTemplate string `json:"oldTemplate,omitempty"`
}

// A Fence records the IDs of the instances and volumes that are removed after a restore: nodes whose etcd-manager could run the
// restore again, and the nodes and volumes of members that did not join.
type Fence struct {
	At        time.Time               `json:"at"`
	Instances []string                `json:"instances,omitempty"`
	Volumes   map[topology.Ref]string `json:"volumes,omitempty"`
}

// A Backup is what one etcd cluster is restored from.
type Backup struct {
	Etcd string `json:"etcd"`
	// Store is the URL of the backup store, and Name the backup's folder in it.
	Store string    `json:"store"`
	Name  string    `json:"name"`
	Taken time.Time `json:"taken"`
	// Size is the compressed size in bytes.
	Size int64 `json:"size"`
	// Revision and Keys are the revision and the number of keys that were found when the backup was verified.
	Revision int64 `json:"revision"`
	Keys     int64 `json:"keys"`
	// EtcdVersion is the version that the new etcd cluster runs.
	EtcdVersion string `json:"etcdVersion"`
}

// Ref returns the reference that represents a restore in plans and outcomes.
func Ref(cluster string) topology.Ref {
	return topology.Ref{Kind: topology.KindEtcdData, Name: cluster}
}

// resultingEtcd returns the state of etcd main after the finished restore. It has an alert if sampled keys did not match.
func (r Restore) resultingEtcd() Etcd {
	etcd := Etcd{ClusterID: r.ClusterID, QuorumSeen: r.Finished}
	if r.Mismatches > 0 {
		etcd.Alert = Alert{Since: r.Finished, Mismatches: r.Mismatches}
	}
	return etcd
}

// InProgress reports whether the restore is queued or running.
func (r Restore) InProgress() bool {
	return r.Phase == Queued || r.Phase == Stopping || r.Phase == Restoring
}

// Members returns the volumes of an etcd cluster, sorted by member name. The first running member in that order is
// etcd-manager's leader.
func (r Restore) Members(etcd string) []topology.Volume {
	volumes := slices.DeleteFunc(slices.Clone(r.Volumes), func(v topology.Volume) bool { return v.EtcdCluster != etcd })
	slices.SortFunc(volumes, func(a, b topology.Volume) int { return cmp.Compare(a.Member, b.Member) })
	return volumes
}

// CommandPath is where Quorate puts its command, below a backup store. etcd-manager executes every file of that name below
// control/, and deletes it afterwards. The folder is fixed, so that a second write cannot queue a second restore.
const CommandPath = "control/quorate-restore/_command.json"

// writeTestPath is a file that etcd-manager ignores, and that needs the same permission as [CommandPath].
const writeTestPath = "control/quorate-restore/write-test"

// Command returns the content of the command file for one backup, as etcd-manager-ctl restore-backup writes it.
func (r Restore) Command(b Backup) string {
	type object = map[string]any
	data, _ := json.Marshal(object{ // cannot fail
		"timestamp": strconv.FormatInt(r.Started.UnixNano(), 10),
		"restoreBackup": object{
			"backup":      b.Name,
			"clusterSpec": object{"memberCount": len(r.Members(b.Etcd)), "etcdVersion": b.EtcdVersion},
		},
	})
	return string(data)
}

// Describe returns the condition that reports a finished restore.
func (r Restore) Describe() condition.Condition {
	main := r.Backups[0]
	return condition.Of(condition.Restored,
		"backup", main.Name,
		"keys", main.Keys,
		"from", main.Revision,
		"revision", r.Revision,
		"took", r.Finished.Sub(r.Started).Round(time.Second),
	)
}

// IsForOutage reports whether the restore was confirmed on the condition that etcd has lost quorum.
func (r Restore) IsForOutage() bool {
	confirmed, _, _ := ParseID(r.Confirmation)
	return confirmed == confirm.Restore
}

// EtcdClusters returns the names of the etcd clusters that are restored, with main first.
func (r Restore) EtcdClusters() []string {
	names := []string{"main"}
	for _, volume := range r.Volumes {
		if !slices.Contains(names, volume.EtcdCluster) {
			names = append(names, volume.EtcdCluster)
		}
	}
	return names
}
