package changelog

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/test/framework/testsize"
)

var (
	seedCount = flag.Int("seeds", 0, "the number of Git histories to generate; by default 4 with -short, and otherwise 10")
	firstSeed = flag.Int("first", 1, "the first seed")
)

// gitOperations are the shell functions of a generated history. Each line of the manifest is one field or one item, and comments
// keep the lines so far apart that Git merges them one by one.
const gitOperations = `
manifest() {
	printf 'apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata:\n  name: prod.example.com\nspec:\n'
	for n in 0 1 2 3; do printf '  # before field %s\n  f%s: first\n  # after field %s\n' $n $n $n; done
	printf '  list:\n  - always\n'
	for n in 0 1 2; do printf '  # before item %s\n  # no item%s\n  # after item %s\n' $n $n $n; done
}
commit() { git add -A && git commit -qm "$1"; }
change() {
	case $1 in
	f*) sed -i "s/^  $1: .*/  $1: by-$GIT_AUTHOR_NAME/" */cluster.yaml ;;
	*) sed -i "s/^  - $1$/  # no $1/; t; s/^  # no $1$/  - $1/" */cluster.yaml ;;
	esac
}

edit() { change $1 && git commit -qam Edit; }
unrelated() { touch "$GIT_AUTHOR_NAME.md" && commit Unrelated; }
move() { mv */ "$GIT_AUTHOR_NAME" && commit Move; }
move_and_edit() { change $1 && move; }
readd() {
	folder=$(dirname */cluster.yaml) && mv "$folder" .git/removed && GIT_AUTHOR_NAME=remover commit Remove &&
		mv .git/removed "${2:-$folder}" && change $1 && commit Readd
}
revert() { git revert -m 1 -X theirs HEAD~$1; }
reset() { git reset -q --hard $1; }
merge() { git merge -q --no-ff -m Merge "$@"; }
merge_and_edit() { git merge -q --no-ff --no-commit -X $2 $1 && change $3 && commit Merge; }
squash() { git merge -q --squash -X $2 $1 && git commit -qm Squash; }
pull() { git checkout -q $1 && merge -X $2 main && git checkout -q main && git merge -q --ff-only $1; }
rebase() { git checkout -q $1 && git rebase -q -X $2 main && git checkout -q main && git merge -q --ff-only $1; }

# on BRANCH AUTHOR TIME OPERATION…: an operation that conflicts, or that does not leave one manifest, is taken back.
on() {
	branch=$1
	export GIT_AUTHOR_NAME=$2 GIT_AUTHOR_DATE="@$3 +0000" GIT_COMMITTER_DATE="@$3 +0000"
	shift 3
	read -r before < .git/refs/heads/$branch
	read -r _ current < .git/HEAD
	[ $current = refs/heads/$branch ] || git checkout -q $branch
	"$@" >&2 && [ -f */cluster.yaml ] && return
	rm -rf .git/rebase-merge
	git checkout -qf -B $branch $before
}

# observe STATE prints what git knows of the range from the applied commit to main. For a merge, that is how it differs from
# what git would have merged by itself.
observe() {
	read -r head < .git/refs/heads/main
	observed="$observed $head"
	echo "range $1 $applied $head"
	git diff --no-renames -U0 $applied $head
	git log --no-renames -U0 --remerge-diff --topo-order --format='commit %H %an %s %P' $applied..$head
	git merge-base --is-ancestor $applied $head || echo rewritten
	[ $1 = waiting ] || applied=$head
}

# finish keeps the commits that force pushes have dropped, as the mirror of a running service does.
finish() { git update-ref refs/heads/main $(git commit-tree -m Keep $(printf -- '-p %s ' $observed) main^{tree}); }

export GIT_AUTHOR_NAME=founder GIT_AUTHOR_DATE='@1700000000 +0000' GIT_COMMITTER_DATE='@1700000000 +0000'
git init -q -b main --template=
mkdir prod
manifest > prod/cluster.yaml
commit Found
git branch one
git branch two
read -r applied < .git/refs/heads/main
`

// generateHistory returns a script of operations on three branches. Each operation has an author of its own.
func generateHistory(seed int) string {
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	oneOf := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	secondsApart := []int{0, 60}[random.IntN(2)]

	var script strings.Builder
	for i := range 24 {
		author := fmt.Sprint("author", i)
		branches := []string{"main", "one", "two"}
		random.Shuffle(len(branches), func(a, b int) { branches[a], branches[b] = branches[b], branches[a] })
		branch := branches[0]
		other := branches[1]
		topic := oneOf("one", "two")
		field := oneOf("f0", "f1", "f2", "f3", "item0", "item1", "item2")
		winner := oneOf("ours", "theirs")

		operations := []struct {
			weight int
			words  []any
		}{
			{12, []any{branch, "edit", field}},
			{1, []any{branch, "unrelated"}},
			{1, []any{branch, "move"}},
			{1, []any{branch, "move_and_edit", field}},
			{2, []any{branch, "readd", field, oneOf("", author)}},
			{3, []any{branch, "revert", random.IntN(3)}},
			{3, []any{"main", "merge -X", winner, topic}},
			{3, []any{branch, "merge -X", winner, other}},
			{1, []any{branch, "merge -s ours", other}},
			{1, []any{branch, "merge_and_edit", other, winner, field}},
			{2, []any{"main", "squash", topic, winner}},
			{3, []any{"main", "pull", topic, winner}},
			{2, []any{"main", "rebase", topic, winner}},
			{1, []any{topic, "reset main"}},
			{1, []any{"main", "reset", oneOf("HEAD~1", "HEAD~2", topic)}},
		}
		var weighted [][]any
		for _, operation := range operations {
			weighted = append(weighted, slices.Repeat([][]any{operation.words}, operation.weight)...)
		}

		words := weighted[random.IntN(len(weighted))]
		fmt.Fprint(&script, "on ", words[0], " ", author, " ", 1700000000+i*secondsApart, " ")
		fmt.Fprintln(&script, words[1:]...)
		if words[0] == "main" && random.IntN(2) == 0 {
			fmt.Fprintln(&script, "observe", oneOf("applied", "applied", "waiting"))
		}
	}
	return script.String() + "observe applied\nfinish\n"
}

