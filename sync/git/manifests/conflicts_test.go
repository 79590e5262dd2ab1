package manifests_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
)

const batch = `apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: batch
  labels:
    kops.k8s.io/cluster: ha.example.com
spec: {role: Node, image: ubuntu, machineType: m5.large, subnets: [us-east-1a]}
`

func edited(before, after string) string { return strings.Replace(batch, before, after, 1) }

func utf16(text string) string {
	return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
}

// What may become of the cluster ha.example.com and its group batch.
const (
	kept    = "has the group"
	deleted = "loses the group"
	held    = "is held"
)

type files = map[string]string // a text that begins with "-> " is a symbolic link

func TestACommitAndAWorkingCopyAgreeOnWhenAGroupIsDeleted(t *testing.T) {
	const own, sibling = "clusters/ha/batch.yaml", "clusters/team/batch.yaml"
	padding := strings.Repeat("# padding\n", 110_000)
	for name, c := range map[string]struct {
		files files
		want  string
	}{
		"in the folder":         {files{own: batch}, kept},
		"as .yml further down":  {files{"clusters/ha/groups/batch.yml": batch}, kept},
		"with a BOM":            {files{"clusters/ha/groups/batch.yaml": "\ufeff" + batch}, kept},
		"with a backup":         {files{own: batch, own + "~": batch}, kept},
		"with a hidden config":  {files{own: batch, "clusters/ha/.yamllint.yaml": "rules: {}"}, kept},
		"deleted":               {files{}, deleted},
		"commented out":         {files{own: "# " + strings.ReplaceAll(batch, "\n", "\n# ")}, deleted},
		"quoted in a README":    {files{"clusters/ha/README.md": "# Groups\n\nAn example:\n\n```\n" + batch + "```\n"}, deleted},
		"archived and marked":   {files{"archive/batch.yaml": "# quorate: ignore\n" + batch}, deleted},
		"a template":            {files{"clusters/ha/group.yaml.tmpl": edited("batch", "${name}")}, deleted},
		"a backup in one file":  {files{"clusters/ha/cluster.yaml.bak": string(examples.HA) + "\n---\n" + batch}, deleted},
		"a backup in a folder":  {files{"backup/cluster.yaml": string(examples.HA), "backup/batch.yaml": batch}, deleted},
		"another cluster's":     {files{sibling: edited("ha.example.com", "other.example.com")}, deleted},
		"in a sibling folder":   {files{sibling: batch}, held},
		"in the parent folder":  {files{"clusters/batch.yaml": batch}, held},
		"outside the path":      {files{"teams/data/batch.yaml": batch}, held},
		"in a hidden folder":    {files{"clusters/ha/.old/batch.yaml": batch}, held},
		"renamed to .bak":       {files{own + ".bak": batch}, held},
		"both files as .bak":    {files{own + ".bak": batch, "clusters/ha/cluster.yaml.bak": string(examples.HA)}, held},
		"without an extension":  {files{"clusters/ha/batch": "# Workers\n---\n" + batch}, held},
		"as JSON":               {files{"batch.json": `[{"apiVersion":"kops.k8s.io/v1alpha2","kind":"InstanceGroup","metadata":{"name":"batch","labels":{"kops.k8s.io/cluster":"ha.example.com"}}}]`}, held},
		"a syntax error":        {files{own: edited("spec: {", "spec: {{")}, held},
		"moved and broken":      {files{sibling: edited("spec: {", "spec: {{")}, held},
		"renamed and broken":    {files{own + ".bak": edited("spec: {", "spec: {{")}, held},
		"a typo in kind":        {files{own: edited("InstanceGroup", "InstanceGruop")}, held},
		"a typo in apiVersion":  {files{own: edited("kops.k8s.io/v1", "kosp.k8s.io/v1")}, held},
		"the same further down": {files{"clusters/ha/groups/batch.yaml": edited("kops.k8s.io/v1", "kosp.k8s.io/v1")}, held},
		"a typo in the label":   {files{own: edited("ha.example", "ha.exmaple")}, held},
		"moved with that typo":  {files{sibling: edited("ha.example", "ha.exmaple")}, held},
		"renamed without label": {files{own + ".bak": edited("kops.k8s.io/cluster", "team")}, held},
		"in a List":             {files{own: "apiVersion: v1\nkind: List\nitems:\n- " + strings.ReplaceAll(batch, "\n", "\n  ")}, held},
		"in UTF-16":             {files{"clusters/ha/groups/batch.yaml": utf16(batch)}, held},
		"too large":             {files{own: batch + padding}, held},
		"moved and too large":   {files{sibling: batch + padding}, held},
		"a link":                {files{own: "-> ../../shared/x", "shared/x": "nothing"}, held},
		"a link to a folder":    {files{"clusters/ha/groups": "-> ../../shared", "shared/x": "nothing"}, held},
		"the cluster twice":     {files{own: batch, "clusters/copy/cluster.yaml": string(examples.HA)}, held},
	} {
		t.Run(name, func(t *testing.T) {
			c.files["clusters/ha/cluster.yaml"] = string(examples.HA)
			c.files["clusters/dev/cluster.yaml"] = strings.ReplaceAll(string(examples.HA), "ha.example.com", "development.example.com")
			dir, repo, commit := commitFiles(t, c.files)
			t.Chdir(dir)

			ofCommit, err := (&manifests.Reader{Repository: repo, Path: "clusters"}).At(commit, "")
			if err != nil {
				t.Fatal(err)
			}
			if got := outcome(ofCommit); got != c.want {
				t.Errorf("in the commit the cluster %s, want: %s\n%s", got, c.want, problemsOf(ofCommit))
			}
			if dev := ofCommit["clusters/dev"]; len(dev.Errors()) > 0 || len(dev.Clusters) != 1 {
				t.Errorf("the other cluster is held: %v", dev.Errors())
			}
			if got := ofCommit["clusters/ha"].Names; !slices.Contains(got, "ha.example.com") {
				t.Errorf("Names = %q", got)
			}
			if diff := cmp.Diff(problemsOf(ofCommit), problemsOf(readLocal(t, "clusters"))); diff != "" {
				t.Errorf("problems (-commit +working copy):\n%s", diff)
			}
			if got := outcome(readLocal(t, "clusters/ha")); got != c.want && name != "the cluster twice" {
				t.Errorf("with only its folder named the cluster %s, want: %s", got, c.want)
			}
		})
	}
}

