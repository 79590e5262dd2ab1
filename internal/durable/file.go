// Package durable answers one question: how is a file kept although the process is killed, or the power fails? Start
// with [WriteFile]. lock.go keeps two processes apart, and cache.go writes what may be lost.
package durable

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Unfinished ends the name of a file that is being written. One that a crash left is overwritten by the next
// write of the same file, and should not be read.
const Unfinished = ".new"

// WriteFile leaves either the old content or the data, whole, whenever the process or the power fails, and
// the data once it has returned. Only the owner may read it. The folder must be there, and no other writer may
// write the same file at the same time.
func WriteFile(file string, data []byte) error {
	if err := writeSynced(file+Unfinished, data); err != nil {
		return err
	}
	if err := os.Rename(file+Unfinished, file); err != nil {
		return err
	}
	return syncFolder(filepath.Dir(file))
}

// Remove takes a file away, and is content if there is none.
func Remove(file string) error {
	if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// WriteJSON writes a value like WriteFile, in lines that a person can read, and makes the folder if it must.
func WriteJSON(file string, value any) error {
	data, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return WriteFile(file, append(data, '\n'))
}

// ReadJSON reads what WriteJSON wrote. Without a file the value stays as it is.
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

func syncFolder(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func writeSynced(file string, data []byte) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
