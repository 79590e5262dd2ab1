package archtest

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/mod/modfile"
)

// If the version of a shared module differs, the Kubernetes client is compiled twice, which adds minutes to a first build.
func TestQuorateAndKopsShareDependencyVersions(t *testing.T) {
	service := versionsIn(t, filepath.Join(root, "go.mod"))
	for module, version := range versionsIn(t, filepath.Join(root, "hack/tools/kops/go.mod")) {
		if other, shared := service[module]; shared && other != version {
			t.Errorf("go.mod has %s %s, and hack/tools/kops/go.mod has %s; go get the newer one in both", module, other, version)
		}
	}
}

// Quorate runs the user's kops binary. Linking kops would tie Quorate to one version of it.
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
