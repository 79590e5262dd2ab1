package rendering_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired/rendering"
)

// These requests do not pass package desired, which would refuse them.
func TestKopsCannotUseLocalFiles(t *testing.T) {
	kops, dir := rendering.New(programs(t), "", published), t.TempDir()

	write := example()
	write.Sketch, write.StateStore = true, dir
	write.Manifests = append(write.Manifests, `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "x"}}`)
	_, err := kops.Render(t.Context(), "", write)
	if written, _ := os.ReadDir(dir); len(written) > 0 || err == nil {
		t.Errorf("kops wrote %v; error: %v", written, err)
	}

	// kops quotes the image that a channel recommends for a group without one.
	const canary = "canary-of-a-local-file"
	channel := filepath.Join(dir, "channel")
	if err := os.WriteFile(channel, []byte("spec:\n  images:\n  - {providerID: aws, architectureID: amd64, name: "+canary+"}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	read := example()
	for i, text := range read.Manifests {
		text = strings.Replace(text, "channel: stable", "channel: file://"+channel, 1)
		read.Manifests[i] = strings.ReplaceAll(text, "  image: ", "  # ")
	}
	if !strings.Contains(read.Manifests[0], channel) {
		t.Fatal("the example has no channel to replace")
	}
	result, err := kops.Render(t.Context(), "", read)
	if err != nil || len(result.Problems) == 0 {
		t.Fatalf("groups without an image were accepted; error: %v", err)
	}
	for _, p := range result.Problems {
		if strings.Contains(p.Message, canary) {
			t.Errorf("kops read a local file: %s", p.Message)
		}
	}
}
