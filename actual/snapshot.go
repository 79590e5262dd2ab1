package actual

import "time"

// A Snapshot is an EBS snapshot of the volume of an etcd member.
type Snapshot struct {
	ID     string    `json:"id"`
	Etcd   string    `json:"etcd"`
	Member string    `json:"member"`
	Volume string    `json:"volume"`
	Time   time.Time `json:"time"`
	// SizeGiB is the size of the source volume.
	SizeGiB int           `json:"sizeGiB"`
	State   SnapshotState `json:"state"`
	// IsRoutine is set if Quorate took it before terminating an instance. Only those are pruned.
	IsRoutine bool `json:"-"`
	// Progress and Message are as reported by EC2.
	Progress, Message string `json:"-"`
}

// A SnapshotState is the EC2 state of a snapshot.
type SnapshotState string

// The EC2 snapshot states.
const (
	SnapshotPending   SnapshotState = "pending"
	SnapshotCompleted SnapshotState = "completed"
	SnapshotFailed    SnapshotState = "error"
)

// Snapshots is a list of snapshots, newest first.
type Snapshots []Snapshot

// Routine returns the snapshots that Quorate has taken of the given volumes. etcdByVolume maps their IDs to etcd clusters.
func (all Snapshots) Routine(etcdByVolume map[string]string) (found Snapshots) {
	for _, snapshot := range all {
		snapshot.Etcd = etcdByVolume[snapshot.Volume]
		if snapshot.IsRoutine && snapshot.Etcd != "" {
			found = append(found, snapshot)
		}
	}
	return found
}
