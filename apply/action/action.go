package action

import (
	"fmt"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/topology"
)

// An Action is a value of one of the types in this file.
type Action any

// Lists of actions, for work that one zone's outage must not stop.
type (
	// Each tries all its actions, and fails if any does.
	Each []Action
	// BestEffort tries all its actions, and never fails.
	BestEffort []Action
)

// Checks whose answer must be fresh at the moment of acting.
type (
	// CheckPause waits while the cluster is paused, or the state store cannot be read.
	CheckPause struct{}
	// ConfirmCommit waits unless the manifests are known to be the newest.
	ConfirmCommit struct{}
	// CheckGate waits until the quorum gate allows a change of a control-plane group. What names the change for the operator.
	CheckGate struct {
		Group topology.Ref
		What  string
	}
	// AwaitTakeover waits until the load balancer that a step moves traffic to is ready.
	AwaitTakeover struct{ Step order.Step }
	// AwaitCapacity waits until the remaining groups can take over from a group that is deleted.
	AwaitCapacity struct{ Group topology.Ref }
	// AwaitVolumeGrowth waits until the etcd volumes of a control-plane group have their new size.
	AwaitVolumeGrowth struct{ Change diff.Change }
)

// Changes of AWS resources.
type (
	// Create creates a resource.
	Create struct{ Resource topology.Resource }
	// Update writes the changed fields of a resource, except for a group's launch template version.
	Update struct{ Change diff.Change }
	// Delete deletes a resource that is neither a group nor an etcd volume.
	Delete struct{ Resource topology.Resource }
	// FinishTakeover cleans up after the step that deletes a replaced load balancer.
	FinishTakeover struct{ Step order.Step }
	// PutObject writes a file below the URL of a store.
	PutObject struct{ Store, Path, Content string }
	// RotateKeys writes one step of a key rotation into the keysets.
	RotateKeys struct{ Write kopskeyset.Write }
	// TagInstance sets a tag on an instance.
	TagInstance struct{ Instance, Key, Value string }
	// UntagInstance removes a tag from an instance.
	UntagInstance struct{ Instance, Key string }
	// Retag changes the tags of any number of instances, volumes and network interfaces. It sets tags after it has removed the others.
	Retag struct {
		IDs  []string
		Tags diff.KeyChange
	}
	// LabelNode changes the labels of a Kubernetes node.
	LabelNode struct {
		Node   string
		Labels diff.KeyChange
	}
	// EvictPod evicts a pod, given as NAMESPACE/NAME, so that its controller starts another.
	EvictPod struct{ Pod string }
)

// Changes of Auto Scaling groups that remove no instance.
type (
	// Mark records a rollout or a repair in a tag of a group.
	Mark struct {
		Group, Key string
		Value      fmt.Stringer
	}
	// Unmark removes such tags.
	Unmark struct {
		Group string
		Keys  []string
	}
	// ArchiveBootFiles saves the files that a group boots from, so that it can roll back to that launch template version.
	ArchiveBootFiles struct {
		Group   topology.Resource
		Version string
	}
	// ArchiveSharedFiles does the same for the files that the group shares with others, before those are overwritten.
	ArchiveSharedFiles struct {
		Group, Version string
		// BootHash is that of the version.
		BootHash string
		Files    topology.SharedBootFiles
	}
	// ArchiveLaunchSettings does the same for the group's own settings.
	ArchiveLaunchSettings struct {
		Group    string
		Settings topology.LaunchSettings
	}
	// CorrectBootFiles rewrites the boot files of a group, if they have drifted.
	CorrectBootFiles struct{ Change diff.Change }
	// WriteTemplate writes a new version of the launch template that a group follows, together with the group's boot files.
	WriteTemplate struct {
		Group    topology.AutoScalingGroup
		Template diff.Change
	}
	// CopyTemplate does the same with the content, the boot files and the tags of an earlier version.
	CopyTemplate struct{ Group, Version string }
	// VerifyTemplate fails unless Auto Scaling accepts the version that a group launches. It also writes the named Fields
	// of Settings, which are accepted or refused together with it.
	VerifyTemplate struct {
		Group    string
		Settings topology.LaunchSettings
		Fields   []string
	}
	// FollowLatest switches a group that Terraform or a user has pinned to $Latest, and writes the boot files of that version.
	FollowLatest struct{ Group topology.AutoScalingGroup }
	// Unpin is FollowLatest for a group whose version has the same content as $Latest.
	Unpin struct{ Group string }
	// StartGroup raises the minimum size of a group. It also moves the group, if SubnetIDs are given.
	StartGroup struct {
		Group     topology.AutoScalingGroup
		Min       int
		SubnetIDs []string
	}
)

