package etcdmanager

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"
)

// clusterSpec is the desired state of an etcd cluster, which kops writes to control/etcd-cluster-spec.
type clusterSpec struct {
	MemberCount int    `json:"memberCount"`
	EtcdVersion string `json:"etcdVersion"`
}

func (m *Manager) readSpec() (clusterSpec, error) {
	var spec clusterSpec
	data, err := m.host.Read(m.flags.backupStore + "/control/etcd-cluster-spec")
	if err != nil {
		return spec, fmt.Errorf("read what the etcd cluster shall be: %w", err)
	}
	return spec, json.Unmarshal(data, &spec)
}

const createdObject = "/control/etcd-cluster-created"

// isCreated reports whether the etcd cluster has been bootstrapped. If the marker cannot be read, that is an error and not
// proof of its absence.
func (m *Manager) isCreated() (bool, error) {
	_, err := m.host.Read(m.flags.backupStore + createdObject)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func (m *Manager) markCreated() error {
	return m.host.Write(m.flags.backupStore+createdObject, fmt.Appendf(nil, `{"timestamp":%d}`, m.host.Now().UnixNano()))
}

// backup writes a snapshot to the backup store. It writes the metadata last, because a backup does not count without it.
func (m *Manager) backup(ctx context.Context, v view) error {
	if v.client == nil {
		return errors.New("back up: no member answers")
	}
	snapshot, err := v.client.Snapshot(ctx)
	if err != nil {
		return fmt.Errorf("back up: %w", err)
	}
	defer snapshot.Close()
	var packed bytes.Buffer
	writer := gzip.NewWriter(&packed)
	if _, err := io.Copy(writer, snapshot); err != nil {
		return fmt.Errorf("back up: %w", err)
	}
	if err := writer.Close(); err != nil {
		return err
	}
	now := m.host.Now().UTC()
	m.lead.backups++
	folder := fmt.Sprintf("%s/%s-%06d/", m.flags.backupStore, now.Format(time.RFC3339), m.lead.backups)
	if err := m.host.Write(folder+"etcd.backup.gz", packed.Bytes()); err != nil {
		return fmt.Errorf("back up: %w", err)
	}
	meta, err := json.Marshal(map[string]any{"etcdVersion": m.lead.spec.EtcdVersion, "timestamp": now.Unix(), "clusterSpec": m.lead.spec})
	if err != nil {
		return err
	}
	m.lead.lastBackup = time.Now()
	return m.host.Write(folder+"_etcd_backup.meta", meta)
}
