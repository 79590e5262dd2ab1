//go:build integration

package e2e

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

// TestGiteaScript runs the scripts in testdata/gitea against a real Gitea, whose URL is in GITEA. The tokens of the users robot,
// ada and bob are in ROBOT, ADA and BOB. robot owns the repository robot/clusters, and the other users have write access.
func TestGiteaScript(t *testing.T) {
	t.Parallel()
	runWithGitea(t, "testdata/gitea")
}

// TestKopsVersions runs testdata/kopsversions with each version of kops, and the same quorate.
func TestKopsVersions(t *testing.T) {
	t.Parallel()
	for version := range strings.FieldsSeq(*kopsVersions) {
		minor, _ := topology.MinorVersion(version)
		kubernetes := fmt.Sprintf("1.%d.0", minor-1) // this kops has built-in checksums for that version
		t.Run(version, func(t *testing.T) {
			runWithKopsVersions(t, "testdata/kopsversions", map[string]string{"KOPS": version}, "KUBERNETES="+kubernetes)
		})
	}
}

// rerunWithoutNetwork runs the test in a network namespace, where kops cannot reach the internet.
func rerunWithoutNetwork(t *testing.T, flags ...string) {
	install(t, nil) // skips if kops is missing, and builds quorate while modules can be downloaded
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	args := []string{self, "-test.run=^" + t.Name() + "$"}
	for _, name := range append(flags, "patience", "test.parallel", "test.timeout") {
		args = append(args, "-"+name+"="+flag.Lookup(name).Value.String())
	}
	out, err := exec.Command("alone", append(args, fmt.Sprint("-test.v=", testing.Verbose()))...).CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Error(err)
	}
}
