// Package durable writes files so that they survive a killed process or a power failure.
//
// Start with [WriteFile]. lock.go has a lock between processes. cache.go caches data that can be rebuilt.
//
// Errors of package os are returned unwrapped, because they name the operation and the file.
package durable

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
)

// WriteFile atomically replaces a file and syncs it to disk. After a crash the file has either its old content or all of data, and
// a temporary file whose name begins with a dot may be left beside it. The file's mode is 0600. Its directory must exist.
func WriteFile(file string, data []byte) error {
	dir := filepath.Dir(file)
	if err := renameio.WriteFile(file, data, 0o600, renameio.WithTempDir(dir), renameio.WithStaticPermissions(0o600)); err != nil {
		return err
	}

	// The rename survives a power failure only once the directory is on disk too.
	handle, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(handle.Sync(), handle.Close())
}

// Remove deletes a file. A missing file is not an error.
func Remove(file string) error {
	if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// WriteJSON writes a value as indented JSON with [WriteFile], and creates the directory if needed.
func WriteJSON(file string, value any) error {
	data, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return fmt.Errorf("encode %s: %w", file, err)
	}

	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return WriteFile(file, append(data, '\n'))
}

// ReadJSON decodes a JSON file into value. If the file does not exist, value is unchanged and there is no error.
func ReadJSON(file string, value any) error {
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	if err := json.Unmarshal(data, value); err != nil {
		return fmt.Errorf("%s is damaged; remove it: %w", file, err)
	}
	return nil
}
