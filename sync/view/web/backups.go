package web

import (
	"slices"
	"time"
)

// A Backup is the state of one etcd cluster's backups.
type Backup struct {
	Etcd string `json:"etcd"`
	// Newest is when the newest backup was taken, and Checked when one was last verified by a test restore; zero for never.
	Newest  time.Time `json:"newest,omitzero"`
	Checked time.Time `json:"checked,omitzero"`
	// Revision and Keys are what that verification restored. Revision is 0 if it restored nothing.
	Revision int64 `json:"revision,omitempty"`
	Keys     int64 `json:"keys,omitempty"`
	// Problem is set if the backup is missing, stale or corrupt, or could not be verified.
	Problem string `json:"problem,omitempty"`
}

// SetBackups sets the backups to show for a cluster. backups is nil if the service does not test-restore this cluster's
// backups.
func (b *Board) SetBackups(cluster string, backups []Backup) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !slices.Equal(b.backups[cluster], backups) {
		b.backups[cluster] = backups
		b.notifyChangeLocked()
	}
}
