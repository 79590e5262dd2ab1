package e2e

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/quorate/quorate/test/framework/testprocess"
)

const repositoryRoot = "../.."

// simProgram is the separate binary with the simulator and the demo.
const simProgram = "quorate-sim"

// linkOrCopy hard-links or copies a file. A symlink would not work: quorate would follow it, and search for the other programs
// beside the target.
func linkOrCopy(from, to string) error {
	if os.Link(from, to) == nil {
		return nil
	}
	// Copy in a subprocess. Otherwise a concurrent fork could keep the file open for writing, and running it would fail.
	return exec.Command("cp", from, to).Run()
}

func TestScriptBinaryHasNoSimulatorAndNoEtcdServer(t *testing.T) {
	t.Parallel()
	for program, want := range map[string]bool{"quorate": false, simProgram: true} {
		binary, err := os.ReadFile(filepath.Join(testprocess.Quorate(t), program))
		if err != nil {
			t.Fatal(err)
		}
		// quorate links etcd's storage layer to verify backups, but must not link the code that starts a member.
		for _, name := range []string{"github.com/quorate/quorate/sim/", "go.etcd.io/etcd/server/v3/embed.StartEtcd"} {
			if got := bytes.Contains(binary, []byte(name)); got != want {
				t.Errorf("%s contains %q: %t, want %t", program, name, got, want)
			}
		}
	}
}
