package changelog

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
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

// printCommits prints the applied commit, the head, and the pending commit if there is one. It then keeps them within
// reach of the mirror, unless a script has set dropped.
const printCommits = `
git rev-parse applied HEAD $(git tag -l pending)
kept=$(git tag -l pending applied)
[ -n "$dropped" ] || git update-ref HEAD $(git commit-tree -m Keep $(printf -- '-p %s ' HEAD $kept) HEAD^{tree})
`

const cluster = "prod.example.com"

func TestList(t *testing.T) {
	for _, tt := range []struct {
		name string
		// script may tag a commit as "pending", which an earlier listing has then reached.
		script       string
		knowsNothing bool
		isNew        bool
		want         []string
	}{
		{
			name:   "each commit has its own author and fields",
			script: "edit Eve s/a1/a2/; edit Dan s/b1/b2/",
			want:   []string{"Eve [spec.a: a1 → a2]", "Dan [spec.b: b1 → b2]"},
		},
		{
			name:   "comments and other files do not change the cluster",
			script: "edit Eve s/a1/a2/; edit Dan 's/b1/b1 # one/'; touch README; by Carl",
			want:   []string{"Eve [spec.a: a1 → a2]"},
		},
		{
			name:   "a commit is found behind a move of the folder",
			script: "edit Eve s/a1/a2/; git mv prod live; by Dan",
			want:   []string{"Eve [spec.a: a1 → a2]"},
		},
		{
			name: "a merge is credited to those who changed the cluster in its branch",
			script: `git checkout -qb topic; edit Eve s/a1/a2/; touch README; by Carl
				git checkout -q main; edit Dan s/b1/b2/
				git checkout -q topic; merge Fay main
				git checkout -q main; merge Mia topic`,
			want: []string{"Dan [spec.b: b1 → b2]", "Eve [spec.a: a1 → a2] merged by Mia"},
		},
		{
			name: "each field of a merge has its own author, also behind a move",
			script: `git checkout -qb topic; edit Eve s/a1/a2/; git mv prod live; by Carl; edit Dan s/b1/b2/
				git checkout -q main; merge Mia topic`,
			want: []string{"Eve, Dan [spec.a: a1 → a2 by Eve; spec.b: b1 → b2 by Dan] merged by Mia"},
		},
		{
			name:   "a pull in a stale clone brings only the commits of that clone",
			script: "git reset -q --hard applied^; edit Eve s/b1/b2/; merge Eve applied",
			want:   []string{"Eve [spec.b: b1 → b2] merged by Eve"},
		},
		{
			name: "a pull in a stale clone keeps a pending commit",
			script: `edit Dan s/a1/a2/; git tag pending
				git reset -q --hard applied; edit Eve s/b1/b2/; merge Eve pending`,
			want: []string{"Dan [spec.a: a1 → a2] carried", "Eve [spec.b: b1 → b2] merged by Eve"},
		},
		{
			name: "whoever drops a change in a merge is named, and not who wrote the old value",
			script: `git checkout -qb topic applied^; touch README; by Carl; merge Eve "-s ours main"
				git checkout -q main; merge Mia topic`,
			want: []string{"Eve [spec.a: a1 → a0] merged by Mia"},
		},
		{
			name: "a revert in a branch is found behind a stale clone that has the same value",
			script: `git checkout -qb undo; edit Eve s/a1/a0/
				git checkout -qb stale applied^; touch README; by Carl; merge Fay undo
				git checkout -q main; merge Mia stale`,
			want: []string{"Eve [spec.a: a1 → a0] merged by Mia"},
		},
		{
			name: "whoever sorts a list has not added its items",
			script: `edit Bob 's/a1/[m]/'; git tag -f applied
				git checkout -qb topic; edit Eve 's/m]/m, k]/'; edit Dan 's/m, k/k, m/'
				git checkout -q main; merge Mia topic`,
			want: []string{"Eve [spec.a: added k] merged by Mia"},
		},
		{
			name:   "a list that only ends up in another order is explained",
			script: `edit Bob 's/a1/[m, k]/'; git tag -f applied; edit Eve 's/m, k/k/'; edit Dan 's/k]/k, m]/'`,
			want:   []string{"Eve [spec.a: removed m]", "Dan [spec.a: added m]"},
		},
		{
			name: "a folder that is added again is compared with the one that was removed",
			script: `edit Dan s/b1/b2/; git rm -qr prod; by Carl; touch README; by Fay
				git checkout -q HEAD~2 -- prod; git mv prod live; edit Eve s/a1/a2/`,
			want: []string{"Dan [spec.b: b1 → b2]", "Carl [] removes", "Eve [spec.a: a1 → a2]"},
		},
		{
			name:   "a squashed commit keeps its co-authors",
			script: "edit Eve s/a1/a2/; git commit -q --amend -m Squash -m 'Co-authored-by: Dan Doe <dan@example.com>'",
			want:   []string{"Eve, Dan Doe [spec.a: a1 → a2]"},
		},
		{
			name:   "a commit that is not YAML shares its fields with the one that mends it",
			script: `edit Eve 's/a1/[a2/'; edit Dan 's/[[]//'`,
			want:   []string{"Eve [] unreadable", "Dan [spec.a: a1 → a2 by Eve, Dan]"},
		},
		{
			name:   "so it does in a merged branch",
			script: `git checkout -qb topic; edit Eve 's/a1/[a2/'; edit Dan 's/[[]//'; git checkout -q main; merge Mia topic`,
			want:   []string{"Eve, Dan [spec.a: a1 → a2] merged by Mia"},
		},
		{
			name:   "a force push that takes back an applied field is a gap",
			script: "git reset -q --hard HEAD^; edit Eve s/b1/b2/",
			want:   []string{"Eve [spec.b: b1 → b2]", "incomplete [Cluster spec.a: a1 → a0]"},
		},
		{
			name: "so is one that brings back an old commit by a merge",
			script: `git branch old; edit Dan s/a1/a2/; git tag -f applied
				git reset -q --hard old^; edit Eve s/b1/b2/; merge Mia old`,
			want: []string{"Eve [spec.b: b1 → b2]", "Mia [] merged by Mia", "incomplete [Cluster spec.a: a2 → a1]"},
		},
		{
			name:   "a force push that only rewords the applied commit is none",
			script: "git commit -q --amend -m Other; edit Eve s/b1/b2/",
			want:   []string{"Eve [spec.b: b1 → b2]"},
		},
		{
			name:   "a pending commit that a force push drops is not listed",
			script: "edit Dan s/a1/a2/; git tag pending; git reset -q --hard applied; edit Eve s/b1/b2/",
			want:   []string{"Eve [spec.b: b1 → b2]"},
		},
		{
			name:   "an applied commit that the mirror lacks is a gap",
			script: "git reset -q --hard HEAD^; edit Eve s/a0/a2/; edit Dan s/b1/b2/; dropped=yes",
			want:   []string{"Dan [spec.b: b1 → b2]", "incomplete []"},
		},
		{
			name:   "fields beyond the limit are a gap",
			script: `seq -f '  c%03g: c' 0 500 >> prod/cluster.yaml; by Eve`,
			want:   []string{"Eve [500 fields]", "incomplete [Cluster spec.c500: set to c]"},
		},
		{
			name:         "a cluster that is taken over has only its last change, and says so",
			knowsNothing: true,
			want:         []string{"Bob [spec.a: a0 → a1]", "incomplete []"},
		},
		{
			name:         "a new cluster has all of its commits",
			knowsNothing: true,
			isNew:        true,
			want:         []string{"Ada [] adds", "Bob [spec.a: a0 → a1]"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			reader, output := openRepository(t, "{"+setUp+tt.script+"\n} >&2"+printCommits)
			hashes := strings.Fields(output)
			query := Query{Cluster: cluster, Base: hashes[0], Head: hashes[1], IsNew: tt.isNew}
			if tt.knowsNothing {
				query.Base = ""
			}

			// The pending commit is listed first, if there is one.
			var listed Range
			for _, head := range slices.Backward(hashes[1:]) {
				query.Head = head
				query.Pending = listed.Commits

				var err error
				if listed, err = reader.List(query); err != nil {
					t.Fatal(err)
				}
			}

			if d := cmp.Diff(tt.want, describe(listed)); d != "" {
				t.Errorf("List() (-want +got):\n%s", d)
			}
		})
	}
}