func TestNamingOneFileOfAClusterDeletesNoGroup(t *testing.T) {
	dir := t.TempDir() // no working copy
	writeFiles(t, dir, files{"cluster.yaml": string(examples.HA), "batch.yaml": batch})
	t.Chdir(dir)
	for want, paths := range map[string][]string{held: {"cluster.yaml"}, kept: {"cluster.yaml", "batch.yaml", ".", filepath.Join(dir, "batch.yaml")}} {
		if units := readLocal(t, paths...); outcome(units) != want {
			t.Errorf("%q: the cluster %s, want: %s\n%s", paths, outcome(units), want, problemsOf(units))
		}
	}
}

// The service and pull request plans notice a change by the hash.
func TestHashChangesWithAStrayFile(t *testing.T) {
	hashes := map[string]bool{}
	for _, stray := range []string{"", batch} {
		_, repo, commit := commitFiles(t, files{"ha/cluster.yaml": string(examples.HA), "team/batch.yaml": stray})
		units, err := (&manifests.Reader{Repository: repo}).At(commit, "")
		if err != nil {
			t.Fatal(err)
		}
		hashes[units["ha"].Hash] = true
	}
	if len(hashes) != 2 {
		t.Errorf("hashes: %v", hashes)
	}
}

func outcome(units map[string]manifests.Unit) string {
	clusters, _ := manifests.ValidClusters(units)
	for _, c := range clusters {
		switch {
		case c.Name != "ha.example.com":
		case strings.Contains(strings.Join(c.Documents(), ""), `"kind":"InstanceGroup","metadata":{"name":"batch"`):
			return kept
		default:
			return deleted
		}
	}
	return held
}

func problemsOf(units map[string]manifests.Unit) string {
	var text strings.Builder
	_, problems := manifests.ValidClusters(units)
	for _, p := range problems {
		fmt.Fprintln(&text, p)
	}
	return text.String()
}

func readLocal(t *testing.T, paths ...string) map[string]manifests.Unit {
	t.Helper()
	listing, _, err := gitrepo.ListLocal(paths...)
	if err != nil {
		t.Fatal(err)
	}
	return new(manifests.Reader).Read(listing, "")
}

func writeFiles(t *testing.T, dir string, all files) {
	t.Helper()
	for name, text := range all {
		name = filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(name), 0o700)
		if target, isLink := strings.CutPrefix(text, "-> "); err == nil && isLink {
			err = os.Symlink(target, name)
		} else if err == nil {
			err = os.WriteFile(name, []byte(text), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// commitFiles makes a working copy with one commit, and a mirror of it.
func commitFiles(t *testing.T, all files) (dir string, repo *gitrepo.Repo, commit string) {
	t.Helper()
	dir = t.TempDir()
	writeFiles(t, dir, all)
	git := exec.Command("sh", "-c", "git init -qb main && git add -A && git -c user.name=Ann -c user.email=ann@example.com commit -qm files")
	git.Dir, git.Env = dir, append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_SYSTEM="+os.DevNull)
	if out, err := git.CombinedOutput(); err != nil {
		t.Fatalf("git: %v: %s", err, out)
	}
	repo, err := gitrepo.Open(gitrepo.Config{URL: dir, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	head, err := repo.Head(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return dir, repo, head.Hash
}