// Changes of etcd volumes.
type (
	// CreateVolume creates an empty volume. Token makes the request idempotent across commits. If the spare volume with the ID Spare
	// still exists, that gets the volume's tags instead.
	CreateVolume struct {
		Volume       topology.Volume
		Token, Spare string
	}
	// DeleteSpareVolume deletes an empty volume that no member has had.
	DeleteSpareVolume struct{ ID string }
	// RetireVolume retags a volume, so that etcd-manager ignores it.
	RetireVolume struct {
		Volume     topology.Volume
		ID, Reason string
		Tags       topology.Tags
	}
	// DeleteVolume deletes a volume, once it has a completed snapshot.
	DeleteVolume struct{ Volume topology.Volume }
	// DetachVolume detaches a volume from a dead instance.
	DetachVolume struct {
		Volume, Instance string
		Force            bool
	}
	// Snapshot starts a snapshot of a member's volume.
	Snapshot struct {
		Etcd, Member string
		Volume       actual.Volume
	}
	// PruneSnapshots deletes all but the newest snapshots of an etcd cluster.
	PruneSnapshots struct {
		Etcd      string
		Snapshots actual.Snapshots
	}
)

// Removals of nodes, which apply/node drains first.
type (
	// RemoveWorkers advances the removal of the Instances of a group. While Blocker is set, all wait that are not draining already.
	// Before is carried out before the first of them is touched.
	RemoveWorkers struct {
		Group     topology.InstanceGroup
		Reason    RemovalReason
		Instances []string
		Blocker   condition.Condition
		Before    []Action
	}
	// DeleteWorkers deletes a worker group that has no instance left.
	DeleteWorkers struct{ Group topology.AutoScalingGroup }
	// DrainForStop cordons all workers, and deletes the pods on those of a group.
	DrainForStop struct{ Group topology.AutoScalingGroup }
	// ReplaceControlPlaneNode advances the replacement of a group's node. Update is carried out once the quorum gate is open.
	// While Blocker is set, the node stays in service or returns to it.
	ReplaceControlPlaneNode struct {
		Group   topology.AutoScalingGroup
		Update  Decision
		Blocker condition.Condition
	}
	// ReturnToService returns control-plane nodes to service, unless they are still to be replaced. If Working is set, only the
	// node of that group may stay out.
	ReturnToService struct{ Working topology.Ref }
)

// A RemovalReason says why workers go. It sets their pace, and what they wait for.
type RemovalReason string

// The reasons.
const (
	ForRollout   RemovalReason = "rollout"
	ForRollback  RemovalReason = "rollback"
	ForScaleDown RemovalReason = "scale-down" // also for the deletion of a group
	ForRepair    RemovalReason = "repair"
	ForIdleSurge RemovalReason = "idle surge" // while a rollout stands still
)

// What Quorate changes in a worker group only for as long as it removes instances.
type (
	// RaiseSurge gives a group Count instances beyond its size.
	RaiseSurge struct {
		Group topology.AutoScalingGroup
		Count int
	}
	// TrimSurge takes back the part of that which has not launched.
	TrimSurge struct{ Group topology.AutoScalingGroup }
	// Protect gives instances scale-in protection.
	Protect struct {
		Group     string
		Instances []string
	}
	// Unprotect takes that protection back.
	Unprotect struct {
		Group     string
		Instances []string
	}
)

// Removals without a drain. internal/archtest lists the operations that may use them, each with its reason.
type (
	// Terminate terminates an instance without waiting for lifecycle hooks. InGroup also tells Auto Scaling.
	Terminate struct {
		Instance string
		InGroup  bool
	}
	// DetachInstance removes an instance from its group, which launches a replacement.
	DetachInstance struct{ Group, Instance string }
	// SetDesiredToZero sets the minimum size and the desired capacity of a group to zero.
	SetDesiredToZero struct{ Group string }
	// ScaleToZero also lowers the maximum size to Max, and terminates what Auto Scaling leaves running.
	ScaleToZero struct {
		Group topology.AutoScalingGroup
		Max   int
	}
	// DeleteGroup deletes a group with its instances.
	DeleteGroup struct{ Group string }
)
