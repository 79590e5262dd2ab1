package archtest

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/mod/modfile"
)

// TestWhatBothProgramsUseIsCompiledOnce holds the versions of shared modules equal: one that differs makes the compiler
// do Kubernetes' client a second time, which is minutes of somebody's first build.
func TestWhatBothProgramsUseIsCompiledOnce(t *testing.T) {
	service := versionsIn(t, filepath.Join(root, "go.mod"))
	for _, file := range []string{filepath.Join(root, "tools/kops/go.mod"), filepath.Join(root, "sim/go.mod")} {
		for module, version := range versionsIn(t, file) {
			if other, shared := service[module]; shared && other != version {
				t.Errorf("go.mod has %s %s, and %s has %s; go get the newer one in both", module, other, file, version)
			}
		}
	}
}

// The product runs the user's kops. Linking one version of it is what tied Quorate to that version.
func TestNoModuleOfTheProductRequiresKops(t *testing.T) {
	for _, file := range []string{"go.mod", "sim/go.mod"} {
		if version, found := versionsIn(t, filepath.Join(root, file))["k8s.io/kops"]; found {
			t.Errorf("%s requires kops %s", file, version)
		}
	}
}

func versionsIn(t *testing.T, file string) map[string]string {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := modfile.Parse(file, data, nil)
	if err != nil {
		t.Fatal(err)
	}
	versions := map[string]string{}
	for _, r := range parsed.Require {
		versions[r.Mod.Path] = r.Mod.Version
	}
	return versions
}
