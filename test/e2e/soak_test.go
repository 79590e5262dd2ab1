//go:build soak

package e2e

import (
	"os"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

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
