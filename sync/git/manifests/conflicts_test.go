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

	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
)

const batchGroup = `apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: batch
  labels:
    kops.k8s.io/cluster: ha.example.com
spec: {role: Node, image: ubuntu, machineType: m5.large, subnets: [us-east-1a]}
`

func batchGroupWith(before, after string) string {
	return strings.Replace(batchGroup, before, after, 1)
}

// The possible outcomes for the cluster ha.example.com and its instance group batch.
const (
	kept    = "has the group"
	deleted = "loses the group"
	blocked = "is held"
)

type files = map[string]string // content by path; content that starts with "-> " creates a symbolic link

func TestACommitAndAWorkingCopyAgreeOnWhenAGroupIsDeleted(t *testing.T) {
	const own, sibling = "clusters/ha/batch.yaml", "clusters/team/batch.yaml"
	padding := strings.Repeat("# padding\n", 110_000)
	for name, c := range map[string]struct {
		files files
		want  string
	}{
		"in the folder":         {files{own: batchGroup}, kept},
		"as .yml further down":  {files{"clusters/ha/groups/batch.yml": batchGroup}, kept},
		"with a BOM":            {files{"clusters/ha/groups/batch.yaml": "\ufeff" + batchGroup}, kept},
		"with a backup":         {files{own: batchGroup, own + "~": batchGroup}, kept},
		"with a hidden config":  {files{own: batchGroup, "clusters/ha/.yamllint.yaml": "rules: {}"}, kept},
		"deleted":               {files{}, deleted},
		"commented out":         {files{own: "# " + strings.ReplaceAll(batchGroup, "\n", "\n# ")}, deleted},
		"only a comment":        {files{"clusters/ha/groups/batch.yaml": "---\n# none yet\n"}, deleted},
		"empty, and not YAML":   {files{own: batchGroup, "clusters/ha/.gitkeep": "", "clusters/ha/groups/notes.txt": ""}, kept},
		"empty, and ignored":    {files{own: batchGroup, "clusters/ha/old.yaml": "", ".quorateignore": "old.yaml"}, kept},
		"another tool's empty":  {files{own: batchGroup, "clusters/tools/lint/values.yaml": ""}, kept},
		"empty":                 {files{own: ""}, blocked},
		"empty, further down":   {files{"clusters/ha/team/groups/batch.yml": ""}, blocked},
		"only white space":      {files{own: " \r\n\t\n"}, blocked},
		"only a BOM":            {files{own: "\ufeff\n"}, blocked},
		"only a BOM of UTF-16":  {files{own: "\xff\xfe"}, blocked},
		"only separators":       {files{own: "---\n---\n"}, blocked},
		"only null":             {files{"clusters/ha/groups/batch.yaml": "null\n"}, blocked},
		"quoted in a README":    {files{"clusters/ha/README.md": "# Groups\n\nAn example:\n\n```\n" + batchGroup + "```\n"}, deleted},
		"archived and marked":   {files{"archive/batch.yaml": "# quorate: ignore\n" + batchGroup}, deleted},
		"a template":            {files{"clusters/ha/group.yaml.tmpl": batchGroupWith("batch", "${name}")}, deleted},
		"a backup in one file":  {files{"clusters/ha/cluster.yaml.bak": string(examples.HA) + "\n---\n" + batchGroup}, deleted},
		"a backup in a folder":  {files{"backup/cluster.yaml": string(examples.HA), "backup/batch.yaml": batchGroup}, deleted},
		"another cluster's":     {files{sibling: batchGroupWith("ha.example.com", "other.example.com")}, deleted},
		"in a sibling folder":   {files{sibling: batchGroup}, blocked},
		"in the parent folder":  {files{"clusters/batch.yaml": batchGroup}, blocked},
		"outside the path":      {files{"teams/data/batch.yaml": batchGroup}, blocked},
		"in a hidden folder":    {files{"clusters/ha/.old/batch.yaml": batchGroup}, blocked},
		"renamed to .bak":       {files{own + ".bak": batchGroup}, blocked},
		"both files as .bak":    {files{own + ".bak": batchGroup, "clusters/ha/cluster.yaml.bak": string(examples.HA)}, blocked},
		"without an extension":  {files{"clusters/ha/batch": "# Workers\n---\n" + batchGroup}, blocked},
		"as JSON":               {files{"batch.json": `[{"apiVersion":"kops.k8s.io/v1alpha2","kind":"InstanceGroup","metadata":{"name":"batch","labels":{"kops.k8s.io/cluster":"ha.example.com"}}}]`}, blocked},
		"a syntax error":        {files{own: batchGroupWith("spec: {", "spec: {{")}, blocked},
		"moved and broken":      {files{sibling: batchGroupWith("spec: {", "spec: {{")}, blocked},
		"renamed and broken":    {files{own + ".bak": batchGroupWith("spec: {", "spec: {{")}, blocked},
		"a typo in kind":        {files{own: batchGroupWith("InstanceGroup", "InstanceGruop")}, blocked},
		"a typo in apiVersion":  {files{own: batchGroupWith("kops.k8s.io/v1", "kosp.k8s.io/v1")}, blocked},
		"the same further down": {files{"clusters/ha/groups/batch.yaml": batchGroupWith("kops.k8s.io/v1", "kosp.k8s.io/v1")}, blocked},
		"a typo in the label":   {files{own: batchGroupWith("ha.example", "ha.exmaple")}, blocked},
		"moved with that typo":  {files{sibling: batchGroupWith("ha.example", "ha.exmaple")}, blocked},
		"renamed without label": {files{own + ".bak": batchGroupWith("kops.k8s.io/cluster", "team")}, blocked},
		"in a List":             {files{own: "apiVersion: v1\nkind: List\nitems:\n- " + strings.ReplaceAll(batchGroup, "\n", "\n  ")}, blocked},
		"in UTF-16":             {files{"clusters/ha/groups/batch.yaml": encodings["UTF-16LE"](batchGroup)}, kept},
		"too large":             {files{own: batchGroup + padding}, blocked},
		"moved and too large":   {files{sibling: batchGroup + padding}, blocked},
		"a link":                {files{own: "-> ../../shared/x", "shared/x": "nothing"}, blocked},
		"a link to a folder":    {files{"clusters/ha/groups": "-> ../../shared", "shared/x": "nothing"}, blocked},
		"the cluster twice":     {files{own: batchGroup, "clusters/copy/cluster.yaml": string(examples.HA)}, blocked},
	} {
		t.Run(name, func(t *testing.T) {
			c.files["clusters/ha/cluster.yaml"] = string(examples.HA)
			c.files["clusters/dev/cluster.yaml"] = strings.ReplaceAll(string(examples.HA), "ha.example.com", "development.example.com")
			dir, repo, commit := commitFiles(t, c.files)
			t.Chdir(dir)

			commitUnits, err := (&manifests.Reader{Repository: repo, Path: "clusters"}).At(commit, "")
			if err != nil {
				t.Fatal(err)
			}
			if got := outcome(commitUnits); got != c.want {
				t.Errorf("in the commit the cluster %s, want: %s\n%s", got, c.want, problemsOf(commitUnits))
			}
			if dev := commitUnits["clusters/dev"]; len(dev.Errors()) > 0 || len(dev.Clusters) != 1 {
				t.Errorf("the unrelated cluster dev is blocked: %v", dev.Errors())
			}
			if got := commitUnits["clusters/ha"].Names; !slices.Contains(got, "ha.example.com") {
				t.Errorf("Names = %q, want it to contain ha.example.com", got)
			}
			if diff := cmp.Diff(problemsOf(commitUnits), problemsOf(readLocal(t, "clusters"))); diff != "" {
				t.Errorf("problems (-commit +working copy):\n%s", diff)
			}
			if got := outcome(readLocal(t, "clusters/ha")); got != c.want && name != "the cluster twice" {
				t.Errorf("when only its folder is read, the cluster %s, want: %s", got, c.want)
			}
		})
	}
}

