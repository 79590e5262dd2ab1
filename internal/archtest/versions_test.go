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
	for module, version := range versionsIn(t, filepath.Join(root, "hack/tools/kops/go.mod")) {
		if other, shared := service[module]; shared && other != version {
			t.Errorf("go.mod has %s %s, and hack/tools/kops/go.mod has %s; go get the newer one in both", module, other, version)
		}
	}
}

// The product runs the user's kops. Linking one version of it is what tied Quorate to that version.
func TestTheProductDoesNotRequireKops(t *testing.T) {
	if version, found := versionsIn(t, filepath.Join(root, "go.mod"))["k8s.io/kops"]; found {
		t.Errorf("go.mod requires kops %s", version)
	}
}

// go install PACKAGE@VERSION refuses a module with either directive.
func TestTheModuleCanBeInstalled(t *testing.T) {
	if module := parseModule(t, filepath.Join(root, "go.mod")); len(module.Replace)+len(module.Exclude) > 0 {
		t.Error("go.mod has a replace or exclude directive")
	}
}

func parseModule(t *testing.T, file string) *modfile.File {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := modfile.Parse(file, data, nil)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

func versionsIn(t *testing.T, file string) map[string]string {
	t.Helper()
	versions := map[string]string{}
	for _, r := range parseModule(t, file).Require {
		versions[r.Mod.Path] = r.Mod.Version
	}
	return versions
}
