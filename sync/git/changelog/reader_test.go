package changelog

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
)

// setUp makes a repository whose cluster was last applied at the tag "applied". The scripts of the tests use its functions.
const setUp = `
by() { git add -A; GIT_AUTHOR_NAME=$1 git commit -qm "Commit of $1"; }
edit() { sed -i "$2" */cluster.yaml; by $1; }
merge() { GIT_AUTHOR_NAME=$1 git merge -q --no-ff -m Merge $2; }

git init -q -b main
mkdir prod
printf 'apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata:\n  name: prod.example.com\n' > prod/cluster.yaml
printf 'spec:\n  a: a0\n  x: x\n  y: y\n  b: b1\n' >> prod/cluster.yaml
by Ada
edit Bob s/a0/a1/
git tag applied
`

func TestList(t *testing.T) {
	for _, tt := range []struct {
		name         string
		script       string
		knowsNothing bool
		isNew        bool
		want         []string
	}{
		{
			name:   "each commit has its own author and fields",
			script: "edit Eve s/a1/a2/; edit Dan s/b1/b2/",
			want:   []string{"Eve [Cluster spec.a: a1 → a2]", "Dan [Cluster spec.b: b1 → b2]"},
		},
		{
			name:   "comments and other files do not change the cluster",
			script: "edit Eve s/a1/a2/; edit Dan 's/b1/b1 # one/'; touch README; by Carl",
			want:   []string{"Eve [Cluster spec.a: a1 → a2]"},
		},
		{
			name:   "a commit is found behind a move of the folder",
			script: "edit Eve s/a1/a2/; git mv prod live; by Dan",
			want:   []string{"Eve [Cluster spec.a: a1 → a2]"},
		},
		{
			name: "a merge is credited to those who changed the cluster in its branch",
			script: `git checkout -qb topic; edit Eve s/a1/a2/; touch README; by Carl
				git checkout -q main; edit Dan s/b1/b2/
				git checkout -q topic; merge Fay main
				git checkout -q main; merge Mia topic`,
			want: []string{"Dan [Cluster spec.b: b1 → b2]", "Eve [Cluster spec.a: a1 → a2] merged by Mia"},
		},
		{
			name:   "a squashed commit keeps its co-authors",
			script: "edit Eve s/a1/a2/; git commit -q --amend -m Squash -m 'Co-authored-by: Dan Doe <dan@example.com>'",
			want:   []string{"Eve, Dan Doe [Cluster spec.a: a1 → a2]"},
		},
		{
			name:   "a commit that is not YAML is named before the one that mends it",
			script: `edit Eve 's/a1/[a2/'; edit Dan 's/[[]//'`,
			want:   []string{"Eve [] unreadable", "Dan [Cluster spec.a: a1 → a2]"},
		},
		{
			name:   "a force push of the applied commit does not list the whole history",
			script: "git reset -q --hard HEAD^; edit Eve s/a0/a2/",
			want:   []string{"Eve [Cluster spec.a: a0 → a2]"},
		},
		{
			name:         "a cluster that is taken over has only its last change",
			knowsNothing: true,
			want:         []string{"Bob [Cluster spec.a: a0 → a1]"},
		},
		{
			name:         "a new cluster has all of its commits",
			knowsNothing: true,
			isNew:        true,
			want:         []string{"Ada []", "Bob [Cluster spec.a: a0 → a1]"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			reader, query := openRepository(t, tt.script)
			query.IsNew = tt.isNew
			if tt.knowsNothing {
				query.Known = nil
			}

			listed, err := reader.List(query)
			if err != nil {
				t.Fatal(err)
			}

			var got []string
			for _, commit := range listed.Commits {
				got = append(got, describe(commit))
			}
			if d := cmp.Diff(tt.want, got); d != "" {
				t.Errorf("List() (-want +got):\n%s", d)
			}
		})
	}
}

func describe(commit Commit) string {
	text := fmt.Sprint(JoinAuthors(commit), " ", commit.Fields)
	if commit.MergedBy != "" {
		text += " merged by " + commit.MergedBy
	}
	if commit.Unreadable {
		text += " unreadable"
	}
	return text
}

// openRepository runs a script after [setUp], and returns the query for the commits that it has made.
func openRepository(t *testing.T, script string) (*Reader, Query) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", "{"+setUp+script+"\n} >&2; git rev-parse applied")
	cmd.Dir = t.TempDir()
	cmd.Stderr = t.Output()
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_COMMITTER_NAME=Host", "EMAIL=someone@example.com")
	applied, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}

	repo, err := gitrepo.Open(gitrepo.Config{URL: cmd.Dir, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	head, err := repo.Peek(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	units := &manifests.Reader{Repository: repo}
	reader := &Reader{
		Repository: repo,
		Units:      func(commit string) (map[string]manifests.Unit, error) { return units.At(commit, "") },
	}
	return reader, Query{Cluster: "prod.example.com", Head: head, Known: []string{strings.TrimSpace(string(applied))}}
}
