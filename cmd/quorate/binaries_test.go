package main

import (
	"debug/buildinfo"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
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
		info, err := buildinfo.ReadFile(filepath.Join(testprocess.BuildQuorate(t), program))
		if err != nil {
			t.Fatal(err)
		}
		for _, module := range []string{"github.com/quorate/quorate/sim", "go.etcd.io/etcd/server/v3"} {
			if got := strings.Contains(info.String(), "\t"+module+"\t"); got != want {
				t.Errorf("%s contains %s: %t, want %t", program, module, got, want)
			}
		}
	}
}
