//go:build integration

package systemd

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// installUnit writes a copy of the unit whose ExecStart names an existing binary, and returns its path.
func installUnit(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(unit)
	if err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), unit)
	if err := os.WriteFile(file, []byte(strings.Replace(string(text), "/usr/local/bin/quorate", self, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestSystemdAcceptsTheUnit(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "systemd-analyze", "verify", "--man=no", installUnit(t)).CombinedOutput()
	if err != nil || len(out) > 0 {
		t.Errorf("systemd-analyze verify: %v, want no output, got:\n%s", err, out)
	}
}

// systemd rates the exposure of a unit from 0 (fully confined) to 100 (not confined).
func TestUnitIsHardened(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "systemd-analyze", "security", "--offline=true", "--threshold=15", "--no-pager", installUnit(t)).CombinedOutput()
	if err != nil {
		t.Errorf("systemd-analyze security: %v, want an exposure of at most 15, got:\n%s", err, out)
	}
}
