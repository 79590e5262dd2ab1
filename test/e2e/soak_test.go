//go:build soak

package e2e

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/quorate/quorate/internal/topology"
)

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

// TestKopsUpgrades runs testdata/kopsupgrade with each pair of versions.
func TestKopsUpgrades(t *testing.T) {
	t.Parallel()
	for upgrade := range strings.FieldsSeq(*kopsUpgrades) {
		from, to, _ := strings.Cut(upgrade, ":")
		lost := ""
		if strings.HasPrefix(from, "1.35.") && strings.HasPrefix(to, "1.36.") {
			lost = "kms:GenerateRandom"
		}
		for _, dns := range []string{"none", "private"} {
			t.Run(upgrade+"-dns-"+dns, func(t *testing.T) {
				runWithKopsVersions(t, "testdata/kopsupgrade", map[string]string{"FROM": from, "TO": to}, "DNS="+dns, "LOST="+lost)
			})
		}
	}
}

// TestExtendedScript runs the scripts in testdata/extended, which check that each feature is wired into the program.
func TestExtendedScript(t *testing.T) {
	t.Parallel()
	runScripts(t, scriptParams(install(t, nil)), "testdata/extended")
}

// TestGiteaExtendedScript runs the scripts in testdata/giteaextended against a real Gitea.
func TestGiteaExtendedScript(t *testing.T) {
	t.Parallel()
	runWithGitea(t, "testdata/giteaextended")
}

// TestSoakScript runs the scripts in testdata/soak, which take minutes each.
func TestSoakScript(t *testing.T) {
	t.Parallel()
	runScripts(t, scriptParams(install(t, nil)), "testdata/soak")
}

// TestGiteaSoakScript runs the scripts in testdata/giteasoak against a real Gitea.
func TestGiteaSoakScript(t *testing.T) {
	t.Parallel()
	runWithGitea(t, "testdata/giteasoak")
}

// TestKopsSlowScript runs the scripts of make soak ONLY='terraform e2e-aws'.
func TestKopsSlowScript(t *testing.T) {
	t.Parallel()
	setup := install(t, nil)
	runScripts(t, scriptParams(func(env *testscript.Env) error {
		env.Setenv("TERRAFORM_PROVIDER", os.Getenv("TERRAFORM_PROVIDER"))
		return setup(env)
	}), "testdata/kopsslow")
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
