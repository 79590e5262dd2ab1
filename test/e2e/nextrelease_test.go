//go:build integration

package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/test/framework/testprocess"
)

// nextReleaseEdits add a launch template field as docs/development/architecture.md says. It is not zero in any cluster. They also
// change the layout of other types that are hashed. Each inserts a line after an anchor.
var nextReleaseEdits = []struct{ file, anchor, line string }{
	{"internal/topology/ec2.go", "type LaunchTemplate struct {", "NextEndpoint string `json:\"nextEndpoint\" default:\"enabled\"`"},
	{"desired/terraform/ec2.go", "template := topology.LaunchTemplate{", `NextEndpoint: metadata.stringAttr("http_endpoint"),`},
	{"actual/discovery/templateversion.go", "content := topology.LaunchTemplate{", `NextEndpoint: cmp.Or(string(metadata.HttpEndpoint), "enabled"),`},
	{"diff/ec2.go", "var launchTemplateFields = []fieldComparator{", `compareFields(InPlace, "nextEndpoint"),`},

	{"internal/topology/ec2.go", "type BlockDevice struct {", "NextRate int `json:\"nextRate\" default:\"\"`"},
	{"desired/kopsspec/cluster.go", "type Metadata struct {", "NextOwner string `json:\"nextOwner\"`"},
}

// TestScriptNextRelease runs testdata/nextrelease, where quorate-next is this source with nextReleaseEdits.
func TestScriptNextRelease(t *testing.T) {
	t.Parallel()

	next := filepath.Join(installPrograms(t, nil), "quorate-next")
	build := exec.CommandContext(t.Context(), "go", "build", "-overlay", writeOverlay(t), "-ldflags=-s -w", "-o", next, repositoryRoot+"/cmd/quorate")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the next release: %v\n%s", err, output)
	}

	runScripts(t, scriptParams(install(t, map[string]string{"quorate-next": next})), "testdata/nextrelease")
}

// writeOverlay returns the file that makes go build apply nextReleaseEdits.
func writeOverlay(t *testing.T) string {
	t.Helper()
	write := func(content string) string {
		file := filepath.Join(t.TempDir(), "overlay")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}

	replaced := map[string]string{}
	for _, edit := range nextReleaseEdits {
		original := filepath.Join(testprocess.Root(), edit.file)
		if replaced[original] == "" {
			replaced[original] = original
		}

		source, err := os.ReadFile(replaced[original])
		if err != nil {
			t.Fatal(err)
		}

		before, after, found := strings.Cut(string(source), edit.anchor)
		if !found {
			t.Fatalf("%s no longer contains %q", edit.file, edit.anchor)
		}
		replaced[original] = write(before + edit.anchor + "\n" + edit.line + after)
	}

	overlay, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		t.Fatal(err)
	}
	return write(string(overlay))
}
