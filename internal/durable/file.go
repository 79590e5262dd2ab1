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
)

// TempSuffix is the suffix of a file that is being written. Such a file must not be read. If a crash leaves one behind, the
// next write of the same file overwrites it.
const TempSuffix = ".new"

// WriteFile atomically replaces a file and syncs it to disk. After a crash the file has either its old content or all of data.
// The file's mode is 0600. Its directory must exist, and the same file must not be written concurrently.
func WriteFile(file string, data []byte) error {
	temporary := file + TempSuffix
	if err := writeSynced(temporary, data); err != nil {
		return err
	}
	if err := os.Rename(temporary, file); err != nil {
		return err
	}

	// The rename survives a power failure only once the directory is on disk too.
	return syncDir(filepath.Dir(file))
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

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return syncAndClose(dir)
}

func writeSynced(path string, data []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}

	if _, err := file.Write(data); err != nil {
		return errors.Join(err, file.Close())
	}
	return syncAndClose(file)
}

func syncAndClose(file *os.File) error {
	syncErr := file.Sync()
	closeErr := file.Close()
	return errors.Join(syncErr, closeErr)
}
