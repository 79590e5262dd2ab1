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
	renderers, err := filepath.Glob(filepath.Join(root, "desired/kops/*.mod"))
	if err != nil || len(renderers) < 2 {
		t.Fatalf("found %v, %v", renderers, err)
	}
	renderers = append(renderers, filepath.Join(root, "sim/go.mod"))
	service := versionsIn(t, filepath.Join(root, "go.mod"))
	for _, file := range renderers {
		for module, version := range versionsIn(t, file) {
			if other, shared := service[module]; shared && other != version {
				t.Errorf("go.mod has %s %s, and %s has %s; go get the newer one in both", module, other, file, version)
			}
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
