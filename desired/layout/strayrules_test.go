package layout

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/filetree"
)

const someRules = "apiVersion: quorate.dev/v1\nkind: Rules\nenvironments: []\n"

func listStrayFiles(listing Listing) (names []string) {
	for _, problem := range listing.StrayRules {
		names = append(names, problem.File)
	}
	return names
}

func TestStrayRulesAreFoundInACommitAndOnDisk(t *testing.T) {
	for name, tt := range map[string]struct {
		files files
		want  []string
	}{
		"at the root":            {files: files{"quorate.yaml": someRules}},
		"beside the clusters":    {files: files{"clusters/quorate.yaml": someRules}, want: []string{"clusters/quorate.yaml"}},
		"with another extension": {files: files{"quorate.yml": someRules}, want: []string{"quorate.yml"}},
		"with two extensions":    {files: files{"quorate.yaml.txt": someRules}, want: []string{"quorate.yaml.txt"}},
		"hidden":                 {files: files{".github/quorate.yaml": someRules}, want: []string{".github/quorate.yaml"}},
		"a second file":          {files: files{"quorate.yaml": someRules, "policy/prod.yaml": someRules}, want: []string{"policy/prod.yaml"}},
		"as Windows saves it": {
			files: files{"Quorate.yaml": "\ufeff" + strings.ReplaceAll(someRules, "\n", "\r\n")},
			want:  []string{"Quorate.yaml"},
		},
		"as JSON":            {files: files{"quorate.json": `{"apiVersion": "quorate.dev/v1", "kind": "Rules"}`}, want: []string{"quorate.json"}},
		"in an ignore file":  {files: files{"examples/quorate.yaml": someRules, IgnoreFile: "examples/\n"}},
		"with the comment":   {files: files{"examples/quorate.yaml": "# quorate: ignore\n" + someRules}},
		"quoted in a README": {files: files{"README.md": "Our rules:\n\n" + someRules}},
		"of another tool":    {files: files{"alerts.yaml": "apiVersion: example.com/v1\nkind: Rules\n"}},
	} {
		t.Run(name, func(t *testing.T) {
			tt.files["clusters/ha/cluster.yaml"] = someCluster
			store := newObjects()
			commit := store.commit(store.tree(tt.files))

			root := t.TempDir()
			tt.files[".git/HEAD"] = "ref: refs/heads/main\n"
			for name, text := range tt.files {
				if err := os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(filepath.Join(root, name), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}

			for _, dir := range []string{"", "clusters", "clusters/ha"} {
				if got := listStrayFiles(listUnits(t, commit, dir)); !slices.Equal(got, tt.want) {
					t.Errorf("a commit, read from %q: %v, want %v", dir, got, tt.want)
				}

				local, _, err := ListLocal(filepath.Join(root, dir))
				if got := listStrayFiles(local); err != nil || !slices.Equal(got, tt.want) {
					t.Errorf("a working copy, read from %q: %v, %v, want %v", dir, got, err, tt.want)
				}
			}
		})
	}
}

func TestALinkInPlaceOfTheRulesIsAnError(t *testing.T) {
	store := newObjects()
	commit := store.commit(store.treeOf(
		filetree.Entry{Name: "clusters", Mode: filetree.Dir, Hash: store.tree(files{"ha.yaml": someCluster})},
		filetree.Entry{Name: rulesFile, Mode: filetree.Symlink, Hash: store.blob("../policy/quorate.yaml")},
	))

	for _, dir := range []string{"", "clusters"} {
		if got := listStrayFiles(listUnits(t, commit, dir)); !slices.Equal(got, []string{rulesFile}) {
			t.Errorf("read from %q: %v, want %s", dir, got, rulesFile)
		}
	}
}

func TestRulesBesideANamedFileOutsideAWorkingCopyAreNotItsOwn(t *testing.T) {
	dir := t.TempDir()
	for name, text := range (files{"cluster.yaml": someCluster, "draft.yaml": someRules}) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	for given, want := range map[string][]string{"cluster.yaml": nil, ".": {"draft.yaml"}} {
		listing, _, err := ListLocal(filepath.Join(dir, given))
		if got := listStrayFiles(listing); err != nil || !slices.Equal(got, want) {
			t.Errorf("ListLocal(%s) finds %v, %v, want %v", given, got, err, want)
		}
	}
}
