package durable

import (
	"os"
	"path/filepath"
	"strings"
)

// WriteCache atomically replaces a file under root, without fsync. root must hold only data that can be rebuilt, because
// anything in the way is removed: a directory in place of the file, or a file in place of a directory.
func WriteCache(root, file string, data []byte) error {
	if err := MakeCacheDir(root, filepath.Dir(file)); err != nil {
		return err
	}

	temporary := file + TempSuffix
	for _, name := range []string{file, temporary} {
		if info, err := os.Lstat(name); err == nil && !info.Mode().IsRegular() {
			_ = os.RemoveAll(name) // if this fails, the write reports the error
		}
	}

	if err := os.WriteFile(temporary, data, 0o600); err != nil {
		return err
	}
	return os.Rename(temporary, file)
}

// MakeCacheDir creates dir. Files below root that are in the way are removed; root itself never is.
func MakeCacheDir(root, dir string) error {
	if err := os.MkdirAll(dir, 0o700); err == nil {
		return nil
	}

	rootPrefix := filepath.Clean(root) + string(filepath.Separator)
	for current := filepath.Clean(dir); strings.HasPrefix(current, rootPrefix); current = filepath.Dir(current) {
		if info, err := os.Lstat(current); err == nil && !info.IsDir() {
			_ = os.Remove(current) // if this fails, MkdirAll reports the error
		}
	}
	return os.MkdirAll(dir, 0o700)
}