// A gitRange is what the real git says about the changes between two commits.
type gitRange struct {
	base, head  string
	isApplied   bool
	isRewritten bool
	// lines counts how often each line was added, minus how often it was removed.
	lines map[string]int
	// commits are ordered from new to old.
	commits []gitCommit
}

type gitCommit struct {
	author  string
	isMerge bool
	lines   map[string]int
}

// parseRanges reads what observe has printed.
func parseRanges(output string) (ranges []*gitRange) {
	var current *gitRange
	var lines map[string]int
	for line := range strings.SplitSeq(output, "\n") {
		words := strings.Fields(line)
		switch {
		case strings.HasPrefix(line, "range "):
			lines = map[string]int{}
			current = &gitRange{isApplied: words[1] == "applied", base: words[2], head: words[3], lines: lines}
			ranges = append(ranges, current)
		case line == "rewritten":
			current.isRewritten = true
		case strings.HasPrefix(line, "commit ") && words[3] == "Remove":
			// Its lines count for the commit just read, which has added the folder again.
		case strings.HasPrefix(line, "commit "):
			lines = map[string]int{}
			isMerge := words[3] == "Merge" && len(words) > 5
			current.commits = append(current.commits, gitCommit{author: words[2], isMerge: isMerge, lines: lines})
		case strings.HasPrefix(line, "+  "):
			lines[line[3:]]++
		case strings.HasPrefix(line, "-  "):
			lines[line[3:]]--
		}
	}
	return ranges
}

// findAuthors returns who may be named for adding (1) or removing (-1) a line. Among branches, each who did so may be.
func (r *gitRange) findAuthors(line string, sign int) (authors []string) {
	for _, commit := range r.commits {
		if commit.lines[line]*sign > 0 {
			authors = append(authors, commit.author)
		}
	}

	if isLinear := !slices.ContainsFunc(r.commits, func(commit gitCommit) bool { return commit.isMerge }); isLinear {
		return authors[:min(len(authors), 1)]
	}
	return authors
}

// lineOf returns the line of the manifest that an edit adds (1) or removes (-1).
func lineOf(edit ManifestEdit) (line string, sign int) {
	switch {
	case !edit.IsItem:
		return strings.TrimPrefix(edit.Path, "spec.") + ": " + edit.New, 1
	case edit.New == "":
		return "- " + edit.Old, -1
	}
	return "- " + edit.New, 1
}

// checkRange compares a listed range with git's.
func checkRange(t *testing.T, want *gitRange, got Range) {
	t.Helper()
	name := fmt.Sprintf("%.7s..%.7s", want.base, want.head)
	if !got.Gap.IsZero() && !want.isRewritten {
		t.Errorf("%s is incomplete without a force push: %+v", name, got.Gap)
	}

	for _, line := range slices.Sorted(maps.Keys(want.lines)) {
		sign := want.lines[line]
		isItem := strings.HasPrefix(line, "- ")
		isNewValue := strings.HasPrefix(line, "f") && sign > 0
		if sign == 0 || (!isItem && !isNewValue) {
			continue
		}

		isThisEdit := func(edit ManifestEdit) bool {
			editedLine, editedSign := lineOf(edit)
			return editedLine == line && editedSign == sign
		}
		if slices.ContainsFunc(got.Gap.Fields, isThisEdit) {
			continue
		}

		var named []string
		for _, commit := range got.Commits {
			for _, field := range commit.Fields {
				if isThisEdit(field.ManifestEdit) {
					named = field.Authors
				}
			}
		}
		if authors := want.findAuthors(line, sign); len(named) != 1 || !slices.Contains(authors, named[0]) {
			t.Errorf("%s names %v for the line %q (%+d), and git names one of %v", name, named, line, sign, authors)
		}
	}
}

// To replay a seed: go test ./sync/git/changelog -run TestGeneratedHistories -args -seeds 1 -first SEED
func TestGeneratedHistoriesNameTheRightAuthors(t *testing.T) {
	count := *seedCount
	if count == 0 {
		count = testsize.Choose(4, 10)
	}

	for seed := *firstSeed; seed < *firstSeed+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			history := generateHistory(seed)
			t.Cleanup(func() {
				if t.Failed() {
					t.Log(history)
				}
			})

			reader, output := openRepository(t, gitOperations+history)
			var pending []Commit
			for _, want := range parseRanges(output) {
				got, err := reader.List(Query{Cluster: cluster, Base: want.base, Head: want.head, Pending: pending})
				if err != nil {
					t.Fatal(err)
				}
				checkRange(t, want, got)

				pending = got.Commits
				if want.isApplied {
					pending = nil
				}
			}
		})
	}
}
