package layout

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestTheSearchOfAWorkingCopySkipsWhatGitIgnores(t *testing.T) {
	const group = "apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\n"

	root := t.TempDir()
	for name, text := range map[string]string{
		".git/HEAD":              "ref: refs/heads/main\n",
		".gitignore":             "# build output\n/rendered/\n*.bak\n",
		"clusters/a/nodes.yaml":  group,
		"rendered/nodes.yaml":    group,
		"drafts/nodes.yaml":      group,
		"drafts/nodes.yaml.bak":  group,
		"drafts/rendered/b.yaml": group,
	} {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	listing, _, err := ListLocal(filepath.Join(root, "clusters"))
	if err != nil {
		t.Fatal(err)
	}

	var found []string
	for _, file := range listing.Skipped {
		found = append(found, file.Path)
	}
	if d := cmp.Diff([]string{"drafts/nodes.yaml", "drafts/rendered/b.yaml"}, found); d != "" {
		t.Errorf("the files that the search has found (-want +got):\n%s", d)
	}
}