func TestReadingOnlyOneFileOfAClusterDeletesNoGroup(t *testing.T) {
	dir := t.TempDir() // not a Git working copy
	writeFiles(t, dir, files{"cluster.yaml": string(examples.HA), "batch.yaml": batchGroup})
	t.Chdir(dir)
	for want, paths := range map[string][]string{blocked: {"cluster.yaml"}, kept: {"cluster.yaml", "batch.yaml", ".", filepath.Join(dir, "batch.yaml")}} {
		if units := readLocal(t, paths...); outcome(units) != want {
			t.Errorf("%q: the cluster %s, want: %s\n%s", paths, outcome(units), want, problemsOf(units))
		}
	}
}

// The service and pull request plans detect changes by comparing the hash.
func TestHashChangesWithAStrayFile(t *testing.T) {
	hashes := map[string]bool{}
	for _, stray := range []string{"", batchGroup} {
		_, repo, commit := commitFiles(t, files{"ha/cluster.yaml": string(examples.HA), "team/batch.yaml": stray})
		units, err := (&manifests.Reader{Repository: repo}).At(commit, "")
		if err != nil {
			t.Fatal(err)
		}
		hashes[units["ha"].Hash] = true
	}
	if len(hashes) != 2 {
		t.Errorf("hashes = %v, want two different ones", hashes)
	}
}

func outcome(units map[string]manifests.Unit) string {
	clusters, _ := manifests.ValidClusters(units)
	for _, c := range clusters {
		switch {
		case c.Name != "ha.example.com":
		case strings.Contains(strings.Join(c.Documents(), ""), `"name":"batch"},"spec":`):
			return kept
		default:
			return deleted
		}
	}
	return blocked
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
	listing, _, err := layout.ListLocal(paths...)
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

// commitFiles creates a working copy with one commit, and a mirror of it.
func commitFiles(t *testing.T, all files) (dir string, repo *manifests.Branch, commit string) {
	t.Helper()
	dir = t.TempDir()
	writeFiles(t, dir, all)
	git := exec.Command("sh", "-c", "git init -qb main && git add -A && git -c user.name=Ann -c user.email=ann@example.com commit -qm files")
	git.Dir, git.Env = dir, append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_SYSTEM="+os.DevNull)
	if out, err := git.CombinedOutput(); err != nil {
		t.Fatalf("git: %v: %s", err, out)
	}
	repo, err := manifests.OpenBranch(gitrepo.Config{URL: dir, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	head, err := repo.Head(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return dir, repo, head.Hash
}
