package durable_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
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

func TestFailedWriteKeepsOldContent(t *testing.T) {
	// The name leaves no room for that of a temporary file.
	file := filepath.Join(t.TempDir(), strings.Repeat("n", 255))
	if err := os.WriteFile(file, []byte("old"), 0o600); err != nil {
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

func TestConcurrentWritersLeaveOneWholeFile(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "entry")

	var writers sync.WaitGroup
	for size := range 8 {
		writers.Go(func() {
			for range 50 {
				if err := durable.WriteCache(dir, file, []byte(strings.Repeat("x", size)+"end")); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	writers.Wait()

	if got, _ := os.ReadFile(file); strings.TrimLeft(string(got), "x") != "end" {
		t.Errorf("the file has %q, want what one writer wrote", got)
	}
	if entries, _ := os.ReadDir(dir); len(entries) != 1 {
		t.Errorf("the directory has %v, want no temporary file", entries)
	}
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
