package etcdmanager

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.uber.org/zap"
)

// restoreTimeout limits the time to start the new cluster and copy the keys, in real time.
const restoreTimeout = 2 * time.Minute

// A command is a file control/*/_command.json in the backup store.
type command struct {
	url string

	Timestamp     json.Number `json:"timestamp"`
	RestoreBackup struct {
		Backup      string      `json:"backup"`
		ClusterSpec clusterSpec `json:"clusterSpec"`
	} `json:"restoreBackup"`
}

// readCommands reads the pending commands. It runs when a manager becomes the leader, and in every cycle in which no member
// responds. A healthy cluster therefore does not notice a new command, and a leader keeps a command that another leader has
// executed.
func (m *Manager) readCommands() error {
	m.lead.commands = nil
	for _, url := range m.host.List(m.flags.backupStore + "/control/") {
		if path.Base(url) != "_command.json" {
			continue
		}
		data, err := m.host.Read(url)
		if err != nil {
			return err
		}
		c, decoder := command{url: url}, json.NewDecoder(bytes.NewReader(data))
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(&c); err != nil {
			return fmt.Errorf("parse %s: %w", url, err)
		}
		m.lead.commands = append(m.lead.commands, c)
	}
	return nil
}

// restore replaces any running members with a new cluster, and copies the keys of a backup into it. Leases, revisions and
// history are not restored. It needs a majority of the managers. A manager that starts later is added only if its volume is
// empty.
func (m *Manager) restore(_ context.Context, v view) (bool, error) {
	if len(m.lead.commands) == 0 {
		return false, nil
	}
	c := m.lead.commands[0]
	if len(v.managers) < majority(m.lead.spec.MemberCount) {
		return true, nil
	}
	if err := m.createCluster(v, c.RestoreBackup.ClusterSpec); err != nil {
		return true, err
	}
	pairs, err := m.readBackup(c.RestoreBackup.Backup)
	if err != nil {
		return true, fmt.Errorf("read backup %s: %w", c.RestoreBackup.Backup, err)
	}
	if err := m.copyKeys(pairs); err != nil {
		return true, err
	}
	spec, _ := json.Marshal(c.RestoreBackup.ClusterSpec) // like the real manager's, this JSON differs from kops's in white space
	if err := m.host.Write(m.flags.backupStore+"/control/etcd-cluster-spec", spec); err != nil {
		return true, err
	}
	m.log.Info("restored a backup", "backup", c.RestoreBackup.Backup, "keys", len(pairs))
	m.lead.commands = m.lead.commands[1:]
	return true, m.host.Remove(c.url)
}

// copyKeys waits for the new cluster to serve, and writes the keys into it.
func (m *Manager) copyKeys(pairs []*mvccpb.KeyValue) error {
	ctx, cancel := context.WithTimeout(m.ctx, restoreTimeout)
	defer cancel()
	for !m.report().healthy {
		if err := sleep(ctx, probeInterval); err != nil {
			return err
		}
	}
	client := m.client()
	for _, kv := range pairs {
		if _, err := client.Put(ctx, string(kv.Key), string(kv.Value)); err != nil {
			return err
		}
	}
	return nil
}

// readBackup returns the newest value of every key.
func (m *Manager) readBackup(name string) ([]*mvccpb.KeyValue, error) {
	packed, err := m.host.Read(m.flags.backupStore + "/" + name + "/etcd.backup.gz")
	if err != nil {
		return nil, err
	}
	reader, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	snapshot, err := io.ReadAll(reader)
	if err != nil {
		return nil, err
	}
	database := snapshot[:max(len(snapshot)-sha256.Size, 0)]
	if sum := sha256.Sum256(database); !bytes.HasSuffix(snapshot, sum[:]) {
		return nil, errors.New("its checksum is wrong")
	}
	file := filepath.Join(m.volume, "restore.db")
	if err := os.WriteFile(file, database, 0o600); err != nil {
		return nil, err
	}
	defer func() { _ = os.Remove(file) }()
	db := backend.NewDefaultBackend(zap.NewNop(), file)
	defer db.Close()
	store := mvcc.NewStore(zap.NewNop(), db, &lease.FakeLessor{}, mvcc.StoreConfig{})
	defer store.Close()
	all, err := store.Range(m.ctx, []byte{0}, []byte{}, mvcc.RangeOptions{})
	if err != nil {
		return nil, err
	}
	return all.KVs, nil
}
