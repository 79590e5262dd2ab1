package durable_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/quorate/quorate/internal/durable"
)

func TestWriteReplacesContentWithOwnerOnlyMode(t *testing.T) {
	file := filepath.Join(t.TempDir(), "deep", "memory.json")
	for _, value := range []string{"first, and long", "second"} {
		if err := durable.WriteJSON(file, value); err != nil {
			t.Fatal(err)
		}
		checkContent(t, file, `"`+value+`"`+"\n")
	}
	info, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	if info.Mode().Perm() != 0o600 {
		t.Errorf("mode = %v, want 0600", info.Mode())
	}
}

func TestLeftoverTempFileIsOverwritten(t *testing.T) {
	file := filepath.Join(t.TempDir(), "memory")
	if err := os.WriteFile(file+durable.TempSuffix, []byte("a long half of something"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := durable.WriteFile(file, []byte("short")); err != nil {
		t.Fatal(err)
	}
	checkContent(t, file, "short")
	if _, err := os.Stat(file + durable.TempSuffix); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Stat of the temporary file: error = %v, want ErrNotExist", err)
	}
}

func TestFailedWriteKeepsOldContent(t *testing.T) {
	file := filepath.Join(t.TempDir(), "memory")
	if err := durable.WriteFile(file, []byte("old")); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(file+durable.TempSuffix, 0o700); err != nil { // a directory blocks the temporary file
		t.Fatal(err)
	}
	if err := durable.WriteFile(file, []byte("new")); err == nil {
		t.Error("WriteFile succeeded although the temporary file cannot be created")
	}
	if err := durable.WriteJSON(file, func() {}); err == nil {
		t.Error("WriteJSON succeeded for a function, want an error")
	}
	checkContent(t, file, "old")
}

func checkContent(t *testing.T, file, want string) {
	t.Helper()
	if got, err := os.ReadFile(file); string(got) != want || err != nil {
		t.Errorf("%s contains %q (%v), want %q", file, got, err, want)
	}
}

func TestLockIsExclusive(t *testing.T) {
	file := filepath.Join(t.TempDir(), "folder")
	unlock, err := durable.Lock(file)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := durable.Lock(file); !errors.Is(err, durable.ErrLocked) {
		t.Errorf("second Lock: error = %v, want ErrLocked", err)
	}
	unlock()
	if unlock, err = durable.Lock(file); err != nil {
		t.Fatal(err)
	}
	unlock()
}
