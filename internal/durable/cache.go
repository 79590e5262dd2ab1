package durable

import (
	"os"
	"path/filepath"
	"strings"
)

// WriteCache replaces a file at or below root atomically, without waiting for the disk. root holds only what can be
// rebuilt, so anything in the way is removed: a directory in place of the file, or a file in place of a directory.
func WriteCache(root, file string, data []byte) error {
	if err := MakeCacheDir(root, filepath.Dir(file)); err != nil {
		return err
	}
	for _, name := range []string{file, file + Unfinished} {
		if info, err := os.Lstat(name); err == nil && !info.Mode().IsRegular() {
			_ = os.RemoveAll(name) // the write reports what is left
		}
	}
	if err := os.WriteFile(file+Unfinished, data, 0o600); err != nil {
		return err
	}
	return os.Rename(file+Unfinished, file)
}

// MakeCacheDir creates dir. Files below root that are in the way are removed; root itself never is.
func MakeCacheDir(root, dir string) error {
	if os.MkdirAll(dir, 0o700) == nil {
		return nil
	}
	below := filepath.Clean(root) + string(filepath.Separator)
	for at := filepath.Clean(dir); strings.HasPrefix(at, below); at = filepath.Dir(at) {
		if info, err := os.Lstat(at); err == nil && !info.IsDir() {
			_ = os.Remove(at) // MkdirAll reports what is left
		}
	}
	return os.MkdirAll(dir, 0o700)
}