func describe(listed Range) (lines []string) {
	for i, commit := range listed.Commits {
		line := fmt.Sprintf("%s [%s]", JoinAuthors(commit), describeFields(commit))
		if commit.MergedBy != "" {
			line += " merged by " + commit.MergedBy
		}

		switch {
		case i < listed.Carried:
			line += " carried"
		case commit.Unreadable:
			line += " unreadable"
		case commit.RemovesCluster:
			line += " removes"
		case commit.AddsCluster:
			line += " adds"
		}
		lines = append(lines, line)
	}

	if !listed.Gap.IsZero() {
		lines = append(lines, fmt.Sprint("incomplete ", listed.Gap.Fields))
	}
	return lines
}

func describeFields(commit Commit) string {
	if len(commit.Fields) == maxFields {
		return fmt.Sprint(maxFields, " fields")
	}

	var fields []string
	for _, field := range commit.Fields {
		text := strings.TrimPrefix(field.String(), "Cluster ")
		if !slices.Equal(field.Authors, commit.Authors) {
			text += " by " + strings.Join(field.Authors, ", ")
		}
		fields = append(fields, text)
	}
	return strings.Join(fields, "; ")
}

// openRepository runs a script that makes a repository, and returns a reader of its branch main and the script's output.
func openRepository(t *testing.T, script string) (*Reader, string) {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir = t.TempDir()
	cmd.Stderr = &stderr
	cmd.Env = append(os.Environ(),
		"GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_COMMITTER_NAME=Host", "EMAIL=someone@example.com", "GIT_EDITOR=:",
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=maintenance.auto", "GIT_CONFIG_VALUE_0=false", // saves a process for each commit
	)
	output, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, &stderr)
	}

	repo, err := manifests.OpenBranch(gitrepo.Config{URL: cmd.Dir, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := repo.Peek(t.Context()); err != nil {
		t.Fatal(err)
	}

	units := &manifests.Reader{Repository: repo}
	reader := &Reader{
		Repository: repo.Repo,
		Units:      func(commit string) (map[string]manifests.Unit, error) { return units.At(commit, "") },
	}
	return reader, string(output)
}
