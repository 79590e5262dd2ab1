package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/quorate/quorate/sim/testprocess"
)

const repositoryRoot = "../.."

// linkOrCopy makes no symbolic link: quorate would follow it, and take the other programs from there.
func linkOrCopy(from, to string) error {
	if os.Link(from, to) == nil {
		return nil
	}
	// Not in this process: a test that forks meanwhile would keep the file open for writing, and it could not be run.
	return exec.Command("cp", from, to).Run()
}

func TestScriptBinaryHasNoSimulatorAndNoEtcdServer(t *testing.T) {
	t.Parallel()
	for program, want := range map[string]bool{"quorate": false, simProgram: true} {
		binary, err := os.ReadFile(filepath.Join(testprocess.Quorate(t), program))
		if err != nil {
			t.Fatal(err)
		}
		// The product has etcd's storage layer, to verify backups, but nothing that starts a member.
		for _, name := range []string{"github.com/quorate/quorate/sim/", "go.etcd.io/etcd/server/v3/embed.StartEtcd"} {
			if got := bytes.Contains(binary, []byte(name)); got != want {
				t.Errorf("%s contains %q: %t, want %t", program, name, got, want)
			}
		}
	}
}
