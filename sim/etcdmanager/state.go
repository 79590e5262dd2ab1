package etcdmanager

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// The files and directories on a member's volume.
const (
	stateFile = "state"
	dataDir   = "data"
	pkiDir    = "pki"
	trashDir  = "data-trashcan"
)

// state is what a manager stores about its member on the volume. The zero value means that the manager is idle.
type state struct {
	// Token identifies the etcd cluster. Each new cluster has a different one.
	Token string
	// New is true while the member is bootstrapping a new cluster.
	New bool
	// Quarantined members serve clients on a different port, which API servers do not use.
	Quarantined bool
	Version     string
	// Peers holds the peer URLs at the time the member was started, by name.
	Peers map[string]string
}

func (s state) idle() bool { return s.Token == "" }

func readState(volume string) (state, error) {
	data, err := os.ReadFile(filepath.Join(volume, stateFile))
	if errors.Is(err, fs.ErrNotExist) {
		return state{}, nil
	}
	if err != nil {
		return state{}, err
	}
	var s state
	if err := json.Unmarshal(data, &s); err != nil {
		return state{}, fmt.Errorf("read the state on the volume: %w", err)
	}
	return s, nil
}

func (s state) write(volume string) error {
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(volume, stateFile), data, 0o600)
}

// isUnused reports whether a volume has never been used.
func isUnused(volume string) bool {
	for _, name := range []string{stateFile, dataDir, trashDir} {
		if _, err := os.Stat(filepath.Join(volume, name)); !errors.Is(err, fs.ErrNotExist) {
			return false
		}
	}
	return true
}

// moveToTrash moves the data of a cluster to the trash directory. It deletes nothing.
func moveToTrash(volume, token string) error {
	if err := os.MkdirAll(filepath.Join(volume, trashDir), 0o700); err != nil {
		return err
	}
	err := os.Rename(filepath.Join(volume, dataDir, token), filepath.Join(volume, trashDir, token))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the member never wrote any data
	}
	return err
}
